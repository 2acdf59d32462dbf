import type { GuardedCluster } from '../../webhook/admission/guard-source.ts';
import { GuardSourceError } from '../../webhook/admission/guard-source.ts';
import type { ClusterView } from '../../decision/cluster-view.ts';
import type { Guard, Policy } from '../../decision/situation.ts';
import type { ConnectionSettings, EtcdCluster } from '../../etcd/port.ts';
import { matchesLabels, selectorText } from './label-selector.ts';
import { isOfJob } from '../members/pod-facts.ts';
import { policy } from './schema.ts';
import {
  ApiError,
  isTransient,
  orApiError,
  type KubernetesApi,
  type KubernetesObject,
  type ApiGetter,
  type ApiReader,
  API_MS,
} from '../api/api.ts';
import { askableBy } from './auto-made.ts';
import { ClaimReads } from '../members/claims.ts';
import { Connections } from '../connections/connections.ts';
import { losingPods } from '../members/data-fate.ts';
import {
  activeReservations,
  reservationsOf,
  ResourceLedger,
  type LedgerReading,
  type ReadGuard,
  type ReadTarget,
} from './resource-ledger.ts';
import { findPodRecord, parseVolumeRecords } from './volume-records.ts';
import { formerVotersOf } from '../members/former-voters.ts';
import { decodeGuard, type EtcdGuard, shownIn } from './guard-resource.ts';
import {
  explanationsOf,
  isCordoned,
  livePod,
  memberPort,
  podFacts,
  withoutReusedIps,
  type LivePod,
} from '../members/live-pod.ts';
import type { ReadNodeFiles } from '../connections/connection-sources.ts';
import { explainingSilence } from '../members/stopped-member.ts';
import { podsIn, NODES } from '../api/resources.ts';
import type { TimeLeft } from '../../webhook/admission/deadline.ts';
import type { Node } from '../../objects/kinds.ts';

export interface ClusterReaderContext {
  readonly api: Pick<KubernetesApi, 'get' | 'list' | 'replace'>;
  readonly connect: (settings: ConnectionSettings) => EtcdCluster;
  /** Reads the node's certificate files. Absent if this process has no access to them. */
  readonly nodeFiles?: ReadNodeFiles | undefined;
  /**
   * True if etcd-guard may read all Secrets. Access to one then doesn't show that it is meant for
   * etcd.
   */
  readonly readsAllSecrets?: boolean | undefined;
  /** Wall-clock time in milliseconds since the epoch, so that replicas can compare timestamps. */
  readonly nowMs: () => number;
  /** Called with the view from every round. */
  readonly viewed: (guard: Guard, view: ClusterView) => void;
}

/** The timeout for reading a Node. It is short because no decision requires the Node. */
const NODE_MS = 1_000;

/** A guard, and the pods and connection settings that were read after it. */
export interface ClusterReading extends LedgerReading {
  readonly live: readonly LivePod[];
  readonly mayLackPods: boolean;
  readonly connection: Awaited<ReturnType<Connections['to']>>;
  /** For each pod whose data would be lost with it, the reason, by pod name. */
  readonly losing: ReadonlyMap<string, string>;
  /** An API reader that reuses the claims already read with the pods. */
  readonly reads: ApiGetter;
}

const NOBODY: ReadTarget = { uid: '', name: '' };

/** A guard and its cluster, read without a target pod. */
export interface ResolvedGuard extends NamedGuard {
  /** The stored status. */
  readonly recorded: EtcdGuard['status'];
  /** The cluster. If it can't be asked, its `fault` says why. */
  readonly cluster: GuardedCluster;
  /** Null if the guard is invalid or its pods can't be read. */
  readonly reading: ClusterReading | null;
}

/** Reads a guard's pods, claims and Secrets from the API server, and writes its ledger. */
export class ClusterReader {
  /** The reader for everything that a review depends on. */
  readonly reads: ApiReader;
  readonly #context: ClusterReaderContext;
  readonly #connections: Connections;
  readonly #ledger: ResourceLedger;

