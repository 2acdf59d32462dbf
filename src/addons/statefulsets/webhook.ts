import { deadlineFor, readMs, timeLeft, type Deadline } from '../../webhook/admission/deadline.ts';
import { currentView } from '../../webhook/admission/expected-voters.ts';
import type { GuardedCluster } from '../../webhook/admission/guard-source.ts';
import { OUR_FAILURE, PATHS, reviewHandler } from '../../webhook/admission/review-handler.ts';
import { ReviewRounds } from '../../webhook/admission/review-rounds.ts';
import { allowed } from '../../webhook/admission/response.ts';
import {
  reportVerdict,
  reportFailure,
  type ObjectRequest,
  type ObjectReporting,
} from '../../webhook/admission/object-reviews.ts';
import { judgeByCluster, judgeEarly, type ShrinkingVerdict } from './shrinking.ts';
import type { Answer, PodFacts } from '../../decision/situation.ts';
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
  /** One for each guard that selects its pods; with them if there is one alone. */
  readonly clusters: readonly [GuardedCluster, ...GuardedCluster[]];
}

/** Reviews of StatefulSets that are to lose pods, by the EtcdGuards of a cluster. */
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
      const found = await orRefuse(readStatefulSet(request, reader, timeLeft(readMs(at), API_MS)));
      if (found === null || runsNoEtcd(found)) return allowed(asked);
      const deadline = deadlineFor(at.timeoutMs, at.arrivedAtMs, () => performance.now());
      const verdict = withLosses(await judge(request, found, deadline), request, found);
      return reportVerdict(asked, described(request), { ...verdict, ...found }, reporting);
    },
    // As if no guard answered: whatever becomes of it, each pod is still judged.
    failed({ asked, request }, error, message) {
      reportFailure(described(request), error, reporting);
      const warning = `etcd-guard has not checked this change: ${message ?? OUR_FAILURE}`;
      return allowed(asked, { warnings: [warning] });
    },
    unreadable: (error) => reporting.logFailure({ err: new Error(error) }),
  });
  return { path: PATHS.statefulSets, handle };
}

/** Its guard may be there only to inject files. */
function runsNoEtcd({ facts, clusters: [{ guard }] }: GuardedStatefulSet): boolean {
  return facts.noSignOfEtcd && guard.neverSeen === true;
}

/** Reads live, for each request. null: no guard selects the pods. */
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
  // The API server says itself that there is none.
  if (facts === null) return null;
  const [only, ...others] = selectingOf(objects, facts);
  if (only === undefined || (await isNamespaceTerminating(reads, namespace, left()))) return null;
  if (others.length > 0) {
    return { facts, clusters: [unreadCluster(only), ...others.map(unreadCluster)] };
  }
  const { cluster } = await reader.resolve(only.object, left);
  return { facts, clusters: [cluster] };
}

/** What is to become of the request; asks etcd only where it matters. */
async function judge(
  request: ShrinkRequest,
  { facts, clusters }: GuardedStatefulSet,
  deadline: Deadline,
): Promise<ShrinkingVerdict> {
  const [cluster, ...others] = clusters;
  const guards = [cluster.guard, ...others.map(({ guard }) => guard)] as const;
  const shrinking = { ...request, guards, takesClaims: facts.takesClaims[request.operation] };
  const early = judgeEarly(shrinking);
  if (early !== null) return early;
  const heard = cluster.fault === undefined ? await new ReviewRounds(deadline).ask(cluster) : null;
  const fault = heard === null ? (cluster.fault ?? 'time ran out') : null;
  const answers = heard ?? new Map<string, Answer>();
  const view = await currentView(cluster, answers, deadline.callMs());
  // An etcd that never came up has no member list, and its pods may go, each by its own review.
  const pods = view.list === 'agreed' ? cluster.pods : running(cluster.pods, answers);
  const going = pods.map((pod) => pod.name).filter((pod) => isTaken(pod, request, facts));
  return judgeByCluster(shrinking, { going, view, fault });
}

/** Who shuts an etcd down to keep its data is told if that goes as well. */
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
