import { afterAll, beforeAll, describe, inject, test, type ExpectStatic } from 'vitest';
import { z } from 'zod';
import { GARBAGE_COLLECTOR } from '../../src/decision/callers.ts';
import { AutoProtected } from '../harness/installations/auto-protected.ts';
import { getClaimName, CLAIMS } from '../harness/kubernetes/claims.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import { readOffSwitchArguments } from '../harness/docs/off-switch.ts';
import type { KubeClient } from '../harness/kubernetes/kube-client.ts';
import { CLUSTERS, GROUP, INSTALLATION, MEMBERS } from '../harness/operator/manifests.ts';
import { OperatedEtcd } from '../harness/operator/operated-etcd.ts';
import { PODS, SERVICES } from '../harness/operator/operator.ts';
import { until } from '../harness/processes/until.ts';

const GUARDS = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
const EVENTS = '/api/v1/namespaces/default/events';
const WAIT = { timeoutMs: 90_000, intervalMs: 250 };
const POLL = { timeout: WAIT.timeoutMs, interval: WAIT.intervalMs };
const DENIED = /admission webhook "[\w.-]+\.etcd-guard\.io" denied the request/;
/** A PVC's denial during an election, by the admission policy or by the webhook. */
const DENIED_DURING_ELECTION = /(This PVC|PersistentVolumeClaim) .*(has no leader|the others may not have all of it)/;
/** The admission policy's denial of a PVC that has no "etcd" in its name or labels. */
const DENIED_BY_STATUS = /its member was healthy at etcd-guard's last check\. If .* been removed, retry for a minute/;

const CLAIM = { kind: 'PersistentVolumeClaim' };

const statusSchema = z.object({
  health: z.string(),
  quorumSeenTime: z.string(),
  volumes: z.record(z.string(), z.unknown()),
});

const eventsSchema = z.object({ items: z.array(z.object({ action: z.string().optional(), message: z.string() })) });

let cluster: AutoProtected;
let admin: KubeClient;
/** A service account that may do anything, as those of deployment tools do. */
let deployer: KubeClient;
/** A service account that may do anything in a few API groups, the operator's among them. */
let pipeline: KubeClient;

beforeAll(async () => {
  cluster = await AutoProtected.start(inject('program'), {
    prepare: (api) => api.apply(...INSTALLATION),
  });
  ({ admin } = cluster.api);
  const user = 'system:serviceaccount:tools:deployer';
  await cluster.api.kubectl(
    ...`create clusterrolebinding deployer --clusterrole=cluster-admin --user=${user}`.split(' '),
  );
  deployer = await cluster.api.createClient({ user, groups: ['system:serviceaccounts'] });
  const pipelineUser = 'system:serviceaccount:tools:pipeline';
  await cluster.api.apply({
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRole',
    metadata: { name: 'pipeline' },
    rules: [{ apiGroups: ['', 'apps', GROUP], resources: ['*'], verbs: ['*'] }],
  });
  await cluster.api.kubectl(
    ...`create clusterrolebinding pipeline --clusterrole=pipeline --user=${pipelineUser}`.split(' '),
  );
  pipeline = await cluster.api.createClient({ user: pipelineUser, groups: ['system:serviceaccounts'] });
});

afterAll(async () => {
  deployer?.close();
  pipeline?.close();
  await cluster?.stop();
});

/** Returns "allowed", or the refusal of a dry run. */
function tryToDelete(path: string, client = admin): Promise<string> {
  return client.delete(path, { dryRun: ['All'] }).then(() => 'allowed', String);
}

const tryToDeleteClaim = (pod: string) => tryToDelete(`${CLAIMS}/${getClaimName(pod)}`);

/** Returns the messages of the Events that report a denial for the object. */
async function readDenials(name: string): Promise<string> {
  const text = await admin.requestText('GET', `${EVENTS}?fieldSelector=involvedObject.name=${name}`);
  const { items } = eventsSchema.parse(JSON.parse(text));
  return items.flatMap(({ action, message }) => (action === 'Refused' ? [message] : [])).join('\n');
}

async function listNames(path: string, name: string): Promise<readonly string[]> {
  const names = (await admin.list(path)).map(({ metadata }) => metadata.name);
  return names.filter((one) => one.includes(name));
}

async function countHandOffs(pod: string): Promise<number> {
  const query = `fieldSelector=reason=LeadershipMoved,involvedObject.name=${pod}`;
  return (await admin.list(`${EVENTS}?${query}`)).length;
}

