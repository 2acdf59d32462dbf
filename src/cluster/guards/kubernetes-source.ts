import { timeLeft } from '../../webhook/admission/deadline.ts';
import {
  GuardSourceError,
  type GuardedTarget,
  type GuardSource,
} from '../../webhook/admission/guard-source.ts';
import type { Subject } from '../../webhook/admission/request.ts';
import type { PodKnowledge } from '../../decision/pod-knowledge.ts';
import type { DownCause } from '../../decision/situation.ts';
import { matchesLabels } from './label-selector.ts';
import { factsOfName, factsOfPod, isOfJob } from '../members/pod-facts.ts';
import { ApiError, type KubernetesObject } from '../api/api.ts';
import {
  API_MS,
  podsIn,
  unreadCluster,
  withoutPods,
  type ClusterReader,
  type NamedGuard,
  type WhichPods,
} from './cluster-reader.ts';
import { claimNamesOf, readFates } from '../members/claims.ts';
import { dataPlaceNow } from '../members/data-fate.ts';
import { isNamespaceTerminating } from './protection.ts';
import { guardsIn, type EtcdGuard } from './guard-resource.ts';
import { isAsKnown, knownPods, MOST_GETS, type KnownGuards } from './known.ts';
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

/** How much of the time allowed one read may take: who reads has to say what was not read. */
const SHARE = 0.9;

/** Milliseconds that the next request to the API server may take. */
type TimeLeft = () => number;

/** What one request is about, while its cluster is read. */
interface Request {
  readonly subject: Subject;
  /** As the request brought it, or as it was read for an eviction. */
  readonly pod: LivePod;
  readonly left: TimeLeft;
  /** By the wall clock, before its guards were read. */
  readonly readAtMs: number;
  /** Whether its namespace is being deleted; null: not being read yet. */
  readonly going: Promise<boolean> | null;
  /** Nothing less of its pods will do. */
  readonly atLeast: PodKnowledge;
}

/**
 * Guards from EtcdGuard objects: everything is read live at every call, the guard with its ledger
 * first, then its pods, so that whatever a decision rests on is no older than the review. Names alone may
 * be known from before: since Kubernetes 1.31 a GET is answered at once, and a LIST may wait 100 ms.
 */
export class KubernetesSource implements GuardSource {
  readonly #reader: ClusterReader;
  readonly #known: KnownGuards | null;

  /** Without `known` everything is listed. */
  constructor(reader: ClusterReader, known: KnownGuards | null = null) {
    this.#reader = reader;
    this.#known = known;
  }

  async read(
    subject: Subject,
    withinMs: number,
    atLeast: PodKnowledge = 'named',
  ): Promise<GuardedTarget> {
    return orRefuse(this.#read(subject, timeLeft(withinMs * SHARE, API_MS), atLeast));
  }

  /** Beside the guard, if one is known to select the pod; null: that has to be found out first. */
  #readsNamespace({ pod }: Subject, left: TimeLeft): Promise<boolean> | null {
    if (pod === null || pod.terminating) return null;
    const { namespace, labels } = pod;
    const known = this.#known?.in(namespace) ?? [];
    const selects = known.some(({ selector }) => selector && matchesLabels(selector, labels));
    return selects ? isNamespaceTerminating(this.#reader.reads, namespace, left()) : null;
  }

  async #read(subject: Subject, left: TimeLeft, atLeast: PodKnowledge): Promise<GuardedTarget> {
    const { namespace, name } = subject;
    const readAtMs = this.#reader.nowMs();
    const going = this.#readsNamespace(subject, left);
    const named = atLeast === 'all' ? null : await this.#guardsByName(subject, namespace, left);
    const list = () => this.#reader.reads.list(guardsIn(namespace), {}, left());
    const objects = named ?? (await readFor(subject, list));
    const pod = await this.#podOf(subject, left);
    // An eviction of a pod that is not there: the API server will say so itself.
    if (pod === null) return { target: factsOfName(namespace, name), clusters: [] };
    if (isOfJob(pod)) return { target: factsOfPod(pod, null), clusters: [] };
    const selecting = selectingOf(objects, pod);
    const enough = named === null ? 'all' : atLeast;
    const request = { subject, pod, left, readAtMs, going, atLeast: enough };
    const [found, shutDown] = await Promise.all([
      this.#readGuarded(selecting, request),
      this.#isShutDown(selecting, request),
    ]);
    const isUnchecked = shutDown || selecting.every(isSuspended);
    // A guard that was made in the last seconds may not be known yet.
    if (named !== null && isUnchecked) return this.#read(subject, left, 'all');
    return shutDown ? { ...found, target: { ...found.target, shutDown } } : found;
  }

  /** The StatefulSet is read only where that can make a difference. */
  async #isShutDown(selecting: readonly NamedGuard[], { pod, left }: Request): Promise<boolean> {
    const matters = selecting.some(({ guard }) => guard?.spec.policy.shutdown === 'Allow');
    return matters && !pod.terminating && isShutDown(pod, this.#reader.reads, left());
  }

