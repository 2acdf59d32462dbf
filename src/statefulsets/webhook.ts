import { isInForce } from '../decision/etcd-access.ts';
import {
  createDeadline,
  getReadTimeoutMs,
  createTimeBudget,
  sleep,
  type Deadline,
} from '../webhook/admission/deadline.ts';
import type { GuardedCluster } from '../webhook/admission/guard-source.ts';
import { describeFailedReview, PATHS, createReviewHandler } from '../webhook/admission/review-handler.ts';
import { ReviewLoop, type ReviewKind } from '../webhook/admission/review-loop.ts';
import { allowed } from '../webhook/admission/response.ts';
import {
  reportVerdict,
  type ObjectVerdict,
  reportFailure,
  type ObjectRequest,
  type ObjectReporter,
} from '../webhook/admission/object-reviews.ts';
import { decideWithEtcd, decideWithoutEtcd, type ShrinkVerdict } from './decide-shrink.ts';
import type { DataLoss } from './shrink.ts';
import { buildClusterView, hasQuorum, type ClusterView } from '../decision/cluster-view.ts';
import { getClusterView } from '../decision/decide.ts';
import { findNewerData, CORRUPT_ALARM_WITHOUT_MEMBER } from '../decision/last-copy.ts';
import type { Answer, Evidence, PodFacts } from '../decision/situation.ts';
import { findDeletedOwnerAdvice, type DeletionProtector } from '../decision/messages/deletion-protection.ts';
import { formatNames } from '../decision/messages/format.ts';
import { findLostNodeRepair } from '../decision/messages/lost-node-repair.ts';
import { findOutOfReachAdvice } from '../decision/messages/out-of-reach.ts';
import { formatRepairLink } from '../decision/messages/repair-page.ts';
import { readExactDataRetention } from '../kubernetes/members/data-loss.ts';
import type { LivePod } from '../kubernetes/members/live-pod.ts';
import { buildEmptyCluster, type ClusterReader, type ClusterSnapshot } from '../kubernetes/guards/cluster-reader.ts';
import { listReviewedClaims, toDeletionProtector } from '../kubernetes/guards/deletion-protection.ts';
import { guardsIn } from '../kubernetes/guards/guard-resource.ts';
import { wrapApiError } from '../kubernetes/guards/kubernetes-source.ts';
import { isNamespaceTerminating } from '../kubernetes/guards/protection.ts';
import { findSelectingGuards } from '../kubernetes/guards/selecting-guards.ts';
import { hasNothingEverRun } from '../pods/never-started.ts';
import { isFinished } from '../pods/pod.ts';
import type { AddOnContext } from '../serve/add-on.ts';
import { metricDescriptions } from './metrics.ts';
import { haveEnded, seemRemoved } from './removed-members.ts';
import {
  getStatefulSetFacts,
  parseShrinkRequests,
  isPodRemoved,
  type ShrinkRequest,
  type StatefulSetFacts,
} from './shrink-request.ts';
import { claimsIn, statefulSetsIn } from '../kubernetes/api/resources.ts';
import {
  API_TIMEOUT_MS,
  ApiError,
  isTransient,
  orApiError,
  type ApiReader,
  type KubernetesObject,
} from '../kubernetes/api/api.ts';
import { ExpectedError } from '../text/error.ts';

/** A StatefulSet whose pods are guarded. */
interface GuardedStatefulSet {
  readonly facts: StatefulSetFacts;
  /** One cluster for each guard that selects the pods. If there are several guards, the pods are not read. */
  readonly clusters: readonly [GuardedCluster, ...GuardedCluster[]];
  /** The names of the pods that the request would remove. Null if the pods were not read. */
  readonly removedPods: ReadonlySet<string> | null;
  /** True if claims would be deleted with the pods or the StatefulSet. */
  readonly deletesClaims: boolean;
  readonly areClaimsUnread?: true;
  readonly protectedBy?: DeletionProtector | undefined;
  readonly dataLoss?: DataLoss;
}

