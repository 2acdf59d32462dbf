import type { Advice } from '../../text/denial.ts';
import type { MessageContext } from '../rule-context.ts';
import { formatNames, formatRetrySuffix } from './format.ts';

/** Advises on remaining voters that reach the leader, but too few of each other. */
export function buildPeerNetworkAdvice(context: MessageContext): Advice {
  const pods = context.remainingHealthyVoters.flatMap((member) => member.pods.slice(0, 1)).toSorted();
  return [`check the network between the peer ports of ${formatNames(pods)}${formatRetrySuffix(context)}`];
}
