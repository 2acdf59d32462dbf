import { leads, type ClusterView, type MemberView } from './cluster-view.ts';
import { hasTooFewVoters, neededWithout, type Case } from './case.ts';
import type { ProofAnswer } from './situation.ts';
import type { Prove } from './verdict.ts';

/** Whether the members that would be left have shown that they can go on without the target. */
export interface Proof {
  readonly stands: boolean;
  /** Why not, in a few words; empty if it stands. */
  readonly why: string;
}

/**
 * The proof of docs/decision.md: remaining healthy voters, at least a quorum of
 * them (all, where fewer are left), each served a linearizable read themselves, and a Status asked
 * of each after its read still names the same leader, who is neither terminating nor reserved.
 */
export function proofOf(c: Case): Proof {
  const { view, remainingHealthyVoters } = c;
  if (view === null || view.leader.kind !== 'confirmed') return { stands: false, why: 'no leader' };
  const leader = view.members.find(({ id }) => leads(view, id));
  // The target's own reservation does not count against it.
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
  // Where no voter would be left, none can prove anything.
  const stands = proven > 0 && proven >= Math.min(view.quorum, remainingHealthyVoters.length);
  return { stands, why: stands ? '' : (failures[0] ?? 'no healthy voter would be left') };
}

/** All that would be left, and those that only lag, have to prove that they can go on. */
export function proveAll(c: Case): Prove {
  const members = [...c.remainingHealthyVoters, ...c.laggards];
  return { kind: 'prove', pods: members.flatMap((member) => podsThatAnswer(member, c)) };
}

/** No member has been asked for proof yet, and enough could be. */
export function quorumCanProve(c: Case): boolean {
  const { proof, obstacle } = c.situation;
  const wouldBe = c.remainingHealthyVoters.length + c.laggards.length;
  return proof === null && obstacle === null && wouldBe >= neededWithout(c);
}

/** Too few would be left, but enough if those that lag turn out to keep up. */
export function lagDecides(c: Case): boolean {
  return hasTooFewVoters(c) && quorumCanProve(c);
}

/** Gives the pods that can serve a read as this member; a silent pod that only matches it can't. */
function podsThatAnswer({ pods }: MemberView, { situation }: Case): readonly string[] {
  return pods.filter((pod) => situation.answers?.get(pod)?.kind === 'status');
}

/** A single later word for the target outweighs the earlier ones of a quorum. */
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
