import type { MemberId } from '../../decision/member-id.ts';
import type { Situation } from '../../decision/situation.ts';
import type { HandOffStep } from '../../decision/verdict.ts';

/**
 * Returns the situation as it would be after a successful leadership transfer. Audit mode transfers nothing, and
 * decides on this instead, so the leader gets the verdict, the warnings and the reservation of a follower.
 */
export function assumeTransfer(situation: Situation, { from, to }: HandOffStep): Situation {
  const withNewLeader = <Status extends { readonly leader: MemberId | null }>(status: Status): Status =>
    status.leader === from.id ? { ...status, leader: to.id } : status;
  return {
    ...situation,
    handOff: { kind: 'moved' },
    answers: mapValues(situation.answers, (answer) => (answer.kind === 'status' ? withNewLeader(answer) : answer)),
    proof: mapValues(situation.proof, (answer) => ({
      ...answer,
      statusAfterRead: answer.statusAfterRead && withNewLeader(answer.statusAfterRead),
    })),
  };
}

function mapValues<T>(byPod: ReadonlyMap<string, T> | null, convert: (value: T) => T): ReadonlyMap<string, T> | null {
  return byPod && new Map([...byPod].map(([pod, value]) => [pod, convert(value)]));
}
