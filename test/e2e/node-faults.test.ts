import { afterAll, beforeAll, describe, expect, inject, test, type TestContext } from 'vitest';
import { CLAIMS, getClaimName } from '../harness/kubernetes/claims.ts';
import { askGateway } from '../harness/etcd/etcd-gateway.ts';
import { createMemberRunner } from '../harness/workloads/etcd-pods.ts';
import { GUARD_USER, GuardedCluster, getNode } from '../harness/installations/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../harness/kubernetes/kube-client.ts';
import { MESH_PROXY } from '../harness/kubernetes/kubelet.ts';
import {
  getReadiness,
  Heartbeats,
  NODE_CONTROLLER,
  NODE_CONTROLLER_ARGS,
  NODE_CONTROLLERS,
  type NodeLoss,
} from '../harness/kubernetes/lost-node.ts';
import { stallDisk, WITH_FSYNC } from '../harness/processes/stalled-disk.ts';
import { StatefulEtcd, type StatefulEtcdOptions } from '../harness/workloads/stateful-etcd.ts';
import { until } from '../harness/processes/until.ts';

const WAIT = { timeoutMs: 60_000 };
const PODS = '/api/v1/namespaces/default/pods';
const GUARDS = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
const VOLUMES = '/api/v1/persistentvolumes';

let cluster: GuardedCluster;
let api: KubeApiserver;
let heartbeats: Heartbeats;
let etcdCount = 0;

beforeAll(async () => {
  cluster = await GuardedCluster.start(inject('program'));
  ({ api } = cluster);
  await cluster.registerFrom('60-webhook.yaml');
  // Grant the permission to read ConfigMaps, as auto-protect does.
  await api.kubectl('create', 'role', 'options', '--verb=get', '--resource=configmaps');
  await api.kubectl('create', 'rolebinding', 'options', '--role=options', `--user=${GUARD_USER}`);
  await api.kubectl('create', 'configmap', 'options', '--from-literal=ETCD_DATA_DIR=/data/etcd');
  heartbeats = new Heartbeats(api);
  const controllers = [...NODE_CONTROLLERS, 'statefulset', 'podgc', 'disruption', 'persistentvolume-binder'];
  await api.startControllerManager(controllers, NODE_CONTROLLER_ARGS);
});

afterAll(async () => {
  await heartbeats?.stop();
  await cluster?.stop();
});