  constructor(context: ClusterReaderContext) {
    this.#context = context;
    this.reads = context.api;
    this.#connections = new Connections(
      this.reads,
      context.connect,
      context.nodeFiles,
      context.readsAllSecrets,
    );
    this.#ledger = new ResourceLedger(context.api, context.nowMs, API_MS);
  }

  /** Returns the wall-clock time used for ledger entries. */
  nowMs(): number {
    return this.#context.nowMs();
  }

  close(): void {
    this.#connections.close();
  }

  /**
   * Reads the pods and Secrets of a freshly read guard, without asking etcd. An invalid guard or a
   * failed read is reported in the result.
   */
  async resolve(object: KubernetesObject, left: TimeLeft): Promise<ResolvedGuard> {
    const readAtMs = this.#context.nowMs();
    const { guard = null, fault = '' } = decodeGuard(object);
    const decoded = { object, guard, fault, recorded: guard?.status ?? shownIn(object) };
    if (guard === null) return { ...decoded, cluster: unreadCluster(decoded), reading: null };
    const read = { object, guard, readAtMs };
    const reading = await this.read(read, left);
    return reading instanceof ApiError
      ? { ...decoded, cluster: withoutPods(read, reading), reading: null }
      : { ...decoded, cluster: this.cluster(reading), reading };
  }

  /**
   * Reads a guard's pods, their claims and its Secrets. Returns an ApiError if the pods can't be
   * read. `target` is included even if the guard doesn't select it. Pods are listed if `names` is
   * null.
   */
  async read(
    read: ReadGuard,
    left: TimeLeft,
    target: LivePod | null = null,
    names: ReadonlySet<string> | null = null,
  ): Promise<ClusterReading | ApiError> {
    const { namespace, spec } = read.guard;
    const claims = new ClaimReads(this.reads, namespace);
    const [found, connection] = await Promise.all([
      orApiError(this.#podsOf(read.guard, names, left())),
      this.#connections.to(read.guard, left()),
      target !== null && claims.fetchLike(target, memberPort(spec, target), names, left()),
    ]);
    if (found instanceof ApiError) return found;
    const { selector } = spec;
    const selected = found.filter(
      (pod) => !isOfJob(pod) && (names === null || matchesLabels(selector, pod.labels)),
    );
    const live = target === null ? selected : withTarget(selected, target);
    const losing = await losingPods(live, read, claims, left);
    // Include unselected pods: one that lost its labels may still have a reservation.
    const pods = [...found, ...live];
    return { ...read, pods, live, losing, reads: claims, connection, mayLackPods: names !== null };
  }

  /** Reads a Node. Returns null if it does not exist or the read fails or times out. */
  async node(name: string, withinMs: number): Promise<Node | null> {
    return this.reads.get(NODES, name, Math.min(NODE_MS, withinMs)).catch(() => null);
  }

  /** Builds the cluster that a review works with. Without a target, `reserve` rejects. */
  cluster(reading: ClusterReading, target: ReadTarget = NOBODY): GuardedCluster {
    const { guard, live, connection, readAtMs } = reading;
    const decided = decisionGuard(guard);
    const askable = withoutReusedIps(askableBy(reading.object, live), decided.membersRunOnNodes);
    const records = parseVolumeRecords(reading.object);
    const pods = askable.map((one) => {
      const losing = reading.losing.get(one.name);
      const recorded = findPodRecord(records, one, memberPort(guard.spec, one));
      return {
        ...podFacts(one, guard.spec),
        ...(losing !== undefined && { losing }),
        ...(recorded !== null && { recorded }),
      };
    });
    return {
      guard: decided,
      uid: guard.uid,
      mayLackPods: reading.mayLackPods,
      pods,
      withCordons: async (withinMs) => {
        const others = live.filter(({ name }) => name !== target.name);
        const cordoned = await this.#onCordonedNodes(others, withinMs);
        return pods.map((one) => ({ ...one, cordoned: cordoned.has(one.name) }));
      },
      ...formerVotersOf(guard, live, this.reads),
      endpoints: pods.map(({ name, address }, at) => ({
        pod: name,
        address,
        dnsNames: askable[at]?.dnsNames ?? [],
      })),
      ...(connection.fault === undefined
        ? { etcd: explainingSilence(connection.etcd, explanationsOf(live, guard.spec, readAtMs)) }
        : { etcd: UNREACHABLE, fault: connection.fault, isTransient: connection.isTransient }),
      reservations: reservationsOf(
        activeReservations(guard.ledger, reading.pods, readAtMs),
        target.uid,
        readAtMs,
      ),
      reserve: (entry) =>
        target === NOBODY ? refuseToWrite() : this.#ledger.reserve(reading, target, entry),
      confirmReservation: () => this.#ledger.confirm(reading, target.uid),
      ...(!guard.seen && { recordQuorum: () => this.#ledger.recordQuorum(reading) }),
      endReservations: (_answers, view) => {
        this.#context.viewed(decided, view);
        // Only the state of its pod in the API server ends an entry, never etcd's answers.
        return false;
      },
    };
  }

  /** Lists the pods that the guard selects or, given `names`, reads those regardless of labels. */
  async #podsOf(
    { namespace, spec }: EtcdGuard,
    names: ReadonlySet<string> | null,
    withinMs: number,
  ): Promise<readonly LivePod[]> {
    const pods = podsIn(namespace);
    const objects =
      names === null
        ? await this.reads.list(pods, { labelSelector: selectorText(spec.selector) }, withinMs)
        : await Promise.all([...names].map((name) => this.reads.get(pods, name, withinMs)));
    return objects.flatMap((object) => (object === null ? [] : (livePod(object) ?? [])));
  }

  /** Returns the names of the pods on cordoned nodes. Each node is read once. */
  async #onCordonedNodes(pods: readonly LivePod[], withinMs: number): Promise<ReadonlySet<string>> {
    const byNode = Map.groupBy(pods, ({ nodeName }) => nodeName);
    const found = await Promise.all(
      [...byNode].map(async ([name, onIt]) => {
        const node = name === null ? null : await this.node(name, withinMs);
        return node !== null && isCordoned(node) ? onIt : [];
      }),
    );
    return new Set(found.flat().map(({ name }) => name));
  }
}

