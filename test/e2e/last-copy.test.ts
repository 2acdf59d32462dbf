import { afterAll, beforeAll, describe, expect, inject, test, type TestContext } from 'vitest';
import { z } from 'zod';
import { CLAIM_PROTECTION, getClaimName, CLAIMS } from '../harness/kubernetes/claims.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import { GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { RecoverableEtcd, type RecoverableEtcdOptions } from '../harness/workloads/recoverable-etcd.ts';
import { until } from '../harness/processes/until.ts';

const PODS = '/api/v1/namespaces/default/pods';
const STATEFUL_SETS = '/apis/apps/v1/namespaces/default/statefulsets';
const GUARDS = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
const WAIT = { timeoutMs: 60_000 };
const ALL = [0, 1, 2];
/** Enough that an empty etcd does not reach the same raft index by starting and electing leaders. */
const KEYS = 50;

const LAST_COPY = /last good copy/;
const OTHER_CLUSTER = /its data is of cluster id \w+, and the members that answer have \w+/;
const OTHERS_BEHIND = /its data had reached raft index \d+, and the other voters only \d+/;
const OTHERS_HAVE_IT = 'the others have all data';

const recordsSchema = z.object({
  quorumSeenTime: z.string(),
  volumes: z.record(z.string(), z.object({ clusterId: z.string(), raftIndex: z.string() })),
});

let cluster: GuardedCluster;
let api: KubeApiserver;
let nextHost = 41;

beforeAll(async () => {
  cluster = await GuardedCluster.start(inject('program'));
  ({ api } = cluster);
  await cluster.registerFrom('60-webhook.yaml');
  await api.startControllerManager(['statefulset', 'garbagecollector', CLAIM_PROTECTION]);
});

afterAll(() => cluster?.stop());

/** Starts three members that hold some keys, and a guard that has recorded their volumes. */
async function startEtcd(
  { onTestFinished }: TestContext,
  name: string,
  volumes: RecoverableEtcdOptions['volumes'] = 'claims',
): Promise<RecoverableEtcd> {
  const firstHost = nextHost;
  nextHost += ALL.length;
  const etcd = await RecoverableEtcd.start(api, { name, firstHost, volumes });
  onTestFinished(() => etcd.stop());
  await etcd.install();
  await etcd.writeKeys(KEYS);
  // The guard comes last, so that its first status already records the keys.
  await api.apply({
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name },
    spec: { selector: { matchLabels: { app: name } }, policy: { shutdown: 'Allow' } },
  });
  onTestFinished(() => api.admin.delete(`${GUARDS}?fieldSelector=metadata.name%3D${name}`));
  await waitForRecords(etcd, (raftIndex) => raftIndex > KEYS);
  return etcd;
}

/** Waits until the status records exactly three volumes, all of the running cluster and with a matching index. */
async function waitForRecords(etcd: RecoverableEtcd, matches: (raftIndex: number) => boolean): Promise<void> {
  const { clusterId } = await etcd.readStatus(0);
  const isRecorded = async (): Promise<boolean> => {
    const { status } = await api.admin.get(`${GUARDS}/${etcd.name}`);
    const records = Object.values(recordsSchema.parse(status).volumes);
    return (
      records.length === ALL.length &&
      records.every((record) => record.clusterId === clusterId && matches(Number(record.raftIndex)))
    );
  };
  await until(`the volumes of ${etcd.name} are recorded`, isRecorded, WAIT);
}

function getClaim(etcd: RecoverableEtcd, ordinal: number): string {
  return `${CLAIMS}/${getClaimName(etcd.getPodName(ordinal))}`;
}

function getPod(etcd: RecoverableEtcd, ordinal: number): string {
  return `${PODS}/${etcd.getPodName(ordinal)}`;
}

/** Deletes the object until it is denied for this cause, and returns the denial. Fails if any attempt is allowed. */
async function expectDenied(path: string, cause: RegExp): Promise<string> {
  const attempt = async (): Promise<string> => {
    const answer = await api.admin.delete(path).then(() => 'allowed', String);
    if (answer !== 'allowed' && !cause.test(answer)) throw new Error(answer);
    return answer;
  };
  const answer = await until(`${path} is denied with ${cause}`, attempt, WAIT);
  expect(answer).toMatch(cause);
  return answer;
}

/** Runs kubectl until it succeeds, and returns its warnings. */
function runKubectl(...args: readonly string[]): Promise<string> {
  const attempt = async (): Promise<string> => {
    const { exitCode, stderr } = await api.kubectl(...args);
    if (exitCode !== 0) throw new Error(stderr);
    return stderr;
  };
  return until(`kubectl ${args.join(' ')}`, attempt, WAIT);
}

/** Deletes a member's claim, and returns the warnings. */
function deleteClaim(etcd: RecoverableEtcd, ordinal: number, ...flags: readonly string[]): Promise<string> {
  return runKubectl('delete', 'pvc', getClaimName(etcd.getPodName(ordinal)), '--wait=false', ...flags);
}

