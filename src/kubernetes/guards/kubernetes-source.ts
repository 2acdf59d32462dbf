import { createTimeBudget, type TimeBudget } from '../../webhook/admission/deadline.ts';
import {
  GuardSourceError,
  type GuardedTarget,
  type GuardSource,
  type GuardLookup,
} from '../../webhook/admission/guard-source.ts';
import type { TargetPod } from '../../webhook/admission/request.ts';
import type { TargetFacts } from '../../decision/situation.ts';
import { buildFactsFromName, getTargetFacts, isJobPod } from '../members/pod-facts.ts';
import { ApiError, isTransient, type KubernetesObject, type ApiGetter, API_TIMEOUT_MS } from '../api/api.ts';
import {
  buildEmptyCluster,
  buildClusterWithoutPods,
  type ClusterReader,
  type ParsedGuardObject,
} from './cluster-reader.ts';
import { readClaimStates } from '../members/claims.ts';
import { readCurrentDataRetention, type PodState } from '../members/data-loss.ts';
import { isNamespaceTerminating } from './protection.ts';
import { guardsIn } from './guard-resource.ts';
import { mayBeSuperseded } from './precedence.ts';
import { getKnownPodNames } from './pod-names.ts';
import { toLivePod, getMemberPort, type LivePod } from '../members/live-pod.ts';
import { readNodeFacts } from '../members/node-facts.ts';
import { readShutdown, readShutdownFacts } from '../members/shutdown.ts';
import type { LoadedGuard } from './resource-ledger.ts';
import { isSuspended, findSelectingGuards } from './selecting-guards.ts';
import { podsIn } from '../api/resources.ts';
import { chooseLookup, isUnrelatedPod, type ListWatchedGuards } from './watched-guard.ts';

/**
 * The share of the review's timeout that API reads may use. Reads time out before the review does, so that the error
 * can say which read was too slow.
 */
const READ_TIMEOUT_SHARE = 0.9;

/** The parameters of one `read` call. */
interface ReadParams {
  /** The pod to be deleted or evicted, as the request identifies it. */
  readonly requestTarget: TargetPod;
  /** The pod from the request or, for an eviction, from the API server. */
  readonly pod: LivePod;
  readonly remainingMs: TimeBudget;
  readonly readBy: GuardLookup;
}

/**
 * A GuardSource backed by EtcdGuard objects. It keeps no state: every call first reads the EtcdGuard, which holds the
 * ledger, and then the pods. With `readBy: 'name'`, it lists the guards from the API server's cache and GETs the guard
 * and its pods by name. That avoids consistent LISTs, which may wait 100 ms since Kubernetes 1.31 (docs/dev/adr/0008).
 */
export class KubernetesSource implements GuardSource {
  readonly #reader: ClusterReader;
  readonly #readBy: GuardLookup;
  readonly #listWatchedGuards: ListWatchedGuards;

  constructor(reader: ClusterReader, readBy: GuardLookup = 'list', listWatchedGuards: ListWatchedGuards = () => []) {
    this.#reader = reader;
    this.#readBy = readBy;
    this.#listWatchedGuards = listWatchedGuards;
  }

  read(requestTarget: TargetPod, timeoutMs: number, readBy = this.#readBy): Promise<GuardedTarget> {
    const remainingMs = createTimeBudget(timeoutMs * READ_TIMEOUT_SHARE, API_TIMEOUT_MS);
    return wrapApiError(
      readBy === 'name'
        ? this.#readByShortestWay(requestTarget, remainingMs)
        : this.#read(requestTarget, remainingMs, readBy),
    );
  }

  /** Lets the watched guards choose the first read, so that a review does not begin a way that it must abandon. */
  async #readByShortestWay(requestTarget: TargetPod, remainingMs: TimeBudget): Promise<GuardedTarget> {
    const { namespace, name, pod: requestPod } = requestTarget;
    const guards = this.#listWatchedGuards(namespace);
    const read = (readBy: GuardLookup) => this.#read(requestTarget, remainingMs, readBy);
    if (guards.length === 0) return read('name');
    if (requestPod !== null) return read(isAlwaysAllowed(requestPod) ? 'name' : chooseLookup(guards, requestPod));
    const guardOfName = guards.find(({ podNames }) => podNames.includes(name));
    if (guardOfName !== undefined) return read(guardOfName.mayBeSuperseded ? 'list' : 'name');
    // Most evictions of a drain end here, after one call.
    const pod = await this.#readTargetPod(requestTarget, remainingMs);
    if (pod === null) return buildMissingTarget(requestTarget);
    return isUnrelatedPod(pod, this.#listWatchedGuards(namespace))
      ? { target: getTargetFacts(pod, null), clusters: [] }
      : read(chooseLookup(guards, pod));
  }