/** Adds the target if it is missing, because it was deleted or its labels changed. */
function withTarget(pods: readonly LivePod[], target: LivePod): readonly LivePod[] {
  const known = pods.some(({ name }) => name === target.name);
  return known ? pods : [...pods, target];
}

const DEFAULT_POLICY: Policy = policy.parse({});

/**
 * A placeholder for when no connection can be made. `fault` is then set, so no decision uses it.
 */
const UNREACHABLE: EtcdCluster = {
  ask: () => Promise.resolve(new Map()),
  prove: () => Promise.resolve(new Map()),
  moveLeader: () => Promise.reject(new GuardSourceError('there is no connection')),
  close: () => undefined,
};

/** An EtcdGuard object that may be invalid. */
export interface NamedGuard {
  readonly object: KubernetesObject;
  readonly guard: EtcdGuard | null;
  /** Why the guard can't be used. Empty if it can. */
  readonly fault: string;
}

/**
 * Builds a cluster without pods or a connection, for a guard that is invalid or overlaps another.
 */
export function unreadCluster({ object, guard, fault }: NamedGuard): GuardedCluster {
  const { namespace = '', name, uid } = object.metadata;
  return {
    uid,
    guard: guard === null ? { namespace, name, policy: DEFAULT_POLICY } : decisionGuard(guard),
    ...(fault !== '' && { fault }),
    pods: [],
    endpoints: [],
    etcd: UNREACHABLE,
    reservations: [],
    reserve: refuseToWrite,
    confirmReservation: () => Promise.resolve('conflict'),
    endReservations: () => false,
  };
}

/** Builds the cluster of a guard whose pods could not be read. */
export function withoutPods({ object, guard }: ReadGuard, error: ApiError): GuardedCluster {
  const fault = `its pods can't be read: ${error.message}`;
  return { ...unreadCluster({ object, guard, fault }), isTransient: isTransient(error) };
}

/** Without the pod list, a write would drop every reservation. */
function refuseToWrite(): Promise<never> {
  return Promise.reject(new GuardSourceError('its pods were not read'));
}

function decisionGuard({ namespace, name, spec, seen }: EtcdGuard): Guard {
  const { voters, runOn } = spec.members;
  return {
    namespace,
    name,
    policy: spec.policy,
    ...(spec.suspend === true && { suspended: true }),
    ...(!seen && { neverSeen: true }),
    ...(voters !== undefined && { voters }),
    ...(runOn === 'Nodes' && { membersRunOnNodes: true }),
  };
}