/** Scales the StatefulSet, and waits until the surplus pods are gone and the others serve. */
async function scale(etcd: RecoverableEtcd, replicas: number): Promise<void> {
  await runKubectl('scale', 'statefulset', etcd.name, `--replicas=${replicas}`);
  await waitForPodsGone(etcd, ALL.slice(replicas));
  await etcd.waitServing(...ALL.slice(0, replicas));
}

async function waitForPodsGone(etcd: RecoverableEtcd, ordinals: readonly number[]): Promise<void> {
  for (const ordinal of ordinals) await waitUntilGone(api, getPod(etcd, ordinal), WAIT.timeoutMs);
}

async function turnOffDeletionProtection({ name }: RecoverableEtcd): Promise<void> {
  await api.admin.patch(`${GUARDS}/${name}`, { spec: { policy: { deletionProtection: false } } });
}

/** Deletes the claims of an etcd without pods, expects a warning for each, and waits until they are gone. */
async function deleteAllClaims(etcd: RecoverableEtcd): Promise<void> {
  await expectDenied(getClaim(etcd, 0), /has deletion protection/);
  await turnOffDeletionProtection(etcd);
  for (const ordinal of ALL) {
    expect(await deleteClaim(etcd, ordinal)).toContain(
      `its etcd is scaled to 0 or deleted. The data of ${etcd.getPodName(ordinal)} is lost with it`,
    );
    await waitUntilGone(api, getClaim(etcd, ordinal), WAIT.timeoutMs);
  }
}

/**
 * Expects that the last member's claim stays while it runs, crashes it, deletes the claim, and returns the warnings.
 */
async function loseLastMember(etcd: RecoverableEtcd): Promise<string> {
  await expectDenied(getClaim(etcd, 2), /it would be lost as soon as the pod ends/);
  await etcd.crash(2);
  return deleteClaim(etcd, 2);
}

async function restartFirstAloneAndEmpty(etcd: RecoverableEtcd): Promise<void> {
  await etcd.crash(...ALL);
  await etcd.wipe(0);
  etcd.bootstrap = { ordinals: [0], state: 'new' };
  await etcd.restart([0]);
}

describe.concurrent('after a full outage', () => {
  test('PVCs are kept when one member comes back empty as a new cluster', async (context) => {
    const etcd = await startEtcd(context, 'alone');
    await restartFirstAloneAndEmpty(etcd);
    expect(await expectDenied(getClaim(etcd, 1), LAST_COPY)).toMatch(OTHER_CLUSTER);
    expect(await expectDenied(getClaim(etcd, 2), LAST_COPY)).toMatch(OTHER_CLUSTER);
  });

  test('pods on emptyDirs are kept when one member comes back empty as a new cluster', async (context) => {
    const etcd = await startEtcd(context, 'ephemeral', 'emptyDirs');
    await restartFirstAloneAndEmpty(etcd);
    expect(await expectDenied(getPod(etcd, 1), LAST_COPY)).toMatch(OTHER_CLUSTER);
    expect(await expectDenied(getPod(etcd, 2), LAST_COPY)).toMatch(OTHER_CLUSTER);
  });

  test('the third PVC is kept when two members come back empty with their old IDs', async (context) => {
    const etcd = await startEtcd(context, 'wiped');
    const { clusterId } = await etcd.readStatus(0);
    await etcd.crash(...ALL);
    await etcd.wipe(0, 1);
    await etcd.restart([0, 1]);
    expect(await etcd.readStatus(0)).toMatchObject({ clusterId });
    expect(await expectDenied(getClaim(etcd, 2), LAST_COPY)).toMatch(OTHERS_BEHIND);
  });

  test('a pod on an emptyDir is kept when it was frozen while two members came back empty', async (context) => {
    const etcd = await startEtcd(context, 'frozen', 'emptyDirs');
    const { term, minorVersion } = await etcd.readStatus(2);
    const thaw = etcd.freeze(2);
    await etcd.crash(0, 1);
    await etcd.wipe(0, 1);
    await etcd.restart([0, 1]);
    // The frozen member would depose the others' leader if its term were higher than theirs.
    while ((await etcd.readStatus(0)).term <= term) {
      await etcd.crash(0, 1);
      await etcd.restart([0, 1]);
    }
    thaw();
    if (minorVersion >= 6) {
      // From etcd 3.6 on, a leader panics if a follower is ahead of its log, so the empty members crash in turn.
      await expectDenied(getPod(etcd, 2), /only frozen-2 answers\.\nThe last copy of the data may be in frozen-2/);
      return;
    }
    await etcd.waitServing(2);
    expect(await expectDenied(getPod(etcd, 2), LAST_COPY)).toMatch(OTHERS_BEHIND);
    const isShown = async (): Promise<boolean> =>
      JSON.stringify(await api.admin.get(`${GUARDS}/${etcd.name}`)).includes('is ahead of the leader');
    await until('the status names the member', isShown, WAIT);
  });
});