// The two run side by side in one namespace; the tests of each run in order.
describe.concurrent.each([
  { teardown: 'GarbageCollector', name: 'collected', network: '127.0.38' },
  { teardown: 'Finalizer', name: 'finalized', network: '127.0.39' },
] as const)('the etcd of an operator, torn down by $teardown', ({ teardown, name, network }) => {
  const guard = `${GUARDS}/${name}`;
  const inOrder = { concurrent: false };
  /** The PVCs have no labels, so with deletion protection the admission policy decides about them before the webhook. */
  const goesByStatus = teardown === 'Finalizer';
  const claimDenial = goesByStatus ? DENIED_BY_STATUS : DENIED;
  let etcd: OperatedEtcd;

  beforeAll(async () => {
    etcd = await OperatedEtcd.start(cluster.api, name, network);
    await etcd.create(teardown);
  });

  afterAll(() => etcd?.stop());

  const setPolicy = (policy: object) => admin.patch(guard, { spec: { policy } });

  /** Waits until etcd has this many voters, only they have a claim and an EtcdMember, and the guard sees them. */
  async function settle(voters: number): Promise<readonly string[]> {
    const pods = await etcd.waitForVoters(voters);
    const isSettled = async (): Promise<boolean> => {
      const members = await listNames(MEMBERS, name);
      if (members.join() !== pods.join()) throw new Error(`EtcdMembers: ${members.join()}`);
      const claims = await listNames(CLAIMS, name);
      if (claims.join() !== pods.map(getClaimName).join()) throw new Error(`claims: ${claims.join()}`);
      const status = statusSchema.parse((await admin.get(guard)).status);
      return status.health === `${voters}/${voters}` && Object.keys(status.volumes).length >= voters;
    };
    await until(`the guard sees ${voters} voters`, isSettled, WAIT);
    return pods;
  }

  /**
   * Clears the operator's denials, and returns those that no election explains. Removing the leader starts an election,
   * and deletion protection keeps its PVC until that is over. A PVC without labels also waits for the next status.
   */
  function takeUnexpectedDenials(): readonly string[] {
    const expected = goesByStatus ? [DENIED_DURING_ELECTION, DENIED_BY_STATUS] : [DENIED_DURING_ELECTION];
    return etcd.operator.denials.splice(0).filter((denial) => !expected.some((pattern) => pattern.test(denial)));
  }

  test('is protected automatically', inOrder, async ({ expect }) => {
    await settle(3);
    await expect
      .poll(() => admin.get(guard), POLL)
      .toMatchObject({
        metadata: { ownerReferences: [{ kind: 'EtcdCluster', name }, CLAIM, CLAIM, CLAIM] },
        spec: { policy: { quorum: 'Enforce', shutdown: 'Allow' } },
      });
  });

  test('has its leader and its PVCs protected from a user', inOrder, async ({ expect }) => {
    const pods = await settle(3);
    const leader = await etcd.findLeader();
    expect(await tryToDelete(`${PODS}/${leader}`)).toContain(`${leader} leads etcd cluster`);
    for (const pod of pods) await expect.poll(() => tryToDeleteClaim(pod), POLL).toMatch(claimDenial);
    // The webhook's advice is shown only if the policy lets the request through.
    if (goesByStatus) await setPolicy({ deletionProtection: false });
    await expect.poll(() => tryToDeleteClaim(leader), POLL).toMatch(DENIED);
    expect(await tryToDelete(`${CLAIMS}/${getClaimName(leader)}`)).toContain(
      `leave that to the operator of EtcdMember ${leader}`,
    );
    for (const pod of pods) expect(await tryToDelete(`${CLAIMS}/${getClaimName(pod)}`)).toMatch(DENIED);
  });

  test('does not treat an account with a wildcard permission as its operator', inOrder, async ({ expect }) => {
    for (const pod of await settle(3)) {
      expect(await tryToDelete(`${CLAIMS}/${getClaimName(pod)}`, pipeline)).toContain(
        `is the operator of EtcdMember ${pod}, add it to policy.exempt`,
      );
    }
  });

  test('moves leadership for a drain', inOrder, async ({ expect }) => {
    const leader = await etcd.findLeader();
    const { spec } = await admin.get(`${PODS}/${leader}`);
    const node = String(spec?.['nodeName']);
    expect(await cluster.api.kubectl('drain', node, '--timeout=90s')).toMatchObject({
      exitCode: 0,
    });
    await cluster.api.kubectl('uncordon', node);
    await expect.poll(() => countHandOffs(leader), POLL).toBe(1);
    await settle(3);
  });

  test('moves leadership when an automated client deletes the leader', inOrder, async ({ expect }) => {
    const pods = await settle(3);
    const handOffs = await Promise.all(pods.map(countHandOffs));
    const leader = pods[handOffs.indexOf(0)] ?? '';
    await etcd.moveLeadership(leader);
    // The reservation of the drained member may still count.
    await until('the leader goes', () => deployer.delete(`${PODS}/${leader}`).then(() => true), WAIT);
    await expect.poll(() => countHandOffs(leader), POLL).toBe(1);
    await settle(3);
  });

  test(
    'scales up, and scales down by removing its leader, even with deletion protection',
    inOrder,
    async ({ expect }) => {
      await setPolicy({ deletionProtection: true });
      const before = await settle(3);
      await etcd.change({ size: 4 });
      const added = (await settle(4)).at(-1) ?? '';
      await expect.poll(() => tryToDeleteClaim(added), POLL).toMatch(claimDenial);
      await etcd.moveLeadership(added);
      await etcd.change({ size: 3 });
      expect(await settle(3)).toEqual(before);
      expect(takeUnexpectedDenials()).toEqual([]);
    },
  );

  test('has its leader replaced without a change to the EtcdGuard', inOrder, async ({ expect }) => {
    const { spec, metadata } = await admin.get(guard);
    const leader = await etcd.findLeader();
    const { uid = '' } = (await admin.get(`${MEMBERS}/${leader}`)).metadata;
    await etcd.change({ replace: uid });
    await expect.poll(() => admin.requestText('GET', MEMBERS), POLL).not.toContain(uid);
    await settle(3);
    const { generation } = z.object({ generation: z.number() }).parse(metadata);
    expect(await admin.get(guard)).toMatchObject({
      spec,
      metadata: { uid: metadata.uid, generation },
    });
    expect(await etcd.hasKey()).toBe(true);
    expect(takeUnexpectedDenials()).toEqual([]);
    await setPolicy({ deletionProtection: false });
  });

  test(
    'has its quorum and the PVCs of absent pods protected from everyone but the operator',
    inOrder,
    async ({ expect }) => {
      const pods = await settle(3);
      const leader = await etcd.findLeader();
      const [first = '', second = ''] = pods.filter((pod) => pod !== leader);
      await etcd.operator.stop();
      await until('a follower goes', () => admin.delete(`${PODS}/${first}`).then(() => true), WAIT);
      await waitUntilGone(cluster.api, `${PODS}/${first}`, WAIT.timeoutMs);
      for (const client of [admin, deployer, pipeline]) {
        expect(await tryToDelete(`${PODS}/${second}`, client)).toMatch(DENIED);
      }

      const annotations = { 'etcd-guard.io/break-glass': 'a node has failed' };
      await admin.patch(`${PODS}/${second}`, { metadata: { annotations } });
      await admin.delete(`${PODS}/${second}`);
      await waitUntilGone(cluster.api, `${PODS}/${second}`, WAIT.timeoutMs);
      for (const pod of pods) expect(await tryToDelete(`${CLAIMS}/${getClaimName(pod)}`)).toMatch(DENIED);

      etcd.operator.start();
      await settle(3);
    },
  );

  test('is paused, and comes back with its data', inOrder, async ({ expect }) => {
    const [last] = await settle(3);
    // The operator does not wait for the garbage collector, so etcd may be stopped before the collector acts.
    await cluster.withControllersPaused(async () => {
      await etcd.change({ paused: true });
      await waitUntilGone(cluster.api, `${PODS}/${last}`, WAIT.timeoutMs);
    });
    await expect.poll(() => etcd.listPods(), POLL).toEqual([]);
    await expect.poll(() => listNames(CLAIMS, name), POLL).toHaveLength(teardown === 'Finalizer' ? 3 : 1);
    await etcd.change({ paused: false });
    await settle(3);
    expect(await etcd.hasKey()).toBe(true);
    expect(await tryToDelete(`${PODS}/${await etcd.findLeader()}`)).toMatch(DENIED);
    expect(etcd.operator.denials).toEqual([]);
  });

  /** Deletes the operator's object under `shutdown: Deny`, then lets the pods go, and only then the claims. */
  async function deleteStepByStep(expect: ExpectStatic): Promise<void> {
    await settle(3);
    await setPolicy({ shutdown: 'Deny' });
    await admin.delete(`${CLUSTERS}/${name}`);
    await expect.poll(() => readDenials(name), POLL).toContain(GARBAGE_COLLECTOR);
    await expect
      .poll(() => admin.get(guard), POLL)
      .not.toHaveProperty('metadata.ownerReferences.0.kind', 'EtcdCluster');
    expect(await etcd.hasKey()).toBe(true);

    await setPolicy({ shutdown: 'Allow', deletionProtection: true });
    await expect.poll(() => etcd.listPods(), POLL).toEqual([]);
    await expect.poll(() => admin.get(guard), POLL).toHaveProperty('status.reason', 'ClaimOwnerDeleted');
    expect((await listNames(CLAIMS, name)).length).toBeGreaterThanOrEqual(2);
    await setPolicy({ deletionProtection: false });
  }

  test('is deleted, and nothing is left behind', inOrder, async ({ expect }) => {
    if (teardown === 'GarbageCollector') await deleteStepByStep(expect);
    else await admin.delete(`${CLUSTERS}/${name}`);
    const paths = [CLUSTERS, MEMBERS, SERVICES, PODS, CLAIMS, GUARDS];
    const listAll = async () => (await Promise.all(paths.map((path) => listNames(path, name)))).flat();
    await expect.poll(listAll, POLL).toEqual([]);
    expect(etcd.operator.denials).toEqual([]);
  });
});

