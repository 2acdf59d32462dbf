import { askByMetrics } from '../../src/etcd/metrics/cluster.ts';
import { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { createLogger } from '../../src/telemetry/logger.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import type { Json } from '../../src/text/json.ts';
import type { ReviewHandler } from '../../src/webhook/admission/review-handler.ts';
import { FakeEtcd } from '../fakes/etcd.ts';
import { FakeMetrics } from '../fakes/etcd-metrics.ts';
import { FakeKubernetes } from '../fakes/fake-kubernetes.ts';
import * as objects from '../fakes/kubernetes-objects.ts';
import { NEVER_BUSY } from '../fakes/flow-control.ts';

export const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
export const REVIEW_TIMEOUT_MS = 10_000;

const labels = { app: 'etcd' };
export const ignore = () => undefined;
/** What handlers and controllers need besides the API server and etcd. */
export const CONTEXT = {
  ...NEVER_BUSY,
  mode: 'enforce' as const,
  log: createLogger('error', { write: ignore }),
  recordEvent: ignore,
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  mayWrite: () => true,
  onFailed: ignore,
};

/** Returns metrics that many handlers of one add-on can share, since new ones cost more than a review. */
export function shareMetrics(descriptions: Parameters<Metrics['add']>[0]): Metrics {
  const metrics = new Metrics('test');
  const added = metrics.add(descriptions);
  return Object.assign(metrics, { add: () => added });
}

/** Sends a request for that resource to a webhook. Returns `allowed` or the reason of the refusal. */
export async function review(...request: Parameters<typeof reviewInDetail>): Promise<string> {
  return (await reviewInDetail(...request)).outcome;
}

/** Like `review`, but also returns the denial's message and the warnings. */
export async function reviewInDetail(
  handle: ReviewHandler,
  resource: string,
  fields: Json,
  timeoutMs = REVIEW_TIMEOUT_MS,
): Promise<{ readonly outcome: string; readonly message: string; readonly warnings: readonly string[] }> {
  const request = {
    uid: 'review',
    operation: 'DELETE',
    resource: { group: resource === 'statefulsets' ? 'apps' : '', version: 'v1', resource },
    namespace: 'default',
    userInfo: { username: 'jane' },
    ...fields,
  };
  const timing = { timeoutMs, arrivedAtMs: performance.now() };
  const { body } = await handle({ apiVersion: 'admission.k8s.io/v1', request }, timing);
  const { allowed, status, warnings = [] } = JSON.parse(JSON.stringify(body)).response;
  return {
    outcome: allowed ? 'allowed' : status.details.causes.at(-1).reason,
    message: status?.message ?? '',
    warnings,
  };
}

/** A StatefulSet of three healthy members on PVCs, led by etcd-0, and an EtcdGuard that has seen them. */
export class GuardedStatefulSet {
  etcd = new FakeEtcd([]);
  readonly api = new FakeKubernetes(objects.namespaceObject('default'));
  /** They don't answer until a step says so. */
  readonly metrics = new FakeMetrics(() => this.etcd);
  readonly reader = new ClusterReader({
    ...CONTEXT,
    api: this.api,
    connect: () => this.etcd,
    askByMetrics: (hints) => askByMetrics(this.metrics, hints),
    onView: ignore,
  });

  constructor() {
    this.metrics.reach = 'refuses';
    this.resize(PODS.length, 0);
  }

  /** Begins anew with other pods, of which the first leads. Returns their names. */
  resize(replicas: number, start: number): readonly string[] {
    const { api } = this;
    for (const { pod } of this.etcd.members) {
      api.remove('Pod', pod);
      api.remove('PersistentVolumeClaim', `data-${pod}`);
    }
    const pods = Array.from({ length: replicas }, (_, index) => `etcd-${start + index}`);
    this.etcd = new FakeEtcd(pods);
    const status = { ...objects.statusWith(pods), voters: replicas, volumes: objects.recordClaims(pods) };
    // Deletion protection would hide the other rules for PVCs. The step `protect` brings it back.
    api.put(objects.guardObject({ spec: { policy: { deletionProtection: false } }, status }));
    api.put({
      ...objects.statefulSetObject('etcd', replicas),
      spec: {
        replicas,
        ...(start > 0 && { ordinals: { start } }),
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { containers: objects.claimingSpec('').containers } },
        volumeClaimTemplates: [{ metadata: { name: 'data' } }],
      },
    });
    const ready = { conditions: [{ type: 'Ready', status: 'True' }] };
    for (const pod of pods) {
      api.put(objects.claimObject(`data-${pod}`, { labels }));
      api.put(objects.podObject(pod, { owner: 'etcd', spec: objects.claimingSpec(pod), status: ready }));
    }
    return pods;
  }

  /** Writes a reservation as another replica would. */
  reserve(pod: string, fields: { readonly claim?: string; readonly handOffTo?: string } = {}, ageMs = 0): void {
    const entry = { pod, time: new Date(Date.now() - ageMs).toISOString(), by: 'another', reason: 'Spared', ...fields };
    this.api.merge('EtcdGuard', 'etcd', { status: { disruptedPods: { [`uid-of-${fields.claim ?? pod}`]: entry } } });
  }
}