  async #read(requestTarget: TargetPod, remainingMs: TimeBudget, readBy: GuardLookup): Promise<GuardedTarget> {
    const useCache = readBy === 'name';
    const [objects, earlyPod] = await Promise.all([
      this.#listGuards(requestTarget, useCache, remainingMs),
      this.#readTargetPod(requestTarget, remainingMs),
    ]);
    // A pod that is gone or going is not read again below, and its successor may have come while the list was slow.
    const pod = earlyPod?.terminating === false ? earlyPod : await this.#readTargetPod(requestTarget, remainingMs);
    if (pod === null) return buildMissingTarget(requestTarget);
    if (isJobPod(pod)) return { target: getTargetFacts(pod, null), clusters: [] };
    const params = { requestTarget, pod, remainingMs, readBy };
    if (!useCache || isAlwaysAllowed(pod)) return this.#readGuarded(findSelectingGuards(objects, pod), params);
    // Which of several guards takes precedence may have changed since they were cached.
    const selectingGuards = findSelectingGuards(objects, pod, (all) => all);
    const result = await this.#readIfCurrent(selectingGuards, params);
    return result === null || mayAllowWithoutEtcd(result) ? this.#read(requestTarget, remainingMs, 'list') : result;
  }

  /**
   * Lists the namespace's guards. If that fails and deleting the pod is always allowed, returns an empty list, so that
   * the kubelet's final DELETE is not blocked.
   */
  async #listGuards({ namespace, pod }: TargetPod, useCache: boolean, remainingMs: TimeBudget) {
    try {
      return await this.#reader.api.list(guardsIn(namespace), useCache ? { cached: true } : {}, remainingMs());
    } catch (error) {
      if (error instanceof ApiError && pod !== null && isAlwaysAllowed(pod)) return [];
      throw error;
    }
  }

  /**
   * Reads the pods named by a cached guard and, in parallel, the live guard. Returns null if the
   * cache can't be relied on: the guard has changed, or the verdict depends on which other guards
   * exist.
   */
  async #readIfCurrent(
    [cached, second]: readonly ParsedGuardObject[],
    params: ReadParams,
  ): Promise<GuardedTarget | null> {
    if (!cached?.guard || second !== undefined || isSuspended(cached)) return null;
    if (mayBeSuperseded(cached) || getKnownPodNames(cached.guard, params.pod.name) === null) return null;
    const { namespace, name } = cached.guard;
    const [liveGuard, result] = await Promise.all([
      this.#reader.api.get(guardsIn(namespace), name, params.remainingMs()),
      this.#readGuarded([cached], params),
    ]);
    if (liveGuard === null || !hasSameSpec(liveGuard, cached.object)) return null;
    if (liveGuard.metadata.resourceVersion === cached.object.metadata.resourceVersion) return result;
    // The live ledger is newer, and pods must be read after the ledger, so read them again.
    return this.#readGuarded(findSelectingGuards([liveGuard], params.pod), params);
  }

  /**
   * Reads the cluster if exactly one valid guard selects the pod. Otherwise returns the guards without pods.
   */
  async #readGuarded(selectingGuards: readonly ParsedGuardObject[], params: ReadParams): Promise<GuardedTarget> {
    const { pod, remainingMs } = params;
    const [first, second] = selectingGuards;
    const resultWithoutPods = {
      target: getTargetFacts(pod, null),
      clusters: selectingGuards.map(buildEmptyCluster),
    };
    // These deletions are always allowed, so make no further reads, whose failure could block the deletion.
    if (first === undefined || pod.terminating || selectingGuards.every(isSuspended)) return resultWithoutPods;
    const { object, guard } = first;
    const { api } = this.#reader;
    const mayShutDown = selectingGuards.some((candidate) => candidate.guard?.spec.policy.shutdown === 'Allow');
    const request = { caller: params.requestTarget.user, guard: object };
    const [namespaceIsTerminating, shutdown, result] = await Promise.all([
      isNamespaceTerminating(api, pod.namespace, remainingMs()),
      mayShutDown ? readShutdown(pod, request, api, remainingMs()) : null,
      second !== undefined || guard === null
        ? { ...resultWithoutPods, readNode: () => readNodeFacts(pod, null, { api, remainingMs }) }
        : this.#readCluster({ object, guard, readAtMs: this.#reader.nowMs() }, params),
    ]);
    // Protect nothing in a terminating namespace, or it would never finish terminating. Clearing `hasEtcdLabel`
    // suppresses the warning about an unprotected etcd pod.
    if (namespaceIsTerminating) return { target: { ...resultWithoutPods.target, hasEtcdLabel: false }, clusters: [] };
    if (shutdown === null || guard === null) return result;
    const facts = await readShutdownFacts(shutdown, { pod, spec: guard.spec, guard: object }, api, remainingMs);
    return { ...result, target: { ...result.target, ...facts } };
  }

  /**
   * Returns the target pod. A DELETE request includes it. For an eviction it is read live, because
   * a cache may hold an earlier pod of the same name.
   */
  async #readTargetPod({ namespace, name, pod }: TargetPod, remainingMs: TimeBudget): Promise<LivePod | null> {
    if (pod !== null) {
      return { ...pod, podIps: [], dnsNames: [], namedPort: null, status: undefined };
    }
    const object = await this.#reader.api.get(podsIn(namespace), name, remainingMs());
    return object === null ? null : toLivePod(object);
  }

  async #readCluster(loadedGuard: LoadedGuard, params: ReadParams): Promise<GuardedTarget> {
    const { requestTarget, pod, remainingMs, readBy } = params;
    const { name } = pod;
    const names = readBy === 'name' ? getKnownPodNames(loadedGuard.guard, name) : null;
    const { spec } = loadedGuard.guard;
    const snapshot = await this.#reader.read(loadedGuard, remainingMs, pod, names);
    if (snapshot instanceof ApiError) {
      // The pods could not be read, but the target's claims are still needed: no policy allows an unverified deletion
      // that also deletes the pod's data.
      const state = { spec, port: getMemberPort(spec, pod) };
      const target = await readTargetFacts(pod, state, this.#reader.api, remainingMs);
      return { target, clusters: [buildClusterWithoutPods(loadedGuard, snapshot)] };
    }
    const currentPod = snapshot.livePods.find((candidate) => candidate.name === name) ?? pod;
    // A DELETE applies to the pod in the request; if that pod has changed, the API server sends a new review. An
    // eviction removes the current pod of that name.
    const target = requestTarget.pod === null ? currentPod : pod;
    const port = getMemberPort(spec, currentPod);
    const readNode = () => readNodeFacts(currentPod, loadedGuard, { api: snapshot.api, remainingMs });
    return {
      target: await readTargetFacts(target, { spec, port }, snapshot.api, remainingMs),
      // If the pod was replaced, the new pod's status must not justify deleting the old one.
      ...(target.uid === currentPod.uid && { readNode }),
      clusters: [this.#reader.buildCluster(snapshot, { uid: target.uid ?? currentPod.uid ?? '', name })],
    };
  }
}

