// A password that etcd rejects, as after `helm uninstall` and `helm install` of Bitnami's chart.
import { expect, test } from 'vitest';
import type { EtcdCluster, PasswordResult } from '../../../src/etcd/types.ts';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { describeProblems } from '../../../src/status/problems.ts';
import { traceEtcd } from '../../../src/webhook/admission/tracing.ts';
import { SecuredEtcd } from './by-metrics/secured-etcd.ts';
import { secretObject } from '../../fakes/kubernetes-objects.ts';
import { CONTEXT, ignore, PODS } from '../../faults/guarded-stateful-set.ts';

const WITH_SECRETS = { readsAllSecrets: true };
const FIVE_MINUTES_MS = 300_000;
const UNTIL_RETRY_MS = 100_000;

/** An etcd cluster that answers Status without a login, and an etcd-guard that may read its Secret. */
class EtcdWithPassword extends SecuredEtcd {
  password = 'secret';
  answersLogins = true;
  /** The password of each login. */
  readonly logins: string[] = [];

  override createReader(readsAllSecrets = true): ClusterReader {
    return new ClusterReader({
      ...CONTEXT,
      api: this.api,
      // With traces on, the server wraps its clients like this.
      connect: ({ auth }) => traceEtcd(this.#connect(auth?.password), { traceStep: (_name, run) => run() }),
      readsAllSecrets,
      onView: ignore,
    });
  }

  #connect(password: string | undefined): EtcdCluster {
    return {
      ask: (endpoints, timeoutMs) => this.etcd.ask(endpoints, timeoutMs),
      prove: (endpoints, timeoutMs) => this.etcd.prove(endpoints, timeoutMs),
      moveLeader: (...args) => this.etcd.moveLeader(...args),
      ...(password !== undefined && { checkPassword: async () => this.#logIn(password) }),
      close: ignore,
    };
  }

  #logIn(password: string): PasswordResult {
    this.logins.push(password);
    if (!this.answersLogins) return 'unknown';
    return password === this.password ? 'accepted' : 'rejected';
  }

  async storePassword(password: string): Promise<void> {
    this.api.put(secretObject('root', { password }));
    await this.settle();
  }
}

async function start(replicas = 3): Promise<EtcdWithPassword> {
  const site = new EtcdWithPassword('3.5', { replicas }, WITH_SECRETS);
  await site.settle();
  return site;
}

async function startWithNewPassword(replicas = 3): Promise<EtcdWithPassword> {
  const site = await start(replicas);
  await site.storePassword('generated');
  expect(site.status.reason).toBe('PasswordRejected');
  return site;
}

test('a new password in the Secret gets a reason that leads to the repair, and changes no verdict', async () => {
  const site = await startWithNewPassword();
  expect(site.status).toMatchObject({ health: '3/3', disruptionsAllowed: 1 });
  expect(describeProblems(site.status)).toEqual([
    expect.stringMatching(/Secret default\/root.*alarms-and-credentials\.md#the-root-password-is-lost/),
  ]);
  expect(await site.tryDeleting(...PODS)).toEqual(['LeaderProtected', 'allowed', 'allowed']);
});

test('the lasting weakness of a single member does not hide the reason', async () => {
  const site = await startWithNewPassword(1);
  expect(site.findCondition('Resilient')?.reason).toBe('TooFewVoters');
});

test('a password that etcd accepts is tried once, and not by reviews', async () => {
  const site = await start();
  await site.tryDeleting(...PODS);
  await site.settle(FIVE_MINUTES_MS);
  site.password = 'rotated';
  await site.storePassword('rotated');
  await site.settle(FIVE_MINUTES_MS);
  expect([site.logins, site.status.reason]).toEqual([['secret', 'rotated'], undefined]);
});

test('a rejected password is tried at most once a minute, even while each second brings a check', async () => {
  const site = await startWithNewPassword();
  site.api.merge('EtcdGuard', 'etcd', { metadata: { annotations: { 'etcd-guard.io/watch-until': '2999-01-01' } } });
  site.logins.length = 0;
  await site.settle(120_000);
  expect(site.logins.length).toBeLessThanOrEqual(2);
});

test('the reason ends once the old password is back in the Secret', async () => {
  const site = await startWithNewPassword();
  await site.storePassword('secret');
  expect(site.status.reason).toBeUndefined();
});

test("the reason ends once etcd has got the Secret's password", async () => {
  const site = await startWithNewPassword();
  site.password = 'generated';
  await site.settle(UNTIL_RETRY_MS);
  expect(site.status.reason).toBeUndefined();
});

test('a new Lease holder notices a password that has changed before its time', async () => {
  const site = await start();
  site.stop();
  await site.storePassword('generated');
  site.restart(WITH_SECRETS);
  await site.settle();
  expect(site.status.reason).toBe('PasswordRejected');
});

test('a new Lease holder keeps the condition until a login succeeds, and does not let it hide an outage', async () => {
  const site = await startWithNewPassword();
  site.crash('etcd-1', 'etcd-2');
  site.restart(WITH_SECRETS);
  site.logins.length = 0;
  await site.settle();
  expect([site.status.reason, site.findCondition('Authenticated')?.reason, site.logins]).toEqual([
    'NoAgreedMemberList',
    'PasswordRejected',
    [],
  ]);
  site.password = 'generated';
  for (const pod of PODS) site.etcd.start(pod);
  await site.settle();
  expect(site.findCondition('Authenticated')).toBeUndefined();
});

test('a login that gets no answer changes nothing, and is repeated', async () => {
  const site = await start();
  site.answersLogins = false;
  await site.storePassword('generated');
  expect(site.status.reason).toBeUndefined();
  site.answersLogins = true;
  await site.settle(UNTIL_RETRY_MS);
  expect(site.status.reason).toBe('PasswordRejected');
  site.answersLogins = false;
  await site.settle(UNTIL_RETRY_MS);
  expect(site.status.reason).toBe('PasswordRejected');
});

test('members that want a login for Status show the rejection without a further login', async () => {
  const site = await start();
  const cause = { kind: 'LoginRejected', text: 'authentication failed, invalid user ID or password' } as const;
  site.etcd.failure = { kind: 'LoginFailed', user: 'root', cause };
  for (const member of site.etcd.members) member.reach = 'forbids';
  await site.settle();
  expect([site.findCondition('Authenticated')?.reason, site.logins]).toEqual(['PasswordRejected', ['secret']]);
  for (const member of site.etcd.members) member.reach = 'answers';
  await site.settle();
  expect(site.findCondition('Authenticated')).toBeUndefined();
});

test('the condition ends when the EtcdGuard loses its password, even while etcd is down', async () => {
  const site = await startWithNewPassword();
  site.crash(...PODS);
  site.api.merge('EtcdGuard', 'etcd', { spec: { members: { auth: null } } });
  await site.settle();
  expect(site.findCondition('Authenticated')).toBeUndefined();
});
