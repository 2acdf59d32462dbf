import type { V1StatefulSetSpec } from '@kubernetes/client-node';
import { describe, expect, test } from 'vitest';
import { REPLACE_ANNOTATION } from '../../src/objects/replace-annotation.ts';
import { LOCK_ANNOTATION } from '../../src/repair/lock.ts';
import { ExpectedError } from '../../src/text/error.ts';
import { toClaim, toUnboundClaim } from './api-objects.ts';
import { DenialError, runCommand, type Call, type RunOptions } from './fake-ports.ts';
import { getContainer, getPeerUrl, getState, setVariable, STATE, type Shape } from './objects.ts';
import { findFaults, findHarm, findLeftovers, snapshot } from './outcome.ts';
import { POD, SimulatedCluster } from './simulated-cluster.ts';

function create(shape: Shape = {}) {
  const cluster = new SimulatedCluster(shape);
  return { cluster, before: snapshot(cluster) };
}

/** Runs the command until it has made this call. */
async function runUntil(cluster: SimulatedCluster, name: string, options: RunOptions = {}) {
  const result = await runCommand(cluster, { ...options, after: (call) => call.name === name && call.interrupt() });
  expect(result.exitCode).toBe(3);
  return result;
}

function once(name: string, act: () => void): (call: Call) => void {
  let isDone = false;
  return (call) => {
    if (call.name !== name || isDone) return;
    isDone = true;
    act();
  };
}

const undoState = (spec: V1StatefulSetSpec): void => {
  const variable = getContainer(spec.template).env?.find(({ name }) => name === STATE);
  if (variable) variable.value = 'new';
};

function upgrade(cluster: SimulatedCluster): void {
  cluster.editSpec(({ template }) => (getContainer(template).image = 'etcd:3.6'));
}