/** The pod to evict does not exist. The API server reports that itself. */
function buildMissingTarget({ namespace, name }: TargetPod): GuardedTarget {
  return { target: buildFactsFromName(namespace, name), clusters: [] };
}

/** Reads the pod's claims and returns the facts about the pod and its data. */
async function readTargetFacts(
  pod: LivePod,
  state: PodState,
  api: ApiGetter,
  remainingMs: TimeBudget,
): Promise<TargetFacts> {
  const claimStates = await readClaimStates(api, pod, state.port, remainingMs);
  const data = await readCurrentDataRetention(pod, { ...state, claimStates }, api, remainingMs);
  return { ...getTargetFacts(pod, state.port), data };
}

/**
 * True if a policy might allow the deletion without asking etcd. The guards must then be listed live, because a
 * guard that is not in the cache yet could deny the deletion.
 */
function mayAllowWithoutEtcd({ target, clusters }: GuardedTarget): boolean {
  return target.shutDown === true || clusters.some(({ failure }) => failure !== undefined);
}

function hasSameSpec({ metadata: current }: KubernetesObject, { metadata: previous }: KubernetesObject) {
  const isSameObject = current.uid === previous.uid && current.deletionTimestamp === undefined;
  return isSameObject && current.generation === previous.generation;
}

type AdviceByCode = Partial<Readonly<Record<ApiError['code'], string>>>;

const DEFAULT_ADVICE: AdviceByCode = {
  certificate: 'fix the certificate or the CA bundle, then retry.',
  forbidden: 'give etcd-guard that permission and retry.',
  login: 'fix the login, then retry.',
  'not-found':
    'install the CustomResourceDefinition, or delete the webhook configuration if you are removing etcd-guard.',
};

/**
 * Awaits the read. Converts an ApiError into a GuardSourceError that tells the user what could not
 * be read and what to do next.
 */
export async function wrapApiError<T>(
  request: Promise<T>,
  whatWasRead = 'what is guarded',
  adviceByCode: AdviceByCode = DEFAULT_ADVICE,
): Promise<T> {
  try {
    return await request;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const advice =
      adviceByCode[error.code] ?? (isTransient(error) ? 'retry once the API server answers.' : 'fix that, then retry.');
    const message = `etcd-guard can't find out ${whatWasRead}: ${error.message}. Next: ${advice}`;
    throw new GuardSourceError(message, { cause: error, isTransient: isTransient(error) });
  }
}

/**
 * True if deleting the pod is always allowed: it is terminating, a mirror pod or was never
 * scheduled.
 */
function isAlwaysAllowed(pod: NonNullable<TargetPod['pod']>): boolean {
  return pod.terminating || pod.mirror || pod.neverScheduled;
}
