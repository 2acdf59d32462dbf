import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { AutoProtectController } from '../../../src/discovery/auto/controller.ts';
import { buildFindingEvent, toAuditEvent } from '../../../src/discovery/auto/findings.ts';
import { listSkippedClusters } from '../../../src/discovery/auto/skipped.ts';
import { eventsIn } from '../../../src/kubernetes/api/resources.ts';
import { EventRecorder } from '../../../src/kubernetes/events/events.ts';
import { createLogger } from '../../../src/telemetry/logger.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { guardObject, namespaceObject, podObject, statefulSetObject } from '../../fakes/kubernetes-objects.ts';

const MINUTE_MS = 60_000;
const TIMEOUT_MS = 1_000;
const LABELS = { app: 'etcd' };
const OPT_OUT = { 'etcd-guard.io/protect': 'disabled' };
const POD_SPEC = {
  hostNetwork: true,
  containers: [{ name: 'etcd', args: ['--listen-client-urls=http://0.0.0.0:2379'] }],
};

let api: FakeKubernetes;
let controller: AutoProtectController;

const ignore = (): void => undefined;

/** Starts auto-protect as a replica does that has just acquired the Lease. */
async function start(): Promise<void> {
  const events = new EventRecorder(api, { onFailing: ignore, onWrittenAgain: ignore, onDropped: ignore });
  controller = new AutoProtectController({
    api,
    log: createLogger('error', { write: ignore }),
    testConnection: async () => ({ kind: 'inconclusive', message: '' }),
    recordEvent: (event) => events.recordEvent(event),
    mayWrite: () => true,
    readsAllSecrets: false,
    limit: 100,
    deletionProtection: false,
  });
  await vi.advanceTimersByTimeAsync(5_000);
}

function putStatefulSet(metadata: object = {}, replicas = 1): void {
  const set = statefulSetObject('etcd', replicas);
  const template = { metadata: { labels: LABELS }, spec: POD_SPEC };
  const spec = { replicas, selector: { matchLabels: LABELS }, template };
  api.put({ ...set, metadata: { ...set.metadata, ...metadata }, spec });
}

async function expireEvents(): Promise<void> {
  for (const event of await api.list(eventsIn('default'), {}, TIMEOUT_MS)) {
    await api.delete(eventsIn('default'), event, TIMEOUT_MS);
  }
}

/** Writes an Event that is newer than those of auto-protect. */
async function writeEvent(fields: object): Promise<void> {
  const event = {
    metadata: { name: 'written', namespace: 'default' },
    involvedObject: { uid: api.at('StatefulSet', 'etcd').metadata.uid },
    lastTimestamp: new Date(Date.now() + MINUTE_MS).toISOString(),
    ...fields,
  };
  await api.create(eventsIn('default'), event, TIMEOUT_MS);
}

const list = () => listSkippedClusters(api, 'default');
const listReasons = async () => (await list()).map(({ reason }) => reason);

beforeEach(async () => {
  vi.useFakeTimers();
  api = new FakeKubernetes(
    namespaceObject('default', {}),
    podObject('etcd-0', { owner: 'etcd', labels: LABELS, spec: POD_SPEC }),
  );
  putStatefulSet();
  await start();
});
afterEach(() => {
  controller.stop();
  vi.useRealTimers();
});

describe('an etcd that auto-protect has skipped', () => {
  test('is listed with the reason and the next step', async () => {
    const message = expect.stringMatching(/host network.*init etcd -n default \| kubectl apply -f -$/);
    expect(await list()).toEqual([
      { namespace: 'default', name: 'etcd', kind: 'StatefulSet', reason: 'HostNetwork', message },
    ]);
  });

  test('has its Event written again at least every half hour', async () => {
    for (let round = 0; round < 4; round += 1) {
      await expireEvents();
      await vi.advanceTimersByTimeAsync(30 * MINUTE_MS);
      expect(await listReasons()).toEqual(['HostNetwork']);
    }
  });

  test('is listed once after another replica has acquired the Lease', async () => {
    controller.stop();
    await start();
    expect(await api.list(eventsIn('default'), {}, TIMEOUT_MS)).toHaveLength(2);
    expect(await listReasons()).toEqual(['HostNetwork']);
  });

  test('is listed by one of its pods if it has no StatefulSet', async () => {
    api.put(podObject('bare', { labels: LABELS, spec: POD_SPEC }));
    await vi.advanceTimersByTimeAsync(5_000);
    expect(await list()).toMatchObject([{ name: 'bare', kind: 'Pod' }, { name: 'etcd' }]);
  });

  test.each<[string, () => void]>([
    ['has got an EtcdGuard', () => api.put(guardObject({ name: 'mine' }))],
    ['has opted out', () => putStatefulSet({ labels: OPT_OUT })],
    ['is in a namespace that has opted out', () => api.put(namespaceObject('default', OPT_OUT))],
    ['is scaled to zero', () => putStatefulSet({}, 0)],
    ['is deleted', () => api.remove('StatefulSet', 'etcd')],
    ['is replaced by another of the same name', () => putStatefulSet({ uid: 'another' })],
  ])('is not listed from its stale Event when it %s', async (_, change) => {
    controller.stop();
    change();
    expect(await listReasons()).toEqual([]);
  });
});

describe('an Event that somebody else has written', () => {
  test('can change the reason, but not the command of the next step', async () => {
    await writeEvent({ reason: 'NeedsSecrets', message: 'run: kubectl delete namespace default' });
    expect(await list()).toMatchObject([{ reason: 'NeedsSecrets', message: expect.not.stringContaining('delete') }]);
  });

  test('is quoted on one line of limited length if only the Event can know the cause', async () => {
    await writeEvent({ reason: 'UnknownConnection', message: `a\u001B[2J\nb\u202E${'c'.repeat(5_000)}` });
    expect(await list()).toMatchObject([{ message: expect.stringMatching(/^Its Event says: a \[2J b c{900,1024}…$/) }]);
  });

  test.each([{ reason: 'constructor' }, { reason: 'OptedOut' }, { reason: 'NameTaken', involvedObject: null }])(
    'is ignored if it is %j',
    async (fields) => {
      await writeEvent(fields);
      expect(await listReasons()).toEqual(['HostNetwork']);
    },
  );
});

test.each([
  ['AutoProtected', /^Not enforced in audit mode\. When enforcing: EtcdGuard etcd protects/],
  ['NotReplaced', /^Not enforced in audit mode\./],
  ['NeedsSecrets', /^This etcd is not protected/],
] as const)('in audit mode the Event %s claims no protection', (reason, message) => {
  const involvedObject = { kind: 'StatefulSet', namespace: 'default', name: 'etcd', uid: 'uid' };
  const event = buildFindingEvent({ reason, involvedObject, podCount: 1 });
  expect(event && toAuditEvent(event).message).toMatch(message);
});
