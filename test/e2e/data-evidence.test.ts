import { readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, inject, test, onTestFinished } from 'vitest';
import { ROOT } from '../deploy/manifests.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { bindClaim, CLAIM_PROTECTION, getClaimName, CLAIMS, onClaims } from '../harness/kubernetes/claims.ts';
import { raiseAlarm } from '../harness/etcd/etcd-alarms.ts';
import type { EtcdCluster, EtcdMember } from '../harness/etcd/etcd-cluster.ts';
import { waitUntilReady, createMemberRunner } from '../harness/workloads/etcd-pods.ts';
import { GUARD_USER, GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../harness/kubernetes/kube-client.ts';
import { startRoundRobin } from '../harness/network/loopback.ts';
import { addMember, removeMember, type Etcdctl } from '../harness/etcd/member-list.ts';
import { StatefulEtcd, type StatefulEtcdOptions } from '../harness/workloads/stateful-etcd.ts';
import { until } from '../harness/processes/until.ts';

const PODS = '/api/v1/namespaces/default/pods';
const STATEFUL_SETS = '/apis/apps/v1/namespaces/default/statefulsets';
const GUARDS = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
const ALLOWED = 'allowed';
const IN_USE = 'it would be lost as soon as the pod ends';
const READY = 'but its pod is Ready, so it may be serving clients';
const UNNAMED = 'etcd has a CORRUPT alarm that names no member';
const UNTIL_SEEN = { policy: { unknown: 'AllowUntilSeen', deletionProtection: false } };
const PATIENT = { timeout: 60_000, interval: 250 };

let cluster: GuardedCluster;
let api: KubeApiserver;
let running: { readonly name: string; readonly set: StatefulEtcd } | undefined;
const ended = new AbortController();

beforeAll(async () => {
  cluster = await GuardedCluster.start(inject('program'));
  ({ api } = cluster);
  await cluster.registerFrom('60-webhook.yaml');
  await api.startControllerManager(['statefulset', CLAIM_PROTECTION]);
  const bind = (claim: KubeObject): void => void bindClaim(api, claim);
  const synced = (claims: readonly KubeObject[]): void => claims.forEach(bind);
  const handlers = { synced, changed: bind, deleted: () => undefined };
  void api.admin.watch(CLAIMS, handlers, ended.signal).catch(() => undefined);
});

afterEach(async () => {
  if (running === undefined) return;
  const { name, set } = running;
  running = undefined;
  await set.stop();
  await api.admin.delete(`${GUARDS}/${name}`);
});

afterAll(async () => {
  ended.abort();
  await cluster?.stop();
});

/** Starts three members with a claim each, and waits until their EtcdGuard has seen them. */
async function startEtcd(name: string, options: Partial<StatefulEtcdOptions> = {}) {
  const defaults = { firstHost: 51, claims: true, podManagementPolicy: 'Parallel' } as const;
  const set = await StatefulEtcd.start(api, { name, ...defaults, ...options });
  running = { name, set };
  await set.apply();
  await expect.poll(() => readHealth(name), PATIENT).toMatchObject({ status: 'True' });
  const [follower] = await set.etcd.listFollowers();
  if (follower === undefined) throw new Error('etcd has no follower');
  return { etcd: set.etcd, follower };
}

async function readHealth(guard: string): Promise<unknown> {
  const { status } = await api.admin.get(`${GUARDS}/${guard}`);
  const conditions: unknown = status?.['conditions'];
  if (!Array.isArray(conditions)) return undefined;
  return conditions.find(({ type }: { readonly type: string }) => type === 'Healthy');
}

/** Deletes a member's claim as a dry run. Returns the denial, or ALLOWED. */
function tryDeleteClaim({ name }: EtcdMember): Promise<string> {
  return api.admin.delete(`${CLAIMS}/${getClaimName(name)}`, { dryRun: ['All'] }).then(() => ALLOWED, String);
}

/** Returns the denial, or the logged reasons for allowing the deletion. Empty if the webhook was not called. */
async function readAllowReasons(member: EtcdMember): Promise<readonly unknown[]> {
  const answer = await tryDeleteClaim(member);
  if (answer !== ALLOWED) return [answer];
  return cluster.replicas
    .flatMap(({ log }) => log)
    .filter((line) => line['claim'] === getClaimName(member.name) && line['decision'] === 'allow')
    .map((line) => line['reason']);
}

async function listPhases(app: string): Promise<readonly unknown[]> {
  const pods = await api.admin.list(`${PODS}?labelSelector=app%3D${app}`);
  return pods.map(({ status }) => status?.['phase']);
}

/** Waits for a denial with this cause, and fails if the deletion is allowed in the meantime. */
async function expectClaimDenied(member: EtcdMember, cause: string): Promise<void> {
  const answers: string[] = [];
  const ask = async () => {
    answers.push(await tryDeleteClaim(member));
    return answers.at(-1);
  };
  await expect.poll(ask, PATIENT).toContain(cause);
  expect(answers).not.toContain(ALLOWED);
}

function buildEtcdctl(etcd: EtcdCluster, without: EtcdMember): Etcdctl {
  const names = etcd.members.map(({ name }) => name).filter((name) => name !== without.name);
  return async (...args) => {
    const { exitCode, stdout, stderr } = await etcd.etcdctlAt(names, ...args);
    if (exitCode !== 0) throw new Error(stderr);
    return stdout;
  };
}

/** Retries, because etcd rejects changes of its members for its first five seconds. */
async function removeFromEtcd(etcd: EtcdCluster, member: EtcdMember): Promise<void> {
  const remove = () => removeMember(buildEtcdctl(etcd, member), member.id).then(() => true);
  await until(`${member.name} is removed`, remove, { timeoutMs: 60_000 });
}

function listDnsNames(pod: string): readonly string[] {
  return [`${pod}.tls.default.svc`];
}

function buildGuard(name: string, spec: object) {
  return {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name, namespace: 'default' },
    spec: { selector: { matchLabels: { app: name } }, ...spec },
  };
}

