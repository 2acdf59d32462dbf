// Which etcd clusters get an EtcdGuard although auto-protect has no connection for it, and what their users are told.
import { describe, expect, test } from 'vitest';
import { parseGuardStatus } from '../../../src/kubernetes/guards/guard-resource.ts';
import type { Json } from '../../../src/text/json.ts';
import { claimObject, guardObject } from '../../fakes/kubernetes-objects.ts';
import { SecuredEtcd } from './by-metrics/secured-etcd.ts';
import { DATA_DIR, LISTENS, LockedEtcd, PASSWORD, type Settings, type Workload } from './locked-etcd.ts';

const ALL_KEPT = '0 kept, 1 kept, 2 kept';
const KEEPS_DATA = 'EtcdGuard etcd keeps only the data of this etcd.';
const ADD_PASSWORD = 'name it in spec.members.auth of EtcdGuard default/etcd';
const READ_ALL_SECRETS = 'autoProtect.secrets=true';
const PEERS = '--initial-cluster=a=http://etcd-0:2380,b=http://etcd-1:2380,c=http://etcd-2:2380';
const LITERAL = { name: 'ETCD_ROOT_PASSWORD', value: 'written out' };
const BITNAMI = {
  image: 'bitnamilegacy/etcd:3.5.21',
  args: [],
  ports: [],
  volumeMounts: [{ name: 'data', mountPath: '/bitnami/etcd' }],
};

async function start(workload: Workload, change?: (site: LockedEtcd) => unknown, settings: Settings = {}) {
  const site = new LockedEtcd(settings);
  site.install(workload);
  change?.(site);
  await site.settle();
  return site;
}

function requireUser({ etcd }: LockedEtcd): void {
  for (const member of etcd.members) member.reach = 'forbids';
}

function rejectLogin(site: LockedEtcd): void {
  requireUser(site);
  site.etcd.failure = { kind: 'LoginRejected', text: 'invalid user ID or password' };
}

function separate({ etcd }: LockedEtcd): void {
  for (const member of etcd.members) member.isAlone = true;
}

function crash(site: LockedEtcd, ...pods: readonly string[]): void {
  for (const pod of pods) {
    site.etcd.stop(pod);
    site.setReady(pod, false);
  }
}

/** Returns the message of the condition Accepted, which `status` and `check` print too. */
const readAdvice = ({ api }: LockedEtcd) =>
  parseGuardStatus(api.at('EtcdGuard', 'etcd')).conditions?.find(({ type }) => type === 'Accepted')?.message;

