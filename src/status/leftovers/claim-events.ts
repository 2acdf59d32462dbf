import { isDeepStrictEqual } from 'node:util';
import type { RecordEvent } from '../../webhook/admission/events.ts';
import { toGuardReference, type GuardedCluster } from '../../webhook/admission/guard-source.ts';
import { describeLeftoverClaims } from './claims.ts';

/** An operator may be about to create the pod again. */
const GRACE_MS = 60_000;
/** The API server keeps an Event for an hour by default. */
const REPEAT_MS = 1_800_000;

/** Records the Events about one guard's leftover claims. */
export class LeftoverClaimEvents {
  readonly #recordEvent: RecordEvent;
  #claims: readonly string[] = [];
  #dueAtMs = Infinity;

  constructor(recordEvent: RecordEvent) {
    this.#recordEvent = recordEvent;
  }

  /** Takes the claims that are left over now, and records the Event if one is due. */
  update(cluster: GuardedCluster, claims: readonly string[]): void {
    const nowMs = performance.now();
    if (!isDeepStrictEqual(claims, this.#claims)) this.#dueAtMs = nowMs + GRACE_MS;
    this.#claims = claims;
    if (claims.length === 0 || nowMs < this.#dueAtMs) return;
    this.#dueAtMs = nowMs + REPEAT_MS;
    this.#recordEvent({
      involvedObjects: [toGuardReference(cluster)],
      type: 'Warning',
      reason: 'LeftoverClaims',
      action: 'Discovered',
      message: describeLeftoverClaims(claims),
    });
  }
}
