import { afterEach, expect, test, vi } from 'vitest';
import { parseConfig } from '../../src/cli/options.ts';
import { ApiError } from '../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { createControllers } from '../../src/serve/controllers.ts';
import { openTraces } from '../../src/serve/traces.ts';
import { createLogger } from '../../src/telemetry/logger.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import { guardObject, webhookObject } from '../fakes/kubernetes-objects.ts';

afterEach(() => {
  vi.useRealTimers();
});

test('a status that can’t be written is warned of every ten minutes', async () => {
  vi.useFakeTimers();
  const config = parseConfig(['serve']);
  if (config.command !== 'serve') throw new Error('wrong arguments');
  const api = new FakeKubernetes(webhookObject(), guardObject());
  api.fault = ({ verb, plural }) =>
    verb === 'replace' && plural === 'etcdguards' ? new ApiError('forbidden', 'no') : null;
  const lines: unknown[] = [];
  const log = createLogger('warn', { write: (line) => void lines.push(JSON.parse(line)) });
  const controllers = createControllers({
    config,
    api: Object.assign(api, { listResources: async () => null }),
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
  });
  controllers.start();
  const warning = { msg: "can't keep the status", about: 'default/etcd' };
  await vi.advanceTimersByTimeAsync(9 * 60_000);
  expect(lines).toMatchObject([warning]);
  await vi.advanceTimersByTimeAsync(2 * 60_000);
  expect(lines).toMatchObject([warning, warning]);
  await controllers.stop();
});
