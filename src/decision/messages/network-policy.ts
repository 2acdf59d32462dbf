// What etcd-guard says if a NetworkPolicy may keep it from etcd. It has no permission to read the policies.

import type { Advice } from '../../text/denial.ts';
import { isTimeout } from '../cause.ts';
import { isInForce } from '../etcd-access.ts';
import { findCause, type Evidence, type PodFacts } from '../situation.ts';

export const NETWORK_POLICY_LINK = 'docs/protect/auto-protect.md#a-networkpolicy-blocks-etcd-guard';

type Round = Pick<Evidence, 'guards' | 'pods' | 'answers'>;

/** Returns the Ready pods whose port seems to be blocked. Returns none if any member answers. */
export function listBlockedPods({ guards: [guard], pods, answers }: Round): readonly PodFacts[] {
  // No NetworkPolicy applies to members that run on their nodes.
  if (guard === undefined || guard.membersRunOnNodes === true) return [];
  if (pods.some(({ name }) => answers?.get(name)?.kind !== 'silent')) return [];
  return pods.filter(({ name, ready }) => {
    const cause = findCause(answers?.get(name));
    // Some network plugins reject a connection instead of dropping it. So does a port that has always been wrong.
    const isRejected = cause?.kind === 'ConnectionRefused' && isInForce(guard);
    return ready === true && (isTimeout(cause) || isRejected);
  });
}

/** Returns the port at which etcd-guard asks the pod's member. */
export function getAskedPort({ address }: PodFacts): number {
  return Number(address?.split(':').at(-1));
}

/**
 * Returns the step that admits etcd-guard to a port that seems to be blocked, or no step. It has no command: a chart's
 * upgrade would undo a patch, and a copy of the policy would not follow changes to its original.
 */
export function listAdmitAdvice(round: Round): readonly Advice[] {
  const [pod] = listBlockedPods(round);
  if (pod === undefined || round.guards[0]?.podsFrom === 'addresses') return [];
  return [[formatAdmitStep(pod)]];
}

export function formatAdmitStep(pod: PodFacts): string {
  return `if a NetworkPolicy is the cause, add a rule to it that admits etcd-guard to port ${getAskedPort(pod)}: see ${NETWORK_POLICY_LINK}. Don't put the rule into a new policy, which can block etcd's clients and peers`;
}