describe.concurrent('a PVC without a pod', () => {
  test('is treated like that of an unresponsive member until the member is removed', async (context) => {
    const etcd = await startEtcd(context, 'absent');
    await scale(etcd, 2);
    expect(await deleteClaim(etcd, 2, '--dry-run=server')).toContain(OTHERS_HAVE_IT);
    await etcd.crash(1);
    await expectDenied(getClaim(etcd, 2), /has no leader: this may be the last copy/);
    await etcd.restart([1]);
    await etcd.removeMember(2);
    expect(await deleteClaim(etcd, 2)).toBe('');
  });
});

describe.concurrent('a repair is possible', () => {
  test('by restoring a snapshot into three members', async (context) => {
    const etcd = await startEtcd(context, 'three');
    const snapshot = await etcd.saveSnapshot();
    await etcd.crash(...ALL);
    // If only the raft index had changed between two reconciles, the status would not be written for a minute.
    const isDown = async () => (await api.admin.get(`${GUARDS}/${etcd.name}`)).status?.['health'] === '0/3';
    await until('the status shows the outage', isDown, WAIT);
    await etcd.restore(snapshot, ALL);
    // A restore starts the raft log anew.
    await waitForRecords(etcd, (raftIndex) => raftIndex < KEYS);
    expect(await loseLastMember(etcd)).toContain(OTHERS_HAVE_IT);
  });

  test('by restoring a snapshot into one member, with the suspend command that the denial prints', async (context) => {
    const etcd = await startEtcd(context, 'one');
    await turnOffDeletionProtection(etcd);
    const snapshot = await etcd.saveSnapshot();
    await etcd.crash(...ALL);
    await etcd.restore(snapshot, [0]);
    const denial = await expectDenied(getClaim(etcd, 1), OTHER_CLUSTER);
    const [, args = '', patch = ''] = /kubectl (patch etcdguard .+ -p) '(.+)'/.exec(denial) ?? [];
    expect(patch).toContain('"suspend":true');
    await runKubectl(...args.split(' '), patch);
    expect(await deleteClaim(etcd, 1)).toContain('its EtcdGuard is suspended');
    expect(await deleteClaim(etcd, 2)).toContain('its EtcdGuard is suspended');
  });

  test('by --force-new-cluster', async (context) => {
    const etcd = await startEtcd(context, 'forced');
    await etcd.crash(...ALL);
    await etcd.restart([0], '--force-new-cluster');
    expect(await deleteClaim(etcd, 1)).toBe('');
    expect(await deleteClaim(etcd, 2)).toBe('');
    await expectDenied(getClaim(etcd, 0), /which needs it/);
  });

  test('by reinstalling on the old PVCs', async (context) => {
    const etcd = await startEtcd(context, 'reused');
    await runKubectl('delete', 'statefulset', etcd.name);
    await waitForPodsGone(etcd, ALL);
    await etcd.install();
    expect(await loseLastMember(etcd)).toContain(OTHERS_HAVE_IT);
  });

  test('by reinstalling on new PVCs', async (context) => {
    const etcd = await startEtcd(context, 'fresh');
    await runKubectl('delete', 'statefulset', etcd.name);
    await waitForPodsGone(etcd, ALL);
    await deleteAllClaims(etcd);
    await etcd.install();
    await waitForRecords(etcd, (raftIndex) => raftIndex < KEYS);
    expect(await loseLastMember(etcd)).toContain(OTHERS_HAVE_IT);
  });

  test('by scaling to 0, deleting the PVCs, and growing from one member to three', async (context) => {
    const etcd = await startEtcd(context, 'regrown');
    await scale(etcd, 0);
    await deleteAllClaims(etcd);
    etcd.bootstrap = { ordinals: [0], state: 'new' };
    await scale(etcd, 1);
    for (const ordinal of [1, 2]) {
      await etcd.addMember(ordinal);
      await scale(etcd, ordinal + 1);
    }
    await waitForRecords(etcd, (raftIndex) => raftIndex < KEYS);
    expect(await loseLastMember(etcd)).toContain(OTHERS_HAVE_IT);
  });

  test('by a scale-down that deletes the PVC of a removed member', async (context) => {
    const etcd = await startEtcd(context, 'shrunk');
    const spec = { persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } };
    await api.admin.patch(`${STATEFUL_SETS}/${etcd.name}`, { spec });
    await etcd.removeMember(2);
    await scale(etcd, 2);
    await waitUntilGone(api, getClaim(etcd, 2), WAIT.timeoutMs);
    expect(await expectDenied(getClaim(etcd, 1), /which needs it/)).toContain('quorum 2');
  });
});
