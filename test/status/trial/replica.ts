import { vi } from 'vitest';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import { parseTrialRecord, type TrialRecord } from '../../../src/kubernetes/guards/trial-record.ts';
import { StatusReconciler } from '../../../src/status/status-reconciler.ts';
import { TrialRecorder } from '../../../src/status/trial/recorder.ts';
import { watchGuards } from '../../../src/status/watched-guards.ts';
import { Metrics } from '../../../src/telemetry/metrics.ts';
import type { Json } from '../../../src/text/json.ts';
import { allowEverything } from '../../../src/webhook/admission/audit-mode.ts';
import type { Mode } from '../../../src/webhook/admission/mode.ts';
import { createPodReviewHandler } from '../../../src/webhook/admission/pod-handler.ts';
import type { TrialIncident } from '../../../src/webhook/admission/trial-incident.ts';
import { webhookObject } from '../../fakes/kubernetes-objects.ts';
import { CONTEXT, ignore, review, type GuardedStatefulSet } from '../../faults/guarded-stateful-set.ts';

const metrics = new Metrics('test');

export const advance = (ms: number) => vi.advanceTimersByTimeAsync(ms);

export const readTrial = ({ api }: GuardedStatefulSet): TrialRecord | null =>
  parseTrialRecord(api.at('EtcdGuard', 'etcd'));

/** Starts the parts of a replica that write an EtcdGuard's status. It needs fake timers, and holds no Lease yet. */
export function startReplica({ api, reader }: GuardedStatefulSet, mode: Mode = 'audit') {
  api.put(webhookObject());
  const context = { ...CONTEXT, api, reader, mode, metrics };
  const guards = watchGuards(api, {
    onChanged: (guard, before) => reconciler.onGuardChanged(guard, before),
    onDeleted: (guard) => reconciler.onGuardDeleted(guard),
    onFailed: ignore,
  });
  const reconciler = new StatusReconciler({
    ...context,
    guards,
    readMinorVersion: async () => 34,
    webhookConfiguration: 'etcd-guard',
    roleLabels: false,
    isInjectionInstalled: false,
    hooks: [],
    onObserved: ignore,
  });
  const recorder = new TrialRecorder({ ...context, listGuards: (namespace) => guards.listInNamespace(namespace) });
  const recordIncident = (incident: TrialIncident) => recorder.record(incident);
  const enforce = createPodReviewHandler({ ...context, guards: new KubernetesSource(reader, 'name'), recordIncident });
  const handle = mode === 'audit' ? allowEverything(enforce) : enforce;
  guards.start();
  return {
    reconciler,
    recorder,
    async acquireLease(): Promise<void> {
      reconciler.start();
      await advance(500);
    },
    deletePod: (name: string, fields: Json = {}) =>
      review(handle, 'pods', { oldObject: api.at('Pod', name), ...fields }),
    evict: (name: string, fields: Json = {}) =>
      review(handle, 'pods', { operation: 'CREATE', subResource: 'eviction', name, ...fields }),
    /** Records a would-be denial for an incarnation of etcd-0, without a review. */
    recordDenial(uid: string, reason = 'QuorumAtRisk', caller = 'jane'): void {
      const involvedObjects = [{ kind: 'Pod', namespace: 'default', name: 'etcd-0', uid }];
      recordIncident({
        outcome: { kind: 'denial', reason },
        operation: 'Deletion',
        involvedObjects,
        caller,
        dryRun: false,
      });
    },
    /** Records a would-be denial of a scale-down, without a review. */
    recordScaleDown(caller: string): void {
      const involvedObjects = [{ kind: 'StatefulSet', namespace: 'default', name: 'etcd', uid: 'uid-of-etcd' }];
      const outcome = { kind: 'denial', reason: 'QuorumAtRisk' } as const;
      recordIncident({ outcome, operation: 'Update', involvedObjects, caller, dryRun: false });
    },
  };
}

export type Replica = ReturnType<typeof startReplica>;
