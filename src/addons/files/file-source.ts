import { isDeepStrictEqual } from 'node:util';
import type {
  GuardedTarget,
  GuardedCluster,
  GuardSource,
  NewReservation,
} from '../../webhook/admission/guard-source.ts';
import type { GuardFilter } from '../../webhook/admission/deletion-queue.ts';
import type { TargetPod } from '../../webhook/admission/request.ts';
import { buildClusterView, type ClusterView } from '../../decision/cluster-view.ts';
import type { Answer, Guard, PodFacts } from '../../decision/situation.ts';
import type { ConnectionSettings, EtcdCluster } from '../../etcd/types.ts';
import type { ActiveMs } from '../../concurrency/clock.ts';
import { parseHost } from '../../kubernetes/connections/address.ts';
import type { LoadedDocument } from './file-guards.ts';
import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { matchesLabels } from '../../kubernetes/guards/label-selector.ts';
import { MemoryLedger } from './memory-ledger.ts';
import { buildFactsFromName, getTargetFacts, isJobPod } from '../../kubernetes/members/pod-facts.ts';

/** If the event loop was busy for this long during a round, a member may have timed out although it answered. */
const BUSY_THRESHOLD_MS = 1_000;

/** The pod name to use when no pod is under review. No pod has the empty name. */
const NO_POD = '';

export interface FileSourceContext {
  readonly connect: (settings: ConnectionSettings) => EtcdCluster;
  readonly activeMs: ActiveMs;
  /** Called with the cluster view after each complete round. */
  readonly onView: (guard: Guard, view: ClusterView, answers: ReadonlyMap<string, Answer>) => void;
}

/** A guard loaded from a file, with its etcd connections and its ledger. */
export interface FileGuard {
  readonly guard: Guard;
  readonly ledger: MemoryLedger;
  readonly loaded: LoadedDocument;
  readonly etcd: EtcdCluster;
  /**
   * The names of other guards whose `addresses` list one of this guard's pods. Guards that overlap only by selector are
   * not included, because finding them would require the pods' labels.
   */
  readonly overlappingGuards: readonly string[];
  /** Returns the guarded cluster for a review of this pod, or for no particular pod if null. */
  getCluster(pod: string | null): GuardedCluster;
}

/**
 * A GuardSource whose EtcdGuards are loaded from files. The keys of `spec.members.addresses` are pod names, and the
 * ledgers are in memory.
 */
export class FileSource implements GuardSource {
  readonly #context: FileSourceContext;
  #guards = new Map<string, FileGuard>();
  #byNamespace = new Map<string, FileGuard[]>();

  constructor(loaded: readonly LoadedDocument[], context: FileSourceContext) {
    this.#context = context;
    this.replace(loaded);
  }

