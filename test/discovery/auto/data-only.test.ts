import { describe, expect, test } from 'vitest';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { getEtcdAccess } from '../../../src/kubernetes/guards/etcd-access.ts';
import { listProtectedClaims } from '../../../src/kubernetes/guards/deletion-protection.ts';
import type { Json } from '../../../src/text/json.ts';
import { claimObject, guardObject, namespaceObject, podObject } from '../../fakes/kubernetes-objects.ts';
import { DATA_DIR, LockedEtcd, PROTECT } from './locked-etcd.ts';

const PVC = 'PersistentVolumeClaim';
const LISTENS_WITH_TLS = '--listen-client-urls=https://0.0.0.0:2379';
const ALL_KEPT = '0 kept, 1 kept, 2 kept';
const ALL_ANSWERED = '0 answered, 1 answered, 2 answered';
const BOTH_HALVES = /^EtcdGuard etcd keeps only the data of this etcd\. The leader and the quorum are not protected: /;
const NOT_PROTECTED = /^This etcd is not protected: /;
const LOGIN = { members: { auth: { password: { name: 'root', key: 'password' } } } };
const TERMINATING = { metadata: { deletionTimestamp: '2026-03-04T05:06:07Z' } };

async function start(
  workload: Parameters<LockedEtcd['install']>[0] = {},
  settings: ConstructorParameters<typeof LockedEtcd>[0] = {},
): Promise<LockedEtcd> {
  const site = new LockedEtcd(settings);
  site.install(workload);
  await site.settle();
  return site;
}

const listEvents = ({ events }: LockedEtcd) => events.map(({ reason, message }) => [reason, message]);
const hasMark = ({ api }: LockedEtcd) => getEtcdAccess(api.at('EtcdGuard', 'etcd')).kind === 'none';

/** Returns a function that tells the lowest number of PVCs that EtcdGuards have protected at any call since. */
function watchProtection({ api }: LockedEtcd): () => number {
  let lowest = Infinity;
  api.hold = () => {
    const claims = ['etcd', 'mine', 'renamed'].flatMap((name) => listProtectedClaims(api.find('EtcdGuard', name)));
    lowest = Math.min(lowest, new Set(claims.map(({ uid }) => uid)).size);
  };
  return () => lowest;
}

/** Applies a user's EtcdGuard over the automatic one, as `kubectl apply` does. */
function applyOver({ api }: LockedEtcd, spec: Json): void {
  const applied = guardObject({ spec: { ...spec, policy: { unknown: 'AllowUntilSeen' } } });
  const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify(applied) };
  api.merge('EtcdGuard', 'etcd', { metadata: { annotations }, spec });
}

async function addUserGuard(site: LockedEtcd): Promise<void> {
  site.api.put(guardObject({ name: 'mine', spec: { ...LOGIN, policy: { unknown: 'AllowUntilSeen' } } }));
  await site.settle();
}

function installBlocked(site: LockedEtcd, replicas: number): void {
  site.install({ replicas, container: { env: [] } });
  for (const member of site.etcd.members) member.reach = 'hangs';
}

async function startBlocked(replicas = 3): Promise<LockedEtcd> {
  const site = new LockedEtcd();
  installBlocked(site, replicas);
  await site.settle();
  return site;
}

