// How an EtcdGuard changes between the metrics and the etcd client.
import { describe, expect, test } from 'vitest';
import { listProtectedClaims } from '../../../../src/kubernetes/guards/deletion-protection.ts';
import type { Json } from '../../../../src/text/json.ts';
import { FakeEtcd, type FakeMember } from '../../../fakes/etcd.ts';
import { METRICS_VERSIONS } from '../../../fakes/etcd-metrics.ts';
import { guardObject } from '../../../fakes/kubernetes-objects.ts';
import { PODS } from '../../../faults/guarded-stateful-set.ts';
import type { Workload } from '../locked-etcd.ts';
import { start, type SecuredEtcd } from './secured-etcd.ts';

const LOGIN = { members: { auth: { password: { name: 'root', key: 'password' } } } };
const PROTECTED = ['LeaderProtected', 'allowed', 'allowed'];
const UNTIL_SEEN = { unknown: 'AllowUntilSeen' };

function setClientReach({ etcd }: { readonly etcd: FakeEtcd }, reach: FakeMember['reach']): void {
  for (const member of etcd.members) member.reach = reach;
}

/** Applies a user's EtcdGuard over the automatic one, as `kubectl apply` does with the manifests of `init`. */
function applyInit(site: SecuredEtcd, spec: Json = LOGIN): void {
  const applied = guardObject({ spec: { ...spec, policy: UNTIL_SEEN } });
  const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify(applied) };
  site.api.merge('EtcdGuard', 'etcd', { metadata: { annotations }, spec });
}

/** Tries to delete the leader now, after each of the next writes, and at the end. Returns all outcomes. */
async function keepDeletingLeader(site: SecuredEtcd, ms = 60_000): Promise<readonly string[]> {
  const send = () => site.reviewPod({ oldObject: site.api.at('Pod', 'etcd-0'), dryRun: true });
  const reviews = [send()];
  site.api.hold = ({ verb }, at) => void (at === 'end' && verb !== 'get' && verb !== 'list' && reviews.push(send()));
  await site.settle(ms);
  site.api.hold = () => undefined;
  const last = await site.tryDeleting('etcd-0');
  await site.settle(10_000);
  return [...new Set([...(await Promise.all(reviews)).map(({ outcome }) => outcome), ...last])];
}

describe('credentials take over the same EtcdGuard, and the leader is protected at each moment', () => {
  test.each<[string, (site: SecuredEtcd) => void]>([
    ['autoProtect.secrets=true', (site) => site.restart({ readsAllSecrets: true })],
    ['a Role for the Secret', () => undefined],
    ["a user's edit", ({ api }) => api.merge('EtcdGuard', 'etcd', { spec: LOGIN })],
    ['the manifests of init', applyInit],
  ])('with %s', async (_, giveCredentials) => {
    const site = await start('3.6');
    const uid = site.guard?.metadata.uid;
    site.mayReadPassword = true;
    giveCredentials(site);
    expect(await keepDeletingLeader(site, 400_000)).toEqual(['LeaderProtected']);
    expect([site.access, site.guard?.metadata.uid, site.status.voters]).toEqual(['client', uid, 3]);
    expect(site.describeRecords()).toBe('0 answered, 1 answered, 2 answered');
    expect([(await site.evict('etcd-0')).outcome, site.etcd.moves]).toEqual(['allowed', [expect.any(String)]]);
    expect(site.eventReasons).not.toContain('MetricsLost');
  });
});

describe('the metrics stay in use, and the status says that the credentials do not work', () => {
  test.each<[string, (site: SecuredEtcd) => void]>([
    [
      'the password is wrong',
      (site) => {
        site.mayReadPassword = true;
        site.etcd.failure = { kind: 'LoginRejected', text: 'authentication failed, invalid user ID or password' };
        setClientReach(site, 'forbids');
      },
    ],
    ["the Secret can't be read", () => undefined],
    [
      'the client gets no answer',
      (site) => {
        site.mayReadPassword = true;
        setClientReach(site, 'hangs');
      },
    ],
  ])('if %s, until that is corrected', async (_, disturb) => {
    const site = await start('3.6');
    disturb(site);
    applyInit(site);
    expect(await keepDeletingLeader(site, 200_000)).toEqual(['LeaderProtected']);
    expect([site.access, await site.tryDeleting(...PODS)]).toEqual(['metrics', PROTECTED]);
    expect(site.findCondition('Authenticated')).toMatchObject({ status: 'False', reason: 'CredentialsFailing' });
    expect(listProtectedClaims(site.guard)).toHaveLength(3);
    site.mayReadPassword = true;
    setClientReach(site, 'answers');
    await site.settle(120_000);
    expect([site.access, site.findCondition('Authenticated')]).toEqual(['client', undefined]);
  });
});

