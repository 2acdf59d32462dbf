import { decide, viewIn } from '../../decision/decide.ts';
import type { Obstacle, Situation } from '../../decision/situation.ts';

const UNHEARD: Obstacle = { kind: 'Unread', cause: 'its members have stopped answering' };

/**
 * The last thing that etcd said clearly in one review: who leads, or that nobody does. It still refuses where a later
 * read or round fails, so that `unknown: Allow` frees no member that was just named as leader or as needed.
 */
export class LastWord {
  #heard: Situation | null = null;

  /** Keeps a situation whose answers are clear. */
  note(situation: Situation): void {
    const leader = viewIn(situation)?.leader.kind ?? 'unclear';
    if (leader !== 'unclear') this.#heard = situation;
  }

  /** Gives the earlier answers in place of a situation that can't be judged, if they refuse; else the situation. */
  insteadOf(situation: Situation): Situation {
    if (this.#heard === null || hearsAllOf(situation, this.#heard)) return situation;
    if (!isOpen(situation)) return situation;
    const { pods, reservations, handOff, obstacle } = situation;
    // Another member may have been let go since.
    const read = pods.length > 0 && { pods, reservations };
    const heard = { ...this.#heard, ...read, handOff, obstacle: obstacle ?? UNHEARD };
    return decide(heard).kind === 'deny' ? heard : situation;
  }
}

/** Whether everybody who answered before has answered again, so that what they said then is outdated. */
function hearsAllOf(now: Situation, before: Situation): boolean {
  return [...(before.answers ?? [])].every(
    ([pod, { kind }]) => kind !== 'status' || now.answers?.get(pod)?.kind === 'status',
  );
}

/** Whether it would go unjudged, or be refused with nothing to say but that time ran out. */
function isOpen(situation: Situation): boolean {
  const decision = decide(situation);
  if (!('reason' in decision) || decision.reason !== 'Unverifiable') return false;
  return decision.kind === 'allow' || situation.obstacle?.kind === 'OutOfTime';
}