describe('an etcd that needs a Secret', () => {
  test.each([
    [1, '0 kept'],
    [3, ALL_KEPT],
  ])('with %i members gets its PVCs recorded, but no label and no connection', async (replicas, records) => {
    const site = await start({ replicas });
    expect([hasMark(site), site.describeRecords(), site.label, site.etcd.calls]).toEqual([
      true,
      records,
      undefined,
      [],
    ]);
    expect(site.guard).toHaveProperty(['status', 'volumes', 'uid-of-data-etcd-0'], {
      pod: 'etcd-0',
      claim: 'data-etcd-0',
    });
    expect(site.guard?.metadata.ownerReferences).toHaveLength(1 + replicas);
  });

  test('is still reported, with both halves and both next steps, and is then left alone', async () => {
    const site = await start();
    expect(site.findings).toMatchObject([{ reason: 'NeedsSecrets', podCount: 3, access: 'none' }]);
    expect(listEvents(site)).toEqual([['NeedsSecrets', expect.stringMatching(BOTH_HALVES)]]);
    expect(site.events[0]?.message).toMatch(/autoProtect\.secrets=true.*init etcd -n default \| kubectl apply -f -/);
    site.api.calls.length = 0;
    await site.settle(1_800_000);
    expect(site.api.calls.filter(({ verb }) => verb === 'patch')).toEqual([]);
    expect(site.events.length).toBeGreaterThan(1);
  });

  test.each<[string, Json]>([
    ['shows no --listen-client-urls, as PD', { args: ['--client-urls=http://0.0.0.0:2379', DATA_DIR] }],
    ['shows neither metrics nor a data directory', { args: [LISTENS_WITH_TLS] }],
    ['shows no metrics, and has its data beside the PVC', { args: [LISTENS_WITH_TLS, '--data-dir=/elsewhere'] }],
  ])('gets no EtcdGuard if it %s', async (_, container) => {
    const ports = [{ containerPort: 2379 }, { containerPort: 2380 }];
    const site = await start({ replicas: 1, container: { ...container, ports } });
    expect([site.guard, listEvents(site)]).toEqual([null, [['NeedsSecrets', expect.stringMatching(NOT_PROTECTED)]]]);
  });

  test('is recognized by its variables, too', async () => {
    const env = [
      { name: 'ETCD_LISTEN_CLIENT_URLS', value: 'http://0.0.0.0:2379' },
      { name: 'ETCD_DATA_DIR', value: '/data/etcd' },
      { name: 'ETCD_ROOT_PASSWORD', valueFrom: { secretKeyRef: { name: 'root', key: 'password' } } },
    ];
    expect((await start({ container: { args: [], env } })).describeRecords()).toBe(ALL_KEPT);
  });

  test('gets no EtcdGuard without deletion protection, if it shows no metrics', async () => {
    const site = await start({ container: { args: [LISTENS_WITH_TLS, DATA_DIR] } }, { deletionProtection: false });
    expect([site.guard, listEvents(site)]).toEqual([null, [['NeedsSecrets', expect.stringMatching(NOT_PROTECTED)]]]);
  });

  test('is not said to keep its data in audit mode', async () => {
    const site = await start({}, { isAuditing: true });
    expect(listEvents(site)).toEqual([['NeedsSecrets', expect.stringMatching(NOT_PROTECTED)]]);
  });

  test('is not said to keep its data while a CRD that requires `member` rejects the records', async () => {
    const site = new LockedEtcd();
    site.fault = ({ verb }) => (verb === 'replace' ? new ApiError('invalid', 'member: Required value') : null);
    site.install();
    await site.settle();
    expect(listEvents(site)).toEqual([['NeedsSecrets', expect.stringMatching(NOT_PROTECTED)]]);
    expect(site.guard).not.toHaveProperty('status');
    site.fault = () => null;
    await site.settle();
    expect(site.events.at(-1)?.message).toMatch(BOTH_HALVES);
  });

  test('stays data-only in a namespace that has the label for another etcd', async () => {
    const site = new LockedEtcd();
    site.api.put(namespaceObject('default', { [PROTECT]: 'auto' }));
    site.install();
    await site.settle();
    expect([hasMark(site), site.describeRecords(), site.etcd.calls]).toEqual([true, ALL_KEPT, []]);
  });

  test('does not keep an etcd that is reconciled after it from getting the label', async () => {
    const site = new LockedEtcd();
    site.install();
    site.install({ name: 'open', container: { env: [] } });
    await site.settle(1_000);
    expect([hasMark(site), site.label]).toEqual([true, 'auto']);
    expect(site.events).toEqual([]);
  });
});