/** Starts a StatefulSet of three members, on PVCs that the real controller binds. */
async function startEtcd({ onTestFinished }: TestContext, options: Partial<StatefulEtcdOptions> = {}) {
  etcdCount += 1;
  const [name, firstHost] = [`db${etcdCount}`, 100 + 3 * etcdCount];
  const pods = [`${name}-0`, `${name}-1`, `${name}-2`] as const;
  const volume = { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'], hostPath: { path: '/unused' } };
  for (const pod of pods) {
    const claimRef = { namespace: 'default', name: getClaimName(pod) };
    await api.admin.create(VOLUMES, { metadata: { name: pod }, spec: { ...volume, claimRef } });
  }
  const db = await StatefulEtcd.start(api, {
    name,
    firstHost,
    claims: true,
    podManagementPolicy: 'Parallel',
    ...options,
  });
  onTestFinished(() => db.uninstall());
  await db.apply();
  const [survivor, ...lost] = pods;
  const uids = new Map((await db.listPods()).map(({ metadata }) => [metadata.name, metadata.uid]));
  const isReplaced = async (pod: string): Promise<boolean> => {
    const current = await api.admin.get(`${PODS}/${pod}`);
    const isNew = current.metadata.uid !== uids.get(pod);
    if (isNew && getReadiness(current) === 'True') return true;
    // `until` reports this as the cause of a timeout.
    throw new Error(`the ${isNew ? 'new' : 'old'} pod has the status ${JSON.stringify(current.status)}`);
  };
  // The pod garbage collector takes up to 80 s for the pods of a deleted Node.
  const waitUntilReplaced = (pod: string) =>
    until(`${pod} is replaced`, () => isReplaced(pod), { timeoutMs: 120_000, intervalMs: 500 });
  return { db, name, pods, survivor, lost, waitUntilReplaced };
}

/** Resolves once the lifecycle controller has given up on the nodes of these pods. */
async function loseNodes(db: StatefulEtcd, pods: readonly string[], loss: NodeLoss): Promise<void> {
  await Promise.all(pods.map((pod) => db.switchNodeOff(pod)));
  await Promise.all(pods.map((pod) => heartbeats.silence(getNode(pod), loss)));
  for (const pod of pods) await waitForReadiness(`/api/v1/nodes/${getNode(pod)}`, 'Unknown');
}

async function waitForReadiness(path: string, status: string): Promise<void> {
  await until(`${path} has Ready=${status}`, async () => getReadiness(await api.admin.get(path)) === status, WAIT);
}

/** Has the taint controller delete the pod now, not in five minutes, and then frees its volume as a storage system does. */
async function endToleration(pod: string): Promise<void> {
  const path = `${PODS}/${pod}`;
  await api.kubectl('taint', 'node', getNode(pod), 'lost=yes:NoExecute');
  await until(`${pod} is deleted`, async () => (await api.admin.get(path)).metadata.deletionTimestamp, WAIT);
  await api.admin.delete(path, { gracePeriodSeconds: 0 });
}

async function expectDenied(kind: string, name: string): Promise<string> {
  const { exitCode, stderr } = await api.kubectl('delete', kind, name, '--dry-run=server');
  expect(stderr).toContain('denied the request');
  expect(exitCode).toBe(1);
  return stderr;
}

function buildSpec(container: object, volumes: readonly object[]): NonNullable<StatefulEtcdOptions['spec']> {
  return ({ members }) => {
    const ports = [{ name: 'client', containerPort: members[0]?.port }];
    return { volumes, containers: [{ name: 'etcd', image: 'store:test', ports, ...container }] };
  };
}

const isIdle = ({ spec }: KubeObject): boolean => JSON.stringify(spec).includes('"sleep"');

/** An idle pod starts no member, and is Ready at once, because a chart's diagnostic mode also removes the probes. */
const runUnlessIdle: NonNullable<StatefulEtcdOptions['run']> = (etcd) => {
  const runMember = createMemberRunner(etcd);
  return async (pod) => {
    const podIP = etcd.members.find(({ name }) => name === pod.metadata.name)?.host;
    return isIdle(pod) ? { ...(podIP && { podIP }), stop: () => Promise.resolve() } : runMember(pod);
  };
};

const twins = [
  ['with an EtcdGuard', {}],
  ['without one', null],
] as const;

describe.concurrent('etcd without a quorum', { timeout: 240_000 }, () => {
  const data = { name: 'data', mountPath: '/data' };

  test('heals when two Nodes are deleted, and the pod garbage collector marks their pods Failed', async (context) => {
    const { db, lost, waitUntilReplaced } = await startEtcd(context);
    await Promise.all(lost.map((pod) => db.switchNodeOff(pod)));
    for (const pod of lost) await api.admin.delete(`/api/v1/nodes/${getNode(pod)}`);
    for (const pod of lost) await waitUntilReplaced(pod);
    expect(cluster.listDecisions(lost[0], new Date(0))).toContainEqual(
      expect.objectContaining({ decision: 'allow', reason: 'NotRunningHere' }),
    );
  });

  test('keeps the Ready pods of lost nodes on a hostPath, until the command from the denial is run', async (context) => {
    const container = { args: ['--data-dir=/data/etcd'], volumeMounts: [data] };
    const spec = buildSpec(container, [{ name: 'data', hostPath: { path: '/var/lib/etcd' } }]);
    const { db, lost, waitUntilReplaced } = await startEtcd(context, { spec, claims: false });
    await loseNodes(db, lost, 'after NotReady');
    const denial = await expectDenied('pod', lost[0]);
    expect(denial).toContain(`Its node ${getNode(lost[0])} is not Ready, but the data is on a hostPath`);
    const [, command = ''] = /kubectl (taint node .+)/.exec(denial) ?? [];
    expect(await api.kubectl(...command.split(' '))).toMatchObject({ exitCode: 0 });
    await waitUntilReplaced(lost[0]);
  });

  const byProgram = buildSpec(
    { command: ['sh', '-c', 'exec etcd --data-dir "$(find-data)"'], volumeMounts: [data] },
    [],
  );

  test.for<readonly [string, Partial<StatefulEtcdOptions>]>([
    ...twins.map(([twin, guard]) => [twin, { guard }] as const),
    ['with an unknown data directory', { spec: byProgram }],
  ])('heals when two nodes report NotReady and then die, %s', async ([, options], context) => {
    const { db, survivor, lost, waitUntilReplaced } = await startEtcd(context, options);
    await loseNodes(db, lost, 'after NotReady');
    expect((await db.listPods()).map((pod) => getReadiness(pod))).toEqual(['True', 'True', 'True']);
    if (options.guard !== null) {
      await expectDenied('pod', survivor);
      await expectDenied('pvc', getClaimName(lost[0]));
    }
    await api.admin.delete(`${PODS}/${lost[0]}`, { gracePeriodSeconds: 0, dryRun: ['All'] });
    await api.admin.requestText('POST', `${PODS}/${lost[0]}/eviction?dryRun=All`, { metadata: { name: lost[0] } });
    await Promise.all(lost.map((pod) => endToleration(pod)));
    for (const pod of lost) await waitUntilReplaced(pod);
    await db.etcd.waitHealthy();
  });

  test.for(twins)('heals after a power cut whose only survivor is Ready and silent, %s', async ([, guard], context) => {
    const { db, survivor, lost, waitUntilReplaced } = await startEtcd(context, { guard });
    db.etcd.pauseMember(survivor);
    await loseNodes(db, lost, 'at once');
    for (const pod of lost) await waitForReadiness(`${PODS}/${pod}`, 'False');
    await endToleration(lost[0]);
    db.etcd.resumeMember(survivor);
    await waitUntilReplaced(lost[0]);
    const isFreed = cluster
      .listDecisions(lost[0], new Date(0))
      .some(({ user, reason }) => user === NODE_CONTROLLER && reason === 'KnownDown');
    expect(isFreed).toBe(guard !== null);
  });

  test.for(twins)('heals when two nodes are lost, and the PVCs have a deleted owner, %s', async ([, twin], context) => {
    const guard = twin && { policy: { deletionProtection: true } };
    const { db, name, pods, lost, waitUntilReplaced } = await startEtcd(context, { guard });
    const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'StatefulSet', name, uid: 'of-its-predecessor' }];
    for (const claim of pods.map((pod) => getClaimName(pod))) {
      const isRecorded = async () => JSON.stringify(await api.admin.get(`${GUARDS}/${name}`)).includes(claim);
      if (guard !== null) await until(`${claim} is recorded`, isRecorded, WAIT);
      await api.admin.patch(`${CLAIMS}/${claim}`, { metadata: { ownerReferences } });
    }
    await loseNodes(db, lost, 'at once');
    expect((await api.admin.get(`${CLAIMS}/${getClaimName(lost[0])}`)).metadata).toMatchObject({ ownerReferences });
    // Nodes are tainted 10 s apart by default, so the quorum is back when the second pod is reviewed.
    for (const pod of lost) {
      await endToleration(pod);
      await waitUntilReplaced(pod);
    }
  });

  test('is said to lack pods when OrderedReady waits for a first pod that needs a quorum', async (context) => {
    const guard = { policy: { shutdown: 'Allow' } };
    const { db, name, pods } = await startEtcd(context, { guard, podManagementPolicy: 'OrderedReady' });
    await api.kubectl('scale', 'statefulset', name, '--replicas=0');
    await until('no pod is left', async () => (await db.listPods()).length === 0, WAIT);
    await api.kubectl('scale', 'statefulset', name, '--replicas=3');
    await until('the first pod has a node', async () => (await db.listPods())[0]?.spec?.['nodeName'], WAIT);
    const cause = /pods are missing: .* has only 1 of its 3 pods.*podManagementPolicy/;
    const isReported = async () => cause.test(JSON.stringify(await api.admin.get(`${GUARDS}/${name}`)));
    await until('the status says that pods are missing', isReported, WAIT);
    expect(await expectDenied('pod', pods[0])).toMatch(cause);
    expect(await expectDenied('pvc', getClaimName(pods[0]))).toMatch(cause);
  });

  const byScript = buildSpec(
    { command: ['/script/start.sh'], volumeMounts: [data, { name: 'script', mountPath: '/script' }] },
    [{ name: 'script', configMap: { name: 'script' } }],
  );
  const inMesh: typeof byScript = ({ members }) => ({
    volumes: [{ name: 'tmp', emptyDir: {} }],
    containers: [
      {
        name: 'etcd',
        image: 'store:test',
        args: [`--listen-client-urls=http://0.0.0.0:${members[0]?.port}`],
        envFrom: [{ configMapRef: { name: 'options' } }],
        volumeMounts: [data, { name: 'tmp', mountPath: '/tmp' }],
      },
      { name: MESH_PROXY, image: 'proxy:test' },
    ],
  });
  const crashes = twins.flatMap(([twin, guard]) => [
    ['a script hides their data', twin, { guard, spec: byScript }] as const,
    ['envFrom names their data, no port is declared and a proxy runs on', twin, { guard, spec: inMesh }] as const,
  ]);

  test.for(crashes)('is mended when all members crash, and %s, %s', async ([, , options], context) => {
    const { db, name, pods, waitUntilReplaced } = await startEtcd(context, options);
    await Promise.all(pods.map((pod) => db.etcd.killMember(pod)));
    for (const pod of pods) await waitForReadiness(`${PODS}/${pod}`, 'False');
    await api.kubectl('set', 'env', `statefulset/${name}`, 'SETTING=mended');
    const isRolled = async () => JSON.stringify(await api.admin.get(`${PODS}/${pods[2]}`)).includes('mended');
    await until('the rollout replaces the last pod', isRolled, WAIT);
    // The rollout waits until that pod is Ready, which takes a second member.
    await api.admin.delete(`${PODS}/${pods[1]}`);
    for (const pod of pods) await waitUntilReplaced(pod);
    await expect(db.etcd.waitHealthy()).resolves.toBeUndefined();
  });

  const likeBitnami = buildSpec(
    {
      image: 'bitnami/etcd:3.5.21-debian-12-r5',
      env: [{ name: 'ETCD_DATA_DIR', value: '/bitnami/etcd/data' }],
      volumeMounts: [
        { name: 'data', mountPath: '/bitnami/etcd' },
        { name: 'empty-dir', mountPath: '/opt/bitnami/etcd/conf/', subPath: 'app-conf-dir' },
        { name: 'empty-dir', mountPath: '/tmp', subPath: 'tmp-dir' },
      ],
    },
    [{ name: 'empty-dir', emptyDir: {} }],
  );

  test.for(twins)('gets into diagnostic mode and out of it when all members crash, %s', async ([, guard], context) => {
    const options = { guard, spec: likeBitnami, run: runUnlessIdle };
    const { db, name, pods, waitUntilReplaced } = await startEtcd(context, options);
    const setCommand = (command: readonly string[] | null) => {
      const template = { spec: { containers: [{ name: 'etcd', command }] } };
      return api.kubectl('patch', 'statefulset', name, '-p', JSON.stringify({ spec: { template } }));
    };
    const waitForIdlePods = (count: number) => {
      const isReached = (all: readonly KubeObject[]) => all.length === 3 && all.filter(isIdle).length === count;
      return until(`${count} pods idle`, async () => isReached(await db.listPods()), WAIT);
    };
    await Promise.all(pods.map((pod) => db.etcd.killMember(pod)));
    for (const pod of pods) await waitForReadiness(`${PODS}/${pod}`, 'False');
    await setCommand(['sleep', 'infinity']);
    // Depending on its version, the controller does not replace a pod while another one is not Ready.
    for (const { metadata } of (await db.listPods()).filter((pod) => !isIdle(pod))) {
      // kubectl's own wait never ends if the pod is replaced just before its watch starts.
      await api.kubectl('delete', 'pod', metadata.name, '--wait=false');
      await waitUntilReplaced(metadata.name);
    }
    await waitForIdlePods(3);
    await setCommand(null);
    await waitForIdlePods(2);
    // The rollout waits until that pod is Ready, which takes a second member.
    await api.admin.delete(`${PODS}/${pods[1]}`);
    await expect(db.waitForRollout()).resolves.toBeUndefined();
    await waitForIdlePods(0);
  });
});

