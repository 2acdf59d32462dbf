import type { ClusterView } from '../../decision/cluster-view.ts';
import type { HandOffState, Reservation, Situation } from '../../decision/situation.ts';
import type { HandOff } from '../../decision/verdict.ts';
import { EtcdRequestError } from '../../etcd/port.ts';
import { inTime, passing, type Deadline } from './deadline.ts';
import type { GuardedCluster, NewReservation, OwnReservation } from './guard-source.ts';
import { messageOf } from '../../text/error.ts';

/** How often a move of leadership is looked for while its confirmation is waited for. */
const CONFIRM_EVERY_MS = 20;
/** How often it is looked what came of a hand-off that another review makes; each look reads all anew. */
const AWAIT_EVERY_MS = 100;
/**
 * No review lasts longer than 30 s: a review that entered a hand-off before that has been cut short before
 * it could make it or take it back. A little more, since the writer's clock may be another one.
 */
const ABANDONED_MS = 35_000;

/** Who leads, as a round of its own tells; null: that can't be told. */
type AskLeader = (
  cluster: GuardedCluster,
  situation: Situation,
) => Promise<ClusterView['leader'] | null>;

/** Moves leadership away from the pod of one review, under a reservation that names the successor. */
export class LeadershipTransfer {
  readonly #deadline: Deadline;
  readonly #askLeader: AskLeader;
  #state: HandOffState = { kind: 'none' };
  /** The reservation that was made for it. */
  #held: OwnReservation | null = null;

  constructor(deadline: Deadline, askLeader: AskLeader) {
    this.#deadline = deadline;
    this.#askLeader = askLeader;
  }

  get state(): HandOffState {
    return this.#state;
  }

  /**
   * Reserves the leader and names its successor in one swap, then moves leadership and waits for it. Never rejects:
   * `state` says whether it failed, and otherwise everything is to be read again.
   */
  async make(
    { from, to }: HandOff,
    entry: NewReservation,
    cluster: GuardedCluster,
    situation: Situation,
  ): Promise<void> {
    try {
      if (situation.reservations.some(isUnderWay)) return await this.#awaitOther();
      if ((await this.#reserve(cluster, entry)) === 'conflict') return;
      const leader = cluster.endpoints.find(({ pod }) => pod === from.pod);
      if (leader === undefined) throw new EtcdRequestError('unreachable', 'it has no address');
      await cluster.etcd.moveLeader(leader, to.id, this.#deadline.callMs());
      await this.#confirm(from, cluster, situation);
      this.#state = { kind: 'moved' };
    } catch (error) {
      await this.release();
      this.#state = { kind: 'failed', cause: messageOf(error) };
    }
  }

  /** Takes the reservation back; never rejects, and does not wait beyond the deadline. */
  async release(): Promise<void> {
    const held = this.#held;
    this.#held = null;
    if (held === null) return;
    const releasing = inTime(this.#deadline, held.release(), 'the reservation was not taken back');
    await releasing.catch(() => undefined);
  }

  /** Another review of the same pod moves leadership: what came of it shows in ledger and cluster. */
  async #awaitOther(): Promise<void> {
    // One more look has to fit in, or the refusal would speak of time and not of the hand-off.
    const lookMs = this.#deadline.fullMemberMs / 4;
    if (this.#deadline.remainingMs() <= AWAIT_EVERY_MS + lookMs) throw notConfirmed();
    await passing(AWAIT_EVERY_MS);
  }

  async #reserve(
    cluster: GuardedCluster,
    entry: NewReservation,
  ): Promise<OwnReservation | 'conflict'> {
    const writing = cluster.reserve(entry);
    try {
      const held = await inTime(this.#deadline, writing, 'the reservation was not written');
      if (held !== 'conflict') this.#held = held;
      return held;
    } catch (error) {
      // It may be written yet, and then it would promise a hand-off that is never made.
      void writing.then(
        (held) => (held === 'conflict' ? undefined : held.release()),
        () => undefined,
      );
      throw error;
    }
  }

  async #confirm(
    from: HandOff['from'],
    cluster: GuardedCluster,
    situation: Situation,
  ): Promise<void> {
    for (;;) {
      const leader = await this.#askLeader(cluster, situation);
      if (leader?.kind === 'confirmed' && leader.id !== from.id) return;
      if (this.#deadline.remainingMs() <= CONFIRM_EVERY_MS) throw notConfirmed();
      await passing(CONFIRM_EVERY_MS);
    }
  }
}

/** A hand-off of the target that another review makes; one that is abandoned may be made anew. */
function isUnderWay({ own, handOffTo, ageMs }: Reservation): boolean {
  return own && handOffTo !== null && ageMs < ABANDONED_MS;
}

function notConfirmed(): EtcdRequestError {
  return new EtcdRequestError('timeout', 'no new leader was confirmed in time');
}