test('once a listener is lost beside wrong credentials, the Event does not promise the return of the metrics', async () => {
  const site = await start('3.6');
  applyInit(site);
  await site.settle();
  site.requireTls('etcd-2');
  await site.settle();
  site.install();
  await site.settle();
  expect([site.access, site.events.find(({ reason }) => reason === 'MetricsLost')?.message]).toEqual([
    'client',
    expect.stringContaining('are not protected until etcd-guard can log in'),
  ]);
});

test("beside a user's EtcdGuard with wrong settings, the automatic one is in charge until that sees a quorum", async () => {
  const site = await start('3.6');
  site.mayReadPassword = true;
  setClientReach(site, 'hangs');
  site.api.put(guardObject({ name: 'mine', spec: { ...LOGIN, policy: UNTIL_SEEN } }));
  expect(await keepDeletingLeader(site, 200_000)).toEqual(['LeaderProtected']);
  expect([site.access, site.findCondition('Accepted')?.status]).toEqual(['metrics', 'True']);
  setClientReach(site, 'answers');
  expect(await keepDeletingLeader(site, 200_000)).toEqual(['LeaderProtected']);
  expect(site.guard).toBeNull();
});

describe.each(METRICS_VERSIONS)('if authentication is turned on later on etcd %s', (version) => {
  /** Returns an etcd cluster that was open, and now has a password and wants a user for each request. */
  async function startAndLock(workload: Workload = {}): Promise<SecuredEtcd> {
    const site = await start(version, { container: { env: [] } });
    site.install(workload);
    site.etcdWithoutLogin = new FakeEtcd(site.etcd.members.map(({ pod }) => pod));
    setClientReach({ etcd: site.etcdWithoutLogin }, 'forbids');
    // The old connection leads to the old fake.
    site.restart();
    await site.settle(120_000);
    return site;
  }

  test('the automatic EtcdGuard uses the metrics, keeps what it has stored, and still alerts', async () => {
    const site = await startAndLock();
    expect([site.access, await site.tryDeleting(...PODS)]).toEqual(['metrics', PROTECTED]);
    expect(site.status).toMatchObject({ voters: 3, quorumSeenTime: expect.any(String), leader: 'etcd-0' });
    expect(site.describeRecords()).toBe('0 answered, 1 answered, 2 answered');
    expect(site.findings).toMatchObject([{ reason: 'NeedsSecrets', hasUnknownPassword: false }]);
    expect(site.findCondition('Authenticated')).toMatchObject({ status: 'False', reason: 'CredentialsMissing' });
  });

  test('it alerts too if the pods show no password, as after `etcdctl auth enable`', async () => {
    const site = await startAndLock({ container: { env: [] } });
    expect([site.access, site.findings]).toMatchObject(['metrics', [{ reason: 'NeedsSecrets' }]]);
    const advice = site.events.filter(({ reason }) => reason === 'NeedsSecrets').map(({ message }) => message);
    expect(advice).toEqual([expect.stringContaining("put the password of etcd's root user into a Secret")]);
  });

  test('new PVCs are still kept', async () => {
    const site = await startAndLock({ replicas: 5 });
    expect(site.describeRecords()).toBe('0 answered, 1 answered, 2 answered, 3 kept, 4 kept');
    expect(listProtectedClaims(site.guard)).toHaveLength(5);
  });

  test('auto-protect keeps looking for credentials, although a leader is known', async () => {
    const site = await startAndLock();
    site.mayReadPassword = true;
    await site.settle(400_000);
    expect([site.access, site.findings]).toMatchObject(['client', [{ reason: 'AutoProtected' }]]);
    expect(site.guard).toHaveProperty('spec.members.auth');
  });

  test('the client is used again once etcd asks for no user', async () => {
    const site = await startAndLock();
    for (const member of site.etcdWithoutLogin?.members ?? []) member.reach = 'answers';
    await site.settle();
    expect([site.access, site.findCondition('Authenticated')]).toEqual(['client', undefined]);
  });

  test('silence denies', async () => {
    const site = await startAndLock();
    site.metrics.reach = 'hangs';
    await site.settle(400_000);
    expect(await site.tryDeleting('etcd-1')).toEqual(['Unverifiable']);
  });
});