/**
 * Creates the webhook that reviews shrinks: changes of a StatefulSet that may remove several pods at once, such as a
 * scale-down, a deletion or a `Recreate` update.
 */
export function serveKubernetes(
  context: Pick<AddOnContext, 'reader' | 'recordEvent' | 'recordIncident' | 'metrics' | 'log' | 'mode'>,
) {
  const { reader, log } = context;
  const isAuditMode = context.mode === 'audit';
  const reporter: ObjectReporter = {
    mode: context.mode,
    metrics: context.metrics,
    recordEvent: context.recordEvent,
    recordIncident: context.recordIncident,
    counter: context.metrics.add(metricDescriptions).shrinks,
    logVerdict: (fields) => log.info(fields, 'decided on a StatefulSet'),
    logFailure: (fields) => log.error(fields, 'could not judge a StatefulSet'),
  };
  const handle = createReviewHandler<readonly [ShrinkRequest, ...ShrinkRequest[]]>({
    parse: parseShrinkRequests,
    async evaluate({ reviewId, request: requests, timing }) {
      const deadline = createDeadline(timing.timeoutMs, timing.arrivedAtMs, () => performance.now());
      const review = async (request: ShrinkRequest) => {
        const read = () => {
          const timeoutMs = Math.min(getReadTimeoutMs(timing), deadline.remainingMs());
          return wrapApiError(readStatefulSet(request, reader, createTimeBudget(timeoutMs, API_TIMEOUT_MS)));
        };
        const verdict = await new ReviewLoop(
          buildShrinkReview({ ...request, isAuditMode }, read, deadline),
          deadline,
        ).run();
        return verdict === null ? [] : [{ request, verdict }];
      };
      const results = (await Promise.all(requests.map(review))).flat();
      const denial = results.find(({ verdict }) => verdict.kind === 'deny');
      const result = denial ?? results[0];
      if (result === undefined) return allowed(reviewId);
      const warnings = (denial ? [denial] : results).flatMap(({ verdict }) => verdict.warnings);
      const verdict = { ...result.verdict, warnings };
      return reportVerdict(reviewId, toObjectRequest(result.request), verdict, reporter);
    },
    // Fail open, as if the webhook were unreachable: the deletion of each pod is still reviewed.
    onError({ reviewId, request: [request] }, error) {
      reportFailure(toObjectRequest(request), error, reporter);
      const warning = `etcd-guard has not checked this change: ${describeFailedReview(error)}`;
      return allowed(reviewId, { warnings: [warning] });
    },
    onMalformed: (error) => reporter.logFailure({ err: new ExpectedError(error) }),
  });
  return { path: PATHS.statefulSets, handle };
}

/**
 * True if the StatefulSet shows no sign of etcd and its EtcdGuard has never seen a quorum. Such a guard might exist
 * only to inject files into the pods.
 */
function runsNoEtcd({ facts, clusters: [{ guard }] }: GuardedStatefulSet): boolean {
  return facts.noSignOfEtcd && !isInForce(guard);
}

/** Reads the StatefulSet and its guards from the API server, uncached. Returns null if no guard selects its pods. */
async function readStatefulSet(
  request: ShrinkRequest,
  reader: ClusterReader,
  remainingMs: () => number,
): Promise<GuardedStatefulSet | null> {
  const { namespace, name } = request;
  const { api } = reader;
  const guardObjects = await api.list(guardsIn(namespace), {}, remainingMs());
  if (guardObjects.length === 0) return null;
  const facts =
    request.facts ??
    (await api.get(statefulSetsIn(namespace), name, remainingMs()).then((set) => set && getStatefulSetFacts(set)));
  // The StatefulSet does not exist, which the API server reports itself.
  if (facts === null) return null;
  const [first, ...others] = findSelectingGuards(guardObjects, facts);
  if (first === undefined || (await isNamespaceTerminating(api, namespace, remainingMs()))) return null;
  if (others.length > 0) {
    const clusters = [buildEmptyCluster(first), ...others.map(buildEmptyCluster)] as const;
    return {
      facts,
      clusters,
      removedPods: null,
      deletesClaims: facts.deletesClaims[request.operation],
    };
  }
  const [{ cluster, snapshot }, claims] = await Promise.all([
    reader.resolve(first.object, remainingMs),
    readDeletesClaims(request, facts, api, remainingMs()),
  ]);
  return {
    facts,
    clusters: [cluster],
    ...claims,
    protectedBy: claims.deletesClaims ? findProtector(guardObjects, request, facts) : undefined,
    ...(await readRemovedPods(snapshot, request, facts, remainingMs)),
  };
}

