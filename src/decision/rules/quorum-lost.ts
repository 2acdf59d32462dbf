import type { DenialParts } from '../../text/denial.ts';
import type { MessageContext } from '../rule-context.ts';
import { describeDataAtRisk, formatPodDenial } from '../messages/advice.ts';
import {
  describeSilentPods,
  formatClusterName,
  formatComeBackStep,
  formatNames,
  formatClusterSummary,
  getTargetName,
} from '../messages/format.ts';
import { findMissingPodsAdvice } from '../messages/missing-pods.ts';
import { hasVotersWithoutPod, listElsewhereAdvice } from '../messages/out-of-reach.ts';
import { describeRemovedMember, formatStartEmptyStep } from '../messages/removed-member.ts';
import { RESTORE_ADVICE } from '../messages/repair-page.ts';
import { deny, type Rule, type RuleMessages } from './rule.ts';

export const rule: Rule = {
  id: 'quorum-lost',
  reason: 'QuorumLost',
  description: 'voters answer, but none reports a leader',
  applies: ({ view }) => view?.leader.kind === 'leaderless',
  outcome: () => deny('QuorumLost'),
};

export const messages: RuleMessages = {
  message: (context) => {
    const { situation } = context;
    const answering = situation.pods.filter(({ name }) => situation.answers?.get(name)?.kind === 'status');
    // Waiting for an election helps only if no voter is missing.
    const isComplete = answering.length === situation.pods.length && !hasVotersWithoutPod(situation);
    const whoAnswers = `${formatNames(answering.map(({ name }) => name))} ${answering.length === 1 ? 'answers' : 'answer'}`;
    const comeBack = [
      formatComeBackStep(context),
      `kubectl get pods -n ${situation.target.namespace} -o wide`,
    ] as const;
    const retry =
      'retry in a few seconds; if no leader is elected, check the logs of etcd and the network between its members';
    const missingPods = findMissingPodsAdvice(situation);
    const repairs = missingPods ? [missingPods] : [comeBack, RESTORE_ADVICE, ...listElsewhereAdvice(situation)];
    const denial = describeDataOfRemovedMember(context) ?? {
      why: [`The last copy of the data may be in ${getTargetName(context)}. ${describeDataAtRisk(context)}`],
      next: isComplete ? [[retry]] : repairs,
    };
    return formatPodDenial(context, {
      why: [
        `${formatClusterName(context)} has no leader${isComplete ? ', although' : ': only'} ${whoAnswers}.`,
        ...denial.why,
      ],
      next: denial.next,
      offersOverride: true,
      details: describeSilentPods(context) || formatClusterSummary(context),
    });
  },
};

function describeDataOfRemovedMember(context: MessageContext): DenialParts | null {
  const { situation } = context;
  const name = getTargetName(context);
  const removed = describeRemovedMember(situation.pods.find((pod) => pod.name === name)?.dataRecord, situation);
  if (removed === null) return null;
  return {
    why: [`The data of ${name} ${removed}.`],
    next: [[formatStartEmptyStep(name)]],
  };
}
