import { timeLeft, type TimeLeft } from '../../webhook/admission/deadline.ts';
import {
  GuardSourceError,
  type GuardedTarget,
  type GuardSource,
  type ReadBy,
} from '../../webhook/admission/guard-source.ts';
import type { Subject } from '../../webhook/admission/request.ts';
import type { DownCause, TargetFacts } from '../../decision/situation.ts';
import { factsOfName, factsOfPod, isOfJob } from '../members/pod-facts.ts';
import { ApiError, type KubernetesObject, type ApiGetter, API_MS } from '../api/api.ts';
import {
  unreadCluster,
  withoutPods,
  type ClusterReader,
  type NamedGuard,
} from './cluster-reader.ts';
import { readFates } from '../members/claims.ts';
import { dataPlaceNow, type PodState } from '../members/data-fate.ts';
import { isNamespaceTerminating } from './protection.ts';
import { guardsIn } from './guard-resource.ts';
import { mayYield } from './auto-made.ts';
import { podNamesOf } from './pod-names.ts';
import {
  containersAreDown,
  isOutOfService,
  isReady,
  isUnready,
  livePod,
  memberPort,
  type LivePod,
} from '../members/live-pod.ts';
import { isShutDown } from '../members/shutdown.ts';
import type { ReadGuard } from './resource-ledger.ts';
import { isSuspended, selectingOf } from './selecting-guards.ts';
import { podsIn } from '../api/resources.ts';

/**
 * The share of the timeout that reads may use. The rest lets the error name the read that timed
 * out.
 */
const SHARE = 0.9;

/** The parameters of one `read` call. */
interface TargetRead {
  readonly subject: Subject;
  /** The pod from the request or, for an eviction, from the API server. */
  readonly pod: LivePod;
  readonly left: TimeLeft;
  readonly readBy: ReadBy;
}

/**
 * A GuardSource backed by EtcdGuard objects. Every call reads the guard with its ledger first, then
 * its pods, and keeps no state. Reading by name avoids consistent LISTs, which may wait 100 ms
 * since Kubernetes 1.31 (docs/adr/0008).
 */
export class KubernetesSource implements GuardSource {
  readonly #reader: ClusterReader;
  readonly #readBy: ReadBy;

  constructor(reader: ClusterReader, readBy: ReadBy = 'list') {
    this.#reader = reader;
    this.#readBy = readBy;
  }

  read(subject: Subject, withinMs: number, readBy = this.#readBy): Promise<GuardedTarget> {
    return orRefuse(this.#read(subject, timeLeft(withinMs * SHARE, API_MS), readBy));
  }

  async #read(subject: Subject, left: TimeLeft, readBy: ReadBy): Promise<GuardedTarget> {
    const cached = readBy === 'name';
    const objects = await this.#guardsFor(subject, cached, left);
    const pod = await this.#podOf(subject, left);
    // The pod to evict does not exist. The API server reports that itself.
    if (pod === null) return { target: factsOfName(subject.namespace, subject.name), clusters: [] };
    if (isOfJob(pod)) return { target: factsOfPod(pod, null), clusters: [] };
    const selecting = selectingOf(objects, pod);
    const read = { subject, pod, left, readBy };
    if (!cached || needsNoGuard(pod)) return this.#readGuarded(selecting, read);
    const found = await this.#readIfCurrent(selecting, read);
    return found === null || mayGoUnasked(found) ? this.#read(subject, left, 'list') : found;
  }