test.concurrent.for(twins)(
  'a drain that has waited for a slow probe goes on once the PDB lets it, %s',
  async ([, guard], context) => {
    const {
      name,
      pods: [slow, next],
    } = await startEtcd(context, { guard });
    const setReady = (pod: string, status: string, ageMs: number) => {
      const conditions = [{ type: 'Ready', status, lastTransitionTime: new Date(Date.now() - ageMs).toISOString() }];
      return api.admin.merge(`${PODS}/${pod}/status`, { status: { conditions } });
    };
    const evict = () =>
      api.admin
        .requestText('POST', `${PODS}/${next}/eviction`, { metadata: { name: next } })
        .then(() => 'evicted', String);
    const waitForBudget = (healthy: number) => {
      const path = `/apis/policy/v1/namespaces/default/poddisruptionbudgets/${name}`;
      return until(
        `the PDB counts ${healthy}`,
        async () => (await api.admin.get(path)).status?.['currentHealthy'] === healthy,
        WAIT,
      );
    };
    await setReady(slow, 'False', 0);
    await setReady(`${name}-2`, 'True', 900_000);
    await api.kubectl('create', 'pdb', name, `--selector=app=${name}`, '--min-available=51%');
    await waitForBudget(2);
    // etcd-guard's own denials also mention a disruption budget, and leave no reservation.
    await until('the PDB refuses', async () => (await evict()).includes("violate the pod's disruption budget"), WAIT);
    if (guard !== null) {
      // Backdate the reservation, as if the readiness probe had taken 65 s.
      const { uid = '' } = (await api.admin.get(`${PODS}/${next}`)).metadata;
      const disruptedPods = { [uid]: { time: new Date(Date.now() - 65_000).toISOString() } };
      await api.admin.patch(`${GUARDS}/${name}/status`, { status: { disruptedPods } });
      await expectDenied('pod', next);
    }
    await setReady(slow, 'True', 0);
    await waitForBudget(3);
    expect(await evict()).toBe('evicted');
  },
);

