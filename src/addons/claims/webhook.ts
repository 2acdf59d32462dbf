import { oneLine } from '../../text/plain.ts';
import { EVENT_TYPES } from '../../webhook/admission/events.ts';
import { deadlineFor, inTime, type Deadline } from '../../webhook/admission/deadline.ts';
import { faultOf, type GuardedCluster } from '../../webhook/admission/guard-source.ts';
import { allowed, denied } from '../../webhook/admission/response.ts';
import { OUR_FAILURE, PATHS, reviewHandler } from '../../webhook/admission/review-handler.ts';
import { ReviewRounds } from '../../webhook/admission/review-rounds.ts';
import type { Obstacle } from '../../decision/situation.ts';
import { isLabelledAsEtcd, looksLikeMember } from '../../pods/signs.ts';
import type { ClusterReader } from '../../cluster/guards/cluster-reader.ts';
import { orRefuse } from '../../cluster/guards/kubernetes-source.ts';
import type { AddOnContext } from '../../serve/add-on.ts';
import {
  reportVerdict,
  reportFailure,
  type ObjectRequest,
  type ObjectReporting,
} from '../../webhook/admission/object-reviews.ts';
import { metricDescriptions } from './metrics.ts';
import { claimIn, type ClaimRequest } from './claim-request.ts';
import { readClaim, type GuardedClaim } from './read-claim.ts';
import { decideClaim, type ClaimSituation, type ClaimDecision } from './table.ts';
import { toldOf } from './words.ts';
import { messageOf } from '../../text/error.ts';

/** `data-etcd-0`, as a StatefulSet names the claims of its pods. */
const NAMED_AS_ETCD = /\betcd\b.*-\d+$/;

/** Reviews of PersistentVolumeClaims that are to be deleted, by the EtcdGuards of a cluster. */
export function serveCluster(
  context: Pick<AddOnContext, 'reader' | 'recordEvent' | 'metrics' | 'log'>,
) {
  const reporting: ObjectReporting = {
    recordEvent: context.recordEvent,
    counter: context.metrics.add(metricDescriptions).claims,
    logVerdict: (fields) => context.log.info(fields, 'decided on a claim'),
    logFailure: (fields) => context.log.error(fields, 'could not judge a claim'),
  };
  const handle = reviewHandler<ClaimRequest>({
    read: claimIn,
    async judge({ asked, request, at }) {
      // Nothing to lose, whoever uses it.
      if (request.terminating || request.empty) return allowed(asked);
      const deadline = deadlineFor(at.timeoutMs, at.arrivedAtMs, () => performance.now());
      const verdict = await judge(request, context.reader, deadline);
      if (verdict === null) return allowed(asked);
      return reportVerdict(asked, described(request), verdict, reporting);
    },
    failed({ asked, request }, error, message) {
      reportFailure(described(request), error, reporting);
      const why = `etcd-guard has not checked whether ${request.name} holds data of etcd: ${message ?? OUR_FAILURE}`;
      // Databases beside etcd have claims as well, and are not to wait for the guard.
      return isLabelledAsEtcd(request.labels) || NAMED_AS_ETCD.test(request.name)
        ? denied(asked, { operation: 'delete', message: oneLine(why) })
        : allowed(asked, { warnings: [why] });
    },
    unreadable: (error) => reporting.logFailure({ err: new Error(error) }),
  });
  return { path: PATHS.claims, handle };
}

/** Reads ledger, claims and etcd in that order, until a verdict stands; null: it is no etcd's. */
async function judge(request: ClaimRequest, reader: ClusterReader, deadline: Deadline) {
  for (;;) {
    const reading = orRefuse(readClaim(request, reader, deadline.remainingMs()));
    const found = await inTime(deadline, reading, 'its pods were not read');
    if (found === null) return null;
    // Anew after each conflict: data must not go by a silence that may be over.
    const rounds = new ReviewRounds(deadline);
    const { clusters } = found;
    const first = await hear(situationOf(request, found), clusters[0], rounds);
    const obstacle = first.reserve ? await reserve(clusters[0], request, deadline) : null;
    if (obstacle === 'conflict') continue;
    const last = obstacle === null ? first : decideClaim({ ...first.judged.situation, obstacle });
    if (!('judged' in last)) throw new Error('nothing more can be found out');
    return { ...last, ...toldOf(last), clusters, eventType: EVENT_TYPES[last.reason] };
  }
}

function situationOf(
  request: ClaimRequest,
  { clusters, pods, lost }: GuardedClaim,
): ClaimSituation {
  const [cluster] = clusters;
  const noSignOfEtcd = !pods.some(looksLikeMember);
  return {
    nowMs: Date.now(),
    request,
    claim: { ...request, pods: pods.map(({ name }) => name), lost, noSignOfEtcd },
    guards: clusters.map(({ guard }) => guard),
    pods: cluster.pods,
    reservations: cluster.reservations,
    answers: null,
    proof: null,
    obstacle: faultOf(cluster),
  };
}

/** Does what the table asks for. */
async function hear(
  situation: ClaimSituation,
  cluster: GuardedCluster,
  rounds: ReviewRounds,
): Promise<ClaimDecision> {
  const decision = decideClaim(situation);
  if ('judged' in decision) return decision;
  const outOfTime: ClaimSituation = { ...situation, obstacle: { kind: 'OutOfTime' } };
  if (decision.kind === 'ask') {
    const answers = await rounds.ask(cluster);
    return hear(answers === null ? outOfTime : { ...situation, answers }, cluster, rounds);
  }
  const proof = await rounds.prove(cluster, decision.pods);
  return hear(proof === null ? outOfTime : { ...situation, proof }, cluster, rounds);
}

/** null: the entry stands. */
async function reserve(
  cluster: GuardedCluster,
  { user }: ClaimRequest,
  deadline: Deadline,
): Promise<Obstacle | 'conflict' | null> {
  const entry = { reason: 'NothingToLose', by: user.name, gracePeriodSeconds: null } as const;
  try {
    const writing = cluster.reserve({ ...entry, handOffTo: null });
    const held = await inTime(deadline, writing, 'it was not written');
    return held === 'conflict' ? held : null;
  } catch (error) {
    return { kind: 'LedgerUnavailable', cause: messageOf(error) };
  }
}

function described(request: ClaimRequest): ObjectRequest {
  const object = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', uid: request.claimUid };
  return { ...request, verb: 'Delete', object, logged: { claim: request.name } };
}
