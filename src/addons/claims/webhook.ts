import { oneLine } from '../../text/plain.ts';
import { EVENT_TYPES } from '../../webhook/admission/events.ts';
import { deadlineFor, inTime, type Deadline } from '../../webhook/admission/deadline.ts';
import type { GuardedCluster } from '../../webhook/admission/guard-source.ts';
import { allowed, denied } from '../../webhook/admission/response.ts';
import { OUR_FAILURE, PATHS, reviewHandler } from '../../webhook/admission/review-handler.ts';
import { ReviewLoop, type ReviewKind } from '../../webhook/admission/review-loop.ts';
import type { Obstacle } from '../../decision/situation.ts';
import { isLabelledAsEtcd } from '../../pods/signs.ts';
import type { ClusterReader } from '../../cluster/guards/cluster-reader.ts';
import { orRefuse } from '../../cluster/guards/kubernetes-source.ts';
import type { AddOnContext } from '../../serve/add-on.ts';
import {
  reportVerdict,
  type ObjectVerdict,
  reportFailure,
  type ObjectRequest,
  type ObjectReporting,
} from '../../webhook/admission/object-reviews.ts';
import { metricDescriptions } from './metrics.ts';
import { claimIn, type ClaimRequest } from './claim-request.ts';
import { readClaim, type ClaimReading } from './read-claim.ts';
import { decideClaim, type ClaimSituation } from './table.ts';
import { toldOf } from './words.ts';
import { messageOf } from '../../text/error.ts';

/** Matches names like `data-etcd-0`, which a StatefulSet gives to the claims of its pods. */
const NAMED_AS_ETCD = /\betcd\b.*-\d+$/;

/** Creates the webhook that reviews deletions of PersistentVolumeClaims against the EtcdGuards. */
export function serveCluster(
  context: Pick<AddOnContext, 'reader' | 'recordEvent' | 'metrics' | 'log' | 'isRecordedVolume'>,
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
      // Such a claim has no data left to protect, whichever pod uses it.
      if (request.terminating || request.empty) return allowed(asked);
      const deadline = deadlineFor(at.timeoutMs, at.arrivedAtMs, () => performance.now());
      const verdict = await new ReviewLoop(
        buildClaimReview(request, context.reader, deadline),
        deadline,
      ).run();
      if (verdict === null) return allowed(asked);
      return reportVerdict(asked, described(request), verdict, reporting);
    },
    failed({ asked, request }, error, message) {
      reportFailure(described(request), error, reporting);
      const why = `etcd-guard has not checked whether ${request.name} holds data of etcd: ${message ?? OUR_FAILURE}`;
      // Deny only if the claim appears to be etcd's: a failure of the guard must not block other workloads' claims.
      const isKnown = context.isRecordedVolume(request.namespace, request.claimUid ?? '');
      return isKnown || isLabelledAsEtcd(request.labels) || NAMED_AS_ETCD.test(request.name)
        ? denied(asked, { operation: 'delete', message: oneLine(why) })
        : allowed(asked, { warnings: [why] });
    },
    unreadable: (error) => reporting.logFailure({ err: new Error(error) }),
  });
  return { path: PATHS.claims, handle };
}

/** Builds the review of one claim. Its result is null if the claim holds no data of a guarded etcd. */
function buildClaimReview(
  request: ClaimRequest,
  reader: ClusterReader,
  deadline: Deadline,
): ReviewKind<ClaimReading, ClaimSituation, ObjectVerdict | null> {
  return {
    dryRun: request.dryRun,
    // A member that timed out earlier may be back, and its data must not be deleted on outdated evidence.
    asksAllAfterReread: true,
    read() {
      const reading = orRefuse(readClaim(request, reader, deadline.remainingMs()));
      return inTime(deadline, reading, 'its pods were not read');
    },
    buildSituation: ({ facts }, evidence) => ({
      ...evidence,
      nowMs: Date.now(),
      request,
      claim: { ...request, ...facts },
    }),
    decide(situation, { clusters: [first, ...others] }) {
      if (first === undefined) return { kind: 'conclude', result: null };
      const decision = decideClaim(situation);
      if (!('judged' in decision)) return decision;
      const eventType = EVENT_TYPES[decision.reason];
      return {
        kind: 'conclude',
        result: { ...decision, ...toldOf(decision), clusters: [first, ...others], eventType },
        ...(decision.reserve && { persist: (cluster) => reserve(cluster, request, deadline) }),
      };
    },
  };
}

async function reserve(
  cluster: GuardedCluster,
  { user }: ClaimRequest,
  deadline: Deadline,
): Promise<'persisted' | 'conflict' | Obstacle> {
  const entry = { reason: 'NothingToLose', by: user.name, gracePeriodSeconds: null } as const;
  try {
    const writing = cluster.reserve({ ...entry, handOffTo: null });
    const reservation = await inTime(deadline, writing, 'it was not written');
    return reservation === 'conflict' ? reservation : 'persisted';
  } catch (error) {
    return { kind: 'LedgerUnavailable', cause: messageOf(error) };
  }
}

function described(request: ClaimRequest): ObjectRequest {
  const object = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', uid: request.claimUid };
  return { ...request, verb: 'Delete', object, logged: { claim: request.name } };
}
