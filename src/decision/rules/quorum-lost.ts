import type { RuleContext } from '../rule-context.ts';
import { describeDataAtRisk, formatPodDenial } from '../messages/advice.ts';
import {
  describeSilentPods,
  formatClusterName,
  formatNames,
  formatClusterSummary,
  getTargetName,
} from '../messages/format.ts';
import { buildRestoreAdvice } from '../messages/repair-page.ts';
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
    const { answering, missing } = groupPodsByAnswer(context);
    const whoAnswers = `${formatNames(answering)} ${answering.length === 1 ? 'answers' : 'answer'}`;
    const listPodsCommand = `kubectl get pods -n ${context.situation.target.namespace} -o wide`;
    return formatPodDenial(context, {
      why: [
        `${formatClusterName(context)} has no leader${missing.length === 0 ? ', although' : ': only'} ${whoAnswers}.`,
        `The last copy of the data may be in ${getTargetName(context)}. ${describeDataAtRisk(context)}`,
      ],
      next:
        missing.length === 0
          ? [
              [
                'retry in a few seconds; if no leader is elected, check the logs of etcd and the network between its members',
              ],
            ]
          : [[`bring back ${formatNames(missing)}`, listPodsCommand], buildRestoreAdvice(context.situation)],
      offersOverride: true,
      details: describeSilentPods(context) || formatClusterSummary(context),
    });
  },
};

/**
 * Splits the pod names into those that answered Status and those that did not (`missing`). If etcd lists more voters
 * than there are pods, `missing` ends with a phrase for the voters without a pod. Otherwise the denial could advise
 * waiting for an election that has too few voters to succeed.
 */
function groupPodsByAnswer({ situation: { answers, pods } }: RuleContext) {
  const podNames = pods.map(({ name }) => name);
  const answering = podNames.filter((name) => answers?.get(name)?.kind === 'status');
  const missing = podNames.filter((name) => !answering.includes(name));
  const listedVoters = [...(answers?.values() ?? [])].flatMap((answer) =>
    answer.kind === 'status' ? (answer.memberList ?? []).filter(({ learner }) => !learner) : [],
  );
  const voterCount = new Set(listedVoters.map(({ id }) => id)).size;
  if (voterCount > podNames.length) missing.push('the members without a pod');
  return { answering, missing };
}
