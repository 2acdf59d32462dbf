// Interrupts a replacement before and after each call, or fails another member there, and then runs the command again.
import { afterAll, describe, expect, test } from 'vitest';
import { REPLACE_ANNOTATION } from '../../src/objects/replace-annotation.ts';
import { LOCK_ANNOTATION } from '../../src/repair/lock.ts';
import { ExpectedError } from '../../src/text/error.ts';
import { includesTier } from '../harness/runner/tier.ts';
import { protect } from './deletion-policy.ts';
import { CHANGES, runCommand, type Call, type RunOptions } from './fake-ports.ts';
import { findFaults, findHarm, snapshot } from './outcome.ts';
import { POD, SimulatedCluster } from './simulated-cluster.ts';
import { buildSpec, type Shape } from './objects.ts';
import { followSteps } from './user.ts';

// Recording where each of its many errors was thrown would take most of the sweep's time.
const { stackTraceLimit } = Error;
Error.stackTraceLimit = 3;
afterAll(() => {
  Error.stackTraceLimit = stackTraceLimit;
});

const OTHER = 'kv-2';

interface Setting extends Shape, Pick<RunOptions, 'isClusterFast' | 'request'> {
  readonly prepare?: (cluster: SimulatedCluster) => void;
}

const SETTINGS: Readonly<Record<string, Setting>> = {
  'the leader': { isClusterFast: true, prepare: (cluster) => (cluster.leader = cluster.findMember()?.id ?? null) },
  'a wiped volume, with a flag and a separate WAL': {
    start: 'flag',
    storage: 'separate WAL',
    isClusterFast: true,
    prepare: (cluster) => (cluster.getDisk(cluster.getPod()).member = null),
  },
  'a lost node, among five members': { replicas: 5, start: 'unset', prepare: (cluster) => cluster.loseNode() },
  'a Pending pod whose disk is on a lost node': {
    isClusterFast: true,
    prepare(cluster) {
      cluster.loseNode();
      cluster.pods = cluster.pods.filter(({ name }) => name !== POD);
      cluster.settle();
    },
  },
  'Terminating PVCs': {
    isClusterFast: true,
    prepare(cluster) {
      for (const claim of cluster.claims) claim.isTerminating = claim.name.startsWith('data-');
    },
  },
  'a PVC that the policy keeps until the next status': { prepare: (cluster) => protect(cluster, 9_000) },
  'an emptyDir': { storage: 'emptyDir', isClusterFast: true },
  "Bitnami's script": { start: 'old Bitnami' },
  'a directory that the new PVC gets again': { provisioner: 'directories by name', request: { force: true } },
  'the only local disk of a node': { provisioner: 'local disks', isClusterFast: true },
  'a volume that was made by hand': { provisioner: 'volumes by hand', isClusterFast: true },
  'a follower, while the leader rejects changes of members': { prepare: (cluster) => cluster.misjudging.add('kv-0') },
};

function create({ prepare, ...shape }: Setting) {
  const cluster = new SimulatedCluster(shape);
  prepare?.(cluster);
  return { cluster, before: snapshot(cluster) };
}

function loseConnection(): never {
  throw new ExpectedError('the connection is lost');
}

type Strike = (call: Call, cluster: SimulatedCluster) => unknown;

const INTERRUPTIONS: Readonly<Record<string, readonly ['before' | 'after', Strike]>> = {
  'a kill before': ['before', ({ kill }) => kill()],
  'Ctrl-C after': ['after', ({ interrupt }) => interrupt()],
  'a failure of': ['before', loseConnection],
  'a lost answer to': ['after', loseConnection],
};

type Trial = ReturnType<typeof create> & { readonly resume: () => ReturnType<typeof runCommand> };

/** Before the nightly tier, only the first setting meets each fault at each call. The others skip most of the reads. */
function isSwept(setting: Setting, call: string, index: number): boolean {
  const isWrite = CHANGES.has(call) || call === 'annotate';
  return includesTier('nightly') || setting === SETTINGS['the leader'] || isWrite || index % 13 === 0;
}

