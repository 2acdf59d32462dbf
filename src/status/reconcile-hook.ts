import type { Answer } from '../decision/situation.ts';
import type { ApiError, KubernetesApi } from '../kubernetes/api/api.ts';
import type { ResolvedGuard } from '../kubernetes/guards/cluster-reader.ts';

/** Lets an add-on act on the result of each reconcile of an EtcdGuard. Runs only on the Lease holder. */
export interface ReconcileHook {
  /**
   * Called after each reconcile, with the guard's `namespace/name` and the members' answers by pod name. Returns true
   * if work is pending and the next reconcile should come soon.
   */
  onReconciled(key: string, resolved: ResolvedGuard, answers: ReadonlyMap<string, Answer>): Promise<boolean>;
  /** Called when the guard has been deleted. */
  forget(key: string): void;
  /** Called when this replica stops holding the Lease. */
  clear(): void;
}

/** What the Lease holder needs to write to the API server. */
export interface WriteContext {
  readonly api: KubernetesApi;
  /** Checked immediately before each write. */
  readonly mayWrite: () => boolean;
  /** Reports a failure. `subject` names what could not be written. */
  readonly onFailed: (subject: string, error: ApiError) => void;
}