describe.each([false, true])('with autoProtect.secrets=%s', (readsAllSecrets) => {
  describe.each<[string, Workload, string]>([
    ['is a literal', { container: { env: [LITERAL] } }, ALL_KEPT],
    ['was set by hand', { container: { env: [] } }, ALL_KEPT],
    ["is a literal in Bitnami's image", { replicas: 1, container: { ...BITNAMI, env: [LITERAL] } }, '0 kept'],
    ["was set by hand in Bitnami's image", { replicas: 1, container: { ...BITNAMI, env: [] } }, '0 kept'],
  ])('an etcd whose password %s', (_, workload, records) => {
    test('keeps its PVCs, and is advised to add the password', async () => {
      const site = await start(workload, requireUser, { readsAllSecrets });
      expect([site.describeRecords(), site.label]).toEqual([records, undefined]);
      expect(site.events).toMatchObject([{ message: expect.stringContaining(KEEPS_DATA) }]);
      for (const message of [site.events[0]?.message, readAdvice(site)]) {
        expect(message).toContain(ADD_PASSWORD);
        expect(message).not.toContain(READ_ALL_SECRETS);
      }
    });

    test('is checked by its metrics', async () => {
      const site = new SecuredEtcd('3.5', workload, { readsAllSecrets });
      requireUser(site);
      await site.settle();
      expect([site.access, site.label, site.describeRecords()]).toEqual(['metrics', 'auto', records]);
      expect(site.eventReasons).toEqual(['AutoProtected']);
    });

    test('gets full protection by that advice', async () => {
      const site = await start(workload, requireUser, { readsAllSecrets });
      for (const member of site.etcd.members) member.reach = 'answers';
      site.mayReadPassword = true;
      site.api.merge('EtcdGuard', 'etcd', {
        spec: { members: { auth: { password: { name: 'root', key: 'password' } } } },
      });
      await site.settle();
      expect([site.describeRecords(), site.label]).toEqual([records.replaceAll('kept', 'answered'), 'auto']);
    });
  });

  test('an etcd with TLS and a literal password keeps its PVCs, and needs an EtcdGuard by hand', async () => {
    const args = ['--listen-client-urls=https://0.0.0.0:2379', '--auto-tls', DATA_DIR, PEERS];
    const site = await start({ container: { args, env: [LITERAL] } }, requireUser, { readsAllSecrets });
    expect(site.describeRecords()).toBe(ALL_KEPT);
    expect(site.events).toMatchObject([{ reason: 'UnknownConnection', message: expect.stringContaining('by hand') }]);
    expect(readAdvice(site)).toContain('involvedObject.name=etcd,reason=UnknownConnection');
  });

  test.each<[string, Json]>([
    ['listens only on loopback', { args: ['--listen-client-urls=http://127.0.0.1:2379', DATA_DIR, PEERS] }],
    ["is TiKV's PD", { args: ['--client-urls=http://0.0.0.0:2379', DATA_DIR, PEERS] }],
    [
      "only has Bitnami's image for its tools",
      { ...BITNAMI, args: ['sleep', 'infinity'], ports: [{ containerPort: 2379 }] },
    ],
  ])('a StatefulSet that %s gets no EtcdGuard', async (_, container) => {
    const site = await start({ container: { ...container, env: [LITERAL] } }, requireUser, { readsAllSecrets });
    expect([site.guard, site.findings]).toMatchObject([null, [{ reason: 'UnknownConnection' }]]);
    expect(site.events[0]?.message).not.toContain(ADD_PASSWORD);
  });
});

test('the leader and the quorum of an etcd with a literal password are protected by its metrics', async () => {
  const site = new SecuredEtcd('3.6', { container: { env: [LITERAL] } });
  await site.settle();
  expect(await site.tryDeleting('etcd-0', 'etcd-1')).toEqual(['LeaderProtected', 'allowed']);
  site.crash('etcd-2');
  expect(await site.tryDeleting('etcd-1')).toEqual(['QuorumAtRisk']);
});

test('an etcd whose password in a Secret is wrong keeps its PVCs', async () => {
  const site = await start({}, rejectLogin, { readsAllSecrets: true });
  expect([site.describeRecords(), site.findings]).toMatchObject([ALL_KEPT, [{ reason: 'UnknownConnection' }]]);
  expect(readAdvice(site)).not.toContain(READ_ALL_SECRETS);
});

test('the advice follows the cause, but not an outage', async () => {
  const site = await start({ container: { env: [LITERAL] } });
  crash(site, 'etcd-1', 'etcd-2');
  await site.settle(120_000);
  expect(readAdvice(site)).toContain(ADD_PASSWORD);
  site.install();
  // The fake API server counts no generations, so this takes a retry.
  await site.settle(600_000);
  expect(readAdvice(site)).toContain(READ_ALL_SECRETS);
});

describe("Bitnami's image without a listen URL", () => {
  test('keeps its PVCs, and is checked by its metrics, if its password is in a Secret', async () => {
    const site = new SecuredEtcd('3.6', { replicas: 1, container: { ...BITNAMI, env: [PASSWORD] } });
    await site.settle();
    expect([site.describeRecords(), site.access]).toEqual(['0 kept', 'metrics']);
  });

  test.each<[string, Json]>([
    ['envFrom', { envFrom: [{ secretRef: { name: 'settings' } }] }],
    ['a variable for its config file', { env: [PASSWORD, { name: 'ETCD_CFG_NAME', value: 'etcd' }] }],
    [
      'a mounted config file',
      { volumeMounts: [...BITNAMI.volumeMounts, { name: 'settings', mountPath: '/opt/bitnami/etcd/conf' }] },
    ],
  ])('keeps its PVCs, but is not taken to serve plain HTTP, with %s', async (_, fields) => {
    const site = new SecuredEtcd('3.6', { replicas: 1, container: { ...BITNAMI, ...fields } });
    await site.settle();
    expect([site.describeRecords(), [...site.metrics.addresses]]).toEqual(['0 kept', []]);
  });
});