test('a PVC whose PersistentVolume is deleted stays protected while its member serves', async (context) => {
  const { pods } = await startEtcd(context);
  for (const pod of pods) {
    const isInPhase = async (phase: string) =>
      (await api.admin.get(`${CLAIMS}/${getClaimName(pod)}`)).status?.['phase'] === phase;
    await until('the PVC is Bound', () => isInPhase('Bound'), WAIT);
    await api.admin.patch(`${VOLUMES}/${pod}`, { metadata: { finalizers: null } });
    await api.admin.delete(`${VOLUMES}/${pod}`);
    await until('the PVC is Lost', () => isInPhase('Lost'), WAIT);
    expect(await expectDenied('pvc', getClaimName(pod))).toContain('Its PersistentVolume is gone');
  }
});

test("leadership is not moved while a follower's disk is stalled, and that member is not shown as healthy", async ({
  onTestFinished,
}: TestContext) => {
  const guarded = await cluster.addEtcd({
    name: 'stalling',
    firstHost: 169,
    args: [WITH_FSYNC],
    // Long enough for a busy machine: the healthy follower alone keeps the leader in office.
    electionTimeoutMs: 3_000,
  });
  const { leader, first: stalled, second: healthy } = await guarded.readRoles();
  const disk = await stallDisk(stalled.process.pid);
  onTestFinished(() => disk.end());
  const write = () => askGateway([leader.clientUrl], 'kv/put', { key: btoa('key') });
  for (let count = 0; count < 3; count += 1) await until('a write', async () => (await write()).length > 0);

  const cause = `${stalled.name} did not serve a linearizable read`;
  const since = new Date();
  await expect(guarded.evict(leader.name)).rejects.toMatchObject({
    code: 429,
    message: expect.stringMatching(new RegExp(`${cause}.*2/3 voters healthy`, 's')),
  });
  expect(await cluster.waitForDecision(leader.name, since)).not.toHaveProperty('handOff', 'failed');
  expect(leader.process.output).not.toContain('starts to transfer leadership');

  const denial = await expectDenied('pod', leader.name);
  expect(denial).toContain(cause);
  expect(denial).not.toContain(healthy.name);
  const isShowingTwo = async () => (await api.admin.get(guarded.guardPath)).status?.['health'] === '2/3';
  await until('the status shows 2/3', isShowingTwo, WAIT);
  expect(await guarded.remove(stalled.name, '--dry-run=server')).toMatchObject({ exitCode: 0 });

  await disk.end();
  await until('the leader is evicted', () => guarded.evict(leader.name).then(() => true), WAIT);
  expect(leader.process.output).toContain('starts to transfer leadership');
});
