import { decide } from '../../src/decision/decide.ts';
import type { MemberId } from '../../src/decision/member-id.ts';
import { NO_CLUSTER_ID, type Situation, type StatusAnswer } from '../../src/decision/situation.ts';
import type { MemberMetrics } from '../../src/decision/metrics/member-metrics.ts';
import type { MetricsHints } from '../../src/etcd/types.ts';
import { BY_METRICS } from '../fakes/access.ts';
import { buildCluster, getId, Words } from './described-cluster.ts';
import type { Description } from './dsl.ts';
import { reviewByMetrics, UNHEALTHY, type ReadPod } from './metrics-review.ts';
import { report } from './play.ts';

/** Like `play`, for a description with the word `metrics`. The real `askByMetrics` reads the members' metrics. */
export async function playByMetrics(description: Description): Promise<string> {
  const words = new Words(description);
  const cluster = buildCluster(description);
  const answers = cluster.answers(cluster.leader);
  const pods = [...answers.keys()];
  const answeringIds = [...answers.values()].flatMap((answer) => (answer.kind === 'status' ? answer.id : []));
  const readPod: ReadPod = (pod, round) => {
    const answer = answers.get(pod);
    if (answer === undefined) throw new Error(`there is no pod ${pod}`);
    if (answer.kind !== 'status') {
      const kind = answer.kind === 'error' ? 'error' : 'unreachable';
      return { ok: false, failure: { kind, cause: answer.cause, connection: 'lost' } };
    }
    const isHealthy = answer.leader !== null && !words.isListed('unhealthy', pod) && !words.isListed('unhealthy', '*');
    if (round === 'readIfHealthy' && !isHealthy) return UNHEALTHY;
    return { ok: true, value: toMetrics(words, pod, answer, answeringIds) };
  };
  const getRecordedId = (pod: string) => getId(words.getValue('formerly', pod) ?? pod);
  const hints: Omit<MetricsHints, 'pods'> = {
    lastPods: new Map(pods.flatMap((pod) => (words.isListed('unnamed', pod) ? [] : [[getRecordedId(pod), pod]]))),
    readSize: async () => Math.max(pods.length, Number(words.text('replicas'))),
  };
  const start = toSituation(words, cluster.situation);
  const { steps, ...review } = await reviewByMetrics(start, readPod, hints, words.names('skipped'));
  const cause = words.text('ledger');
  if (cause === null) return report(description, review, steps);
  const situation = { ...review.situation, obstacle: { kind: 'LedgerUnavailable', cause } } as const;
  const verdict = decide(situation);
  if (verdict.kind !== 'allow' && verdict.kind !== 'deny') throw new Error(`no verdict but ${verdict.kind}`);
  return report(description, { situation, verdict }, [...steps, 'could not reserve']);
}

/** Returns the situation with the guard that auto-protect creates without credentials. */
function toSituation(words: Words, situation: Situation): Situation {
  return {
    ...situation,
    guards: situation.guards.map((guard) => ({
      ...guard,
      policy: { ...guard.policy, unknown: words.choice('unknown', ['AllowUntilSeen', 'Deny', 'Allow']) },
      access: BY_METRICS,
      lacksSecrets: true,
    })),
    pods: situation.pods.map(({ dataRecord, ...pod }) => ({
      ...pod,
      ...(dataRecord && { dataRecord: { ...dataRecord, clusterId: NO_CLUSTER_ID } }),
    })),
  };
}

function toMetrics(words: Words, pod: string, answer: StatusAnswer, answeringIds: readonly MemberId[]): MemberMetrics {
  const { id, leader, raftIndex, appliedIndex } = answer;
  const list = answer.memberList ?? [];
  const listIds = (key: string) => words.names(key).map(getId);
  const isConnected = (peer: MemberId) =>
    listIds('connected').includes(peer) || (answeringIds.includes(peer) && !listIds('disconnected').includes(peer));
  const peers = list.flatMap((member) => (member.id === id ? [] : member.id));
  const cutPeers = listIds('disconnected').includes(id)
    ? peers
    : (words.getValue('cut', pod)?.split('+').map(getId) ?? []);
  const connectedPeers = peers.filter((peer) => isConnected(peer) && !cutPeers.includes(peer));
  const hasList = words.choice('metrics', ['exact', 'estimated']) === 'exact';
  return {
    id,
    isLeader: leader === id,
    hasLeader: leader !== null,
    isLearner: list.some((member) => member.id === id && member.learner),
    raftIndex,
    appliedIndex,
    members: hasList ? list.map((member) => member.id) : null,
    connectedPeers,
    disconnectedPeers: [...peers.filter((peer) => !connectedPeers.includes(peer)), ...listIds('removed')],
  };
}
