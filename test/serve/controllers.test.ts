import { afterEach, expect, test, vi } from 'vitest';
import { parseConfig } from '../../src/cli/options.ts';
import { MAX_YIELD_MS } from '../../src/concurrency/yield.ts';
import { ApiError, type WatchEvents } from '../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { createControllers } from '../../src/serve/controllers.ts';
import { openTraces } from '../../src/serve/traces.ts';
import { createLogger, type Logger } from '../../src/telemetry/logger.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import type { GuardFilter } from '../../src/webhook/admission/deletion-queue.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import { guardObject, recordClaims, statusWith, webhookObject } from '../fakes/kubernetes-objects.ts';

afterEach(() => {
  vi.useRealTimers();
});

async function buildControllers(api: FakeKubernetes, log: Logger, isBusy = () => false) {
  const config = parseConfig(['serve']);
  if (config.command !== 'serve') throw new Error('wrong arguments');
  return createControllers({
    config,
    mode: 'enforce',
    api: Object.assign(api, { listResources: async () => null }),
    readMinorVersion: async () => 34,
    reader: new ClusterReader({
      api,
      connect: () => new FakeEtcd([]),
      nowMs: () => Date.now(),
      onView: () => undefined,
    }),
    log,
    metrics: new Metrics('test'),
    traces: await openTraces({}, { version: 'test', log }),
    checkOperator: async ({ owner }) => ({ owner, kind: 'not-operator' }),
    recordEvent: () => undefined,
    webhookConfiguration: 'etcd-guard',
    environment: {},
    namespace: null,
    running: [],
    isBusy,
  });
}

test('a status that can’t be written causes a warning every ten minutes', async () => {
  vi.useFakeTimers();
  const api = new FakeKubernetes(webhookObject(), guardObject());
  api.fault = ({ verb, plural }) =>
    verb === 'replace' && plural === 'etcdguards' ? new ApiError('forbidden', 'no') : null;
  const lines: unknown[] = [];
  const log = createLogger('warn', { write: (line) => void lines.push(JSON.parse(line)) });
  const controllers = await buildControllers(api, log);
  controllers.start();
  const warning = { msg: "can't keep the status", about: 'default/etcd' };
  await vi.advanceTimersByTimeAsync(9 * 60_000);
  expect(lines).toMatchObject([warning]);
  await vi.advanceTimersByTimeAsync(2 * 60_000);
  expect(lines).toMatchObject([warning, warning]);
  await controllers.stop();
});

test('reviews get no EtcdGuards from a watch that has not started or has failed', async () => {
  const api = new FakeKubernetes(webhookObject(), guardObject());
  const watch = api.watch.bind(api);
  const failures: WatchEvents['onFailed'][] = [];
  api.watch = (resource, options, events) => {
    failures.push(events.onFailed);
    return watch(resource, options, events);
  };
  const controllers = await buildControllers(api, createLogger('error', { write: () => undefined }));
  const count = (): number => controllers.listWatchedGuards('default').length;
  expect(count()).toBe(0);
  controllers.start();
  await expect.poll(count).toBe(1);
  for (const fail of failures) fail(new ApiError('unreachable', 'no route'));
  expect(count()).toBe(0);
  api.put(guardObject({ name: 'second' }));
  expect(count()).toBe(2);
  await controllers.stop();
});

test('a busy replica takes the Lease and follows its watch, but postpones the status', async () => {
  vi.useFakeTimers();
  const api = new FakeKubernetes(webhookObject(), guardObject());
  const controllers = await buildControllers(api, createLogger('error', { write: () => undefined }), () => true);
  controllers.start();
  await vi.advanceTimersByTimeAsync(MAX_YIELD_MS - 1_000);
  expect(controllers.mayWrite()).toBe(true);
  expect(controllers.listWatchedGuards('default')).toHaveLength(1);
  expect(api.at('EtcdGuard', 'etcd')).not.toHaveProperty('status.conditions');
  await vi.advanceTimersByTimeAsync(5_000);
  expect(api.at('EtcdGuard', 'etcd')).toHaveProperty('status.conditions');
  await controllers.stop();
});

test('the cached EtcdGuard of a member or a PVC says whether it is suspended, and whom it exempts', async () => {
  const status = { ...statusWith(['etcd-0']), volumes: recordClaims(['etcd-0']) };
  const api = new FakeKubernetes(guardObject({ spec: { suspend: true, policy: { exempt: ['jane'] } }, status }));
  const controllers = await buildControllers(api, createLogger('error', { write: () => undefined }), () => true);
  controllers.start();
  const lookUp = (filter: GuardFilter): readonly boolean[] => [
    controllers.isKnownMember({ namespace: 'default', name: 'etcd-0' }, filter),
    controllers.isRecordedVolume('default', 'uid-of-data-etcd-0', filter),
  ];
  await expect.poll(() => lookUp(() => true)).toEqual([true, true]);
  expect(lookUp(({ suspended, policy }) => suspended === true && policy.exempt?.[0] === 'jane')).toEqual([true, true]);
  expect(lookUp(({ suspended }) => suspended !== true)).toEqual([false, false]);
  await controllers.stop();
});