/** Returns the guard whose deletion protection keeps a claim of the pods that the request removes, if any does. */
function findProtector(
  guards: readonly KubernetesObject[],
  request: ShrinkRequest,
  facts: StatefulSetFacts,
): DeletionProtector | undefined {
  const protector = guards.find((guard) =>
    listReviewedClaims(guard).some(({ pod }) => isPodRemoved({ name: pod, labels: {} }, request, facts)),
  );
  return protector && toDeletionProtector(protector);
}

/**
 * Reads if the request deletes claims. The controller writes the retention policy only to claims that have a pod, so
 * without replicas their owners tell, not the policy: it may have changed since, or the claims may be gone.
 */
async function readDeletesClaims(
  { operation, from, namespace, objectUid }: ShrinkRequest,
  facts: StatefulSetFacts,
  api: ApiReader,
  timeoutMs: number,
): Promise<Pick<GuardedStatefulSet, 'deletesClaims' | 'areClaimsUnread'>> {
  const byPolicy = { deletesClaims: facts.deletesClaims[operation] };
  if (operation !== 'delete' || from > 0) return byPolicy;
  const filter = ({ metadata }: KubernetesObject): boolean =>
    metadata.deletionTimestamp === undefined && (metadata.ownerReferences ?? []).some(({ uid }) => uid === objectUid);
  const claims = await orApiError(api.list(claimsIn(namespace), { filter, metadataOnly: true }, timeoutMs));
  if (!(claims instanceof ApiError)) return { deletesClaims: claims.length > 0 };
  // No later review would keep the claims: once the StatefulSet is gone, its etcd counts as shut down.
  return isTransient(claims) ? { deletesClaims: true, areClaimsUnread: true } : byPolicy;
}

/** Finds the pods that the request would remove, and what happens to their data. */
async function readRemovedPods(
  snapshot: ClusterSnapshot | null,
  request: ShrinkRequest,
  facts: StatefulSetFacts,
  remainingMs: () => number,
): Promise<Pick<GuardedStatefulSet, 'removedPods' | 'dataLoss'>> {
  if (snapshot === null) return { removedPods: null };
  const { livePods, dataAtRiskByPod, guard, api } = snapshot;
  const removed = livePods.filter((pod) => isPodRemoved(pod, request, facts));
  const losses = await Promise.all(
    removed.map(async (pod) => {
      const data = await readExactDataRetention({ pod, spec: guard.spec }, api, remainingMs);
      if (data.kind === 'retained') return [];
      const isKept = dataAtRiskByPod.get(pod.name)?.isKeptFromCollector === true;
      return [{ pod: pod.name, data, isCertain: data.kind === 'lost' && mayHoldData(pod) && !isKept }];
    }),
  );
  const first = losses.flat().find(({ isCertain }) => isCertain) ?? losses.flat()[0];
  // Claims that are being deleted get a warning of their own.
  const lostCount = losses.flat().filter(({ data }) => data.kind === 'lost' && !data.viaClaimDeletion).length;
  return {
    removedPods: new Set(removed.map(({ name }) => name)),
    ...(first !== undefined && { dataLoss: { ...first, isTotal: lostCount === livePods.length } }),
  };
}

