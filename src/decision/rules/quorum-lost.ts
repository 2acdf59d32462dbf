import type { Case } from '../case.ts';
import { dataAtStake, refusal } from '../words/advice.ts';
import { silentOnes, cluster, names, numbers, pod, SAVE_FIRST } from '../words/wording.ts';
import { deny, type Rule, type Words } from './rule.ts';

export const rule: Rule = {
  id: 'quorum-lost',
  reason: 'QuorumLost',
  why: 'some voter answers, and all that answer name no leader',
  applies: ({ view }) => view?.leader.kind === 'leaderless',
  outcome: () => deny('QuorumLost'),
};

export const words: Words = {
  message: (c) => {
    const { answering, missing } = survivors(c);
    const answer = `${names(answering)} ${answering.length === 1 ? 'answers' : 'answer'}`;
    const look = `kubectl get pods -n ${c.situation.target.namespace}`;
    return refusal(c, {
      why: [
        `${cluster(c)} has no leader${missing.length === 0 ? ', although' : ': only'} ${answer}.`,
        `The last copy of the data may be in ${pod(c)}. ${dataAtStake(c)}`,
      ],
      next: [
        missing.length === 0
          ? ['retry once the election has ended']
          : [`bring back ${names(missing)}`, look],
        SAVE_FIRST,
      ],
      offersOverride: true,
      numbers: silentOnes(c) || numbers(c),
    });
  },
};

/**
 * Splits the pods into answering and missing ones. Also reports voters that the member lists
 * contain but that have no pod, because no election can succeed while most voters are missing.
 */
function survivors({ situation: { answers, pods } }: Case) {
  const all = pods.map(({ name }) => name);
  const answering = all.filter((name) => answers?.get(name)?.kind === 'status');
  const missing = all.filter((name) => !answering.includes(name));
  const voting = [...(answers?.values() ?? [])].flatMap((answer) =>
    answer.kind === 'status' ? (answer.list ?? []).filter(({ learner }) => !learner) : [],
  );
  const voters = new Set(voting.map(({ id }) => id)).size;
  if (voters > all.length) missing.push('the members without a pod');
  return { answering, missing };
}
