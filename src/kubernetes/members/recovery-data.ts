import type { DataRetention } from '../../decision/situation.ts';
import type { TimeBudget } from '../../webhook/admission/deadline.ts';
import type { ApiGetter, KubernetesObject } from '../api/api.ts';
import { noteFailures } from '../api/note-failures.ts';
import { configMapsIn } from '../api/resources.ts';
import { isKeptFromCollector } from '../guards/deletion-protection.ts';
import type { LoadedGuard } from '../guards/resource-ledger.ts';
import { isClaimKnownToOutlivePod } from './claims.ts';
import { readExactDataRetention } from './data-loss.ts';
import { findWritableClaims } from './data-retention.ts';
import { getMemberPort, type LivePod } from './live-pod.ts';
import { readStartOptions } from './start-options.ts';

export interface Reads {
  readonly api: ApiGetter;
  readonly remainingMs: TimeBudget;
}

/** What is known about the data of a pod that has crashed or lost its node. */
export interface RecoveryData {
  /** The pod, with the options that its ConfigMaps add. */
  readonly pod: LivePod;
  readonly port: number;
  readonly data: DataRetention;
  /** True if a ConfigMap was not read, and a retry might read it. */
  readonly isIncomplete: boolean;
  /** See `TargetFacts`. */
  readonly writesOnlyToClaims: boolean;
}

/** Reads the ConfigMaps and PVCs that show whether the next pod would find the member's data. */
export async function readRecoveryData(
  written: LivePod,
  { guard: { spec, namespace }, object }: LoadedGuard,
  { api, remainingMs }: Reads,
): Promise<RecoveryData> {
  const port = getMemberPort(spec, written);
  const reads = noteFailures(api);
  const pod = await readStartOptions(written, port, (name) =>
    reads.api.get(configMapsIn(namespace), name, remainingMs()),
  );
  const isIncomplete = reads.hasTransientFailure();
  const isKept = (claim: KubernetesObject) => isKeptFromCollector(claim, object, spec);
  const data = await readExactDataRetention({ pod, spec }, api, remainingMs, isKept);
  // A ConfigMap that we failed to read may show that the data is on no PVC.
  const claims = data.kind === 'unknown' && !isIncomplete ? findWritableClaims(pod, port) : null;
  const checks = claims?.map((name) => isClaimKnownToOutlivePod(name, pod, { api, remainingMs }, isKept));
  const writesOnlyToClaims = checks !== undefined && (await Promise.all(checks)).every(Boolean);
  return { pod, port, data, isIncomplete, writesOnlyToClaims };
}