describe('an etcd that is found while a pod is down', () => {
  test.each<[string, Json, ((site: LockedEtcd) => unknown)?]>([
    ['a password in a Secret', {}],
    ['a literal password', { env: [LITERAL] }],
    ['a blocked port', { env: [] }, ({ etcd }) => etcd.members.map((member) => (member.reach = 'hangs'))],
  ])("keeps its PVCs with %s, and the crashed member's as soon as that is needed", async (_, container, change) => {
    const site = await start({ container }, (started) => [change?.(started), crash(started, 'etcd-2')]);
    expect(site.describeRecords()).toBe('0 kept, 1 kept, 2 spare');
    crash(site, 'etcd-1');
    await site.settle();
    expect(site.describeRecords()).toBe(ALL_KEPT);
  });

  test('does not keep the PVC of a Pending pod before that PVC has a volume', async () => {
    const site = await start({}, (started) => {
      crash(started, 'etcd-2');
      started.api.merge('Pod', 'etcd-2', { status: { phase: 'Pending', podIP: null, containerStatuses: null } });
      started.api.put(claimObject('data-etcd-2', { phase: 'Pending' }));
    });
    expect(site.describeRecords()).toBe('0 kept, 1 kept');
  });

  test('is checked by its metrics', async () => {
    const site = new SecuredEtcd('3.5');
    site.crash('etcd-2');
    await site.settle();
    expect(await site.tryDeleting('etcd-1')).toEqual(['QuorumAtRisk']);
  });

  test.each([[['etcd-0', 'etcd-1', 'etcd-2']], [['etcd-1', 'etcd-2']]])(
    'gets no EtcdGuard if its first start fails in %j',
    async (pods) => {
      const site = await start({}, (started) => crash(started, ...pods));
      expect([site.guard, site.findings, site.events]).toMatchObject([null, [{ reason: 'NotReady' }], []]);
    },
  );

  test("does not replace a user's EtcdGuard of its name", async () => {
    const site = await start({}, (started) => {
      crash(started, 'etcd-2');
      started.api.put(guardObject({ spec: { selector: { matchLabels: { app: 'other' } } } }));
    });
    expect([site.findings, site.describeRecords()]).toMatchObject([[{ reason: 'NameTaken' }], '']);
  });
});

test('an etcd whose Ready pods have not joined keeps its PVCs, and gets full protection once they have', async () => {
  const site = new SecuredEtcd('3.6', { container: { env: [] } });
  const { etcd } = site;
  site.keepMembers(1);
  await site.settle();
  expect([site.describeRecords(), site.access]).toEqual([ALL_KEPT, 'none']);
  expect(readAdvice(site)).toContain('have joined');
  site.etcd = etcd;
  await site.settle(120_000);
  expect(site.describeRecords()).toBe('0 answered, 1 answered, 2 answered');
  expect(JSON.stringify(site.guard?.metadata.annotations)).not.toContain('dataOnly');
});

describe('three pods that are three clusters', () => {
  const container = { command: ['etcd'], args: [LISTENS, DATA_DIR], env: [] };

  test('keep their PVCs, get no checks of their pods, and are not advised to give credentials', async () => {
    const site = new SecuredEtcd('3.6', { container });
    separate(site);
    await site.settle();
    expect([site.describeRecords(), site.access, site.label]).toEqual([ALL_KEPT, 'none', undefined]);
    expect(site.events).toMatchObject([{ reason: 'SeveralClusters', message: expect.stringContaining(KEEPS_DATA) }]);
    expect(readAdvice(site)).toMatch(/^etcd-guard can't check pods that run separate.*--initial-cluster/);
  });

  test('keep the PVC of a pod that was down when they were found', async () => {
    const site = await start({ container }, (started) => [separate(started), crash(started, 'etcd-0')]);
    expect(site.describeRecords()).toBe(ALL_KEPT);
  });

  test('get no EtcdGuard without deletion protection', async () => {
    const site = await start({ container }, separate, { deletionProtection: false });
    expect([site.guard, site.findings]).toMatchObject([null, [{ reason: 'SeveralClusters' }]]);
  });
});
