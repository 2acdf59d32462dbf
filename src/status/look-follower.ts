import type { Answer } from '../decision/situation.ts';
import type { ApiError, KubernetesApi } from '../cluster/api/api.ts';
import type { ResolvedGuard } from '../cluster/guards/cluster-reader.ts';

/** What an add-on writes by what was found at a look at a guard, on the one replica that keeps the status. */
export interface LookFollower {
  /** Takes in a look; true: something waits, and the guard should be looked at again soon. */
  follow(
    guard: string,
    read: ResolvedGuard,
    answers: ReadonlyMap<string, Answer>,
  ): Promise<boolean>;
  /** The guard is gone. */
  forget(guard: string): void;
  /** Another replica follows from now on. */
  clear(): void;
}

/** What the holder of the Lease writes with. */
export interface FollowerContext {
  readonly api: KubernetesApi;
  /** Asked right before each write. */
  readonly mayWrite: () => boolean;
  /** `about` is what could not be written. */
  readonly onFailed: (about: string, error: ApiError) => void;
}
