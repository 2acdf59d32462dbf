import { expect } from 'vitest';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import type { AddOnContext, RunningAddOn } from '../../src/serve/add-on.ts';
import { parseConfig } from '../../src/cli/options.ts';
import { createLogger } from '../../src/telemetry/logger.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import { openTraces } from '../../src/serve/traces.ts';
import { createAdviceWebhook } from '../../src/webhook/admission/advice-webhook.ts';
import { createIdleFlowControl } from '../fakes/flow-control.ts';

/** Returns the warnings for a write of this object, with one add-on and these arguments of `serve`. */
export async function getAdvice(
  object: unknown,
  serve: (context: AddOnContext) => RunningAddOn,
  ...args: readonly string[]
): Promise<unknown> {
  const config = parseConfig(['serve', ...args]);
  if (config.command !== 'serve') throw new Error('wrong arguments');
  const api = Object.assign(new FakeKubernetes(), { listResources: async () => new Map() });
  const log = createLogger('error', { write: () => undefined });
  const running = serve({
    config,
    mode: 'enforce',
    api,
    log,
    reader: new ClusterReader({
      api,
      connect: () => new FakeEtcd([]),
      nowMs: () => 0,
      onView: () => undefined,
    }),
    metrics: new Metrics('test', () => 0),
    traces: await openTraces({}, { version: 'test', log }),
    checkOperator: async ({ owner }) => ({ owner, kind: 'not-operator' }),
    recordEvent: () => undefined,
    flowControl: createIdleFlowControl(),
    isRecordedVolume: () => false,
    webhookConfiguration: 'etcd-guard',
    mayWrite: () => false,
  });
  await running.close?.();
  const request = { uid: 'one', operation: 'CREATE', object };
  const review = { apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', request };
  const { handle } = createAdviceWebhook(running.advise ? [running.advise] : [], () => []);
  const { body } = await handle(review, { timeoutMs: 2_000, arrivedAtMs: 0 });
  expect(body).toMatchObject({ response: { uid: 'one', allowed: true } });
  return Object(body).response.warnings;
}
