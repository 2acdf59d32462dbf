// Replacements under deletion protection. The simulated PVCs have no "etcd" in their names.
import assert from 'node:assert/strict';
import { describe, expect, test } from 'vitest';
import { protect, protectWithoutAnswers } from './deletion-policy.ts';
import { DenialError, runCommand, type RunOptions } from './fake-ports.ts';
import type { Shape } from './objects.ts';
import { findFaults, snapshot } from './outcome.ts';
import { POD, SimulatedCluster, type Claim } from './simulated-cluster.ts';

const WAITS = /waiting for the EtcdGuard's status to show that etcd can spare the PVC/;
const LABELS = { chart: 'etcd' };

function create(shape: Shape, metadata: Pick<Claim, 'labels' | 'annotations'> = {}): SimulatedCluster {
  const cluster = new SimulatedCluster(shape);
  for (const claim of cluster.claims) Object.assign(claim, structuredClone(metadata));
  protect(cluster);
  return cluster;
}

function createWithoutAnswers(shape: Shape): SimulatedCluster {
  const cluster = create(shape, { labels: LABELS });
  protectWithoutAnswers(cluster);
  return cluster;
}

function failLongAgo(cluster: SimulatedCluster): void {
  cluster.fail(POD);
  cluster.nowMs += 600_000;
}

function createAtRisk(shape: Shape): SimulatedCluster {
  const cluster = create(shape);
  failLongAgo(cluster);
  for (const claim of cluster.claims) claim.isTerminating = claim.name === 'data-kv-2';
  cluster.tick();
  return cluster;
}

/** Expects that the member is replaced. A failed member's next pod works. */
async function replace(cluster: SimulatedCluster, options: RunOptions = {}, before = snapshot(cluster)) {
  const after: RunOptions['after'] = ({ name }) => name === 'deletePod' && cluster.failed.clear();
  const result = await runCommand(cluster, { after, ...options });
  expect({ ...result, faults: findFaults(cluster, before) }).toMatchObject({ exitCode: 0, faults: [] });
  return result;
}

/** Runs the `kubectl label` and `kubectl annotate` commands that the output has. */
function paste(output: string, cluster: SimulatedCluster): void {
  const commands = output.matchAll(
    /kubectl -n shop (label|annotate) pvc (\S+) (?:--overwrite )?(\S+)(?:=(\S+)|-)(?=\s)/g,
  );
  for (const [, verb, name, key = '', value] of commands) {
    const claim = cluster.claims.find((one) => one.name === name);
    assert.ok(claim);
    const map = verb === 'label' ? (claim.labels ??= {}) : (claim.annotations ??= {});
    if (value === undefined) delete map[key];
    else map[key] = value;
  }
}

describe('without a start script', () => {
  test.each(['PVC', 'separate WAL'] as const)('a healthy member waits a minute for the status: %s', async (storage) => {
    const { output } = await replace(create({ storage }));
    expect(output).toMatch(WAITS);
    expect(output).not.toContain('the policy keeps this PVC');
  });

  test('a member that has just crashed waits for the status', async () => {
    const cluster = create({});
    cluster.fail(POD);
    expect((await replace(cluster)).output).toMatch(WAITS);
  });

  test("ends with the policy's message if the status stays as it is, and can be resumed", async () => {
    const cluster = create({});
    const before = snapshot(cluster);
    protect(cluster, Infinity);
    const first = await runCommand(cluster);
    expect(first).toMatchObject({ exitCode: 3, output: expect.stringContaining('the policy keeps this PVC') });
    protect(cluster);
    await replace(cluster, {}, before);
  });
});

describe.each(['variable', 'Bitnami'] as const)('with the start "%s", nothing waits for the status', (start) => {
  test.each([
    ['a healthy member whose PVC has "etcd" in a label', LABELS, () => undefined],
    ['a dead member whose PVC has "etcd" in a label', LABELS, failLongAgo],
    ['a dead member whose PVC has no sign of etcd', {}, failLongAgo],
  ])('for %s', async (_name, labels, prepare) => {
    const cluster = create({ start }, { labels });
    prepare(cluster);
    const { output, changes } = await replace(cluster);
    expect(output).not.toMatch(WAITS);
    expect(changes.filter((name) => name === 'deleteClaim')).toHaveLength(1);
  });
});

describe("with Bitnami's script and a healthy member", () => {
  test.each<readonly [string, Shape, Parameters<typeof create>[1]]>([
    ['no sign of etcd', {}, {}],
    ['no sign of etcd, and a second PVC', { storage: 'separate WAL' }, {}],
    ['an expired break-glass', {}, { labels: LABELS, annotations: { 'etcd-guard.io/break-glass': 'last year' } }],
    ['protect=disabled', {}, { labels: { 'etcd-guard.io/protect': 'disabled' } }],
  ])('a PVC with %s is refused until the printed commands have run', async (_name, shape, metadata) => {
    const cluster = create({ start: 'Bitnami', ...shape }, metadata);
    const refused = await runCommand(cluster);
    expect(refused).toMatchObject({ exitCode: 1, changes: [] });
    paste(refused.output, cluster);
    expect((await replace(cluster)).changes.filter((name) => name === 'removeMember')).toHaveLength(1);
  });

  test('nothing is refused if only the webhook denies the dry run, as without deletion protection', async () => {
    const cluster = new SimulatedCluster({ start: 'Bitnami' });
    const denials: string[] = [];
    const before: RunOptions['before'] = ({ name }) => {
      if (name !== 'deleteClaim (dry run)') return;
      denials.push(name);
      throw new DenialError('DataInUse');
    };
    await replace(cluster, { before });
    expect(denials).toHaveLength(1);
  });

  test('a run that has removed the member is resumed, with the label in a warning', async () => {
    const cluster = new SimulatedCluster({ start: 'Bitnami' });
    const before = snapshot(cluster);
    await runCommand(cluster, { after: (call) => call.name === 'removeMember' && call.interrupt() });
    // The script adds the member again, on the old volume.
    cluster.settle();
    protect(cluster);
    const { output } = await replace(cluster, { read: (text) => paste(text, cluster) }, before);
    expect(output).toMatch(/Warning: deletion protection would keep the PVC data-kv-1[^]*this run goes on/);
  });
});

describe("a dead member, while another member's PVC is Terminating", () => {
  test('waits for the status to show its removal', async () => {
    expect((await replace(createAtRisk({}))).output).toMatch(WAITS);
  });

  test("is refused with Bitnami's script until the printed commands have run", async () => {
    const cluster = createAtRisk({ start: 'Bitnami' });
    const refused = await runCommand(cluster);
    expect(refused).toMatchObject({ exitCode: 1, changes: [] });
    paste(refused.output, cluster);
    await replace(cluster);
  });
});

describe('if no member has answered etcd-guard', () => {
  test('a healthy member without a start script waits for the status, despite the label', async () => {
    expect((await replace(createWithoutAnswers({}))).output).toMatch(WAITS);
  });

  test("a dead member with Bitnami's script is replaced", async () => {
    const cluster = createWithoutAnswers({ start: 'Bitnami' });
    failLongAgo(cluster);
    expect((await replace(cluster)).output).not.toMatch(WAITS);
  });
});
