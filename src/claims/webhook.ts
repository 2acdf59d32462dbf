import { toSingleLine } from '../text/sanitize.ts';
import { EVENT_TYPES } from '../webhook/admission/events.ts';
import { createDeadline, withDeadline, type Deadline } from '../webhook/admission/deadline.ts';
import { buildBusyResponse, isLate, isTransientFailure, mayBeCausedByQueue } from '../webhook/admission/busy.ts';
import { mustQueueDeletion, type GuardFilter } from '../webhook/admission/deletion-queue.ts';
import { BusyError } from '../webhook/admission/flow-control.ts';
import type { ReviewTiming } from '../webhook/admission/request.ts';
import type { GuardedCluster } from '../webhook/admission/guard-source.ts';
import { OperatorLookup } from '../webhook/admission/operator-lookup.ts';
import { allowed, denied } from '../webhook/admission/response.ts';
import {
  describeFailedReview,
  INTERNAL_ERROR_MESSAGE,
  PATHS,
  createReviewHandler,
} from '../webhook/admission/review-handler.ts';
import { ReviewLoop, type ReviewKind } from '../webhook/admission/review-loop.ts';
import type { Obstacle } from '../decision/situation.ts';
import type { ApiReader } from '../kubernetes/api/api.ts';
import { claimLooksLikeEtcd } from '../kubernetes/guards/fails-closed.ts';
import { wrapApiError } from '../kubernetes/guards/kubernetes-source.ts';
import type { AddOnContext } from '../serve/add-on.ts';
import {
  reportBusy,
  reportVerdict,
  type ObjectVerdict,
  reportFailure,
  type ObjectRequest,
  type ObjectReporter,
} from '../webhook/admission/object-reviews.ts';
import { metricDescriptions } from './metrics.ts';
import { parseClaimRequest, type ClaimRequest } from './claim-request.ts';
import { readClaim, type ClaimSnapshot } from './read-claim.ts';
import { decideClaim, type ClaimSituation } from './table.ts';
import { UnrecordedReviews } from './unrecorded-reviews.ts';
import { formatVerdict } from './messages.ts';
import { logIfUnexpected, type Logger } from '../telemetry/logger.ts';
import { ExpectedError, getSafeMessage } from '../text/error.ts';

type ClaimContext = Pick<
  AddOnContext,
  | 'reader'
  | 'checkOperator'
  | 'recordEvent'
  | 'recordIncident'
  | 'metrics'
  | 'log'
  | 'isRecordedVolume'
  | 'mode'
  | 'flowControl'
>;

/** The add-on's entry point. Creates the webhook that reviews deletions of PersistentVolumeClaims. */
export function serveKubernetes(context: ClaimContext) {
  const counter = context.metrics.add(metricDescriptions).claims;
  // The alert uses increase(), which would miss a series that starts at 1.
  context.metrics.onGuardAdded((guard) => counter.inc({ decision: 'allow', reason: 'BreakGlass', ...guard }, 0));
  const reporter: ObjectReporter = {
    mode: context.mode,
    metrics: context.metrics,
    recordEvent: context.recordEvent,
    recordIncident: context.recordIncident,
    counter,
    logVerdict: (fields) => context.log.info(fields, 'decided on a claim'),
    logFailure: (fields) => context.log.error(fields, 'could not judge a claim'),
  };
  const unrecordedReviews = new UnrecordedReviews(context.reader.api, context.flowControl);
  const handle = createReviewHandler<ClaimRequest>({
    parse: parseClaimRequest,
    async evaluate({ reviewId, request, timing }) {
      // A claim that is already being deleted or has no volume has no data left to protect, so its pods are not read.
      if (request.terminating || request.hasNoVolume) return allowed(reviewId);
      const verdict = await (isListedInGuardStatus(request, context)
        ? scheduleReview(request, timing, context)
        : unrecordedReviews.run((sharedApi) => runReview(request, timing, context, sharedApi)));
      if (verdict === null) return allowed(reviewId);
      return reportVerdict(reviewId, toObjectRequest(request), verdict, reporter);
    },
    onError({ reviewId, request }, error, message) {
      if (error instanceof BusyError) {
        reportBusy(toObjectRequest(request), reporter, context.log);
        return buildBusyResponse(reviewId, { ...request, operation: 'delete' }, context.mode);
      }
      const denial = `PersistentVolumeClaim ${request.name} may hold data of etcd. ${message ?? INTERNAL_ERROR_MESSAGE}`;
      const warning = `etcd-guard has not checked whether ${request.name} holds data of etcd: ${describeFailedReview(error)}`;
      // Deny only if the claim appears to be etcd's: a failure of etcd-guard must not block other workloads' claims.
      // The policy leaves each claim that looks like etcd's to this review, and a new replica may know no records yet.
      const isDenied = isListedInGuardStatus(request, context) || claimLooksLikeEtcd(request);
      reportFailure(toObjectRequest(request), error, reporter, isDenied ? denial : undefined);
      return isDenied
        ? denied(reviewId, { operation: 'delete', message: toSingleLine(denial), reason: 'InternalError' })
        : allowed(reviewId, { warnings: [warning] });
    },
    onMalformed: (error) => reporter.logFailure({ err: new ExpectedError(error) }),
  });
  return { path: PATHS.claims, handle, usesFlowControl: true } as const;
}