describe('a replacement', () => {
  test('takes its steps in the order that keeps the quorum and the old data', async () => {
    const { cluster, before } = create();
    cluster.leader = cluster.findMember()?.id ?? null;
    const { exitCode, changes, output } = await runCommand(cluster);
    const [patch, deletePod] = ['patchStatefulSet', 'deletePod'];
    expect(changes).toEqual(
      [
        [patch, patch],
        ['moveLeader', 'retainVolume', 'removeMember', 'deleteClaim', deletePod],
        ['addMember'],
        ['labelPod', patch, patch],
      ].flat(),
    );
    expect([exitCode, findFaults(cluster, before)]).toEqual([0, []]);
    expect(output).toMatch(/^kv-1 +a\d+ +43 +42 +leader$/m);
    expect(output).toMatch(/\n {2}kubectl -n shop patch pv pv-4 .*"Delete"}]'$/);
  });

  test("deletes the old pod right after the removal, before Bitnami's script can erase its volume", async () => {
    const { calls } = await runCommand(create({ start: 'Bitnami' }).cluster);
    expect(calls.slice(calls.indexOf('removeMember')).slice(1, 3)).toEqual(['deleteClaim', 'deletePod']);
  });

  test('keeps a new PVC that appears between reading the old pod and reading the PVCs', async () => {
    const { cluster, before } = create();
    const old = new Set(cluster.claims);
    for (const claim of old) claim.isTerminating = claim.name === `data-${POD}`;
    const listClaims = async () => {
      if (cluster.findPod()?.isTerminating !== true) return cluster.claims.map(toClaim);
      cluster.pods = cluster.pods.filter(({ name }) => name !== POD);
      cluster.claims = cluster.claims.filter(({ isTerminating }) => !isTerminating);
      cluster.settle();
      return cluster.claims.map((claim) => (old.has(claim) ? toClaim(claim) : toUnboundClaim(claim)));
    };
    const { exitCode, changes } = await runCommand(cluster, { kubernetes: { listClaims } });
    expect([exitCode, changes.includes('deleteClaim'), findFaults(cluster, before)]).toEqual([0, false, []]);
  });

  test('names the retained volume of a PVC that was bound only after the replacement had begun', async () => {
    const { cluster } = create();
    const listClaims = async () => cluster.claims.map(cluster.generation === 1 ? toUnboundClaim : toClaim);
    const { output } = await runCommand(cluster, { kubernetes: { listClaims } });
    expect(output).toMatch(/patch pv pv-4 .*"Delete"}]'$/);
  });

  test.each(['existing', 'Bitnami'] as const)('with the start "%s" leaves the spec alone', async (start) => {
    const { cluster, before } = create({ start });
    const { changes } = await runCommand(cluster);
    expect(findFaults(cluster, before)).toEqual([]);
    expect(cluster.generation).toBe(1);
    expect(changes.includes('addMember')).toBe(start === 'existing');
  });

  test("adds the member itself if Bitnami's image runs etcd without its script", async () => {
    const { cluster } = create({ start: 'Bitnami', change: (_spec, container) => void (container.args = ['etcd']) });
    const { output } = await runCommand(cluster, { request: { dryRun: true } });
    expect(output).toMatch(/set initial-cluster-state to existing[^]*- add a new member/);
  });

  test("offers no command for a volume that has become the new member's", async () => {
    const { cluster } = create();
    const volume = cluster.getDisk(cluster.getPod());
    const rebind = once('addMember', () => Object.assign(volume, { claimUid: 'new-claim' }));
    const { exitCode, output } = await runCommand(cluster, { after: rebind });
    expect([exitCode, output]).toEqual([0, expect.stringMatching(/has caught up\.$/)]);
  });

  test('keeps a strategy that was OnDelete before', async () => {
    const { cluster, before } = create({ change: (spec) => void (spec.updateStrategy = { type: 'OnDelete' }) });
    await runCommand(cluster);
    expect(findFaults(cluster, before)).toEqual([]);
  });

  test('reads the settings from a config file that has the state existing', async () => {
    const { cluster, before } = create({
      start: 'existing',
      change(spec, container) {
        container.args = ['--config-file=/etc/etcd/etcd.yaml'];
        setVariable(container, 'ETCD_DATA_DIR', '/ignored');
        container.volumeMounts?.push({ name: 'config', mountPath: '/etc/etcd' });
        spec.template.spec?.volumes?.push({ name: 'config', configMap: { name: 'config' } });
      },
    });
    const peers = cluster.podNames.map((pod) => `${pod}=${getPeerUrl(pod)}`).join();
    const file = `data-dir: /data/etcd\ninitial-cluster-state: existing\ninitial-cluster: ${peers}\n`;
    await runCommand(cluster, { kubernetes: { readConfigMap: async () => ({ 'etcd.yaml': file }) } });
    expect(findFaults(cluster, before)).toEqual([]);
  });

  test('takes no further step until the controller has seen an edit', async () => {
    const { cluster } = create();
    const { output, changes } = await runCommand(cluster, { before: () => (cluster.observed.generation = 1) });
    expect(output).toContain('timed out while waiting for the StatefulSet controller');
    expect(changes).toEqual(['patchStatefulSet']);
  });

  test('only shows its plan in a dry run', async () => {
    const { cluster, before } = create();
    const { exitCode, output } = await runCommand(cluster, { request: { dryRun: true } });
    expect(output).toContain('delete the PVC data-kv-1, but retain its PersistentVolume pv-4');
    expect([exitCode, snapshot(cluster)]).toEqual([0, before]);
  });

  test('says that waiting may be enough for a lost node, and that its pod is deleted by force', async () => {
    const { cluster } = create();
    cluster.loseNode();
    const { output } = await runCommand(cluster, { request: { dryRun: true } });
    expect(output).toMatch(/delete the pod kv-1 by force\n[^]*lost-node is lost, but waiting may be enough/);
  });

  test('replaces all members in turn whose PVCs are Terminating, and offers a snapshot first', async () => {
    const { cluster } = create();
    for (const claim of cluster.claims) claim.isTerminating = claim.name.startsWith('data-');
    const outputs: string[] = [];
    for (const pod of cluster.podNames) {
      const before = snapshot(cluster);
      outputs.push((await runCommand(cluster, { request: { pod } })).output);
      expect(findFaults(cluster, before, pod)).toEqual([]);
    }
    expect(outputs[0]).toMatch(
      /Warning: the PVCs of kv-1, kv-2 .*\n {2}etcd-guard restore kv --from kv-1 --save \S+ -n shop\n/,
    );
    expect(outputs[2]).not.toContain('Warning');
  });

  test("with --force goes on although the volume can't be retained, and offers no command for that volume", async () => {
    const { cluster, before } = create();
    const kubernetes = { retainVolume: () => Promise.reject(new DenialError('forbidden')) };
    const { output } = await runCommand(cluster, { kubernetes, request: { force: true } });
    expect(findFaults(cluster, before)).toEqual(['a volume was deleted']);
    expect(output).toContain('MAY DELETE THE DATA');
    expect(output).not.toContain(' pv pv-4');
  });

  test('pauses an unfinished rollout, and lets it continue only once all members are healthy', async () => {
    const { cluster, before } = create({ start: 'existing' });
    for (const pod of cluster.pods) pod.revision = 'kv-older';
    // The controller deletes no pod until the next edit, as if the webhook denied that.
    cluster.observed.spec.updateStrategy = { type: 'OnDelete' };
    const { output } = await runUntil(cluster, 'addMember');
    expect(output).toContain('the unfinished rollout will continue, and restart kv-0, kv-2');
    cluster.settle();
    cluster.fail('kv-0');
    expect(await runCommand(cluster)).toMatchObject({
      exitCode: 3,
      output: expect.stringMatching(/rolling updates stay off.*kv-0/),
    });
    expect(cluster.spec.updateStrategy?.type).toBe('OnDelete');
    cluster.failed.clear();
    expect((await runCommand(cluster)).exitCode).toBe(0);
    expect([...findHarm(cluster, before), ...findLeftovers(cluster, before)]).toEqual([]);
  });

  test('says why the new pod is Pending, times out, and finishes once there is a node', async () => {
    const { cluster, before } = create();
    cluster.hasSpareNode = false;
    const { exitCode, output, changes } = await runCommand(cluster);
    expect(output).toMatch(
      /timed out while waiting for a node, because kv-1 is Pending: 0\/2 nodes[^]*\n {2}etcd-guard replace kv-1/,
    );
    expect([exitCode, changes.includes('addMember')]).toEqual([3, false]);
    cluster.hasSpareNode = true;
    await runCommand(cluster);
    expect(findFaults(cluster, before)).toEqual([]);
  });

  test('does not end before the new member has served a linearizable read', async () => {
    const { cluster } = create();
    await runUntil(cluster, 'addMember');
    cluster.settle();
    const { exitCode, output, changes } = await runCommand(cluster, { etcd: { prove: async () => new Map() } });
    expect(output).toContain('waiting for the new member: serves no reads');
    expect([exitCode, changes]).toEqual([3, []]);
  });

  test('finishes for a member that somebody has removed by hand', async () => {
    const { cluster, before } = create();
    cluster.removeMember();
    const { changes } = await runCommand(cluster);
    expect(changes).not.toContain('removeMember');
    expect(findFaults(cluster, before)).toEqual([]);
  });

  test('does not replace the member twice if another run has done so while the prompt was open', async () => {
    const { cluster, before } = create();
    const confirm = async () => (await runCommand(cluster)).exitCode === 0;
    const { exitCode, changes } = await runCommand(cluster, { confirm });
    expect([exitCode, changes, findFaults(cluster, before)]).toEqual([0, [], []]);
  });

  test('does not begin while another run renews the lock', async () => {
    const { cluster } = create();
    const before = () => (cluster.annotations = { [LOCK_ANNOTATION]: `other ${cluster.nowMs}` });
    const { exitCode, output, changes } = await runCommand(cluster, { before });
    expect(output).toContain('another run is at work');
    expect([exitCode, changes]).toEqual([1, []]);
  });

  test('repeats a deletion that the webhook has failed to answer', async () => {
    const { cluster, before } = create();
    const fail = once('deleteClaim', () => {
      throw new ExpectedError('failed calling webhook');
    });
    expect((await runCommand(cluster, { before: fail })).exitCode).toBe(0);
    expect(findFaults(cluster, before)).toEqual([]);
  });
});