/** Returns the first things that `check` finds wrong after a run has met the fault at one of its calls. */
async function sweep(
  setting: Setting,
  [when, strike]: readonly ['before' | 'after', Strike],
  check: (trial: Trial, first: Awaited<ReturnType<typeof runCommand>>) => Promise<readonly string[]>,
) {
  const { isClusterFast = false, request = {} } = setting;
  const runOn = (cluster: SimulatedCluster, hooks: RunOptions = {}) =>
    runCommand(cluster, { isClusterFast, request, read: followSteps(cluster), ...hooks });
  const { calls } = await runOn(create(setting).cluster);
  expect(calls).toContain('removeMember');
  const findings: string[] = [];
  for (const [index, name] of calls.entries()) {
    if (!isSwept(setting, name, index)) continue;
    const { cluster, before } = create(setting);
    const first = await runOn(cluster, {
      [when]: (call: Call) => call.index === index && strike(call, cluster),
    });
    const wrong = await check({ cluster, before, resume: () => runOn(cluster) }, first);
    findings.push(...wrong.map((text) => `call ${index} (${name}): ${text}`));
  }
  return findings.slice(0, 3);
}

/** Returns the member if it has a new ID, has started, and runs on a new PVC or in a new pod. */
function findNewMember(cluster: SimulatedCluster, before: Trial['before']) {
  const member = cluster.findMember();
  const { uid, claims } = cluster.getPod();
  const storage = claims?.find(({ name }) => name.startsWith('data-'))?.uid ?? uid;
  const isOld = [...before.claims, ...before.pods].some((old) => old.uid === storage);
  return member?.hasStarted && !isOld && !before.members.some(({ id }) => id === member.id) ? member : undefined;
}

/** Runs the command again unless the replacement is complete, as a user would, and expects it to be complete then. */
async function finish({ cluster, before, resume }: Trial): Promise<readonly string[]> {
  cluster.settle();
  const joined = findNewMember(cluster, before);
  const result = joined && !(REPLACE_ANNOTATION in cluster.annotations) ? null : await resume();
  // A run that is killed at its very end leaves only its lock, which expires.
  if (result === null) delete cluster.annotations[LOCK_ANNOTATION];
  return [
    ...(result?.exitCode ? [`the second run has failed: ${result.output}`] : []),
    ...(joined && cluster.findMember() !== joined ? ['a new member was wiped'] : []),
    ...findFaults(cluster, before),
  ];
}

describe.each(Object.entries(SETTINGS))('a replacement of %s', (_, setting) => {
  test.each(Object.entries(INTERRUPTIONS))('ends in the same result after %s any call', async (_name, fault) => {
    expect(await sweep(setting, fault, finish)).toEqual([]);
  });

  test('does no harm if another member fails at any point, and finishes once that member is back', async () => {
    const findings = await sweep(setting, ['before', (_call, cluster) => cluster.fail(OTHER)], async (trial, first) => {
      const { cluster, before } = trial;
      const hasRecord = REPLACE_ANNOTATION in cluster.annotations;
      const harm = findHarm(cluster, before);
      cluster.failed.clear();
      const isHonest = hasRecord === (first.exitCode === 3);
      return [...harm, ...(isHonest ? [] : [`exit code ${first.exitCode}: ${first.output}`]), ...(await finish(trial))];
    });
    expect(findings).toEqual([]);
  });
});

function revert(_call: Call, cluster: SimulatedCluster): void {
  cluster.editSpec((spec) => Object.assign(spec, buildSpec({})));
}

test('a replacement finishes if a tool reverts the StatefulSet at any point', async () => {
  // Such a tool turns rolling updates back on, so the controller may restart the new pod.
  const findings = await sweep({ isClusterFast: true }, ['before', revert], async (trial) =>
    (await finish(trial)).filter((fault) => fault !== 'the new pod was restarted'),
  );
  expect(findings).toEqual([]);
});