describe('a data-only EtcdGuard', () => {
  test('is deleted with a warning after an opt-out', async () => {
    const site = await start();
    site.api.merge('StatefulSet', 'etcd', { metadata: { labels: { [PROTECT]: 'disabled' } } });
    await site.settle();
    expect([site.guard, site.events.at(-1)?.message]).toEqual([null, expect.stringContaining('data-etcd-2 has ended')]);
  });

  test('follows autoProtect.deletionProtection=false, and no longer says that it keeps the data', async () => {
    const site = await start();
    site.restart({ deletionProtection: false });
    await site.settle();
    expect(listProtectedClaims(site.guard)).toEqual([]);
    expect(site.events.at(-1)?.message).toMatch(NOT_PROTECTED);
  });

  test('keeps the PVCs through an uninstallation, and is adopted by the next one', async () => {
    const site = await start();
    const lowest = watchProtection(site);
    site.scaleDown(0);
    await site.settle();
    expect(site.findings).toMatchObject([{ reason: 'ScaledToZeroOrPaused' }]);
    site.api.remove('StatefulSet', 'etcd');
    await site.settle();
    expect([site.describeRecords(), site.findings]).toMatchObject([ALL_KEPT, [{ reason: 'EtcdDeleted' }]]);
    site.api.merge('EtcdGuard', 'etcd', { spec: { suspend: true } });
    site.install();
    site.api.merge('StatefulSet', 'etcd', { metadata: { uid: 'next' } });
    for (const { pod } of site.etcd.members) site.setReady(pod, false);
    await site.settle();
    expect(site.guard?.metadata.ownerReferences).toContainEqual(expect.objectContaining({ uid: 'next' }));
    expect(site.guard).not.toHaveProperty('spec.suspend');
    expect([lowest(), hasMark(site), site.label]).toEqual([3, true, undefined]);
  });

  test('narrows its selector when another pod gets the labels of the members', async () => {
    const site = await start();
    for (const { pod } of site.etcd.members)
      site.api.merge('Pod', pod, { metadata: { labels: { 'statefulset.kubernetes.io/pod-name': pod } } });
    site.api.put(podObject('test', { spec: { containers: [] } }));
    await site.settle(120_000);
    expect(JSON.stringify(site.guard?.['spec'])).toContain('pod-name');
  });

  test('leaves its PVCs to that of a renamed StatefulSet, which alone can find one spare', async () => {
    const site = await start();
    const lowest = watchProtection(site);
    site.scaleDown(0);
    site.api.remove('StatefulSet', 'etcd');
    site.install({ name: 'renamed' });
    await site.settle(80_000);
    expect([site.describeRecords(), site.describeRecords('renamed'), lowest()]).toEqual(['', ALL_KEPT, 3]);
  });

  test('connects again once a quorum was seen, as by a release that does not know the mark', async () => {
    const site = await start();
    site.api.merge('EtcdGuard', 'etcd', { status: { quorumSeenTime: '2026-03-04T05:06:07Z', volumes: null } });
    await site.settle();
    expect([hasMark(site), site.describeRecords(), site.label]).toEqual([false, ALL_ANSWERED, 'auto']);
    expect(site.guard).toHaveProperty('status.leader', 'etcd-0');
  });
});

