import { isInForce, usesMetrics, withoutMetrics, type EtcdAccess } from '../../decision/etcd-access.ts';
import type { GuardedCluster } from '../../webhook/admission/guard-source.ts';
import { GuardSourceError } from '../../webhook/admission/guard-source.ts';
import type { ClusterView } from '../../decision/cluster-view.ts';
import { NO_CLUSTER_ID, type Guard, type PodFacts, type Policy } from '../../decision/situation.ts';
import type { AskByMetrics, ConnectionSettings, EtcdCluster, MemberEndpoint } from '../../etcd/types.ts';
import { findManagingTool } from '../../objects/managing-tool.ts';
import { matchesLabels, formatSelector } from './label-selector.ts';
import { isJobPod } from '../members/pod-facts.ts';
import { policy } from './schema.ts';
import {
  ApiError,
  isTransient,
  orApiError,
  type KubernetesApi,
  type KubernetesObject,
  type ApiGetter,
  type ApiReader,
  API_TIMEOUT_MS,
} from '../api/api.ts';
import { hasCredentials, hideHostNetworkIps, isAutoMade } from './auto-made.ts';
import { getEtcdAccess, NO_ACCESS_MESSAGE } from './etcd-access.ts';
import { getMetricsHints } from './metrics-hints.ts';
import { isEtcdWithoutListener, listMetricsAddresses, mayRunMember } from '../members/metrics-listener.ts';
import { ClaimCache } from '../members/claims.ts';
import { Connections } from '../connections/connections.ts';
import { readDataAtRisk, type DataRisk } from '../members/data-loss.ts';
import {
  getActiveEntries,
  toReservations,
  ResourceLedger,
  type LedgerSnapshot,
  type LoadedGuard,
  type ReservationTarget,
} from './resource-ledger.ts';
import { wasJustHealthy } from './last-healthy.ts';
import { findPodRecord, parseVolumeRecords } from './volume-records.ts';
import { readStatefulSetStates } from '../members/stateful-set.ts';
import { getFormerVoters } from '../members/former-voters.ts';
import { parseGuard, type EtcdGuard, type ParsedGuard, type GuardSpec, parseGuardStatus } from './guard-resource.ts';
import {
  explainStoppedMembers,
  toLivePod,
  getMemberPort,
  getPodFacts,
  withoutReusedIps,
  type LivePod,
} from '../members/live-pod.ts';
import type { ReadNodeFiles } from '../connections/connection-sources.ts';
import { isExpectedBack, withStoppedMemberExplanations } from '../members/stopped-member.ts';
import { readSuccessorFacts } from '../members/successor-facts.ts';
import { podsIn } from '../api/resources.ts';
import type { TimeBudget } from '../../webhook/admission/deadline.ts';

export interface ClusterReaderContext {
  readonly api: Pick<KubernetesApi, 'get' | 'list' | 'replace'>;
  readonly connect: (settings: ConnectionSettings) => EtcdCluster;
  /** If absent, no member's metrics answer. */
  readonly askByMetrics?: AskByMetrics;
  /** Reads the node's certificate files. Absent if this process has no access to them. */
  readonly readNodeFiles?: ReadNodeFiles | undefined;
  /**
   * True if etcd-guard may read all Secrets. In that case, being allowed to read a Secret doesn't show that the Secret
   * is meant for etcd.
   */
  readonly readsAllSecrets?: boolean | undefined;
  /** Wall-clock time in milliseconds since the epoch, so that replicas can compare timestamps. */
  readonly nowMs: () => number;
  /** Called with the cluster view after each round of a review. */
  readonly onView: (guard: Guard, view: ClusterView) => void;
}

/** An EtcdGuard with its pods and its connection to etcd. The EtcdGuard was read before the pods. */
export interface ClusterSnapshot extends LedgerSnapshot {
  readonly livePods: readonly LivePod[];
  /** True if the pods were read by name instead of listed, so that some might be missing. */
  readonly mayLackPods: boolean;
  readonly access: EtcdAccess;
  /** The highest recent number of pods. Only the replica that writes the status knows it. */
  readonly recentPodCount?: number;
  /** The etcd client, even if the guard uses the metrics. */
  readonly connection: Awaited<ReturnType<Connections['connectTo']>>;
  /**
   * The `PodFacts.dataAtRisk` values by pod name: data on a persistent volume that would still be lost with its pod.
   */
  readonly dataAtRiskByPod: ReadonlyMap<string, DataRisk>;
  /** A caching API reader. It already holds the PersistentVolumeClaims that were read along with the pods. */
  readonly api: ApiGetter;
}