describe('if a tool reverts the StatefulSet', () => {
  test('the command says so, and replaces a new volume on which etcd has bootstrapped', async () => {
    const { cluster, before } = create();
    const revert = once('deletePod', () => {
      cluster.editSpec(undoState);
      cluster.settle();
      cluster.getPod().isTerminating = true;
      cluster.settle();
      cluster.settle();
    });
    const { output, changes } = await runCommand(cluster, { after: revert });
    expect(output).toMatch(/waiting to repeat the edit of the template\. .*GitOps/);
    expect(changes.filter((name) => name === 'deleteClaim')).toHaveLength(2);
    expect(output.match(/^The old volume .*|^The volume of a failed attempt/gm)).toEqual([
      expect.stringContaining(' pv-4.'),
      'The volume of a failed attempt',
    ]);
    expect(findFaults(cluster, before)).toEqual([]);
  });

  test('the member is not removed while the edit never lasts', async () => {
    const { cluster, before } = create();
    const after = ({ name }: Call) => name === 'patchStatefulSet' && cluster.editSpec(undoState);
    const { output, changes } = await runCommand(cluster, { after });
    expect(output).toMatch(/timed out/);
    expect(new Set(changes)).toEqual(new Set(['patchStatefulSet']));
    expect(findHarm(cluster, before)).toEqual([]);
  });

  test('rolling updates are turned off again at once while the template has the edit', async () => {
    const { cluster, before } = create();
    const revert = () =>
      cluster.editSpec((spec) => Object.assign(spec, { updateStrategy: before.spec.updateStrategy }));
    await runCommand(cluster, { after: once('addMember', revert) });
    expect(findFaults(cluster, before)).toEqual([]);
  });

  test('a strategy that was set meanwhile is restored, even if the first one was OnDelete', async () => {
    const { cluster } = create({ change: (spec) => void (spec.updateStrategy = { type: 'OnDelete' }) });
    const change = () => cluster.editSpec((spec) => (spec.updateStrategy = { type: 'RollingUpdate' }));
    await runCommand(cluster, { after: once('addMember', change) });
    expect(cluster.spec.updateStrategy).toEqual({ type: 'RollingUpdate' });
  });

  test('rolling updates stay off if a change that was made meanwhile would delete data', async () => {
    const { cluster, before } = create({ storage: 'emptyDir' });
    const { exitCode, output } = await runCommand(cluster, { after: once('removeMember', () => upgrade(cluster)) });
    cluster.settle();
    expect(output).toMatch(
      /stays OnDelete, because a rollout would delete the data of kv-0, kv-2\. It was .*"maxUnavailable":1/,
    );
    expect([exitCode, cluster.annotations, findHarm(cluster, before)]).toEqual([0, {}, []]);
  });

  test('a change of the template that was made meanwhile is kept', async () => {
    const { cluster } = create();
    await runCommand(cluster, { after: once('removeMember', () => upgrade(cluster)) });
    const { template, updateStrategy } = cluster.spec;
    expect([getContainer(template).image, getState(template), updateStrategy?.type]).toEqual([
      'etcd:3.6',
      'new',
      'RollingUpdate',
    ]);
  });
});

