import { leads, type ClusterView, type MemberView } from './cluster-view.ts';
import { hasTooFewVoters, neededWithout, type Case } from './case.ts';
import type { ProofAnswer } from './situation.ts';
import type { Prove } from './verdict.ts';

/** Whether the remaining members have shown that they can keep working without the target. */
export interface Proof {
  readonly stands: boolean;
  /** A short explanation if the proof fails; otherwise empty. */
  readonly why: string;
}

/**
 * Evaluates the proof described in docs/decision.md. It holds if at least a quorum of the remaining
 * healthy voters (or all of them, if fewer remain) each served a linearizable read and still named
 * the same leader afterwards, and that leader is neither terminating nor reserved.
 */
export function proofOf(c: Case): Proof {
  const { view, remainingHealthyVoters } = c;
  if (view === null || view.leader.kind !== 'confirmed') return { stands: false, why: 'no leader' };
  const leader = view.members.find(({ id }) => leads(view, id));
  // This check ignores the target's own reservation.
  if (leader?.leavingBecause !== null) {
    return { stands: false, why: 'the leader is itself about to go' };
  }
  if (c.memberId !== leader.id && isNamedAfterReads(c)) {
    return { stands: false, why: 'it has just been elected leader' };
  }
  const failures = remainingHealthyVoters.flatMap((member) => {
    const pods = podsThatAnswer(member, c);
    const faults = pods.flatMap(
      (pod) => failureAt(c.situation.proof?.get(pod), member, view) ?? [],
    );
    return faults.slice(0, 1).map((why) => `${pods.join('/')} ${why}`);
  });
  const proven = remainingHealthyVoters.length - failures.length;
  // The proof fails if no voter would remain.
  const stands = proven > 0 && proven >= Math.min(view.quorum, remainingHealthyVoters.length);
  return { stands, why: stands ? '' : (failures[0] ?? 'no healthy voter would be left') };
}

/** Builds the step that requests a proof from the remaining healthy voters and the lagging voters. */
export function proveAll(c: Case): Prove {
  const members = [...c.remainingHealthyVoters, ...c.laggards];
  return { kind: 'prove', pods: members.flatMap((member) => podsThatAnswer(member, c)) };
}

/** True if no proof has been requested yet, nothing prevents one, and enough voters could give it. */
export function quorumCanProve(c: Case): boolean {
  const { proof, obstacle } = c.situation;
  const wouldBe = c.remainingHealthyVoters.length + c.laggards.length;
  return proof === null && obstacle === null && wouldBe >= neededWithout(c);
}

/** True if too few healthy voters would remain, but enough would if the lagging ones pass the proof. */
export function lagDecides(c: Case): boolean {
  return hasTooFewVoters(c) && quorumCanProve(c);
}

/** Returns the member's pods that answered Status. A pod that only matches the member can't serve a read. */
function podsThatAnswer({ pods }: MemberView, { situation }: Case): readonly string[] {
  return pods.filter((pod) => situation.answers?.get(pod)?.kind === 'status');
}

/** True if any member names the target as leader after its read. */
function isNamedAfterReads({ memberId, view, situation }: Case): boolean {
  if (memberId === null) return false;
  return [...(situation.proof ?? [])].some(
    ([, { after }]) => after?.clusterId === view?.clusterId && after?.leader === memberId,
  );
}

function failureAt(
  answer: ProofAnswer | undefined,
  member: MemberView,
  view: ClusterView,
): string | null {
  if (answer?.served !== true) {
    return `did not serve a linearizable read (${answer?.cause ?? 'no answer'})`;
  }
  const { after } = answer;
  if (after === null) return 'did not answer after its read';
  if (after.id !== member.id || after.clusterId !== view.clusterId) return 'changed its identity';
  return leads(view, after.leader) ? null : 'names another leader after its read';
}