  async #readGuarded(selecting: readonly NamedGuard[], request: Request): Promise<GuardedTarget> {
    const { pod, left, readAtMs, going: asked } = request;
    const { namespace, terminating } = pod;
    const [only, second] = selecting;
    const target = factsOfPod(pod, null);
    if (only === undefined) return { target, clusters: [] };
    // These go whatever the rest is, and must not hang because of it.
    if (terminating || selecting.every(isSuspended)) {
      return { target, clusters: selecting.map(unreadCluster) };
    }
    const { object, guard } = only;
    const [going, found] = await Promise.all([
      asked ?? isNamespaceTerminating(this.#reader.reads, namespace, left()),
      second !== undefined || guard === null
        ? { target, clusters: selecting.map(unreadCluster) }
        : this.#readCluster({ object, guard, readAtMs }, request, whichPods(guard, request)),
    ]);
    return going ? { target: { ...target, looksLikeEtcd: false }, clusters: [] } : found;
  }

  /** null: those that are known are not what there is now, so that all have to be listed. */
  async #guardsByName(
    subject: Subject,
    namespace: string,
    left: TimeLeft,
  ): Promise<readonly KubernetesObject[] | null> {
    const known = this.#known?.in(namespace) ?? null;
    if (known === null || known.length > MOST_GETS) return null;
    const resource = guardsIn(namespace);
    const objects = await readFor(subject, () =>
      Promise.all(known.map(({ name }) => this.#reader.reads.get(resource, name, left()))),
    );
    const found = objects.filter((object, index) => isAsKnown(object, known[index]));
    return found.length === known.length ? found : null;
  }

  /** A DELETE brings its pod along; the one of an eviction is read live, since a cache may hold its predecessor. */
  async #podOf({ namespace, name, pod }: Subject, left: TimeLeft): Promise<LivePod | null> {
    if (pod !== null) {
      return { ...pod, podIps: [], dnsNames: [], namedPort: null, status: undefined };
    }
    const object = await this.#reader.reads.get(podsIn(namespace), name, left());
    return object === null ? null : livePod(object);
  }

  async #readCluster(read: ReadGuard, request: Request, which: WhichPods): Promise<GuardedTarget> {
    const { subject, pod, left } = request;
    const { name } = pod;
    const reading = await this.#reader.read(read, left, pod, which);
    if (reading instanceof ApiError) {
      if (which.knowledge !== 'all') return this.#readCluster(read, request, { knowledge: 'all' });
      const clusters = [withoutPods(read, reading)];
      return { target: factsOfPod(pod, null), clusters };
    }
    const now = reading.live.find((one) => one.name === name) ?? pod;
    // A DELETE takes the pod that it shows or is reviewed again; an eviction whichever is there.
    const target = subject.pod === null ? now : pod;
    const port = memberPort(read.guard.spec, now);
    // Of two pods by one name, what one's status says must not let the other go.
    const down = target.uid === now.uid ? await this.#whyDown(now, port, left) : null;
    const uid = target.uid ?? now.uid ?? '';
    const cluster = this.#reader.cluster(reading, { uid, name });
    const { spec } = read.guard;
    const { reads } = reading;
    const fates = await readFates(reads, target, claimNamesOf(target, port), left);
    const data = await dataPlaceNow(target, { spec, port, down, fates }, reads, left);
    return { target: { ...factsOfPod(target, port), down, data }, clusters: [cluster] };
  }

  /** Its node tells a dead member from an unreachable one; it is read only for a pod that is not well. */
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

function whichPods(guard: EtcdGuard, { pod, atLeast }: Request): WhichPods {
  const names = atLeast === 'all' ? null : knownPods(guard, pod.name);
  return names === null ? { knowledge: 'all' } : { knowledge: 'named', names };
}

type Help = Partial<Readonly<Record<ApiError['code'], string>>>;

const HELP: Help = {
  forbidden: 'Give etcd-guard that permission and try again.',
  'not-found':
    'Install the CustomResourceDefinition, or delete the webhook configuration if etcd-guard is to go.',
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
    const helps = help[error.code] ?? 'Try again once the API server answers.';
    const message = `Refused, since etcd-guard can't find out ${what}: ${error.message}. ${helps}`;
    throw new GuardSourceError(message, { cause: error });
  }
}

/** Guarded or not, some may go, and the kubelet's last DELETE would leave them hanging. */
async function readFor<T>(
  subject: Subject,
  read: () => Promise<readonly T[]>,
): Promise<readonly T[]> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof ApiError && needsNoGuard(subject)) return [];
    throw error;
  }
}

/** Terminating, or nothing that runs: allowed before any guard is looked at. */
function needsNoGuard({ pod }: Subject): boolean {
  return pod !== null && (pod.terminating || pod.mirror || pod.neverScheduled);
}