/** The target to use when no pod is under review. */
const NO_TARGET: ReservationTarget = { uid: '', name: '' };

/** An EtcdGuard and its etcd cluster, read while no particular pod is under review. */
export type ResolvedGuard = ParsedGuardObject & {
  /** The EtcdGuard's `status` as stored in the API server. It is set even if the EtcdGuard is invalid. */
  readonly storedStatus: EtcdGuard['status'];
  /** The etcd cluster. If etcd-guard can't query its members, its `failure` says why. */
  readonly cluster: GuardedCluster;
  /** The guard's pods and connection. Null if the guard is invalid or its pods can't be read. */
  readonly snapshot: ClusterSnapshot | null;
};

/** Reads a guard's pods, claims and Secrets from the API server, and writes its ledger. */
export class ClusterReader {
  /** The API client through which a review reads all Kubernetes objects. */
  readonly api: ApiReader;
  readonly #context: ClusterReaderContext;
  readonly #connections: Connections;
  readonly #ledger: ResourceLedger;

  constructor(context: ClusterReaderContext) {
    this.#context = context;
    this.api = context.api;
    this.#connections = new Connections(this.api, context.connect, context.readNodeFiles, context.readsAllSecrets);
    this.#ledger = new ResourceLedger(context.api, context.nowMs, API_TIMEOUT_MS);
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
  async resolve(object: KubernetesObject, remainingMs: TimeBudget): Promise<ResolvedGuard> {
    const readAtMs = this.#context.nowMs();
    const guardObject = toParsedGuardObject(object, parseGuard(object));
    const { guard } = guardObject;
    const parsed = { ...guardObject, storedStatus: guard?.status ?? parseGuardStatus(object) };
    if (guard === null) return { ...parsed, cluster: buildEmptyCluster(parsed), snapshot: null };
    const loadedGuard = { object, guard, readAtMs };
    const snapshot = await this.read(loadedGuard, remainingMs);
    return snapshot instanceof ApiError
      ? { ...parsed, cluster: buildClusterWithoutPods(loadedGuard, snapshot), snapshot: null }
      : { ...parsed, cluster: this.buildCluster(snapshot), snapshot };
  }

  /**
   * Reads a guard's Secrets, its pods and their claims. Returns an ApiError if the pods can't be read. `target`, the
   * pod under review, is included even if the guard doesn't select it. If `names` is given, the pods with these names
   * are read one by one; otherwise the pods are listed.
   */
  async read(
    loadedGuard: LoadedGuard,
    remainingMs: TimeBudget,
    target: LivePod | null = null,
    names: ReadonlySet<string> | null = null,
  ): Promise<ClusterSnapshot | ApiError> {
    const { object, guard } = loadedGuard;
    const { namespace, spec } = guard;
    const claims = new ClaimCache(this.api, namespace, spec.selector);
    const [fetchedPods, connection] = await Promise.all([
      orApiError(this.#readPods(guard, names, remainingMs())),
      withoutMetrics(getEtcdAccess(object, guard)).kind === 'none'
        ? { failure: NO_ACCESS_MESSAGE, isTransient: false }
        : this.#connections.connectTo(guard, remainingMs()),
      target !== null && claims.prefetchSiblings(target, getMemberPort(spec, target), names, remainingMs()),
    ]);
    if (fetchedPods instanceof ApiError) return fetchedPods;
    const { selector } = spec;
    const selected = fetchedPods.filter(
      (pod) => !isJobPod(pod) && (names === null || matchesLabels(selector, pod.labels)),
    );
    const livePods = target === null ? selected : withTarget(selected, target);
    const dataAtRiskByPod = await readDataAtRisk(livePods, loadedGuard, claims, remainingMs);
    // Include unselected pods, because a pod that lost its labels may still have a reservation.
    const pods = [...fetchedPods, ...livePods];
    return {
      ...loadedGuard,
      pods,
      livePods,
      dataAtRiskByPod,
      api: claims,
      access: getEtcdAccess(object, guard, livePods),
      connection,
      mayLackPods: names !== null,
    };
  }

  /** Builds the cluster that a review works with. Without a target, `reserve` rejects. */
  buildCluster(snapshot: ClusterSnapshot, target: ReservationTarget = NO_TARGET): GuardedCluster {
    const { guard, livePods, readAtMs } = snapshot;
    // The rules for claims need etcd's cluster id and its exact member list, so they never use the metrics.
    const access = target.claim === undefined ? snapshot.access : withoutMetrics(snapshot.access);
    const decisionGuard = this.#buildGuard(snapshot, access);
    const connection = usesMetrics(decisionGuard) ? this.#connectToMetrics(snapshot) : snapshot.connection;
    const podsWithUsableIps = withoutReusedIps(
      hideHostNetworkIps(snapshot.object, livePods),
      decisionGuard.membersRunOnNodes,
    );
    const records = parseVolumeRecords(snapshot.object);
    const members = podsWithUsableIps.map((pod) => {
      const dataRecord = findPodRecord(records, pod, getMemberPort(guard.spec, pod));
      const facts = {
        ...getPodFacts(pod, guard.spec),
        ...snapshot.dataAtRiskByPod.get(pod.name),
        ...(isExpectedBack(pod, readAtMs) && { isExpectedBack: true as const }),
        ...(dataRecord !== null && { dataRecord }),
      };
      if (usesMetrics(decisionGuard)) return toPodByMetrics(facts, pod);
      return { facts, endpoint: { pod: pod.name, address: facts.address, dnsNames: pod.dnsNames } };
    });
    const pods = members.map(({ facts }) => facts);
    return {
      guard: decisionGuard,
      uid: guard.uid,
      mayLackPods: snapshot.mayLackPods,
      pods,
      withSuccessorFacts: async (timeoutMs) => {
        const otherPods = livePods.filter(({ name }) => name !== target.name);
        const facts = await readSuccessorFacts(otherPods, this.api, timeoutMs);
        return pods.map((pod) => ({ ...pod, ...facts.get(pod.name) }));
      },
      ...getFormerVoters(guard, livePods, this.api),
      readStatefulSets: (timeoutMs) => readStatefulSetStates(livePods, this.api, timeoutMs),
      endpoints: members.map(({ endpoint }) => endpoint),
      ...(connection.failure === undefined
        ? {
            etcd: withStoppedMemberExplanations(connection.etcd, explainStoppedMembers(livePods, guard.spec, readAtMs)),
          }
        : {
            etcd: NO_CONNECTION,
            failure: connection.failure,
            isTransient: connection.isTransient,
          }),
      reservations: toReservations(getActiveEntries(guard.ledger, snapshot.pods, readAtMs), target.uid, readAtMs),
      reserve: (entry) => (target === NO_TARGET ? rejectWrite() : this.#ledger.reserve(snapshot, target, entry)),
      confirmReservation: () => this.#ledger.confirm(snapshot, target.uid),
      ...(!isInForce(decisionGuard) && { recordQuorum: () => this.#ledger.recordQuorum(snapshot) }),
      reportRound: (_answers, view) => {
        this.#context.onView(decisionGuard, view);
        // In Kubernetes, a reservation ends when it expires or its pod is deleted, never because of etcd's answers.
        return false;
      },
    };
  }

  /** Returns the guard as it would be if it asked etcd in another way. */
  withAccess(resolved: ResolvedGuard, changes: Pick<ClusterSnapshot, 'access' | 'recentPodCount'>): ResolvedGuard {
    if (resolved.snapshot === null || changes.access === resolved.snapshot.access) return resolved;
    const snapshot = { ...resolved.snapshot, ...changes };
    return { ...resolved, snapshot, cluster: this.buildCluster(snapshot) };
  }

  #connectToMetrics(snapshot: ClusterSnapshot): ClusterSnapshot['connection'] {
    // A client with etcd's labels must not be taken for the pod of a member that does not answer.
    const livePods = snapshot.livePods.filter(mayRunMember);
    return { etcd: this.#context.askByMetrics?.(getMetricsHints({ ...snapshot, livePods })) ?? NO_CONNECTION };
  }

  #buildGuard({ object, guard, readAtMs }: ClusterSnapshot, access: EtcdAccess): Guard {
    const lacksSecrets = isAutoMade(object.metadata) && !hasCredentials(guard) && !this.#context.readsAllSecrets;
    return {
      ...toDecisionGuard(guard, access),
      ...getManagingTool(object),
      ...(lacksSecrets && { lacksSecrets }),
      ...(wasJustHealthy(guard.status, readAtMs) && { wasJustHealthy: true }),
      ...(guard.status.conditions?.some(({ type }) => type === 'ReplacementFinished') && { isReplacing: true }),
    };
  }

  /** Lists the pods that the guard selects. Given `names`, reads the named pods instead, whatever their labels. */
  async #readPods(
    { namespace, spec }: EtcdGuard,
    names: ReadonlySet<string> | null,
    timeoutMs: number,
  ): Promise<readonly LivePod[]> {
    const pods = podsIn(namespace);
    const objects =
      names === null
        ? await this.api.list(pods, { labelSelector: formatSelector(spec.selector) }, timeoutMs)
        : await Promise.all([...names].map((name) => this.api.get(pods, name, timeoutMs)));
    return objects.flatMap((object) => (object === null ? [] : (toLivePod(object) ?? [])));
  }
}

/** Returns a pod's facts and endpoint for a guard that uses the metrics. */
function toPodByMetrics(
  facts: PodFacts,
  pod: LivePod,
): { readonly facts: PodFacts; readonly endpoint: MemberEndpoint } {
  const { dataRecord } = facts;
  const [address = null, ...otherAddresses] = listMetricsAddresses(pod);
  return {
    facts: {
      ...facts,
      address,
      ...(address === null && isEtcdWithoutListener(pod) && { lacksMetricsListener: true }),
      // Metrics have no cluster id, so only the raft index of a record can be compared with them.
      ...(dataRecord && { dataRecord: { ...dataRecord, clusterId: NO_CLUSTER_ID } }),
    },
    endpoint: { pod: pod.name, address, otherAddresses },
  };
}

/** Adds the target to the pods if they lack it, which happens if the target was deleted or its labels changed. */
function withTarget(pods: readonly LivePod[], target: LivePod): readonly LivePod[] {
  const isListed = pods.some(({ name }) => name === target.name);
  return isListed ? pods : [...pods, target];
}

const DEFAULT_POLICY: Policy = policy.parse({});

/** A stub client, for when no connection can be made. The cluster's `failure` is then set, so no decision uses it. */
const NO_CONNECTION: EtcdCluster = {
  ask: () => Promise.resolve(new Map()),
  prove: () => Promise.resolve(new Map()),
  moveLeader: () => Promise.reject(new GuardSourceError('there is no connection')),
  close: () => undefined,
};

/** An EtcdGuard object with its parsed content, or with the problem that makes it invalid. */
export type ParsedGuardObject = { readonly object: KubernetesObject } & (
  | { readonly guard: EtcdGuard; readonly problem?: never }
  | { readonly guard: null; readonly problem: string }
);

export function toParsedGuardObject(object: KubernetesObject, { guard, problem }: ParsedGuard): ParsedGuardObject {
  return guard === undefined ? { object, guard: null, problem } : { object, guard };
}

/**
 * Builds a cluster without pods or a connection, for a guard that is invalid or overlaps another.
 */
export function buildEmptyCluster({ object, guard, problem }: ParsedGuardObject): GuardedCluster {
  const { namespace = '', name, uid } = object.metadata;
  const access = getEtcdAccess(object, guard);
  return {
    uid,
    guard: guard === null ? { namespace, name, policy: DEFAULT_POLICY, access } : toDecisionGuard(guard, access),
    ...(guard === null && { failure: problem }),
    pods: [],
    endpoints: [],
    etcd: NO_CONNECTION,
    reservations: [],
    reserve: rejectWrite,
    confirmReservation: () => Promise.resolve('conflict'),
    reportRound: () => false,
  };
}

/** Builds the cluster of a guard whose pods could not be read. */
export function buildClusterWithoutPods({ object, guard }: LoadedGuard, error: ApiError): GuardedCluster {
  return {
    ...buildEmptyCluster({ object, guard }),
    failure: `its pods can't be read: ${error.message}`,
    isTransient: isTransient(error),
  };
}

/** Rejects a ledger write. Without the pod list, a write would drop every reservation. */
function rejectWrite(): Promise<never> {
  return Promise.reject(new GuardSourceError('its pods were not read'));
}

/** Converts an EtcdGuard to the form that the decision rules work with. */
function toDecisionGuard({ namespace, name, spec, status }: EtcdGuard, access: EtcdAccess): Guard {
  const { voters, runOn, tls, auth } = spec.members;
  return {
    namespace,
    name,
    policy: spec.policy,
    access,
    ...(spec.suspend === true && { suspended: true }),
    ...(voters !== undefined && { voters }),
    ...((status.expectedVoters ?? status.voters) === 1 && { hadOneVoter: true }),
    ...(runOn === 'Nodes' && { membersRunOnNodes: true }),
    ...(tls !== undefined && { usesTls: true }),
    ...getLogin(auth),
  };
}

function getManagingTool({ metadata }: KubernetesObject): Pick<Guard, 'managedBy'> {
  const managedBy = findManagingTool(metadata);
  return managedBy === null ? {} : { managedBy };
}

function getLogin(auth: GuardSpec['members']['auth']): Pick<Guard, 'login'> {
  const { secretName: name, username, user = 'root', password } = auth ?? {};
  if (name !== undefined) return { login: { user: { name, key: 'username' }, password: { name, key: 'password' } } };
  return password === undefined ? {} : { login: { user: username ?? user, password } };
}
