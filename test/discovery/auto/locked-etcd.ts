import { onTestFinished, vi } from 'vitest';
import { AutoProtectController } from '../../../src/discovery/auto/controller.ts';
import { createConnectionTest } from '../../../src/discovery/connection-check.ts';
import { askByMetrics } from '../../../src/etcd/metrics/cluster.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { parseStoredRecords } from '../../../src/kubernetes/guards/volume-records.ts';
import { StatusReconciler, type ClusterMetrics } from '../../../src/status/status-reconciler.ts';
import { watchGuards } from '../../../src/status/watched-guards.ts';
import type { Json } from '../../../src/text/json.ts';
import type { NewEvent } from '../../../src/webhook/admission/events.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeMetrics } from '../../fakes/etcd-metrics.ts';
import { FakeKubernetes, type FakeApiCall } from '../../fakes/fake-kubernetes.ts';
import * as objects from '../../fakes/kubernetes-objects.ts';
import { CONTEXT, ignore } from '../../faults/guarded-stateful-set.ts';

export const PROTECT = 'etcd-guard.io/protect';
export const LISTENS = '--listen-client-urls=http://0.0.0.0:2379';
export const DATA_DIR = '--data-dir=/data/etcd';
export const PASSWORD = { name: 'ETCD_ROOT_PASSWORD', valueFrom: { secretKeyRef: { name: 'root', key: 'password' } } };
/** Long enough for a periodic reconcile of the status, and for what follows from it. */
const SETTLE_MS = 40_000;

export interface Settings {
  readonly readsAllSecrets?: boolean;
  readonly deletionProtection?: boolean;
  readonly isAuditing?: boolean;
}

export interface Workload {
  readonly name?: string;
  readonly replicas?: number;
  /** Replaces fields of etcd's container. */
  readonly container?: Json;
}

/** An unlabelled namespace for an etcd with a password, with auto-protect and the status reconciler on fakes. */
export class LockedEtcd {
  readonly api = new FakeKubernetes(
    objects.namespaceObject('default', {}),
    objects.webhookObject({ matchExpressions: [{ key: PROTECT, operator: 'In', values: ['enabled', 'auto'] }] }),
    objects.secretObject('root', { password: 'secret' }),
  );
  etcd = new FakeEtcd([]);
  /** If set, it answers the clients that have no password. */
  etcdWithoutLogin: FakeEtcd | null = null;
  /** They don't answer until a test says so. */
  readonly metrics = new FakeMetrics(() => this.etcd);
  readonly events: NewEvent[] = [];
  /** What the last reconcile has reported for etcd-guard's own metrics. */
  gauges: ClusterMetrics | undefined;
  /** True while etcd-guard is overloaded. */
  isBusy = false;
  /** Makes further calls to the API server fail. */
  fault: (call: FakeApiCall) => ApiError | null = () => null;
  /** True if a Role lets etcd-guard read the password, as the manifests of `init` do. */
  mayReadPassword = false;
  #autoProtect: AutoProtectController | undefined;
  #stop = ignore;

  constructor(settings: Settings = {}) {
    vi.useFakeTimers();
    onTestFinished(() => {
      this.#stop();
      vi.useRealTimers();
    });
    this.metrics.reach = 'refuses';
    this.restart(settings);
  }

  /** Returns the reader of another replica, or of a command. */
  createReader(readsAllSecrets = false): ClusterReader {
    return new ClusterReader({
      ...CONTEXT,
      api: this.api,
      connect: ({ auth }) => (auth === null ? (this.etcdWithoutLogin ?? this.etcd) : this.etcd),
      askByMetrics: (hints) => askByMetrics(this.metrics, hints),
      readsAllSecrets,
      onView: ignore,
    });
  }

  /** Stops the controllers until the next `restart`. */
  stop(): void {
    this.#stop();
  }

