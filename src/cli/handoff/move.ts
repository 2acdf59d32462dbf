import { setTimeout as delay } from 'node:timers/promises';
import type { GuardedCluster } from '../../webhook/admission/guard-source.ts';
import { isLeader, buildClusterView } from '../../decision/cluster-view.ts';
import { CommandError } from '../command.ts';
import type { Move } from './plan.ts';
import { ExpectedError } from '../../text/error.ts';

const POLL_INTERVAL_MS = 50;
/** How long members have to answer. */
export const MEMBER_TIMEOUT_MS = 2_000;
/**
 * The number of attempts to write the reservation. An attempt conflicts if another reservation was written first. An
 * etcd cluster has only a few reservations at a time, so a few attempts are enough.
 */
const MAX_ATTEMPTS = 10;

/** The inputs of a leadership move. */
export interface MoveOptions {
  /** Reads the EtcdGuard, its ledger and its pods again and plans the move. Rejects if the leader has changed. */
  readonly replan: () => Promise<{ readonly cluster: GuardedCluster; readonly plan: Move }>;
  readonly timeoutMs: number;
  readonly stop: AbortSignal;
}

/**
 * Moves leadership and returns the new leader's pod. Like the webhook's hand-off, it first writes a reservation for the
 * leader (one compare-and-swap). The reservation names the successor, so that the successor cannot be deleted during
 * the move. The reservation is released once a quorum confirms the new leader or the move fails.
 */
export async function executeMove(options: MoveOptions): Promise<string> {
  for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt += 1) {
    if (options.stop.aborted) throw new ExpectedError('it was interrupted before the move');
    const { cluster, plan } = await options.replan();
    const reservation = await cluster.reserve({
      // If the webhook allows the deletion of the leader's pod while this reservation exists, it reports this reason.
      reason: 'Spared',
      by: 'etcd-guard handoff',
      gracePeriodSeconds: null,
      handOffTo: plan.to.id,
    });
    if (reservation === 'conflict') continue;
    try {
      return await moveAndConfirm(plan, cluster, options);
    } finally {
      await reservation.release();
    }
  }
  throw new ExpectedError("the EtcdGuard's reservations keep changing; try again");
}

async function moveAndConfirm(
  { from, to }: Move,
  cluster: GuardedCluster,
  { timeoutMs, stop }: MoveOptions,
): Promise<string> {
  const deadline = performance.now() + timeoutMs;
  const leader = cluster.endpoints.find(({ pod }) => pod === from.pod);
  if (leader === undefined) throw new ExpectedError(`${from.pod} has no address`);
  let failure: unknown = null;
  try {
    await cluster.etcd.moveLeader(leader, to.id, timeoutMs);
  } catch (error) {
    // The move may have succeeded despite the error, so check the leader once.
    failure = error;
  }
  for (;;) {
    const currentLeader = await readLeader(cluster);
    if (currentLeader !== null && currentLeader.id !== from.id) return currentLeader.pod;
    if (failure !== null) throw failure;
    if (stop.aborted || performance.now() + POLL_INTERVAL_MS > deadline) {
      const detail = `no quorum has confirmed ${to.pod} yet; see etcd-guard status`;
      throw new CommandError([`leadership may or may not have moved: ${detail}`], 1);
    }
    await delay(POLL_INTERVAL_MS);
  }
}

/** Returns the leader confirmed by a quorum, or null. */
async function readLeader(cluster: GuardedCluster) {
  const answers = await cluster.etcd.ask(cluster.endpoints, MEMBER_TIMEOUT_MS);
  const view = buildClusterView(cluster, answers);
  const member = view.members.find(({ id }) => isLeader(view, id));
  return member === undefined ? null : { id: member.id, pod: member.pods[0] ?? member.id };
}
