import { setTimeout as delay } from 'node:timers/promises';
import type { GuardedCluster } from '../../webhook/admission/guard-source.ts';
import { leads, viewOf } from '../../decision/cluster-view.ts';
import { CommandError } from '../command.ts';
import type { Move } from './plan.ts';

const CONFIRM_EVERY_MS = 50;
/** How long members have to answer. */
export const ASK_MS = 2_000;
/** Every conflict is another reservation; they come one after another, not without end. */
const ATTEMPTS = 10;

/** How to carry out a plan; what can't be done rejects. */
export interface Moving {
  /** Guard, ledger and pods, read anew for the pod of the leader, and the plan by them; rejects if it is another one. */
  readonly plan: () => Promise<{ readonly cluster: GuardedCluster; readonly plan: Move }>;
  readonly timeoutMs: number;
  readonly stop: AbortSignal;
}

/**
 * Reserves the leader and names its successor in one swap, as the guard does for a hand-off of its
 * own, so that the successor is not let go meanwhile; moves leadership; waits until a quorum
 * confirms it; takes the entry back. Gives the pod that leads then.
 */
export async function move(moving: Moving): Promise<string> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
    if (moving.stop.aborted) throw new Error('it was interrupted before the move');
    const { cluster, plan } = await moving.plan();
    const held = await cluster.reserve({
      // A delete that comes before it is taken back is allowed under it, by its reason.
      reason: 'Spared',
      by: 'etcd-guard handoff',
      gracePeriodSeconds: null,
      handOffTo: plan.to.id,
    });
    if (held === 'conflict') continue;
    try {
      return await moveNow(plan, cluster, moving);
    } finally {
      await held.release();
    }
  }
  throw new Error('the ledger of the guard changes all the time; try again');
}

async function moveNow(
  { from, to }: Move,
  cluster: GuardedCluster,
  { timeoutMs, stop }: Moving,
): Promise<string> {
  const endsAtMs = performance.now() + timeoutMs;
  const leader = cluster.endpoints.find(({ pod }) => pod === from.pod);
  if (leader === undefined) throw new Error(`${from.pod} has no address`);
  let failure: unknown = null;
  try {
    await cluster.etcd.moveLeader(leader, to.id, timeoutMs);
  } catch (error) {
    // It may have come through all the same: then a quorum says so.
    failure = error;
  }
  for (;;) {
    const now = await whoLeads(cluster);
    if (now !== null && now.id !== from.id) return now.pod;
    if (failure !== null) throw failure;
    if (stop.aborted || performance.now() + CONFIRM_EVERY_MS > endsAtMs) {
      const why = `no quorum has confirmed ${to.pod} yet; see etcd-guard status`;
      throw new CommandError([`leadership may have been moved or not: ${why}`], 1);
    }
    await delay(CONFIRM_EVERY_MS);
  }
}

/** Asks who leads; null: not confirmed. */
async function whoLeads(cluster: GuardedCluster) {
  const answers = await cluster.etcd.ask(cluster.endpoints, ASK_MS);
  const view = viewOf(cluster, answers);
  const member = view.members.find(({ id }) => leads(view, id));
  return member === undefined ? null : { id: member.id, pod: member.pods[0] ?? member.id };
}