  restart({ readsAllSecrets = false, deletionProtection = true, isAuditing = false }: Settings = {}): void {
    this.#stop();
    const { api } = this;
    api.fault = (call) =>
      call.plural === 'secrets' && !readsAllSecrets && !this.mayReadPassword
        ? new ApiError('forbidden', 'secrets are forbidden')
        : this.fault(call);
    const reader = this.createReader(readsAllSecrets);
    const recordEvent = (event: NewEvent) => void this.events.push(event);
    const guards = watchGuards(api, {
      onChanged: (guard, before) => reconciler.onGuardChanged(guard, before),
      onDeleted: (guard) => reconciler.onGuardDeleted(guard),
      onFailed: ignore,
    });
    const reconciler = new StatusReconciler({
      ...CONTEXT,
      api,
      reader,
      guards,
      readMinorVersion: async () => 34,
      webhookConfiguration: 'etcd-guard',
      roleLabels: false,
      isInjectionInstalled: false,
      hooks: [],
      mode: isAuditing ? 'audit' : 'enforce',
      isBusy: () => this.isBusy,
      recordEvent,
      onObserved: (_, gauges) => (this.gauges = gauges),
    });
    const autoProtect = new AutoProtectController({
      ...CONTEXT,
      api,
      testConnection: createConnectionTest(reader, 1_000),
      recordEvent,
      readsAllSecrets,
      deletionProtection,
      isAuditing,
      limit: 100,
    });
    guards.start();
    reconciler.start();
    this.#autoProtect = autoProtect;
    this.#stop = () => {
      for (const part of [autoProtect, reconciler, guards]) part.stop();
      reader.close();
    };
  }

  /** Puts a StatefulSet with Ready pods. Whatever its name, they use the PVCs data-etcd-N. */
  install({ name = 'etcd', replicas = 3, container = {} }: Workload = {}): void {
    const labels = { app: name };
    const pods = Array.from({ length: replicas }, (_, ordinal) => `${name}-${ordinal}`);
    const [usual] = objects.claimingSpec('').containers;
    const peers = `--initial-cluster=${pods.map((pod) => `${pod}=http://${pod}:2380`).join()}`;
    const containers = [{ ...usual, args: [LISTENS, DATA_DIR, peers], env: [PASSWORD], ...container }];
    this.etcd = new FakeEtcd(pods);
    for (const [ordinal, pod] of pods.entries()) {
      const claim = `data-etcd-${ordinal}`;
      if (this.api.find('PersistentVolumeClaim', claim) === null) this.api.put(objects.claimObject(claim));
      const spec = { ...objects.claimingSpec(pod, claim), containers };
      this.api.put(objects.podObject(pod, { owner: name, labels, spec, status: buildReadiness(true) }));
    }
    const template = { metadata: { labels }, spec: { containers } };
    const spec = { replicas, selector: { matchLabels: labels }, template };
    this.api.put({ ...objects.statefulSetObject(name, replicas), spec });
  }

  /** Scales the StatefulSet `etcd` down. The PVCs stay. */
  scaleDown(replicas: number): void {
    for (const { pod } of this.etcd.members.slice(replicas)) this.api.remove('Pod', pod);
    this.etcd = new FakeEtcd(this.etcd.members.slice(0, replicas).map(({ pod }) => pod));
    this.api.merge('StatefulSet', 'etcd', { spec: { replicas }, status: { replicas } });
  }

  setReady(pod: string, isReady: boolean): void {
    this.api.merge('Pod', pod, { status: buildReadiness(isReady) });
  }

  async settle(ms = SETTLE_MS): Promise<void> {
    await vi.advanceTimersByTimeAsync(ms);
  }

  get guard() {
    return this.api.find('EtcdGuard', 'etcd');
  }

  get label(): string | undefined {
    return this.api.at('Namespace', 'default').metadata.labels?.[PROTECT];
  }

  get findings() {
    return this.#autoProtect?.findings ?? [];
  }

  /** Returns the state of each record in the order of the PVCs' ordinals, as in `0 kept, 1 spare, 2 answered`. */
  describeRecords(guard = 'etcd'): string {
    const states = Object.values(parseStoredRecords(this.api.find('EtcdGuard', guard))).map((record) => {
      const ordinal = record.claim?.replace('data-etcd-', '');
      if (record.member !== undefined) return `${ordinal} answered`;
      return `${ordinal} ${record.spare ? 'spare' : 'kept'}`;
    });
    return states.toSorted().join(', ');
  }
}

function buildReadiness(isReady: boolean) {
  return { conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }] };
}
