import { deadlineFor, readMs, timeLeft } from '../../webhook/admission/deadline.ts';
import type { GuardedCluster } from '../../webhook/admission/guard-source.ts';
import { OUR_FAILURE, PATHS, reviewHandler } from '../../webhook/admission/review-handler.ts';
import { ReviewLoop, type ReviewKind } from '../../webhook/admission/review-loop.ts';
import { allowed } from '../../webhook/admission/response.ts';
import {
  reportVerdict,
  type ObjectVerdict,
  reportFailure,
  type ObjectRequest,
  type ObjectReporting,
} from '../../webhook/admission/object-reviews.ts';
import { judgeByCluster, judgeEarly, type ShrinkingVerdict } from './shrinking.ts';
import { viewOf, type ClusterView } from '../../decision/cluster-view.ts';
import { findNewerData, UNNAMED_CORRUPTION } from '../../decision/last-copy.ts';
import type { Answer, Evidence, PodFacts } from '../../decision/situation.ts';
import { names } from '../../decision/words/wording.ts';
import { unreadCluster, type ClusterReader } from '../../cluster/guards/cluster-reader.ts';
import { guardsIn } from '../../cluster/guards/guard-resource.ts';
import { orRefuse } from '../../cluster/guards/kubernetes-source.ts';
import { isNamespaceTerminating } from '../../cluster/guards/protection.ts';
import { selectingOf } from '../../cluster/guards/selecting-guards.ts';
import type { AddOnContext } from '../../serve/add-on.ts';
import { metricDescriptions } from './metrics.ts';
import {
  factsOf,
  shrinkIn,
  isTaken,
  type ShrinkRequest,
  type StatefulSetFacts,
} from './shrink-request.ts';
import { statefulSetsIn } from '../../cluster/api/resources.ts';
import { API_MS } from '../../cluster/api/api.ts';

/** A StatefulSet whose pods are guarded. */
interface GuardedStatefulSet {
  readonly facts: StatefulSetFacts;
  /** One for each guard that selects its pods. The pods are read only if there is exactly one guard. */
  readonly clusters: readonly [GuardedCluster, ...GuardedCluster[]];
}

/** Creates the webhook that reviews scale-downs and deletions of StatefulSets against the EtcdGuards. */
export function serveCluster(
  context: Pick<AddOnContext, 'reader' | 'recordEvent' | 'metrics' | 'log'>,
) {
  const { reader, log } = context;
  const reporting: ObjectReporting = {
    recordEvent: context.recordEvent,
    counter: context.metrics.add(metricDescriptions).shrinks,
    logVerdict: (fields) => log.info(fields, 'decided on a StatefulSet'),
    logFailure: (fields) => log.error(fields, 'could not judge a StatefulSet'),
  };
  const handle = reviewHandler<ShrinkRequest>({
    read: shrinkIn,
    async judge({ asked, request, at }) {
      const deadline = deadlineFor(at.timeoutMs, at.arrivedAtMs, () => performance.now());
      const read = () => {
        const timeoutMs = Math.min(readMs(at), deadline.remainingMs());
        return orRefuse(readStatefulSet(request, reader, timeLeft(timeoutMs, API_MS)));
      };
      const verdict = await new ReviewLoop(buildShrinkReview(request, read), deadline).run();
      if (verdict === null) return allowed(asked);
      return reportVerdict(asked, described(request), verdict, reporting);
    },
    // Fail open, as if the webhook were unreachable: the deletion of each pod is still reviewed.
    failed({ asked, request }, error, message) {
      reportFailure(described(request), error, reporting);
      const warning = `etcd-guard has not checked this change: ${message ?? OUR_FAILURE}`;
      return allowed(asked, { warnings: [warning] });
    },
    unreadable: (error) => reporting.logFailure({ err: new Error(error) }),
  });
  return { path: PATHS.statefulSets, handle };
}

/** True if there is no sign of etcd and the guard has never seen a quorum. It may exist only to inject files. */
function runsNoEtcd({ facts, clusters: [{ guard }] }: GuardedStatefulSet): boolean {
  return facts.noSignOfEtcd && guard.neverSeen === true;
}

/** Reads the StatefulSet and its guards from the API server, uncached. Returns null if no guard selects its pods. */
async function readStatefulSet(
  request: ShrinkRequest,
  reader: ClusterReader,
  left: () => number,
): Promise<GuardedStatefulSet | null> {
  const { namespace, name } = request;
  const { reads } = reader;
  const objects = await reads.list(guardsIn(namespace), {}, left());
  if (objects.length === 0) return null;
  const facts =
    request.facts ??
    (await reads.get(statefulSetsIn(namespace), name, left()).then((set) => set && factsOf(set)));
  // The StatefulSet does not exist, which the API server reports itself.
  if (facts === null) return null;
  const [only, ...others] = selectingOf(objects, facts);
  if (only === undefined || (await isNamespaceTerminating(reads, namespace, left()))) return null;
  if (others.length > 0) {
    return { facts, clusters: [unreadCluster(only), ...others.map(unreadCluster)] };
  }
  const { cluster } = await reader.resolve(only.object, left);
  return { facts, clusters: [cluster] };
}