  /**
   * Lists the namespace's guards. On failure, returns none for a pod that is always allowed, so
   * that the kubelet's final DELETE is not blocked.
   */
  async #guardsFor({ namespace, pod }: Subject, cached: boolean, left: TimeLeft) {
    try {
      return await this.#reader.reads.list(guardsIn(namespace), cached ? { cached } : {}, left());
    } catch (error) {
      if (error instanceof ApiError && pod !== null && needsNoGuard(pod)) return [];
      throw error;
    }
  }

  /**
   * Reads the pods named by a cached guard and, in parallel, the live guard. Returns null if the
   * cache can't be relied on: the guard has changed, or the verdict depends on which other guards
   * exist.
   */
  async #readIfCurrent(
    [cached, another]: readonly NamedGuard[],
    read: TargetRead,
  ): Promise<GuardedTarget | null> {
    if (!cached?.guard || another !== undefined || isSuspended(cached)) return null;
    if (mayYield(cached) || podNamesOf(cached.guard, read.pod.name) === null) return null;
    const { namespace, name } = cached.guard;
    const [live, found] = await Promise.all([
      this.#reader.reads.get(guardsIn(namespace), name, read.left()),
      this.#readGuarded([cached], read),
    ]);
    if (live === null || !hasSameSpec(live, cached.object)) return null;
    if (live.metadata.resourceVersion === cached.object.metadata.resourceVersion) return found;
    // The live ledger is newer, and pods must be read after the ledger, so read them again.
    return this.#readGuarded(selectingOf([live], read.pod), read);
  }

  /**
   * Reads the cluster if exactly one valid guard selects the pod. Otherwise only names the guards.
   */
  async #readGuarded(selecting: readonly NamedGuard[], read: TargetRead): Promise<GuardedTarget> {
    const { pod, left } = read;
    const [only, another] = selecting;
    const unread = { target: factsOfPod(pod, null), clusters: selecting.map(unreadCluster) };
    // These deletions are always allowed, so further reads must not block them.
    if (only === undefined || pod.terminating || selecting.every(isSuspended)) return unread;
    const { object, guard } = only;
    const { reads } = this.#reader;
    const mayShutDown = selecting.some((one) => one.guard?.spec.policy.shutdown === 'Allow');
    const [isTerminating, shutDown, found] = await Promise.all([
      isNamespaceTerminating(reads, pod.namespace, left()),
      mayShutDown && isShutDown(pod, reads, left()),
      another !== undefined || guard === null
        ? unread
        : this.#readCluster({ object, guard, readAtMs: this.#reader.nowMs() }, read),
    ]);
    // Guard nothing in a terminating namespace, or it would never finish terminating.
    if (isTerminating) return { target: { ...unread.target, looksLikeEtcd: false }, clusters: [] };
    return shutDown ? { ...found, target: { ...found.target, shutDown } } : found;
  }

  /**
   * Returns the target pod. A DELETE request includes it. For an eviction it is read live, because
   * a cache may hold an earlier pod of the same name.
   */
  async #podOf({ namespace, name, pod }: Subject, left: TimeLeft): Promise<LivePod | null> {
    if (pod !== null) {
      return { ...pod, podIps: [], dnsNames: [], namedPort: null, status: undefined };
    }
    const object = await this.#reader.reads.get(podsIn(namespace), name, left());
    return object === null ? null : livePod(object);
  }

  async #readCluster(guarding: ReadGuard, read: TargetRead): Promise<GuardedTarget> {
    const { subject, pod, left, readBy } = read;
    const { name } = pod;
    const names = readBy === 'name' ? podNamesOf(guarding.guard, name) : null;
    const { spec } = guarding.guard;
    const reading = await this.#reader.read(guarding, left, pod, names);
    if (reading instanceof ApiError) {
      // Still read the claims: if the pod's data is deleted with it, no policy allows it
      // unverified.
      const state = { spec, port: memberPort(spec, pod), down: null };
      const target = await factsOfTarget(pod, state, this.#reader.reads, left);
      return { target, clusters: [withoutPods(guarding, reading)] };
    }
    const now = reading.live.find((one) => one.name === name) ?? pod;
    // A DELETE removes the pod in the request or is reviewed again. An eviction removes the current
    // pod of that name.
    const target = subject.pod === null ? now : pod;
    const port = memberPort(spec, now);
    // If the pod was replaced, the new pod's status must not justify deleting the old one.
    const down = target.uid === now.uid ? await this.#whyDown(now, port, left) : null;
    return {
      target: await factsOfTarget(target, { spec, port, down }, reading.reads, left),
      clusters: [this.#reader.cluster(reading, { uid: target.uid ?? now.uid ?? '', name })],
    };
  }

  /**
   * Returns why the member is certainly down, or null if it may just be unreachable. The node is
   * read only if the pod is stopped or not ready.
   */
  async #whyDown(pod: LivePod, port: number, left: TimeLeft): Promise<DownCause | null> {
    const stopped = containersAreDown(pod, port);
    const { nodeName } = pod;
    if (nodeName === null || !(stopped || isUnready(pod))) return null;
    const node = await this.#reader.node(nodeName, left());
    if (node === null) return null;
    if (isOutOfService(node)) return 'NodeOutOfService';
    return stopped && isReady(node) ? 'ContainersEnded' : null;
  }
}

/** Reads the pod's claims and returns the facts about the pod and its data. */
async function factsOfTarget(
  pod: LivePod,
  state: PodState,
  reads: ApiGetter,
  left: TimeLeft,
): Promise<TargetFacts> {
  const fates = await readFates(reads, pod, state.port, left);
  const data = await dataPlaceNow(pod, { ...state, fates }, reads, left);
  return { ...factsOfPod(pod, state.port), down: state.down, data };
}

/**
 * True if a policy might allow the deletion without asking etcd. A guard that is not in the cache
 * yet could deny it.
 */
function mayGoUnasked({ target, clusters }: GuardedTarget): boolean {
  return target.shutDown === true || clusters.some(({ fault }) => fault !== undefined);
}

function hasSameSpec({ metadata: now }: KubernetesObject, { metadata: before }: KubernetesObject) {
  const isThere = now.uid === before.uid && now.deletionTimestamp === undefined;
  return isThere && now.generation === before.generation;
}

type Help = Partial<Readonly<Record<ApiError['code'], string>>>;

const HELP: Help = {
  forbidden: 'give etcd-guard that permission and retry.',
  'not-found':
    'install the CustomResourceDefinition, or delete the webhook configuration if etcd-guard is to go.',
};

/**
 * Awaits the read. Converts an ApiError into a GuardSourceError that tells the user what could not
 * be read and what to do next.
 */
export async function orRefuse<T>(
  read: Promise<T>,
  what = 'what is guarded',
  help: Help = HELP,
): Promise<T> {
  try {
    return await read;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const helps = help[error.code] ?? 'retry once the API server answers.';
    const message = `Refused, since etcd-guard can't find out ${what}: ${error.message}. Next: ${helps}`;
    throw new GuardSourceError(message, { cause: error });
  }
}

/**
 * True if deleting the pod is always allowed: it is terminating, a mirror pod or was never
 * scheduled.
 */
function needsNoGuard(pod: NonNullable<Subject['pod']>): boolean {
  return pod.terminating || pod.mirror || pod.neverScheduled;
}