function isListedInGuardStatus({ namespace, claimUid }: ClaimRequest, context: ClaimContext): boolean {
  return context.isRecordedVolume(namespace, claimUid ?? '', () => true);
}

function scheduleReview(request: ClaimRequest, timing: ReviewTiming, context: ClaimContext) {
  const { flowControl, isRecordedVolume } = context;
  const isRecorded = (filter: GuardFilter): boolean =>
    isRecordedVolume(request.namespace, request.claimUid ?? '', filter);
  return mustQueueDeletion(request, isRecorded, Date.now())
    ? flowControl.runQueued({ queue: 'deletions' }, timing, (timingWithWait) =>
        runReview(request, timingWithWait, context),
      )
    : flowControl.runAtOnce(() => runReview(request, timing, context));
}

async function runReview(
  request: ClaimRequest,
  timing: ReviewTiming,
  context: ClaimContext,
  lookupApi: ApiReader = context.reader.api,
) {
  const deadline = createDeadline(timing.timeoutMs, timing.arrivedAtMs, () => performance.now());
  try {
    const verdict = await new ReviewLoop(buildClaimReview(request, context, lookupApi, deadline), deadline).run();
    if (verdict !== null && isLate(timing, deadline) && mayBeCausedByQueue(verdict)) throw new BusyError();
    return verdict;
  } catch (error) {
    throw isLate(timing, deadline) && isTransientFailure(error) ? new BusyError() : error;
  }
}

/** Builds the review of one claim. Its result is null if the claim holds no data of a guarded etcd. */
function buildClaimReview(
  request: ClaimRequest,
  { reader, checkOperator, log, mode }: Pick<AddOnContext, 'reader' | 'checkOperator' | 'log' | 'mode'>,
  lookupApi: ApiReader,
  deadline: Deadline,
): ReviewKind<ClaimSnapshot, ClaimSituation, ObjectVerdict | null> {
  const operatorLookup = new OperatorLookup(checkOperator, deadline, decideClaim);
  return {
    dryRun: request.dryRun,
    // A member that timed out earlier may be back, and its data must not be deleted based on outdated answers.
    queriesAllMembersAfterReread: true,
    read() {
      const pendingRead = wrapApiError(readClaim(request, { reader, lookupApi }, deadline.remainingMs()));
      return withDeadline(deadline, pendingRead, 'its pods were not read');
    },
    buildSituation: ({ facts }, evidence) => ({
      ...evidence,
      nowMs: Date.now(),
      request,
      claim: { ...request, ...facts },
      isAuditMode: mode === 'audit',
    }),
    prepare: (situation) => operatorLookup.addTo(situation, request),
    decide(situation, { clusters: [first, ...others] }) {
      if (first === undefined) return { kind: 'conclude', result: null };
      const decision = decideClaim(situation);
      // A result without `evaluation` is not a verdict yet, but the next step for the review loop to take.
      if (!('evaluation' in decision)) return decision;
      const eventType = EVENT_TYPES[decision.reason] ?? undefined;
      return {
        kind: 'conclude',
        result: {
          ...decision,
          ...formatVerdict(decision),
          clusters: [first, ...others],
          eventType,
        },
        ...(decision.reserve && { persist: (cluster) => reserveClaim(cluster, request, deadline, log) }),
      };
    },
  };
}

/** Writes the claim's reservation to the ledger. Returns an Obstacle if the write fails. */
async function reserveClaim(
  cluster: GuardedCluster,
  { user }: ClaimRequest,
  deadline: Deadline,
  log: Logger,
): Promise<'persisted' | 'conflict' | Obstacle> {
  const entry = { reason: 'NothingToLose', by: user.name, gracePeriodSeconds: null } as const;
  try {
    const pendingWrite = cluster.reserve({ ...entry, handOffTo: null });
    const reservation = await withDeadline(deadline, pendingWrite, 'it was not written');
    return reservation === 'conflict' ? reservation : 'persisted';
  } catch (error) {
    logIfUnexpected(log, error);
    return { kind: 'LedgerUnavailable', cause: getSafeMessage(error) };
  }
}

function toObjectRequest(request: ClaimRequest): ObjectRequest {
  const object = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', uid: request.claimUid } as const;
  return { ...request, verb: 'Delete', operation: 'Deletion', object, logFields: { claim: request.name } };
}
