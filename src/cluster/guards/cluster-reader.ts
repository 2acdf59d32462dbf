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
  /** Absent: this is no place where the node's own files are. */
  readonly nodeFiles?: ReadNodeFiles | undefined;
  /** Its right to a Secret then does not show that anybody meant it for an etcd. */
  readonly readsAllSecrets?: boolean | undefined;
  /** Wall clock, milliseconds since the epoch; replicas compare their times. */
  readonly nowMs: () => number;
  /** Hears of every view that a round gave. */
  readonly viewed: (guard: Guard, view: ClusterView) => void;
}

/** The longest wait for a Node, without which every decision can be made. */
const NODE_MS = 1_000;

/** A guard, its pods and how to reach their members: read in this order. */
export interface ClusterReading extends LedgerReading {
  readonly live: readonly LivePod[];
  readonly mayLackPods: boolean;
  readonly connection: Awaited<ReturnType<Connections['to']>>;
  /** Where the data of those is that lose it with their pods, by pod. */
  readonly losing: ReadonlyMap<string, string>;
  /** The API, with the claims as they were read beside the pods. */
  readonly reads: ApiGetter;
}

const NOBODY: ReadTarget = { uid: '', name: '' };

/** A guard as it stands, with no pod about to go. */
export interface ResolvedGuard extends NamedGuard {
  /** Its status as last written. */
  readonly recorded: EtcdGuard['status'];
  /** Its `fault` says why it can't be asked. */
  readonly cluster: GuardedCluster;
  /** null: the guard is not valid, or its pods can't be read. */
  readonly reading: ClusterReading | null;
}

/** Reads, live, what belongs to one guard, and writes its ledger. */
export class ClusterReader {
  /** Whatever a review rests on is read through this. */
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

  /** The wall clock that entries of ledgers are written by. */
  nowMs(): number {
    return this.#context.nowMs();
  }

  close(): void {
    this.#connections.close();
  }

  /** Reads the pods and Secrets of a guard that was just read, and asks no etcd; never rejects because of what it finds. */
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
   * Reads a guard's pods, their claims and its Secrets; gives an ApiError if the pods can't be read. `target` is
   * a pod that counts among them whether or not it is selected. Without `names` the pods are listed.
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
    // A pod that lost its labels may still go by the ledger's entry.
    const pods = [...found, ...live];
    return { ...read, pods, live, losing, reads: claims, connection, mayLackPods: names !== null };
  }

  /** Reads a Node; null: there is none, it is not ours to see, or it did not come in time. */
  async node(name: string, withinMs: number): Promise<Node | null> {
    return this.reads.get(NODES, name, Math.min(NODE_MS, withinMs)).catch(() => null);
  }

  /** Makes of a reading what a review needs; without a target there is nothing that could be reserved. */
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
        // Entries end by what the API server shows of their pods, never by what etcd says.
        return false;
      },
    };
  }

  /** Lists the pods that the guard selects; or reads those of these names, whatever their labels. */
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

  /** Names those of the pods whose nodes are cordoned; each node is read once. */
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

/** Adds the target where the list lacks it: it may be gone already, or its labels may have changed. */
function withTarget(pods: readonly LivePod[], target: LivePod): readonly LivePod[] {
  const known = pods.some(({ name }) => name === target.name);
  return known ? pods : [...pods, target];
}

const DEFAULT_POLICY: Policy = policy.parse({});

/** Stands where no connection can be made; a fault keeps it from being asked. */
const UNREACHABLE: EtcdCluster = {
  ask: () => Promise.resolve(new Map()),
  prove: () => Promise.resolve(new Map()),
  moveLeader: () => Promise.reject(new GuardSourceError('there is no connection')),
  close: () => undefined,
};

/** An EtcdGuard that may be unreadable. */
export interface NamedGuard {
  readonly object: KubernetesObject;
  readonly guard: EtcdGuard | null;
  /** Why it can't be asked about; empty if it can. */
  readonly fault: string;
}

/** A guard that is only named, so that whatever is asked of it is refused: one of several, or one that can't be read. */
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

/** A guard whose pods can't be read, for that reason. */
export function withoutPods({ object, guard }: ReadGuard, error: ApiError): GuardedCluster {
  const fault = `its pods can't be read: ${error.message}`;
  return { ...unreadCluster({ object, guard, fault }), isTransient: isTransient(error) };
}

/** Who does not know the pods must not write: all entries would look ended. */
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