type StatefulSetReading = GuardedStatefulSet | { readonly clusters: readonly [] };

/** Builds the review of one request. Its result is null if the StatefulSet runs no guarded etcd. */
function buildShrinkReview(
  request: ShrinkRequest,
  read: () => Promise<GuardedStatefulSet | null>,
): ReviewKind<StatefulSetReading, Evidence, ObjectVerdict | null> {
  return {
    dryRun: request.dryRun,
    read: async () => (await read()) ?? { clusters: [] },
    buildSituation: (_reading, evidence) => evidence,
    decide(evidence, reading) {
      if (!('facts' in reading) || runsNoEtcd(reading)) return { kind: 'conclude', result: null };
      const verdict = decideShrink(request, reading, evidence);
      if (verdict === null) return { kind: 'ask' };
      const { clusters } = reading;
      return { kind: 'conclude', result: { ...withLosses(verdict, request, reading), clusters } };
    },
  };
}

/** Returns the verdict, or null if etcd has to be asked first. */
function decideShrink(
  request: ShrinkRequest,
  { facts, clusters: [cluster] }: GuardedStatefulSet,
  evidence: Evidence,
): ShrinkingVerdict | null {
  const { obstacle } = evidence;
  const [guard = cluster.guard, ...others] = evidence.guards;
  const takesClaims = facts.takesClaims[request.operation];
  const shrinking = { ...request, guards: [guard, ...others] as const, takesClaims };
  const early = judgeEarly(shrinking);
  if (early !== null) return early;
  if (evidence.answers === null && obstacle === null) return null;
  const answers = evidence.answers ?? new Map<string, Answer>();
  const view = viewOf({ ...evidence, guard }, answers);
  // An etcd that never started has no member list. Its stopped pods are left to their own reviews.
  const pods = view.list === 'agreed' ? evidence.pods : running(evidence.pods, answers);
  const taken = pods.filter(({ name }) => isTaken(name, request, facts));
  return judgeByCluster(shrinking, {
    going: taken.map(({ name }) => name),
    view,
    fault: obstacle && (obstacle.kind === 'OutOfTime' ? 'time ran out' : obstacle.cause),
    isTransient: obstacle !== null && obstacle.kind !== 'Misconfigured',
    lastCopyRisk: takesClaims ? findLastCopyRisk(taken, view, answers) : undefined,
  });
}

function findLastCopyRisk(
  pods: readonly PodFacts[],
  view: ClusterView,
  answers: ReadonlyMap<string, Answer>,
) {
  const [newerData] = pods.flatMap(
    ({ name, recorded }) => findNewerData({ pods: [name], recorded }, view, answers) ?? [],
  );
  const ids = new Set(pods.flatMap(({ name }) => view.readingsOf(name)));
  const takesVoter = view.members.some(({ id, learner }) => !learner && ids.has(id));
  return newerData ?? (view.corruptUnnamed && takesVoter ? UNNAMED_CORRUPTION : undefined);
}

/** Adds a warning to an allow if removed pods lose their data because their claims are being deleted. */
function withLosses(
  verdict: ShrinkingVerdict,
  request: ShrinkRequest,
  { facts, clusters: [{ pods }] }: GuardedStatefulSet,
): ShrinkingVerdict {
  const losing = pods.filter(
    (pod) => pod.losing !== undefined && isTaken(pod.name, request, facts),
  );
  if (verdict.kind === 'deny' || losing.length === 0) return verdict;
  const who = names(losing.map(({ name }) => name));
  const warning = `The data of ${who} is lost with the pods, as its claims are being deleted: save a snapshot first (etcdctl snapshot save FILE).`;
  return { ...verdict, warnings: [...verdict.warnings, warning] };
}

function running(
  pods: readonly PodFacts[],
  answers: ReadonlyMap<string, Answer>,
): readonly PodFacts[] {
  return pods.filter(({ name, address }) => {
    const answer = answers.get(name);
    return address !== null && !(answer?.kind === 'silent' && answer.isStopped === true);
  });
}

function described(request: ShrinkRequest): ObjectRequest {
  const { operation, name, from, to, firstOrdinals, objectUid } = request;
  const change = firstOrdinals === undefined ? 'Scale-down' : 'Change of ordinals';
  return {
    ...request,
    verb: operation === 'scale' ? change : 'Delete',
    object: { apiVersion: 'apps/v1', kind: 'StatefulSet', uid: objectUid },
    logged: { operation, statefulSet: name, replicas: { from, to } },
    counted: { operation },
  };
}