async function setSuspended(guard: string, suspend: boolean): Promise<void> {
  await api.admin.patch(`${GUARDS}/${guard}`, { spec: { suspend } });
}

async function applyReadableConfigMap(name: string, data: object): Promise<void> {
  const metadata = { name, namespace: 'default' };
  const apiGroup = 'rbac.authorization.k8s.io';
  const rule = {
    apiGroups: [''],
    resources: ['configmaps'],
    resourceNames: [name],
    verbs: ['get'],
  };
  await api.apply(
    { apiVersion: 'v1', kind: 'ConfigMap', metadata, data },
    { apiVersion: `${apiGroup}/v1`, kind: 'Role', metadata, rules: [rule] },
    {
      apiVersion: `${apiGroup}/v1`,
      kind: 'RoleBinding',
      metadata,
      roleRef: { apiGroup, kind: 'Role', name },
      subjects: [{ apiGroup, kind: 'User', name: GUARD_USER }],
    },
  );
}

describe('the PVC of a member that does not answer etcd-guard', () => {
  test('is kept while the member serves clients with a certificate from another CA', async () => {
    const set = await StatefulEtcd.start(api, {
      name: 'tls',
      firstHost: 51,
      claims: true,
      etcd: { tls: true, certificateNames: listDnsNames },
      guard: { members: { tls: { ca: { configMap: { name: 'ca', key: 'ca.crt' } } } } },
    });
    running = { name: 'tls', set };
    const { etcd } = set;
    const caFile = etcd.certificates?.caFile ?? '';
    await applyReadableConfigMap('ca', { 'ca.crt': await readFile(caFile, 'utf8') });
    await set.apply();
    await expect.poll(() => readHealth('tls'), PATIENT).toMatchObject({ status: 'True' });

    const { name } = (await etcd.listFollowers())[0] ?? { name: '' };
    const authority = await CertificateAuthority.create('another authority');
    await authority.issueFiles(dirname(caFile), name, {
      commonName: name,
      names: listDnsNames(name),
    });
    const { process: oldProcess } = etcd.member(name);
    await until('the pod is deleted', () => api.admin.requestText('DELETE', `${PODS}/${name}`));
    await until('etcd restarts', () => etcd.member(name).process !== oldProcess, {
      timeoutMs: 60_000,
    });
    await waitUntilReady(api, `${PODS}/${name}`);

    expect(await etcd.etcdctlAt([name], 'put', 'key', 'value')).toMatchObject({ exitCode: 0 });
    await expectClaimDenied(etcd.member(name), READY);
    expect(await tryDeleteClaim(etcd.member(name))).toContain('certificate');
  });

  test('is kept while the member hangs in a Ready pod, and may be deleted after member remove', async () => {
    const { etcd, follower } = await startEtcd('hung');
    etcd.pauseMember(follower.name);
    await expectClaimDenied(follower, READY);
    await removeFromEtcd(etcd, follower);
    await expect.poll(() => readAllowReasons(follower), PATIENT).toContain('NotAMember');
  });

  test('may be deleted if the pod is dead behind a proxy that still accepts connections', async () => {
    const { etcd, follower } = await startEtcd('proxied');
    const proxy = await startRoundRobin([follower.address]);
    onTestFinished(() => proxy.close());
    const members = { addresses: { [follower.name]: proxy.address } };
    await api.admin.patch(`${GUARDS}/proxied`, { spec: { members } });
    await expectClaimDenied(follower, IN_USE);
    await etcd.killMember(follower.name);
    await expect.poll(() => readAllowReasons(follower), PATIENT).toContain('NothingToLose');
  });
});

