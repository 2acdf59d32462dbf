import { vi } from 'vitest';
import { getEtcdAccess } from '../../../../src/kubernetes/guards/etcd-access.ts';
import { parseGuardStatus } from '../../../../src/kubernetes/guards/guard-resource.ts';
import { KubernetesSource } from '../../../../src/kubernetes/guards/kubernetes-source.ts';
import { metricDescriptions } from '../../../../src/statefulsets/metrics.ts';
import { serveKubernetes } from '../../../../src/statefulsets/webhook.ts';
import { Metrics } from '../../../../src/telemetry/metrics.ts';
import type { Json } from '../../../../src/text/json.ts';
import { allowEverything } from '../../../../src/webhook/admission/audit-mode.ts';
import type { Mode } from '../../../../src/webhook/admission/mode.ts';
import { createPodReviewHandler } from '../../../../src/webhook/admission/pod-handler.ts';
import { FakeEtcd } from '../../../fakes/etcd.ts';
import type { MetricsVersion } from '../../../fakes/etcd-metrics.ts';
import { CONTEXT, reviewInDetail, shareMetrics } from '../../../faults/guarded-stateful-set.ts';
import { LockedEtcd, type Settings, type Workload } from '../locked-etcd.ts';

const podMetrics = new Metrics('test');
const statefulSetMetrics = shareMetrics(metricDescriptions);

/** Advances the fake timers until the work has ended. */
export async function finish<T>(work: Promise<T>): Promise<T> {
  const ended = work.then(
    () => true,
    () => true,
  );
  for (let ms = 0; !(await Promise.race([ended, vi.advanceTimersByTimeAsync(ms).then(() => false)])); ms = 100);
  return work;
}

/** A LockedEtcd whose metrics answer, with the webhooks. Each review reaches a replica that has seen no other. */
export class SecuredEtcd extends LockedEtcd {
  readonly #mode: Mode;

  constructor(version: MetricsVersion, workload: Workload = {}, settings: Settings = {}) {
    super(settings);
    this.#mode = settings.isAuditing ? 'audit' : 'enforce';
    this.metrics.version = version;
    this.metrics.reach = 'answers';
    this.install(workload);
  }

  get access() {
    return getEtcdAccess(this.api.at('EtcdGuard', 'etcd')).kind;
  }

  get status() {
    return parseGuardStatus(this.api.at('EtcdGuard', 'etcd'));
  }

  get eventReasons(): readonly string[] {
    return this.events.map(({ reason }) => reason);
  }

  findCondition(type: string) {
    return this.status.conditions?.find((condition) => condition.type === type);
  }

  /** Leaves the pod no listener without TLS. */
  requireTls(pod: string): void {
    const { spec } = JSON.parse(JSON.stringify(this.api.at('Pod', pod)).replace('http://0.0.0.0', 'https://0.0.0.0'));
    this.api.merge('Pod', pod, { spec });
  }

  /** Stops the members, whose pods stay. */
  crash(...pods: readonly string[]): void {
    for (const pod of pods) {
      this.etcd.stop(pod);
      this.setReady(pod, false);
    }
  }

  /** Removes all but the first members from the member list. Their pods stay. */
  keepMembers(count: number): void {
    this.etcd = new FakeEtcd(this.etcd.members.slice(0, count).map(({ pod }) => pod));
  }

  /** Scales the StatefulSet down without `member remove`. */
  scaleAway(replicas: number): void {
    for (const { pod } of this.etcd.members.slice(replicas)) {
      this.etcd.stop(pod);
      this.api.remove('Pod', pod);
    }
    this.api.merge('StatefulSet', 'etcd', { spec: { replicas }, status: { replicas } });
  }

  delete(pod: string, fields: Json = {}) {
    return finish(this.reviewPod({ oldObject: this.api.at('Pod', pod), ...fields }));
  }

  evict(pod: string) {
    return finish(this.reviewPod({ operation: 'CREATE', subResource: 'eviction', name: pod }));
  }

  /** Returns the outcome of a dry run of each pod's deletion. */
  async tryDeleting(...pods: readonly string[]): Promise<readonly string[]> {
    const outcomes: string[] = [];
    for (const pod of pods) outcomes.push((await this.delete(pod, { dryRun: true })).outcome);
    return outcomes;
  }

  reviewPod(request: Json) {
    const guards = new KubernetesSource(this.createReader(), 'name');
    const handle = createPodReviewHandler({ ...CONTEXT, mode: this.#mode, metrics: podMetrics, guards });
    return reviewInDetail(this.#mode === 'audit' ? allowEverything(handle) : handle, 'pods', request);
  }

  scale(from: number, to: number) {
    const [oldObject, object] = [from, to].map((replicas) => ({ metadata: { name: 'etcd' }, spec: { replicas } }));
    const { handle } = serveKubernetes({ ...CONTEXT, reader: this.createReader(), metrics: statefulSetMetrics });
    const request = { operation: 'UPDATE', subResource: 'scale', name: 'etcd', oldObject, object };
    return finish(reviewInDetail(handle, 'statefulsets', request));
  }

  /** Returns the set of all that `read` returns at any call to the API server from now on. */
  track<T>(read: () => T): ReadonlySet<T> {
    const values = new Set([read()]);
    this.api.hold = () => void values.add(read());
    return values;
  }
}

/** Returns a secured etcd cluster that auto-protect has had the time to find. etcd-0 leads. */
export async function start(...parameters: ConstructorParameters<typeof SecuredEtcd>): Promise<SecuredEtcd> {
  const site = new SecuredEtcd(...parameters);
  await site.settle(5_000);
  return site;
}
