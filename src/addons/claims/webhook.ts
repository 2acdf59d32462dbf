import {
  ANNOUNCED,
  shownUser,
  type RecordEvent,
  type Announcement,
} from '../../webhook/admission/announce.ts';
import { deadlineFor, inTime, type Deadline } from '../../webhook/admission/deadline.ts';
import { faultOf, referenceTo, type GuardedCluster } from '../../webhook/admission/guard-source.ts';
import {
  allowed,
  denied,
  type ReviewAnswer,
  type ReviewId,
} from '../../webhook/admission/response.ts';
import { OUR_FAILURE, PATHS, reviewHandler } from '../../webhook/admission/review-handler.ts';
import { ReviewRounds } from '../../webhook/admission/review-rounds.ts';
import type { Obstacle } from '../../decision/situation.ts';
import { isLabelledAsEtcd } from '../../pods/signs.ts';
import type { ClusterReader } from '../../cluster/guards/cluster-reader.ts';
import { orRefuse } from '../../cluster/guards/kubernetes-source.ts';
import type { Logger } from '../../telemetry/logger.ts';
import { labelsOf, type Metrics, type MetricsOf } from '../../telemetry/metrics.ts';
import { CLAIM_METRICS } from './metrics.ts';
import { claimIn, type ClaimRequest } from './claim-request.ts';
import { readClaim, type GuardedClaim } from './read-claim.ts';
import { decideClaim, type ClaimOutcome, type ClaimSituation, type JudgedClaim } from './table.ts';
import { toldOf, type Told } from './words.ts';

/** What judging claims needs from outside. */
export interface ClaimsContext {
  readonly reader: Pick<ClusterReader, 'reads' | 'look' | 'cluster'>;
  readonly announce: RecordEvent;
  readonly metrics: Pick<Metrics, 'add'>;
  readonly log: Logger;
}

interface Telling extends ClaimsContext {
  readonly reviews: MetricsOf<typeof CLAIM_METRICS>['claims'];
}

interface Verdict extends ClaimOutcome, Told {
  readonly clusters: GuardedClaim['clusters'];
}

/** Reviews of PersistentVolumeClaims that are to be deleted, by the EtcdGuards of a cluster. */
export function serveCluster(context: ClaimsContext) {
  const telling = { ...context, reviews: context.metrics.add(CLAIM_METRICS).claims };
  const handle = reviewHandler<ClaimRequest>({
    read: claimIn,
    async judge({ asked, request, at }) {
      // Nothing to lose, whoever uses it.
      if (request.terminating || request.empty) return allowed(asked);
      const deadline = deadlineFor(at.timeoutMs, at.arrivedAtMs, () => performance.now());
      const verdict = await judge(request, context.reader, deadline);
      if (verdict === null) return allowed(asked);
      tell(request, verdict, telling);
      return respond(asked, verdict);
    },
    failed({ asked, request }, error, message) {
      tellFailure(request, error, telling);
      const why = `etcd-guard has not checked whether ${request.name} holds data of etcd: ${message ?? OUR_FAILURE}`;
      // Databases beside etcd have claims as well, and are not to wait for the guard.
      return isLabelledAsEtcd(request.labels)
        ? denied(asked, { operation: 'delete', message: why })
        : allowed(asked, { warnings: [why] });
    },
    unreadable: (error) => context.log.error({ err: new Error(error) }, 'could not judge a claim'),
  });
  return { path: PATHS.claims, handle };
}

/** Reads ledger, claims and etcd in that order, until a verdict stands; null: it is no etcd's. */
async function judge(
  request: ClaimRequest,
  reader: ClaimsContext['reader'],
  deadline: Deadline,
): Promise<Verdict | null> {
  const rounds = new ReviewRounds(deadline);
  for (;;) {
    const reading = orRefuse(readClaim(request, reader, deadline.remainingMs()));
    const found = await inTime(deadline, reading, 'its pods were not read');
    if (found === null) return null;
    const { outcome, judged } = await hear(situationOf(request, found), found.clusters[0], rounds);
    const secured = outcome.reserve ? await reserve(found.clusters[0], request, deadline) : null;
    if (secured === 'conflict') continue;
    const { clusters } = found;
    if (secured === null) return { ...outcome, ...toldOf(outcome, judged), clusters };
    const refused = decideClaim({ ...judged.situation, obstacle: secured });
    if (!('judged' in refused)) throw new Error('nothing more can be found out');
    return { ...refused, ...toldOf(refused, refused.judged), clusters };
  }
}

function situationOf(
  request: ClaimRequest,
  { clusters, pods, lost }: GuardedClaim,
): ClaimSituation {
  const [cluster] = clusters;
  return {
    nowMs: Date.now(),
    request,
    claim: { ...request, pods, lost },
    guards: clusters.map(({ guard }) => guard),
    pods: cluster.pods,
    reservations: cluster.reservations,
    answers: null,
    proof: null,
    obstacle: faultOf(cluster),
  };
}

interface Heard {
  readonly outcome: ClaimOutcome;
  readonly judged: JudgedClaim;
}

/** Does what the table asks for. */
async function hear(
  situation: ClaimSituation,
  cluster: GuardedCluster,
  rounds: ReviewRounds,
): Promise<Heard> {
  const decision = decideClaim(situation);
  if ('judged' in decision) return { outcome: decision, judged: decision.judged };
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
    const cause = error instanceof Error ? error.message : 'it was not written';
    return { kind: 'LedgerUnavailable', cause };
  }
}

function respond(
  asked: ReviewId,
  { kind, reason, message, warnings, clusters }: Verdict,
): ReviewAnswer {
  const [{ guard }] = clusters;
  const audit = { decision: kind, reason, guard: `${guard.namespace}/${guard.name}` };
  return kind === 'allow'
    ? allowed(asked, { warnings, audit })
    : denied(asked, { operation: 'delete', message, audit });
}

function tell(request: ClaimRequest, verdict: Verdict, { reviews, log, announce }: Telling): void {
  const { kind: decision, reason, message, clusters } = verdict;
  const [{ guard }] = clusters;
  const called = `${guard.namespace}/${guard.name}`;
  log.info(
    { ...described(request), guard: called, decision, reason, message },
    'decided on a claim',
  );
  if (request.dryRun) return;
  const isTold = decision === 'deny' || ANNOUNCED[reason] !== undefined;
  if (isTold) announce(announcementOf(request, verdict));
  reviews.inc({ decision, reason, ...labelsOf(guard) });
}

function tellFailure(request: ClaimRequest, error: unknown, { reviews, log }: Telling): void {
  log.error({ ...described(request), err: error }, 'could not judge a claim');
  if (request.dryRun) return;
  reviews.inc({ decision: 'error', reason: 'InternalError', ...labelsOf(null) });
}

function described({ uid, namespace, name, user, dryRun }: ClaimRequest) {
  return { requestId: uid, namespace, claim: name, user: user.name, ...(dryRun && { dryRun }) };
}

/** What there is to tell, on the claim and its EtcdGuards. */
function announcementOf(
  { namespace, name, claimUid, user }: ClaimRequest,
  { kind, reason, message, clusters }: Verdict,
): Announcement {
  const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace, name, uid: claimUid };
  const isRefused = kind === 'deny';
  return {
    about: [claim, ...clusters.map(referenceTo)],
    type: ANNOUNCED[reason] ?? 'Warning',
    reason,
    action: isRefused ? 'Refused' : 'Allowed',
    message: `Delete of PersistentVolumeClaim ${name} by ${shownUser(user.name)} ${isRefused ? 'refused' : 'allowed'}: ${message}`,
  };
}