describe('PVCs on which etcd-guard sees no data', () => {
  test('are kept if the official image gets its data directory through envFrom', async () => {
    const metadata = { name: 'settings', namespace: 'default' };
    await api.apply({
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata,
      data: { ETCD_DATA_DIR: '/data/etcd' },
    });
    const { etcd } = await startEtcd('official', {
      spec: ({ members }) => ({
        containers: [
          {
            name: 'etcd',
            image: 'coreos/etcd:v3.5.16',
            envFrom: [{ configMapRef: { name: 'settings' } }],
            ports: [{ name: 'client', containerPort: members[0]?.port }],
            volumeMounts: [{ name: 'data', mountPath: '/data' }],
          },
        ],
      }),
    });
    for (const member of etcd.members) expect(await tryDeleteClaim(member)).toContain(IN_USE);
  });

  test('are kept if a scale-down would delete them while all pods are Pending', async () => {
    let canStart = true;
    const { etcd } = await startEtcd('pending', {
      guard: UNTIL_SEEN,
      run: (members) => (pod) =>
        canStart ? createMemberRunner(members)(pod) : Promise.reject(new Error('no sandbox')),
    });
    const path = `${STATEFUL_SETS}/pending`;
    const setRetention = (whenScaled: string) =>
      api.admin.patch(path, { spec: { persistentVolumeClaimRetentionPolicy: { whenScaled } } });
    const tryScaleDown = () =>
      api.admin.patch(`${path}/scale?dryRun=All`, { spec: { replicas: 1 } }).then(() => ALLOWED, String);

    canStart = false;
    await setSuspended('pending', true);
    for (const { name } of etcd.members) {
      await until('the pod is deleted', () => api.admin.requestText('DELETE', `${PODS}/${name}`));
    }
    await expect.poll(() => listPhases('pending'), PATIENT).toEqual(['Pending', 'Pending', 'Pending']);
    await setSuspended('pending', false);

    expect(await tryScaleDown()).toBe(ALLOWED);
    await setRetention('Delete');
    const denial = await tryScaleDown();
    expect(denial).toContain("etcd cluster default/pending can't be checked");
    expect(denial).toContain('The PVCs of its pods would be deleted with them');
  });

  test('are kept if the EtcdGuard is recreated while one member survives without a leader', async () => {
    const { etcd, follower: survivor } = await startEtcd('outage');
    for (const { name } of etcd.members) if (name !== survivor.name) await etcd.killMember(name);
    await until('the survivor has no leader', async () => {
      const status = await etcd.readStatus(survivor.name);
      return status !== undefined && status.leader === undefined;
    });
    await api.admin.delete(`${GUARDS}/outage`);
    await api.apply(buildGuard('outage', UNTIL_SEEN));
    for (const member of etcd.members) {
      expect(await tryDeleteClaim(member)).toContain('which has no leader: this may be the last copy');
    }
  });
});

describe('alarms', () => {
  test("CORRUPT without a member ID protects each voter's PVC until that voter is removed", async () => {
    const { etcd, follower } = await startEtcd('unnamed');
    await etcd.killMember(follower.name);
    await expect.poll(() => readAllowReasons(follower), PATIENT).toContain('NothingToLose');
    await raiseAlarm(etcd, 'CORRUPT', '0');
    await expect
      .poll(() => readHealth('unnamed'), PATIENT)
      .toMatchObject({
        status: 'False',
        reason: 'CorruptAlarm',
        message: expect.stringContaining(UNNAMED),
      });
    for (const member of etcd.members) await expectClaimDenied(member, UNNAMED);
    await removeFromEtcd(etcd, follower);
    await expect.poll(() => readAllowReasons(follower), PATIENT).toContain('NotAMember');
  });

  test('CORRUPT of one member does not keep that member from being replaced', async () => {
    const { etcd, follower } = await startEtcd('damaged', {
      run: (members) => {
        const replace = (name: string) => rm(members.member(name).dataDir, { recursive: true, force: true });
        return onClaims({ api, replace, start: createMemberRunner(members), signal: ended.signal });
      },
    });
    await etcd.put('before', 'kept');
    await raiseAlarm(etcd, 'CORRUPT', follower.id);
    await expectClaimDenied(follower, `etcd-guard replace ${follower.name} -n default`);

    await removeFromEtcd(etcd, follower);
    await expect.poll(() => readAllowReasons(follower), PATIENT).toContain('NotAMember');
    await api.admin.delete(`${CLAIMS}/${getClaimName(follower.name)}`);
    await api.admin.delete(`${PODS}/${follower.name}`);
    const etcdctl = buildEtcdctl(etcd, follower);
    const id = await until('it is added', () => addMember(etcdctl, follower), {
      timeoutMs: 60_000,
    });
    await expect.poll(() => etcd.member(follower.name).id, PATIENT).toBe(id);
    await etcdctl('alarm', 'disarm');

    await expect.poll(() => readHealth('damaged'), PATIENT).toMatchObject({ status: 'True' });
    expect((await etcd.etcdctlAt([follower.name], 'get', 'before')).stdout).toContain('kept');
  });
});