describe('a resumed replacement', () => {
  test('reverts its edits if the answer is no while the old member is there', async () => {
    const { cluster, before } = create();
    await runUntil(cluster, 'retainVolume');
    const { exitCode, output } = await runCommand(cluster, { confirm: async () => false });
    cluster.settle();
    expect(output).toContain('pv-4 keeps the reclaim policy Retain');
    expect([exitCode, cluster.members]).toEqual([1, before.members]);
    expect([...findHarm(cluster, before, 'none'), ...findLeftovers(cluster, before)]).toEqual([]);
  });

  test.each(['kv-0', POD])('starts no rollout by aborting while %s is down', async (pod) => {
    const { cluster, before } = create();
    await runUntil(cluster, 'retainVolume');
    upgrade(cluster);
    cluster.fail(pod);
    const { exitCode } = await runCommand(cluster, { confirm: async () => false });
    cluster.settle();
    expect([exitCode, findHarm(cluster, before, 'none')]).toEqual([3, []]);
  });

  test('only reverts its edits if the member works on a new PVC under its old ID', async () => {
    const { cluster, before } = create();
    await runUntil(cluster, 'deletePod');
    cluster.settle();
    cluster.getPod().isTerminating = true;
    cluster.settle();
    cluster.members = structuredClone(before.members);
    cluster.getDisk(cluster.getPod()).member = cluster.findMember()?.id ?? null;
    const { exitCode, changes } = await runCommand(cluster);
    expect([exitCode, new Set(changes)]).toEqual([0, new Set(['labelPod', 'patchStatefulSet'])]);
  });

  test('stays unfinished if the answer is no after the removal', async () => {
    const { cluster } = create();
    await runUntil(cluster, 'removeMember');
    const { exitCode, changes, output } = await runCommand(cluster, { confirm: async () => false });
    expect(output).toMatch(/will:\n {2}- keep its edits .*\n {2}- delete the PVC/);
    expect([exitCode, changes]).toEqual([3, []]);
  });

  test('only reverts its edits after a restore', async () => {
    const { cluster, before } = create();
    await runUntil(cluster, 'removeMember');
    cluster.clusterId = 'c2';
    const member = cluster.addMember(POD);
    [member.hasStarted, cluster.getDisk(cluster.getPod()).member] = [true, member.id];
    const { exitCode, changes, output } = await runCommand(cluster, { confirm: async () => false });
    cluster.settle();
    expect([exitCode, new Set(changes)]).toEqual([0, new Set(['patchStatefulSet'])]);
    expect([...findHarm(cluster, before, 'none'), ...findLeftovers(cluster, before)]).toEqual([]);
    expect(output).not.toMatch(/patch pv|delete pv/);
  });

  test('only reverts its edits after a scale-down', async () => {
    const { cluster } = create();
    const request = { pod: 'kv-2' };
    await runUntil(cluster, 'removeMember', { request });
    cluster.editSpec((spec) => (spec.replicas = 2));
    const { exitCode, changes } = await runCommand(cluster, { request });
    expect([exitCode, new Set(changes), cluster.annotations]).toEqual([0, new Set(['patchStatefulSet']), {}]);
  });

  test('only reverts its edits after a repair by hand', async () => {
    const { cluster, before } = create();
    await runUntil(cluster, 'deletePod');
    cluster.settle();
    cluster.getPod().isTerminating = true;
    cluster.addMember(POD);
    cluster.settle();
    cluster.settle();
    const { changes } = await runCommand(cluster);
    expect(new Set(changes)).toEqual(new Set(['labelPod', 'patchStatefulSet']));
    expect(findFaults(cluster, before)).toEqual([]);
  });

  test("removes a member again that Bitnami's script has added on the old volume", async () => {
    const { cluster, before } = create({ start: 'Bitnami' });
    await runUntil(cluster, 'removeMember');
    cluster.settle();
    cluster.settle();
    expect(cluster.findMember()?.hasStarted).toBe(true);
    expect((await runCommand(cluster)).changes).toContain('removeMember');
    expect(findFaults(cluster, before)).toEqual([]);
  });

  test('never wipes a new member that has started, even if it is down', async () => {
    const { cluster } = create();
    await runUntil(cluster, 'addMember');
    cluster.settle();
    cluster.fail(POD);
    const { exitCode, changes } = await runCommand(cluster);
    expect([exitCode, changes]).toEqual([3, []]);
  });

  test('starts over with another volume once somebody has removed the new member', async () => {
    const { cluster, before } = create();
    await runUntil(cluster, 'labelPod');
    cluster.removeMember();
    const { output } = await runCommand(cluster);
    expect(findFaults(cluster, before)).toEqual([]);
    expect(output.match(/ patch pv /g)).toHaveLength(2);
  });

  test("deletes no other pod's PVC that somebody has written into the record", async () => {
    const { cluster, before } = create();
    await runUntil(cluster, 'removeMember');
    const [{ name, uid } = { name: '', uid: '' }] = cluster.claims;
    const text = cluster.annotations[REPLACE_ANNOTATION] ?? '';
    cluster.annotations[REPLACE_ANNOTATION] = text.replace('"claims":[', `$&${JSON.stringify({ name, uid })},`);
    await runCommand(cluster);
    expect(findFaults(cluster, before)).toEqual([]);
  });
});