  get guards(): readonly FileGuard[] {
    return [...this.#guards.values()];
  }

  /**
   * Switches to newly loaded guards. Keeps the ledgers, and the connections whose settings are
   * unchanged.
   */
  replace(loaded: readonly LoadedDocument[]): void {
    const next = new Map<string, FileGuard>();
    const listingsByPod = Map.groupBy(loaded.flatMap(listPods), ({ pod }) => pod);
    for (const loadedGuard of loaded) {
      const { metadata } = loadedGuard.document;
      const key = toObjectKey(metadata);
      const listings = listPods(loadedGuard).flatMap(({ pod }) => listingsByPod.get(pod) ?? []);
      const overlappingGuards = [...new Set(listings.map(({ guardName }) => guardName))].filter(
        (guardName) => guardName !== metadata.name,
      );
      next.set(key, {
        ...buildFileGuard(loadedGuard, this.#context, this.#guards.get(key) ?? null),
        overlappingGuards,
      });
    }
    for (const [key, old] of this.#guards) {
      if (next.get(key)?.etcd !== old.etcd) old.etcd.close();
    }
    this.#guards = next;
    this.#byNamespace = Map.groupBy(next.values(), ({ guard }) => guard.namespace);
  }

  async read({ namespace, name, pod }: TargetPod): Promise<GuardedTarget> {
    const inNamespace = this.#byNamespace.get(namespace) ?? [];
    const selectingGuards = inNamespace.filter((guard) => selectsPod(guard, name, pod));
    const port = selectingGuards[0]?.loaded.document.spec.members.port ?? null;
    const target = pod === null ? buildFactsFromName(namespace, name) : getTargetFacts(pod, port);
    return { target, clusters: selectingGuards.map((guard) => guard.getCluster(name)) };
  }

  /** True if a guard lists the pod in its `addresses`. */
  isMember({ namespace, name }: TargetPod, filter: GuardFilter = () => true): boolean {
    const inNamespace = this.#byNamespace.get(namespace) ?? [];
    return inNamespace.some((fileGuard) => selectsPod(fileGuard, name, null) && filter(fileGuard.guard));
  }

  close(): void {
    for (const { etcd } of this.#guards.values()) etcd.close();
  }
}

/** Lists the guard's pods as `namespace/name`, each with the name of the guard. */
function listPods({ document: { metadata, spec } }: LoadedDocument) {
  const pods = Object.keys(spec.members.addresses);
  return pods.map((pod) => ({ pod: `${metadata.namespace}/${pod}`, guardName: metadata.name }));
}

function selectsPod({ loaded }: FileGuard, name: string, pod: TargetPod['pod']): boolean {
  const { members, selector } = loaded.document.spec;
  if (Object.hasOwn(members.addresses, name)) return true;
  if (pod === null || selector === undefined || isJobPod(pod)) return false;
  return matchesLabels(selector, pod.labels);
}

function buildFileGuard(
  loaded: LoadedDocument,
  context: FileSourceContext,
  previous: FileGuard | null,
): Omit<FileGuard, 'overlappingGuards'> {
  const { metadata, spec } = loaded.document;
  const guard: Guard = {
    namespace: metadata.namespace,
    name: metadata.name,
    policy: spec.policy,
    access: { kind: 'client' },
    ...(spec.suspend === true && { suspended: true }),
    ...(spec.members.voters !== undefined && { voters: spec.members.voters }),
    ...(spec.members.tls !== undefined && { usesTls: true }),
    podsFrom: 'addresses',
  };
  const ledger = previous?.ledger ?? new MemoryLedger();
  const hasSameSettings = isDeepStrictEqual(previous?.loaded.settings, loaded.settings);
  const etcd = previous !== null && hasSameSettings ? previous.etcd : context.connect(loaded.settings);
  const pods = Object.entries(spec.members.addresses).map(([name, address]) => buildPodFacts(name, address));
  const endpoints = pods.map(({ name, address }) => ({ pod: name, address }));
  const buildCurrentView = (answers: ReadonlyMap<string, Answer>): ClusterView => {
    const { reservations } = ledger.read(NO_POD);
    return buildClusterView({ guard, pods, reservations }, answers);
  };
  return {
    guard,
    ledger,
    loaded,
    etcd,
    getCluster(pod) {
      const { version, readAt, reservations } = ledger.read(pod ?? NO_POD);
      const activeMsAtStart = context.activeMs();
      const hasAddress = pod === null || Object.hasOwn(spec.members.addresses, pod);
      const podsWithoutAddress = hasAddress ? [] : [buildPodFacts(pod, null)];
      return {
        guard,
        etcd,
        reservations,
        endpoints,
        pods: podsWithoutAddress.length === 0 ? pods : [...pods, ...podsWithoutAddress],
        reserve: async (entry: NewReservation) => {
          const release = ledger.reserve(pod ?? NO_POD, version, entry);
          return release === 'conflict' ? release : { release: async () => release() };
        },
        confirmReservation: async () => (ledger.confirm(pod ?? NO_POD, version) ? 'persisted' : 'conflict'),
        reportRound(answers, view) {
          // A reservation ends once its member has been silent and is healthy again. A member that timed out while this
          // process was busy may have been up all along, so counting it as silent would end its reservation too early.
          const allAnswered = ![...answers.values()].some(({ kind }) => kind === 'silent');
          const isReliable = allAnswered || context.activeMs() - activeMsAtStart < BUSY_THRESHOLD_MS;
          const getMemberState = ledger.size > 0 && isReliable ? classifyMembers(answers, pods, guard) : null;
          const hasAnyEnded = getMemberState !== null && ledger.observe(readAt, getMemberState);
          context.onView(guard, hasAnyEnded ? buildCurrentView(answers) : view, answers);
          return hasAnyEnded;
        },
      };
    },
  };
}

function buildPodFacts(name: string, address: string | null): PodFacts {
  const host = address === null ? null : parseHost(address);
  const hosts = host === null || host === name ? [name] : [host, name];
  return { name, address, hosts, terminating: false, cordoned: false };
}

/**
 * Returns a function that gives the state of a pod's member: `silent`, `healthy` for a healthy voter (ignoring
 * reservations), or else `inconclusive`.
 */
function classifyMembers(
  answers: ReadonlyMap<string, Answer>,
  pods: readonly PodFacts[],
  guard: Guard,
): (pod: string) => 'silent' | 'healthy' | 'inconclusive' {
  const view = buildClusterView({ guard, pods, reservations: [] }, answers);
  const healthy = new Set(
    view.members.filter(({ learner, health }) => !learner && health === 'Healthy').flatMap((member) => member.pods),
  );
  // If no member answers, etcd-guard's own network is the likelier cause, so no member counts as
  // silent.
  const isNetworkUp = answers.size === 1 || [...answers.values()].some(({ kind }) => kind === 'status');
  return (pod) => {
    if (answers.get(pod)?.kind === 'silent') return isNetworkUp ? 'silent' : 'inconclusive';
    return healthy.has(pod) ? 'healthy' : 'inconclusive';
  };
}