/** False if nothing has run in the pod, or if it has ended, after which the kubelet removes its emptyDirs. */
function mayHoldData(pod: LivePod): boolean {
  return !pod.neverScheduled && !isFinished(pod) && !hasNothingEverRun(pod.object ?? {});
}

/** The result of reading a StatefulSet. `clusters` is empty if no guard applies to it. */
type StatefulSetSnapshot = GuardedStatefulSet | { readonly clusters: readonly [] };

/** Builds the review of one request. Its result is null if the StatefulSet runs no guarded etcd. */
function buildShrinkReview(
  request: ShrinkRequest,
  read: () => Promise<GuardedStatefulSet | null>,
  deadline: Deadline,
): ReviewKind<StatefulSetSnapshot, Evidence, ObjectVerdict | null> {
  return {
    dryRun: request.dryRun,
    queriesAllMembersAfterReread: true,
    read: async () => (await read()) ?? { clusters: [] },
    buildSituation: (_snapshot, evidence) => evidence,
    decide(evidence, snapshot) {
      if (!('facts' in snapshot) || runsNoEtcd(snapshot)) return { kind: 'conclude', result: null };
      if (request.operation === 'recreate' && snapshot.removedPods?.size === 0)
        return { kind: 'conclude', result: null };
      const verdict = decideShrink(request, snapshot, evidence);
      if (verdict === null) return { kind: 'ask' };
      if (verdict.kind === 'deny' && request.operation === 'scale' && mayAwaitElection(snapshot, evidence, deadline))
        return { kind: 'custom', run: () => sleep(ELECTION_POLL_MS).then(() => 'reread' as const) };
      const { clusters } = snapshot;
      return {
        kind: 'conclude',
        result: { ...addDataLossWarning(verdict, snapshot), clusters },
      };
    },
  };
}

const ELECTION_POLL_MS = 500;

/**
 * True if no leader is confirmed, another round may show one, and there is time for two more rounds. A chart's hook may
 * have just removed the leader, or the only member that is left may have been too slow to answer.
 */
function mayAwaitElection({ removedPods }: GuardedStatefulSet, evidence: Evidence, deadline: Deadline): boolean {
  const { answers, obstacle } = evidence;
  const view = getClusterView(evidence);
  if (view === null || answers === null || hasQuorum(view) || obstacle !== null) return false;
  const hasTimeout = [...answers.values()].some((answer) => answer.kind === 'silent' && answer.timedOut);
  const isSurvivorSlow = hasTimeout && haveEnded(removedPods, answers);
  const hasTime = deadline.remainingMs() > ELECTION_POLL_MS + 2 * deadline.memberTimeoutMs;
  return (view.fromMetrics !== undefined || isSurvivorSlow) && hasTime;
}

/** Returns the verdict, or null if etcd's members have to be queried first. */
function decideShrink(
  request: ShrinkRequest,
  statefulSet: GuardedStatefulSet,
  evidence: Evidence,
): ShrinkVerdict | null {
  const { clusters, removedPods: removedNames, facts: _facts, deletesClaims, ...effects } = statefulSet;
  const { obstacle } = evidence;
  const [guard = clusters[0].guard, ...others] = evidence.guards;
  const voterAdvice = findOutOfReachAdvice(evidence) ?? findDeletedOwnerAdvice(evidence);
  const guards = [guard, ...others] as const;
  const shrink = { ...request, ...effects, guards, deletesClaims, voterAdvice };
  const earlyVerdict = decideWithoutEtcd(shrink);
  if (earlyVerdict !== null) return earlyVerdict;
  if (evidence.answers === null && obstacle === null) return null;
  const answers = evidence.answers ?? new Map<string, Answer>();
  const view = buildClusterView({ ...evidence, guard }, answers);
  // If the members don't agree on a member list, etcd may never have started. In that case, ignore the stopped pods.
  // The deletion of each pod is still reviewed separately.
  const pods = view.memberListState === 'agreed' ? evidence.pods : getRunningPods(evidence.pods, answers);
  const removedPods = pods.filter(({ name }) => removedNames?.has(name));
  return decideWithEtcd(shrink, {
    removedPods: removedPods.map(({ name }) => name),
    view,
    ...describeObstacle(obstacle),
    areInSeveralClusters:
      view.memberListState === 'conflicting' &&
      removedPods.every(({ name, terminating }) => terminating || answers.get(name)?.kind === 'status'),
    seemRemoved: seemRemoved(removedNames, answers),
    hasUnreadClaim: evidence.pods.some(({ isClaimUnread }) => isClaimUnread),
    lostNodeRepair: findLostNodeRepair(evidence, view),
    lastCopyRisk: deletesClaims ? findLastCopyRisk(removedPods, view, answers) : undefined,
  });
}