describe('the way to full protection leaves no PVC unprotected at any moment', () => {
  test.each<[string, (site: LockedEtcd) => void]>([
    ['autoProtect.secrets=true', (site) => site.restart({ readsAllSecrets: true })],
    ['a Role for the Secret', (site) => (site.mayReadPassword = true)],
    [
      "a user's edit",
      (site) => {
        site.api.merge('EtcdGuard', 'etcd', { spec: LOGIN });
        site.mayReadPassword = true;
      },
    ],
    [
      'the manifests of init',
      (site) => {
        applyOver(site, LOGIN);
        site.mayReadPassword = true;
      },
    ],
  ])('with %s', async (_, change) => {
    const site = await start();
    const uid = site.guard?.metadata.uid;
    const lowest = watchProtection(site);
    change(site);
    await site.settle(120_000);
    expect(site.guard).toMatchObject({ metadata: { uid }, spec: LOGIN, status: { leader: 'etcd-0' } });
    expect([hasMark(site), site.describeRecords(), site.label, lowest()]).toEqual([false, ALL_ANSWERED, 'auto', 3]);
  });

  test('and removes the mark, also if etcd no longer needs a Secret', async () => {
    const site = await start();
    site.install({ container: { env: [] } });
    await site.settle(120_000);
    expect(JSON.stringify(site.guard?.metadata.annotations)).not.toContain('dataOnly');
    expect(site.findings).toMatchObject([{ reason: 'AutoProtected' }]);
  });

  test('if the label is refused', async () => {
    const site = await start();
    site.fault = ({ verb, plural }) =>
      verb === 'patch' && plural === 'namespaces' ? new ApiError('forbidden', 'a policy says no') : null;
    site.restart({ readsAllSecrets: true });
    await site.settle();
    expect([hasMark(site), site.describeRecords()]).toEqual([true, ALL_KEPT]);
    expect(listEvents(site).at(-1)).toEqual(['GuardRefused', expect.stringMatching(BOTH_HALVES)]);
  });

  test('if the manifests of init do not work', async () => {
    const site = await start();
    applyOver(site, LOGIN);
    await site.settle();
    expect(site.guard).not.toHaveProperty(['metadata', 'labels', 'etcd-guard.io/made-by']);
    expect(site.describeRecords()).toBe(ALL_KEPT);
  });

  test('if a member is down', async () => {
    const site = await start();
    site.etcd.stop('etcd-2');
    site.setReady('etcd-2', false);
    site.restart({ readsAllSecrets: true });
    await site.settle();
    expect(site.describeRecords()).toBe('0 answered, 1 answered, 2 spare');
  });

  describe("with a user's EtcdGuard of another name", () => {
    test('that takes over only once it works', async () => {
      const site = await start();
      const lowest = watchProtection(site);
      site.events.length = 0;
      await addUserGuard(site);
      expect([site.describeRecords(), site.describeRecords('mine')]).toEqual([ALL_KEPT, '']);
      expect(site.events.map(({ reason }) => reason)).toEqual(['LabelRestored']);
      site.mayReadPassword = true;
      await site.settle(80_000);
      expect([site.guard, site.describeRecords('mine'), lowest()]).toEqual([null, ALL_ANSWERED, 3]);
    });

    test('that leaves it only the PVCs of a scale-down, which stay spare', async () => {
      const site = await start({ replicas: 5 });
      site.scaleDown(3);
      const lowest = watchProtection(site);
      site.mayReadPassword = true;
      await addUserGuard(site);
      expect([site.describeRecords(), site.describeRecords('mine'), lowest()]).toEqual([
        '3 spare, 4 spare',
        ALL_ANSWERED,
        5,
      ]);
      for (const claim of ['data-etcd-3', 'data-etcd-4']) site.api.remove(PVC, claim);
      await site.settle();
      expect(site.guard).toBeNull();
    });
  });
});

describe('an etcd whose port is blocked', () => {
  test('gets its PVCs recorded until its members answer', async () => {
    const site = await startBlocked();
    expect([hasMark(site), site.describeRecords(), site.label]).toEqual([false, ALL_KEPT, 'auto']);
    for (const member of site.etcd.members) member.reach = 'answers';
    await site.settle();
    expect(site.describeRecords()).toBe(ALL_ANSWERED);
  });

  test('is reported with both halves', async () => {
    const site = await startBlocked();
    // The fake API server counts no generations.
    site.api.merge('EtcdGuard', 'etcd', { metadata: { generation: 1 } });
    await site.settle();
    expect(listEvents(site).at(-1)).toEqual(['NotReached', expect.stringMatching(BOTH_HALVES)]);
  });

  test('records no PVC of a silent member once a quorum answers', async () => {
    const site = new LockedEtcd();
    site.install({ container: { env: [] } });
    site.etcd.member('etcd-2').reach = 'hangs';
    await site.settle();
    for (const member of site.etcd.members) member.reach = 'hangs';
    await site.settle();
    expect(site.describeRecords()).toBe('0 answered, 1 answered');
  });

  test('gets the PVCs of new members recorded after the manifests of init were applied', async () => {
    const site = await startBlocked(1);
    applyOver(site, { selector: { matchLabels: { app: 'etcd' } } });
    await site.settle();
    expect(site.guard).not.toHaveProperty(['metadata', 'labels', 'etcd-guard.io/made-by']);
    installBlocked(site, 3);
    await site.settle();
    expect(site.describeRecords()).toBe(ALL_KEPT);
  });

  test("gets no records from a user's EtcdGuard", async () => {
    const site = new LockedEtcd();
    site.api.put(guardObject({ spec: LOGIN }));
    site.install();
    await site.settle();
    expect(site.guard).toHaveProperty('status.conditions');
    expect(site.describeRecords()).toBe('');
  });
});

