import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { StatusReconciler } from '../status/status-reconciler.ts';
import { TrialRecorder } from '../status/trial/recorder.ts';
import { watchGuards } from '../status/watched-guards.ts';
import type { ClusterView } from '../decision/cluster-view.ts';
import type { Guard } from '../decision/situation.ts';
import { toObjectKey, type NamespacedName } from '../kubernetes/guards/names.ts';
import type { ApiError } from '../kubernetes/api/api.ts';
import { Lease, type LeaseConfig } from '../kubernetes/api/lease.ts';
import type { GuardGauges } from '../telemetry/metrics.ts';
import { WarningThrottle } from '../telemetry/warnings.ts';
import type { TrialIncident } from '../webhook/admission/trial-incident.ts';
import type { GuardFilter } from '../webhook/admission/deletion-queue.ts';
import type { CommandContext } from '../cli/context.ts';
import type { AddOnContext, RunningAddOn } from './add-on.ts';

interface ControllersContext
  extends Omit<AddOnContext, 'mayWrite' | 'isRecordedVolume' | 'flowControl'>, Pick<CommandContext, 'environment'> {
  /** The namespace of this pod and of the Lease, or null outside a pod. */
  readonly namespace: string | null;
  /** The add-ons that have been started. */
  readonly running: readonly RunningAddOn[];
  readonly readMinorVersion: () => Promise<number>;
}

const LEASE_NAME = 'etcd-guard-status';
/** The namespace in the shipped manifests, used by a replica that runs outside a pod. */
const DEFAULT_NAMESPACE = 'etcd-guard';
const TRIAL_FLUSH_TIMEOUT_MS = 4_000;

/**
 * Creates the controllers that watch EtcdGuards and, while this replica holds the Lease, update their status.
 * Their failures never block a review.
 */
export function createControllers(context: ControllersContext) {
  const { api, reader, metrics, log, running: runningAddOns, webhookConfiguration } = context;
  const { mode, roleLabels, optionalFeatures } = context.config;
  const warnings = new WarningThrottle(log);
  /** Gauge values of each guard that this replica has reconciled. Only the Lease holder exports them. */
  const gaugesByGuard = new Map<string, GuardGauges>();
  metrics.collectGuardGauges(() => gaugesByGuard.values());
  const guards = watchGuards(api, {
    onChanged(guard, before) {
      if (before === null) metrics.addGuard(guard);
      reconciler.onGuardChanged(guard, before);
    },
    onDeleted(guard) {
      reconciler.onGuardDeleted(guard);
      gaugesByGuard.delete(toObjectKey(guard));
      metrics.removeGuard(guard);
      warnings.reset(toObjectKey(guard));
    },
    onFailed: (error) => warnings.warn('EtcdGuards', "can't follow the EtcdGuards", error),
  });
  const mayWrite = (): boolean => lease.isHeld;
  const onFailed = (subject: string, error: ApiError): void => warnings.warn(subject, "can't keep the status", error);
  const reconciler = new StatusReconciler({
    api,
    reader,
    guards,
    readMinorVersion: context.readMinorVersion,
    webhookConfiguration,
    mayWrite,
    mode,
    roleLabels,
    isBusy: context.isBusy,
    recordEvent: context.recordEvent,
    isInjectionInstalled: optionalFeatures.includes('injection'),
    hooks: runningAddOns.flatMap((addOn) => addOn.createReconcileHook?.({ api, mayWrite, onFailed }) ?? []),
    onObserved({ namespace, name }, { view, voters, ...gauges }) {
      if (!lease.isHeld) return;
      gaugesByGuard.set(toObjectKey({ namespace, name }), { namespace, name, ...gauges });
      if (view !== null) metrics.recordCluster({ namespace, name }, view, voters);
    },
    onFailed,
  });
  metrics.collectUnguardedPods(() => reconciler.unguardedPods);
  const trial = new TrialRecorder({
    api,
    listGuards: (namespace) => guards.listInNamespace(namespace),
    onFailed: (guard, error) => warnings.warn(guard, "can't write the record of the trial", error),
  });
  const lease = new Lease(api, buildLeaseConfig(context), {
    onStartedLeading() {
      warnings.reset('Lease');
      log.info({ lease: LEASE_NAME }, 'keeping the status of EtcdGuards');
      metrics.setStatusWriter(true);
      reconciler.start();
      for (const addOn of runningAddOns) addOn.onStartedLeading?.();
    },
    onStoppedLeading() {
      log.info({ lease: LEASE_NAME }, 'no longer keeping the status of EtcdGuards');
      metrics.setStatusWriter(false);
      reconciler.stop();
      for (const addOn of runningAddOns) addOn.onStoppedLeading?.();
      metrics.forgetClusters();
      gaugesByGuard.clear();
    },
    onFailed: (error) => warnings.warn('Lease', "can't get the Lease: status is not kept by this replica", error),
  });
  return {
    start() {
      guards.start();
      lease.start();
    },
    /** Passes the cluster view from a review to the reconciler. */
    recordReview: (guard: Guard, view: ClusterView) => reconciler.onReviewed(guard, view),
    recordIncident: (incident: TrialIncident) => trial.record(incident),
    mayWrite,
    /** True if a cached EtcdGuard in the namespace lists this uid in `status.volumes`. */
    isRecordedVolume: (namespace: string, uid: string, filter: GuardFilter) =>
      guards.listInNamespace(namespace).some((guard) => guard.volumeUids.includes(uid) && filter(guard)),
    isKnownMember: ({ namespace, name }: NamespacedName, filter: GuardFilter = () => true) =>
      guards.listInNamespace(namespace).some((guard) => guard.podNames.includes(name) && filter(guard)),
    listWatchedGuards: (namespace: string) => (guards.isFollowing ? guards.listInNamespace(namespace) : []),
    /** Returns all guards, whether or not this replica holds the Lease. */
    listGuards: () => guards.all,
    /** Stops the controllers, flushes the record of the trial and releases the Lease, within a few seconds. */
    async stop() {
      guards.stop();
      await Promise.all([lease.stop(), trial.close(TRIAL_FLUSH_TIMEOUT_MS)]);
    },
  };
}

function buildLeaseConfig({ namespace, environment }: ControllersContext): LeaseConfig {
  return {
    namespace: namespace ?? DEFAULT_NAMESPACE,
    name: LEASE_NAME,
    // A restarted container has the same pod name. The random suffix keeps it from mistaking the previous container's
    // Lease for its own.
    identity: `${environment['POD_NAME'] || hostname()}_${randomBytes(4).toString('hex')}`,
  };
}
