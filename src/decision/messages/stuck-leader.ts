// A leader can go on replicating while its own requests hang, as it does if nothing reads its log. Its followers then
// elect no other, and it can't transfer leadership, so only a restart helps.

import type { Advice } from '../../text/denial.ts';
import { NO_ANSWER } from '../cause.ts';
import { countVotersToKeep, findRemainingVoters, isLeader, type MemberView } from '../cluster-view.ts';
import { UNNAMED_LEADER } from '../member-id.ts';
import { withReadResults } from '../read-results.ts';
import type { MessageContext } from '../rule-context.ts';
import { formatBreakGlassCommand } from '../rules/break-glass.ts';
import type { PodDenial } from './advice.ts';
import { describeProofFailure } from './causes.ts';
import { formatNames } from './format.ts';
import { buildLogAdvice } from './unhealthy-member.ts';

interface StuckLeader {
  readonly member: MemberView;
  readonly pod: string;
  /** What the reads have shown, as in `a did not serve a linearizable read (…), although b did`. */
  readonly cause: string;
}

/**
 * Returns the leader if it has failed its read, while a quorum or all of the others have served theirs. The followers of
 * a leader that is cut off serve no read until they have elected another, and then name that one.
 */
export function findStuckLeader({ view, situation }: MessageContext): StuckLeader | null {
  if (view === null) return null;
  const member = view.members.find(({ id }) => isLeader(view, id));
  // A leader whose pod is being deleted fails its read while it shuts down.
  if (member === undefined || member.isDisrupted) return null;
  const reads = [...(situation.proof ?? [])];
  const failed = reads.find(([name, { served }]) => !served && member.pods.includes(name));
  if (failed === undefined) return null;
  const [pod, read] = failed;
  const others = reads.filter(([, { served }]) => served);
  const areFollowing = others.every(
    ([, { statusAfterRead }]) => statusAfterRead?.leader === member.id || statusAfterRead?.leader === UNNAMED_LEADER,
  );
  const areEnough = others.length >= Math.min(view.quorum, reads.length - 1);
  if (others.length === 0 || !areEnough || !areFollowing) return null;
  const failure = describeProofFailure({ kind: 'ReadNotServed', pods: [pod], cause: read.cause ?? NO_ANSWER });
  return { member, pod, cause: `${failure}, although ${formatNames(others.map(([name]) => name))} did` };
}

/** Returns a clause that names the stuck leader, or null if there is none. */
export function describeStuckLeader(context: MessageContext): string | null {
  const leader = findStuckLeader(context);
  return leader && `the leader ${leader.cause}`;
}

/** Describes the target if it is a leader that has failed its read, or let a transfer time out. Otherwise returns null. */
export function describeStuckTarget(
  context: MessageContext,
  summary: string,
  handOffFailure: string,
): PodDenial | null {
  const { handOff, target } = context.situation;
  const cause = findStuckLeader(context)?.cause;
  if (cause === undefined && !(handOff.kind === 'failed' && handOff.isUnanswered === true)) return null;
  return {
    why: [cause === undefined ? `${summary}.` : `${summary}: ${cause}.`, handOffFailure],
    next: [buildStuckLeaderAdvice(target.name, context)],
    offersOverride: true,
  };
}

/** Advises on a leader that has not served a request. One review can't tell a stuck leader from a slow one. */
function buildStuckLeaderAdvice(pod: string, context: MessageContext): Advice {
  const text = `retry once, in case ${pod} was only slow. If that lasts, ${pod} is stuck, as when nothing reads its log, and has to be restarted. To see the log`;
  return buildLogAdvice(text, pod, context);
}

/** Advises whoever deletes a follower. The override is for the leader if etcd can spare it, because nothing else helps. */
export function adviseFollowerOfStuckLeader(leader: StuckLeader, context: MessageContext): Omit<PodDenial, 'why'> {
  const advice = buildStuckLeaderAdvice(leader.pod, context);
  if (!canSpareLeader(leader, context)) return { next: [advice], offersOverride: true };
  const { target, nowMs } = context.situation;
  // The review knows only where the target's data is. The other pods usually have the same template.
  const keepsData = target.data.kind === 'retained' && leader.member.dataAtRisk === null;
  const risk = `unchecked, etcd may stop${keepsData ? '' : `; the data of ${leader.pod} may be lost with its pod`}`;
  const override: Advice = [
    `override for the leader (${risk}): annotate ${leader.pod}, then delete it instead of ${target.name}`,
    formatBreakGlassCommand('pod', { name: leader.pod, namespace: target.namespace }, nowMs),
  ];
  return { next: [advice, override], offersOverride: false };
}

function canSpareLeader({ member }: StuckLeader, { guard, view, situation }: MessageContext): boolean {
  // Deleting a stand-in restarts no member.
  if (view === null || guard?.membersRunOnNodes === true) return false;
  // The target has served no read, so only its pod can show that its disk stalls.
  const isTargetUnready = situation.pods.some(({ name, unready }) => unready && name === situation.target.name);
  const { healthy } = findRemainingVoters(withReadResults(view, situation), [member.id]);
  return !isTargetUnready && healthy.length >= countVotersToKeep(view, member);
}