describe('a recorded PVC', () => {
  test.each<[string, number, (site: LockedEtcd) => unknown, string]>([
    ['one of three pods is not Ready', 3, (site) => site.setReady('etcd-2', false), '0 kept, 1 kept, 2 spare'],
    ['one of three pods is gone', 3, ({ api }) => api.remove('Pod', 'etcd-2'), '0 kept, 1 kept, 2 spare'],
    ['a Ready pod is terminating', 3, ({ api }) => api.merge('Pod', 'etcd-2', TERMINATING), ALL_KEPT],
    ['two pods are not Ready', 3, (site) => ['etcd-1', 'etcd-2'].map((pod) => site.setReady(pod, false)), ALL_KEPT],
    ['one of two pods is not Ready', 2, (site) => site.setReady('etcd-1', false), '0 kept, 1 kept'],
    ['the only pod is not Ready', 1, (site) => site.setReady('etcd-0', false), '0 kept'],
    ['three pods were scaled to one', 3, (site) => site.scaleDown(1), ALL_KEPT],
    ['five pods were scaled to three', 5, (site) => site.scaleDown(3), `${ALL_KEPT}, 3 spare, 4 spare`],
  ])('is spare or not if %s', async (_, replicas, change, records) => {
    const site = await start({ replicas });
    change(site);
    await site.settle(3_000);
    expect(site.describeRecords()).toBe(records);
  });

  test.each<[string, (site: LockedEtcd) => unknown]>([
    ['its pod is Ready again', (site) => site.setReady('etcd-2', true)],
    ['another pod is terminating', ({ api }) => api.merge('Pod', 'etcd-1', TERMINATING)],
    ['another PVC is terminating', ({ api }) => api.merge(PVC, 'data-etcd-1', TERMINATING)],
    ['another PVC is lost', ({ api }) => api.put(claimObject('data-etcd-1', { phase: 'Lost' }))],
    ['two more pods are not Ready', ({ api }) => ['etcd-3', 'etcd-4'].map((pod) => api.put(podObject(pod)))],
    ['the EtcdGuard is invalid', ({ api }) => api.merge('EtcdGuard', 'etcd', { spec: { members: { port: 0 } } })],
    ...['pods', 'persistentvolumeclaims'].map((failing): [string, (site: LockedEtcd) => unknown] => [
      `${failing} can't be read`,
      (site) => (site.fault = ({ plural }) => (plural === failing ? new ApiError('timeout', 'late') : null)),
    ]),
  ])('is no longer spare, and stays recorded, if %s', async (_, change) => {
    const site = await start();
    site.setReady('etcd-2', false);
    await site.settle(3_000);
    expect(site.describeRecords()).toContain('2 spare');
    change(site);
    await site.settle();
    expect(site.describeRecords()).toBe(ALL_KEPT);
  });

  test('is forgotten when it is gone, and its successor is spare until the pod is Ready', async () => {
    const site = await start();
    site.setReady('etcd-2', false);
    site.api.merge(PVC, 'data-etcd-2', { metadata: { uid: 'next' } });
    await site.settle();
    expect(site.guard).not.toHaveProperty(['status', 'volumes', 'uid-of-data-etcd-2']);
    expect(site.guard).toHaveProperty('status.volumes.next.spare', true);
    site.setReady('etcd-2', true);
    await site.settle(3_000);
    expect(site.guard).toHaveProperty('status.volumes.next', { pod: 'etcd-2', claim: 'data-etcd-2' });
  });
});

test('the status marks a member whose data is at risk, and no other', async () => {
  const site = await start({}, { readsAllSecrets: true });
  site.api.merge(PVC, 'data-etcd-1', TERMINATING);
  await site.settle();
  const safe = expect.not.objectContaining({ dataAtRisk: expect.anything() });
  expect(site.guard).toHaveProperty('status.members', [safe, expect.objectContaining({ dataAtRisk: true }), safe]);
});
