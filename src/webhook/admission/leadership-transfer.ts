import type { ClusterView } from '../../decision/cluster-view.ts';
import type { HandOffState, Reservation, Situation } from '../../decision/situation.ts';
import type { HandOffStep } from '../../decision/verdict.ts';
import { EtcdRequestError } from '../../etcd/types.ts';
import { withDeadline, OutOfTimeError, sleep, type Deadline } from './deadline.ts';
import type { GuardedCluster, NewReservation, OwnReservation } from './guard-source.ts';
import { logIfUnexpected, type Logger } from '../../telemetry/logger.ts';
import { getSafeMessage } from '../../text/error.ts';

/** The interval for polling etcd until a new leader is confirmed. */
const CONFIRM_INTERVAL_MS = 20;
/** The interval for polling another review's hand-off. Each poll reads the ledger, the pods and etcd again. */
const OTHER_REVIEW_POLL_MS = 100;
/**
 * The age at which a hand-off in the ledger counts as abandoned. No review lasts longer than 30 s, so the review that
 * started it must have been interrupted. The extra 5 s allow for clock skew between replicas.
 */
const ABANDONED_AFTER_MS = 35_000;

/** Asks all members again who the leader is. Returns null if that gives no result. */
type AskLeader = (cluster: GuardedCluster, situation: Situation) => Promise<ClusterView['leader'] | null>;

/**
 * Moves leadership away from the pod under review, while holding a reservation that names the successor. Each review
 * has its own instance.
 */
export class LeadershipTransfer {
  readonly #deadline: Deadline;
  readonly #log: Logger | undefined;
  readonly #askLeader: AskLeader;
  #state: HandOffState = { kind: 'not-attempted' };
  /** The reservation that was written for this transfer. */
  #reservation: OwnReservation | null = null;

  constructor(deadline: Deadline, log: Logger | undefined, askLeader: AskLeader) {
    this.#deadline = deadline;
    this.#log = log;
    this.#askLeader = askLeader;
  }

  get state(): HandOffState {
    return this.#state;
  }

  /**
   * Writes a reservation for the leader that names its successor (one compare-and-swap), then moves leadership and
   * waits for the new leader. Never rejects; a failure is reported in `state`. Unless the transfer failed, the caller
   * must then read the pods, the ledger and etcd again.
   */
  async run(
    { from, to }: HandOffStep,
    entry: NewReservation,
    cluster: GuardedCluster,
    situation: Situation,
  ): Promise<void> {
    try {
      if (situation.reservations.some(isHandOffInProgress)) return await this.#waitForOtherReview();
      if ((await this.#reserve(cluster, entry)) === 'conflict') return;
      const leader = cluster.endpoints.find(({ pod }) => pod === from.pod);
      if (leader === undefined) throw new EtcdRequestError('unreachable', 'it has no address');
      await cluster.etcd.moveLeader(leader, to.id, this.#deadline.callTimeoutMs());
      await this.#waitForNewLeader(from, cluster, situation);
      this.#state = { kind: 'moved' };
    } catch (error) {
      logIfUnexpected(this.#log, error);
      await this.release();
      const code = error instanceof EtcdRequestError ? error.code : null;
      this.#state = {
        kind: 'failed',
        cause: getSafeMessage(error),
        ...(code === 'unsupported' && { isUnsupported: true }),
        ...(code === 'timeout' && { isUnanswered: true }),
      };
    }
  }

  /** Releases the reservation. Never rejects, and does not wait beyond the deadline. */
  async release(): Promise<void> {
    const reservation = this.#reservation;
    this.#reservation = null;
    if (reservation === null) return;
    const pendingRelease = withDeadline(this.#deadline, reservation.release(), 'the reservation was not taken back');
    await pendingRelease.catch(() => undefined);
  }

  /** Sleeps while another review of the same pod moves leadership. The next read shows the outcome. */
  async #waitForOtherReview(): Promise<void> {
    // Give up if there is no time for another poll. Otherwise the denial would report a timeout, not a failed hand-off.
    const pollDurationMs = this.#deadline.memberTimeoutMs / 4;
    if (this.#deadline.remainingMs() <= OTHER_REVIEW_POLL_MS + pollDurationMs) throw createUnconfirmedError();
    await sleep(OTHER_REVIEW_POLL_MS);
  }

  async #reserve(cluster: GuardedCluster, entry: NewReservation): Promise<OwnReservation | 'conflict'> {
    const pendingWrite = cluster.reserve(entry);
    try {
      const reservation = await withDeadline(this.#deadline, pendingWrite, 'the reservation was not written');
      if (reservation !== 'conflict') this.#reservation = reservation;
      return reservation;
    } catch (error) {
      // The write may still succeed later. Release the reservation in that case, or the ledger
      // would announce a hand-off that never happens.
      void pendingWrite.then(
        (reservation) => (reservation === 'conflict' ? undefined : reservation.release()),
        () => undefined,
      );
      throw error;
    }
  }

  async #waitForNewLeader(from: HandOffStep['from'], cluster: GuardedCluster, situation: Situation): Promise<void> {
    for (;;) {
      const leader = await this.#askLeader(cluster, situation);
      if (leader?.kind === 'confirmed' && leader.id !== from.id) return;
      if (this.#deadline.remainingMs() <= CONFIRM_INTERVAL_MS) throw createUnconfirmedError();
      await sleep(CONFIRM_INTERVAL_MS);
    }
  }
}

/** True if another review is making a hand-off for the pod under review. An abandoned hand-off does not count. */
function isHandOffInProgress({ isForTarget, handOffTo, ageMs }: Reservation): boolean {
  return isForTarget && handOffTo !== null && ageMs < ABANDONED_AFTER_MS;
}

function createUnconfirmedError(): OutOfTimeError {
  return new OutOfTimeError('no new leader was confirmed in time');
}
