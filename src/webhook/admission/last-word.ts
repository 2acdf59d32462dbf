import { decide, viewIn } from '../../decision/decide.ts';
import type { Obstacle, Situation } from '../../decision/situation.ts';

const UNHEARD: Obstacle = { kind: 'Unread', cause: 'its members have stopped answering' };

/**
 * The last clear state of etcd seen in one review: a known leader, or no leader. If a later read or round fails, this
 * state can still deny the request, so that `unknown: Allow` does not allow removing a member that was just seen to be
 * the leader or to be needed for the quorum.
 */
export class LastWord {
  #heard: Situation | null = null;

  /** Remembers the situation if its answers name a leader or show that there is none. */
  note(situation: Situation): void {
    const leader = viewIn(situation)?.leader.kind ?? 'unclear';
    if (leader !== 'unclear') this.#heard = situation;
  }

  /**
   * Returns the remembered situation if the current one is unverifiable and the remembered one leads to a denial.
   * Otherwise returns the current one.
   */
  insteadOf(situation: Situation): Situation {
    if (this.#heard === null || hearsAllOf(situation, this.#heard)) return situation;
    if (!isOpen(situation)) return situation;
    const { pods, reservations, handOff, obstacle } = situation;
    // Prefer the newer pods and reservations: another member's deletion may have been allowed since.
    const read = pods.length > 0 && { pods, reservations };
    const heard = { ...this.#heard, ...read, handOff, obstacle: obstacle ?? UNHEARD };
    return decide(heard).kind === 'deny' ? heard : situation;
  }
}

/** True if every member that answered before has answered again, which supersedes the earlier answers. */
function hearsAllOf(now: Situation, before: Situation): boolean {
  return [...(before.answers ?? [])].every(
    ([pod, { kind }]) => kind !== 'status' || now.answers?.get(pod)?.kind === 'status',
  );
}

/** True if the request would be allowed unverified, or denied only because time ran out. */
function isOpen(situation: Situation): boolean {
  const decision = decide(situation);
  if (!('reason' in decision) || decision.reason !== 'Unverifiable') return false;
  return decision.kind === 'allow' || situation.obstacle?.kind === 'OutOfTime';
}