describe('the protected etcd of an operator', () => {
  const name = 'again';
  const guard = `${GUARDS}/${name}`;
  let etcd: OperatedEtcd;

  beforeAll(async () => {
    etcd = await OperatedEtcd.start(cluster.api, name, '127.0.138');
    await etcd.create('GarbageCollector');
  });

  afterAll(() => etcd?.stop());

  test('keeps its quorum if its object is orphaned, and a member’s object is deleted', async ({ expect }) => {
    const pods = await etcd.waitForVoters(3);
    await expect.poll(() => admin.get(guard), POLL).toHaveProperty('metadata.ownerReferences.3');
    // etcd has grown from one member, so the policy may still be Warn, which would allow both deletions below.
    await expect.poll(() => admin.get(guard), POLL).toHaveProperty('spec.policy.quorum', 'Enforce');
    await admin.patch(guard, { spec: { policy: { deletionProtection: true } } });
    const leader = await etcd.findLeader();
    const [absent = '', needed = ''] = pods.filter((pod) => pod !== leader);
    await admin.delete(`${CLUSTERS}/${name}`, { propagationPolicy: 'Orphan' });
    await waitUntilGone(cluster.api, `${CLUSTERS}/${name}`, WAIT.timeoutMs);
    await until('a follower goes', () => admin.delete(`${PODS}/${absent}`).then(() => true), WAIT);
    await waitUntilGone(cluster.api, `${PODS}/${absent}`, WAIT.timeoutMs);

    await admin.delete(`${MEMBERS}/${needed}`);
    await expect.poll(() => readDenials(needed), POLL).toContain(GARBAGE_COLLECTOR);
    expect(await etcd.hasKey()).toBe(true);
    // The status may be from before the deletion, so have it written anew.
    await admin.patch(`${guard}/status`, { status: { health: null } });
    await expect.poll(() => admin.get(guard), POLL).toHaveProperty('status.health', '2/3');
    expect(await admin.requestText('GET', guard)).not.toContain('ClaimOwnerDeleted');
  });

  test('keeps the PVC of a deleted member’s object, also while it is down and the webhook is off', async ({
    expect,
  }) => {
    const members = await listNames(MEMBERS, name);
    const running = new Set((await etcd.listPods()).map(({ metadata }) => metadata.name));
    const absent = members.find((member) => !running.has(member)) ?? '';
    const claim = `${CLAIMS}/${getClaimName(absent)}`;
    const collector = await cluster.api.createClient({ user: GARBAGE_COLLECTOR, groups: ['system:masters'] });
    await admin.delete(`${MEMBERS}/${absent}`);
    expect(await tryToDelete(claim, collector)).toContain('not known to be removed from etcd');

    expect(await cluster.api.kubectl(...readOffSwitchArguments())).toMatchObject({ exitCode: 0 });
    await expect.poll(async () => tryToDelete(`${PODS}/${await etcd.findLeader()}`), POLL).toBe('allowed');
    expect(await tryToDelete(claim, collector).finally(() => collector.close())).toContain('deletion protection');
    expect(await listNames(CLAIMS, name)).toHaveLength(3);
  });
});
