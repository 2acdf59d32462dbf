import { decide, getClusterView } from '../../decision/decide.ts';
import type { Obstacle, Situation } from '../../decision/situation.ts';

const STOPPED_ANSWERING: Obstacle = {
  kind: 'ReadFailed',
  cause: 'its members have stopped answering',
};

/**
 * During one review, remembers the last situation in which etcd had a confirmed leader or was known to have none. If a
 * later read or round fails, that situation can still deny the request. Without this fallback, `policy.unknown: Allow`
 * would allow removing a member that was just seen to be the leader or to be needed for the quorum.
 */
export class LastKnownState {
  #recorded: Situation | null = null;

  /** Remembers the situation if its answers name a leader or show that there is none. */
  record(situation: Situation): void {
    const leader = getClusterView(situation)?.leader.kind ?? 'unclear';
    if (leader !== 'unclear') this.#recorded = situation;
  }

  /**
   * Returns the remembered situation if it leads to a denial and the current situation is unverifiable.
   * Otherwise returns the current situation.
   */
  fallback(situation: Situation): Situation {
    if (this.#recorded === null || haveAllAnsweredAgain(situation, this.#recorded)) return situation;
    if (!isUnverifiable(situation)) return situation;
    const { pods, reservations, handOff, obstacle } = situation;
    // Prefer the newer pods and reservations: another member's deletion may have been allowed since.
    const newerFacts = pods.length > 0 && { pods, reservations };
    const fallbackSituation = {
      ...this.#recorded,
      ...newerFacts,
      handOff,
      obstacle: obstacle ?? STOPPED_ANSWERING,
    };
    return decide(fallbackSituation).kind === 'deny' ? fallbackSituation : situation;
  }
}

/** True if every member that answered before has answered again, which supersedes the earlier answers. */
function haveAllAnsweredAgain(current: Situation, previous: Situation): boolean {
  return [...(previous.answers ?? [])].every(
    ([pod, { kind }]) => kind !== 'status' || current.answers?.get(pod)?.kind === 'status',
  );
}

/** True if the request would be allowed as Unverifiable, or denied as Unverifiable after time ran out. */
function isUnverifiable(situation: Situation): boolean {
  const decision = decide(situation);
  if (!('reason' in decision) || decision.reason !== 'Unverifiable') return false;
  return decision.kind === 'allow' || situation.obstacle?.kind === 'OutOfTime';
}