/** Stores a guard that the advice webhook would refuse, as can happen while no replica answers. */
async function storeWithoutAdvice(guard: ReturnType<typeof buildGuard>): Promise<void> {
  const labels = { unchecked: 'true' };
  const objectSelector = { matchExpressions: [{ key: 'unchecked', operator: 'DoesNotExist' }] };
  const patch = JSON.stringify({ webhooks: [{ name: 'advice.etcd-guard.io', objectSelector }] });
  const target = 'validatingwebhookconfiguration/etcd-guard';
  expect(await api.kubectl('patch', target, '-p', patch)).toMatchObject({ exitCode: 0 });
  const labelled = { ...guard, metadata: { ...guard.metadata, labels } };
  const store = () =>
    api.apply(labelled).then(
      () => true,
      () => false,
    );
  await until('the invalid guard is stored', store);
}

describe('an invalid EtcdGuard for other pods', () => {
  // When a review fails, the guard falls back on whether the claim is named like one of etcd.
  test.each(['store', 'etcd'])('has no effect on the PVCs of the StatefulSet %s', async (name) => {
    const { etcd, follower } = await startEtcd(name, { guard: { policy: { deletionProtection: false } } });
    await storeWithoutAdvice(buildGuard('other', { members: { addresses: { 'other-0': 'host:99999' } } }));
    onTestFinished(() => api.admin.delete(`${GUARDS}/other`));
    for (const member of etcd.members) await expectClaimDenied(member, IN_USE);

    await setSuspended(name, true);
    await expect.poll(() => readAllowReasons(follower), PATIENT).toContain('Suspended');
    await setSuspended(name, false);
    await expectClaimDenied(follower, IN_USE);

    const annotations = { 'etcd-guard.io/break-glass': 'the disk is replaced' };
    await api.admin.patch(`${CLAIMS}/${getClaimName(follower.name)}`, { metadata: { annotations } });
    await expect.poll(() => readAllowReasons(follower), PATIENT).toContain('BreakGlass');
  });
});

test('under deletion protection, a scale-down with whenScaled: Delete takes the PVC of a removed member', async () => {
  const policy = join(ROOT, 'deploy/webhook/80-deletion-protection.yaml');
  expect(await api.kubectl('apply', '-f', policy)).toMatchObject({ exitCode: 0 });
  const collector = await api.startControllerManager(['garbagecollector']);
  onTestFinished(async () => void (await collector.kill()));
  const { etcd } = await startEtcd('shrunk');
  const tryDeleteGuard = () => api.admin.delete(`${GUARDS}/shrunk`, { dryRun: ['All'] }).then(() => ALLOWED, String);
  await expect.poll(tryDeleteGuard, PATIENT).toContain('has deletion protection');

  await etcd.moveLeader('shrunk-0');
  await removeFromEtcd(etcd, etcd.member('shrunk-2'));
  const spec = { replicas: 2, persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } };
  await until('etcd is scaled down', () => api.admin.patch(`${STATEFUL_SETS}/shrunk`, { spec }));
  const listClaims = async () =>
    (await api.admin.list(`${CLAIMS}?labelSelector=app%3Dshrunk`)).map(({ metadata }) => metadata.name);
  await expect.poll(listClaims, PATIENT).toEqual(['data-shrunk-0', 'data-shrunk-1']);

  await api.admin.patch(`${GUARDS}/shrunk`, { spec: { policy: { deletionProtection: false } } });
  await expect.poll(tryDeleteGuard, PATIENT).toBe(ALLOWED);
});