/** Returns why the review can't gather more information (`failure`), and whether a retry might help. */
function describeObstacle(obstacle: Evidence['obstacle']) {
  if (obstacle === null) return { failure: null };
  const failure = obstacle.kind === 'OutOfTime' ? 'time ran out' : obstacle.cause;
  return { failure, isTransient: obstacle.kind !== 'Misconfigured' };
}

/** Returns why these pods' claims may hold the last good copy of etcd's data, or undefined if nothing suggests that. */
function findLastCopyRisk(pods: readonly PodFacts[], view: ClusterView, answers: ReadonlyMap<string, Answer>) {
  const [newerData] = pods.flatMap(
    ({ name, dataRecord }) => findNewerData({ pods: [name], dataRecord }, view, answers) ?? [],
  );
  const ids = new Set(pods.flatMap(({ name }) => view.candidateMemberIds(name)));
  const removesVoter = view.members.some(({ id, learner }) => !learner && ids.has(id));
  return newerData ?? (view.hasCorruptAlarmWithoutMember && removesVoter ? CORRUPT_ALARM_WITHOUT_MEMBER : undefined);
}

/** Adds a warning if the request is allowed and removes pods whose claims are being deleted. */
function addDataLossWarning(
  verdict: ShrinkVerdict,
  { removedPods, clusters: [{ pods }] }: GuardedStatefulSet,
): ShrinkVerdict {
  const podsLosingData = pods.filter((pod) => pod.dataAtRisk !== undefined && removedPods?.has(pod.name));
  if (verdict.kind === 'deny' || podsLosingData.length === 0) return verdict;
  const podNames = formatNames(podsLosingData.map(({ name }) => name));
  const warning = podsLosingData.every(({ isClaimUnread }) => isClaimUnread)
    ? `etcd-guard could not read the PVCs of ${podNames}, and has not checked that their data outlives the pods.`
    : `The data of ${podNames} is lost with the pods, as its PVCs are being deleted: save a snapshot first (${formatRepairLink('save-a-snapshot')}).`;
  return { ...verdict, warnings: [...verdict.warnings, warning] };
}

function getRunningPods(pods: readonly PodFacts[], answers: ReadonlyMap<string, Answer>): readonly PodFacts[] {
  return pods.filter(({ name, address }) => {
    const answer = answers.get(name);
    return address !== null && !(answer?.kind === 'silent' && answer.isStopped === true);
  });
}

function toObjectRequest(request: ShrinkRequest): ObjectRequest {
  const { operation, name, from, to, firstOrdinals, objectUid } = request;
  const change = firstOrdinals === undefined ? 'Scale-down' : 'Change of ordinals';
  return {
    ...request,
    verb: { scale: change, delete: 'Delete', recreate: 'Recreation of the pods' }[operation],
    operation: operation === 'delete' ? 'Deletion' : 'Update',
    object: { apiVersion: 'apps/v1', kind: 'StatefulSet', uid: objectUid },
    logFields: { operation, statefulSet: name, replicas: { from, to } },
    metricLabels: { operation },
  };
}
