import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { StatusReconciler } from '../status/status-reconciler.ts';
import { watchGuards } from '../status/watched-guards.ts';
import type { ClusterView } from '../decision/cluster-view.ts';
import type { Guard } from '../decision/situation.ts';
import { guardKey } from '../cluster/guards/guard-name.ts';
import type { ApiError } from '../cluster/api/api.ts';
import { Lease, type LeaseClaim } from '../cluster/api/lease.ts';
import type { GuardRow } from '../telemetry/metrics.ts';
import { Warnings } from '../telemetry/warnings.ts';
import type { Surroundings } from '../cli/surroundings.ts';
import type { AddOnContext, RunningAddOn } from './add-on.ts';

interface ControllersContext
  extends Omit<AddOnContext, 'mayWrite'>, Pick<Surroundings, 'environment'> {
  /** That of the pod in which this runs, where the Lease is; null: it runs in none. */
  readonly namespace: string | null;
  readonly running: readonly RunningAddOn[];
}

const LEASE_NAME = 'etcd-guard-status';
/** The shipped namespace, for a replica that is run by hand. */
const DEFAULT_NAMESPACE = 'etcd-guard';

/**
 * Knows the guards once it is started, and keeps their status while it holds the Lease. Nothing that goes wrong here
 * keeps a review from being answered.
 */
export function createControllers(context: ControllersContext) {
  const { api, reader, metrics, log, running, webhookConfiguration } = context;
  const { roleLabels, capabilities } = context.config;
  const warnings = new Warnings(log);
  /** What the gauges show of each guard that this replica has looked at: no other has it. */
  const looked = new Map<string, GuardRow>();
  metrics.readAtScrape(() => looked.values());
  const guards = watchGuards(api, {
    onChanged(guard, before) {
      if (before === null) metrics.addGuard(guard);
      reconciler.guardChanged(guard, before);
    },
    onGone(guard) {
      reconciler.guardGone(guard);
      looked.delete(guardKey(guard));
      metrics.removeGuard(guard);
      warnings.over(guardKey(guard));
    },
    onFailed: (error) => warnings.warn('EtcdGuards', "can't follow the EtcdGuards", error),
  });
  const mayWrite = (): boolean => lease.held;
  const onFailed = (about: string, error: ApiError): void =>
    warnings.warn(about, "can't keep the status", error);
  const reconciler = new StatusReconciler({
    api,
    reader,
    guards,
    webhookConfiguration,
    mayWrite,
    roleLabels,
    injects: capabilities.includes('injection'),
    followers: running.flatMap((one) => one.followerOf?.({ api, mayWrite, onFailed }) ?? []),
    onLooked({ namespace, name }, { view, voters, ...row }) {
      if (!lease.held) return;
      looked.set(guardKey({ namespace, name }), { namespace, name, ...row });
      metrics.cluster({ namespace, name }, view, voters);
    },
    onFailed,
  });
  metrics.unguardedAtScrape(() => reconciler.unguardedPods);
  const lease = new Lease(api, claimOf(context), {
    onStartedLeading() {
      warnings.over('Lease');
      log.info({ lease: LEASE_NAME }, 'keeping the status of EtcdGuards');
      metrics.keepsStatus(true);
      reconciler.start();
      for (const one of running) one.onStartedLeading?.();
    },
    onStoppedLeading() {
      log.info({ lease: LEASE_NAME }, 'no longer keeping the status of EtcdGuards');
      metrics.keepsStatus(false);
      reconciler.stop();
      for (const one of running) one.onStoppedLeading?.();
      metrics.forgetClusters();
      looked.clear();
    },
    onFailed: (error) =>
      warnings.warn('Lease', "can't get the Lease: status is not kept by this replica", error),
  });
  return {
    start() {
      guards.start();
      lease.start();
    },
    /** Takes in what a review saw. */
    reviewed: (guard: Guard, view: ClusterView) => reconciler.reviewed(guard, view),
    mayWrite,
    /** All guards, kept by this replica or not. */
    known: () => guards.all,
    /** Ends within a few seconds; the Lease is given back. */
    async stop() {
      guards.stop();
      await lease.stop();
    },
  };
}

function claimOf({ namespace, environment }: ControllersContext): LeaseClaim {
  return {
    namespace: namespace ?? DEFAULT_NAMESPACE,
    name: LEASE_NAME,
    // A container that starts anew in its pod is another process, and waits for what it left behind.
    identity: `${environment['POD_NAME'] || hostname()}_${randomBytes(4).toString('hex')}`,
  };
}
