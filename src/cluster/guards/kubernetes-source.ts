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

/** How much of the time allowed one read may take: who reads has to say what was not read. */
const SHARE = 0.9;

/** What one read is about. */
interface TargetRead {
  readonly subject: Subject;
  /** As the request brought it, or as it was read for an eviction. */
  readonly pod: LivePod;
  readonly left: TimeLeft;
  readonly readBy: ReadBy;
}

/**
 * Guards from EtcdGuard objects. Every call reads the guard with its ledger first, then its pods, and remembers
 * nothing. Reading by name avoids consistent LISTs, which may wait 100 ms since Kubernetes 1.31 (docs/adr/0008).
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
    // An eviction of a pod that is not there: the API server will say so itself.
    if (pod === null) return { target: factsOfName(subject.namespace, subject.name), clusters: [] };
    if (isOfJob(pod)) return { target: factsOfPod(pod, null), clusters: [] };
    const selecting = selectingOf(objects, pod);
    const read = { subject, pod, left, readBy };
    if (!cached || needsNoGuard(pod)) return this.#readGuarded(selecting, read);
    const found = await this.#readIfCurrent(selecting, read);
    return found === null || mayGoUnasked(found) ? this.#read(subject, left, 'list') : found;
  }

  /** Lists the guards. A pod that goes anyway has none if that fails: the kubelet's last DELETE must not hang. */
  async #guardsFor({ namespace, pod }: Subject, cached: boolean, left: TimeLeft) {
    try {
      return await this.#reader.reads.list(guardsIn(namespace), cached ? { cached } : {}, left());
    } catch (error) {
      if (error instanceof ApiError && pod !== null && needsNoGuard(pod)) return [];
      throw error;
    }
  }

  /**
   * Reads the pods that a cached guard names, and beside them the guard as it is now. Gives null where the cache can't
   * be relied on: the guard has changed, or the verdict would rest on which other guards there are.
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
    // Its ledger is newer, and the pods have to be read after it.
    return this.#readGuarded(selectingOf([live], read.pod), read);
  }

  /** Reads the cluster where exactly one valid guard selects the pod; other guards are only named. */
  async #readGuarded(selecting: readonly NamedGuard[], read: TargetRead): Promise<GuardedTarget> {
    const { pod, left } = read;
    const [only, another] = selecting;
    const unread = { target: factsOfPod(pod, null), clusters: selecting.map(unreadCluster) };
    // These go whatever the rest is, and must not hang because of it.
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
    // Nothing is guarded in a namespace that is being deleted, or it would stay Terminating for good.
    if (isTerminating) return { target: { ...unread.target, looksLikeEtcd: false }, clusters: [] };
    return shutDown ? { ...found, target: { ...found.target, shutDown } } : found;
  }

  /** A DELETE brings its pod along; the one of an eviction is read live, since a cache may hold its predecessor. */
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
      // Its claim may go with it, and then no policy lets it go unjudged.
      const state = { spec, port: memberPort(spec, pod), down: null };
      const target = await factsOfTarget(pod, state, this.#reader.reads, left);
      return { target, clusters: [withoutPods(guarding, reading)] };
    }
    const now = reading.live.find((one) => one.name === name) ?? pod;
    // A DELETE takes the pod that it shows or is reviewed again; an eviction whichever is there.
    const target = subject.pod === null ? now : pod;
    const port = memberPort(spec, now);
    // Of two pods by one name, what one's status says must not let the other go.
    const down = target.uid === now.uid ? await this.#whyDown(now, port, left) : null;
    return {
      target: await factsOfTarget(target, { spec, port, down }, reading.reads, left),
      clusters: [this.#reader.cluster(reading, { uid: target.uid ?? now.uid ?? '', name })],
    };
  }

  /** Tells a dead member from an unreachable one by its node, which is read only for a pod that is not well. */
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

/** Gives what the pod's object tells, and what its claims tell of its data. */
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

/** Whether a policy may let it go without etcd's word, which a guard that the cache does not show yet would refuse. */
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

/** What was read, or a GuardSourceError that tells the caller what could not be found out, and what helps. */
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

/** Whether it is allowed before any guard is looked at: it is terminating, or nothing that runs. */
function needsNoGuard(pod: NonNullable<Subject['pod']>): boolean {
  return pod.terminating || pod.mirror || pod.neverScheduled;
}
