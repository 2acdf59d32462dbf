import { isDataOnly, isInForce, usesClient, usesMetrics, withoutMetrics } from '../../decision/etcd-access.ts';
import { ApiError, isTransient, orApiError } from '../../kubernetes/api/api.ts';
import { formatNames } from '../../text/names.ts';
import { hasCredentials } from '../../kubernetes/guards/auto-made.ts';
import { findMetricsCondition } from '../../kubernetes/guards/etcd-access.ts';
import { listProtectedClaims } from '../../kubernetes/guards/deletion-protection.ts';
import type { Pod } from '../../objects/pod.ts';
import type { ObjectReference } from '../../webhook/admission/guard-source.ts';
import { findMembers } from '../clusters.ts';
import { readConfigMaps } from '../namespace-data.ts';
import { MIN_FAULT_TOLERANT_SIZE } from '../../decision/cluster-view.ts';
import { OptionalReader } from '../optional-reader.ts';
import type { ConnectionTest } from '../connection-check.ts';
import type { Backoff } from './backoff.ts';
import { findDataOnlyCause, isDataOnlyGuardOfUse } from './data-only.ts';
import { discover, type ChosenConnection, type DiscoverySources } from './discover.ts';
import { EXCLUSIONS, findExclusion, findNamespaceLabelProblem, isLabelMissing } from './exclusions.ts';
import {
  buildGuardRemovedEvent,
  buildLabelRestoredEvent,
  buildQuorumNotEnforcedEvent,
  type Finding,
  type ReconcileResult,
} from './findings.ts';
import {
  chooseQuorumAndSelector,
  chooseSelector,
  discoverChanges,
  reportsNoLeader,
  type ValidGuard,
} from './guard-changes.ts';
import { GuardWriter, toGuardReference, type WriterContext } from './guard-writer.ts';
import { buildGuard, buildUserGuardPatch, buildUpdatePatch, type DiscoveredFields } from './guard-object.ts';
import type { LabelBackoff } from './label-backoff.ts';
import { listLeftoverGuards, reconcileLeftoverGuard } from './leftover-guards.ts';
import { isTooLarge, readBoundedSecrets } from './list-size-limit.ts';
import {
  isSelected,
  listLiveEtcds,
  readNamespaceState,
  selectsPod,
  type NamespaceState,
  type StoredGuard,
} from './namespace-state.ts';
import {
  areMostPodsReady,
  buildBaseSelector,
  buildGuardSelector,
  getPodsOrTemplate,
  mayHaveQuorum,
  servesMetrics,
  type FoundEtcd,
} from './found-etcd.ts';
import type { QuorumPolicy } from './quorum-policy.ts';
import { findStrayPods } from './stray-pods.ts';
import { getTakeoverState, type Takeover } from './takeover.ts';

export interface ReconcileContext extends WriterContext {
  readonly testConnection: ConnectionTest;
  /** True if etcd-guard may read the Secrets of every namespace. */
  readonly readsAllSecrets: boolean;
  /** The maximum number of auto-made EtcdGuards in one namespace. */
  readonly limit: number;
  /** Delays recreating a guard that a user deleted. */
  readonly backoff: Backoff;
  readonly labelBackoff: LabelBackoff;
  /** The value of `policy.deletionProtection` in auto-made guards. */
  readonly deletionProtection: boolean;
  readonly quorumPolicy: QuorumPolicy;
  /** True in audit mode, in which deletion protection keeps nothing. */
  readonly isAuditing?: boolean;
}

interface NamespaceResult {
  /** The state of each etcd, except those that user guards protect. */
  readonly findings: readonly Finding[];
  /** True if the namespace still lacks the label that its guards need. */
  readonly lacksLabel: boolean;
  readonly labelError?: ApiError | undefined;
}

/**
 * Labels a namespace that has guards, and creates, updates and deletes its auto-made EtcdGuards. Rejects if the
 * reconcile should be retried.
 */
export async function reconcile(namespace: string, context: ReconcileContext): Promise<NamespaceResult> {
  const stored = await readNamespaceState(context.api, namespace);
  if (stored === null) return { findings: [], lacksLabel: false };
  const labelled = await restoreLabel(stored, context);
  const [state, labelError] = labelled instanceof ApiError ? [stored, labelled] : [labelled];
  return { findings: await new Reconciliation(state, context).run(), lacksLabel: isLabelMissing(state), labelError };
}

/** Sets a missing label unless that was tried a moment ago, and returns the state after that. */
async function restoreLabel(state: NamespaceState, context: ReconcileContext): Promise<NamespaceState | ApiError> {
  const { labelBackoff, recordEvent } = context;
  if (!isLabelMissing(state) || labelBackoff.getRemainingMs(state.name) > 0) return state;
  const isFirstLabel = !labelBackoff.wasWritten(state.name) && state.autoGuards.some(hasJustBegunWithMetrics);
  labelBackoff.recordWrite(state.name);
  const namespace = await orApiError(new GuardWriter(state.namespace, context).labelNamespace());
  if (namespace instanceof ApiError) return namespace;
  const userGuards = state.userGuards.map(({ object }) => toGuardReference(object));
  const involvedObjects = [...listLiveEtcds(state).map(toReference), ...userGuards];
  if (!isFirstLabel) recordEvent(buildLabelRestoredEvent(involvedObjects, state.name));
  return { ...state, namespace };
}

/** Such a guard needed no label until a moment ago, so nobody has removed the label. */
function hasJustBegunWithMetrics({ guard, access }: StoredGuard): boolean {
  const condition = findMetricsCondition(guard?.status ?? {});
  return withoutMetrics(access).kind === 'none' && isRecent(condition?.lastTransitionTime);
}

const RECENT_MS = 30_000;

function isRecent(time = ''): boolean {
  return Date.now() - Date.parse(time) < RECENT_MS;
}

class Reconciliation {
  readonly #state: NamespaceState;
  readonly #context: ReconcileContext;
  readonly #writer: GuardWriter;
  readonly #sources: DiscoverySources;

  constructor(state: NamespaceState, context: ReconcileContext) {
    this.#state = state;
    this.#context = context;
    this.#writer = new GuardWriter(state.namespace, context);
    let secrets: ReturnType<DiscoverySources['readSecrets']> | undefined;
    const reader = new OptionalReader(context.api);
    this.#sources = {
      reader,
      testConnection: context.testConnection,
      readSecrets: async () => (context.readsAllSecrets ? (secrets ??= readBoundedSecrets(reader, state.name)) : null),
      neighbours: state.etcds,
    };
  }

  /** Handles one etcd at a time, so that a namespace with many etcds does not starve other namespaces. */
  async run(): Promise<readonly Finding[]> {
    const findings: Finding[] = [];
    const errors: unknown[] = [];
    const { podsError } = this.#state;
    for (const guard of listLeftoverGuards(this.#state)) {
      await reconcileLeftoverGuard(guard, this.#state, this.#writer, this.#context.deletionProtection).then(
        (found) => findings.push(...found),
        (error: unknown) => errors.push(error),
      );
    }
    for (const etcd of listLiveEtcds(this.#state)) {
      try {
        const result = await this.#reconcileEtcd(etcd).catch((error: unknown) => {
          if (isTooLarge(error)) return this.#getStateInLargeNamespace(etcd, error);
          throw error;
        });
        if (result === null) continue;
        const podCount = podsError === null ? etcd.pods.length : etcd.replicas;
        findings.push({ ...result, ...this.#describeGuard(etcd), involvedObject: toReference(etcd), podCount });
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
    // The pods that could not be listed may run an etcd, so the namespace must be retried.
    if (podsError !== null && findings.length === 0) throw podsError;
    return [...findings, ...findStrayPods(this.#state)];
  }

  /**
   * Creates, updates or deletes the auto-made guard of one etcd, and returns the etcd's state. Returns null if the
   * pods run no etcd, or if user guards protect the etcd. Also returns null after deleting the auto-made guard or
   * turning it into a user guard. Either write triggers another reconcile.
   */
  async #reconcileEtcd(etcd: FoundEtcd): Promise<ReconcileResult | null> {
    const { userGuards, podsError } = this.#state;
    const autoGuard = this.#findAutoGuard(etcd);
    const exclusion = findExclusion(this.#state, etcd.template === null ? etcd.pods : [etcd.template], etcd.object);
    // If the pods could not be listed, only an excluded etcd can be handled: it gets no guard, whatever its pods are.
    if (podsError !== null && exclusion === null) throw podsError;
    if (autoGuard === undefined) {
      if (!(await this.#needsGuard(etcd))) return null;
      return exclusion === null ? this.#createGuard(etcd) : { reason: exclusion };
    }
    const userGuardPatch = buildUserGuardPatch(autoGuard.object);
    const takeover = getTakeoverState(etcd, autoGuard, userGuards);
    if (userGuardPatch !== null) {
      await this.#writer.patch(autoGuard.object, userGuardPatch);
    } else if (exclusion !== null) {
      await this.#deleteGuard(etcd, autoGuard, EXCLUSIONS[exclusion]);
      this.#writer.reportEndOfProtection(autoGuard.object, EXCLUSIONS[exclusion]);
    } else if (takeover.kind === 'complete') {
      await this.#deleteGuard(etcd, autoGuard, `EtcdGuard ${takeover.guardNames} has taken over`);
    } else {
      return this.#updateGuard(etcd, autoGuard, takeover);
    }
    this.#context.backoff.forget(etcd.object.metadata.uid);
    return null;
  }

  #findAutoGuard({ object: { metadata } }: FoundEtcd): StoredGuard | undefined {
    return this.#state.autoGuards.find(({ object }) => object.metadata.name === metadata.name);
  }

  /** Says that data is kept only once PVCs are recorded, because the API server may reject the records. */
  #describeGuard(etcd: FoundEtcd): Pick<Finding, 'access' | 'keepsOnlyData'> {
    const stored = this.#findAutoGuard(etcd);
    if (stored?.guard === undefined) return {};
    const { object, access } = stored;
    const keepsData = !this.#context.isAuditing && listProtectedClaims(object).length > 0;
    const keepsOnlyData = keepsData && !isInForce(stored);
    return { ...(!usesClient(stored) && { access: access.kind }), ...(keepsOnlyData && { keepsOnlyData }) };
  }

  /** Returns the state of an etcd whose namespace has too many pods or Secrets to read. Its guard is not changed. */
  async #getStateInLargeNamespace(etcd: FoundEtcd, error: ApiError): Promise<ReconcileResult | null> {
    const autoGuard = this.#findAutoGuard(etcd);
    if (autoGuard === undefined || isDataOnly(autoGuard)) {
      const pods = getPodsOrTemplate(etcd);
      const needsGuard = await this.#needsGuard({ pods, replicas: etcd.replicas });
      return needsGuard ? { reason: 'NamespaceTooLarge', why: error.message, error } : null;
    }
    // `guard` is undefined if the EtcdGuard's spec is invalid. Its status already reports that.
    if (autoGuard.guard === undefined) return null;
    // An operator's etcd is found by its Service, which has no replica count. Only the pod list shows whether such an
    // etcd is paused, and that list may be missing here.
    const isScaledToZero = etcd.kind === 'StatefulSet' && etcd.replicas === 0;
    const result =
      findNamespaceLabelProblem(this.#state) ?? getGuardState(isScaledToZero, autoGuard, { kind: 'incomplete' });
    return { ...result, error };
  }

  /** True if the pods run etcd and are not being shut down, and at least one pod is selected by no user guard. */
  async #needsGuard({
    pods,
    replicas,
  }: {
    readonly pods: readonly Pod[];
    readonly replicas: number;
  }): Promise<boolean> {
    const { name, userGuards } = this.#state;
    if (replicas === 0 || pods.every((pod) => isSelected(pod, userGuards))) return false;
    const samplePods = pods.slice(0, 1);
    const configMaps = await readConfigMaps(this.#sources.reader, name, samplePods);
    return findMembers(samplePods, configMaps).length > 0;
  }

  /** Returns why no guard can be created for the etcd now, or null. */
  #findObstacle(etcd: FoundEtcd): ReconcileResult | null {
    const { name } = etcd.object.metadata;
    const { autoGuards, userGuards } = this.#state;
    if (userGuards.some(({ object }) => object.metadata.name === name)) return { reason: 'NameTaken' };
    const overlapping = autoGuards.find((guard) => etcd.pods.some((pod) => selectsPod(guard, pod)));
    if (overlapping !== undefined) {
      return { reason: 'SharedLabels', why: `the pods of EtcdGuard ${overlapping.object.metadata.name}` };
    }
    const guardCount = autoGuards.length - listLeftoverGuards(this.#state).length + this.#writer.createdCount;
    return guardCount >= this.#context.limit ? { reason: 'TooManyGuards' } : null;
  }

  /**
   * An etcd gets its guard once a quorum answers, or once most pods are Ready. Until then its problems may be passing.
   */
  async #discoverNewEtcd(etcd: FoundEtcd): Promise<ChosenConnection | ReconcileResult> {
    if (areMostPodsReady(etcd)) return this.#discover(etcd);
    const result = mayHaveQuorum(etcd) ? await this.#discover(etcd) : null;
    return result !== null && 'voters' in result && result.voters !== null ? result : { reason: 'NotReady' };
  }

  async #discover(etcd: FoundEtcd): Promise<ChosenConnection | ReconcileResult> {
    const obstacle = this.#findAutoGuard(etcd) === undefined ? this.#findObstacle(etcd) : null;
    if (obstacle !== null) return obstacle;
    const selector = buildGuardSelector(etcd);
    if (selector === null) return { reason: 'SharedLabels', why: nameOverlappingPods(etcd) };
    const result = await discover(etcd, { pods: etcd.pods, selector }, this.#sources);
    return 'reason' in result ? result : { ...result, fields: { ...result.fields, selector } };
  }

  async #createGuard(etcd: FoundEtcd): Promise<ReconcileResult> {
    const namespaceLabelProblem = findNamespaceLabelProblem(this.#state);
    if (namespaceLabelProblem !== null) return namespaceLabelProblem;
    if (etcd.owner === null) return { reason: 'NoStatefulSet' };
    if (this.#context.backoff.recordMissing(etcd.object.metadata.uid)) return { reason: 'GuardDeleted' };
    const connection = await this.#discoverNewEtcd(etcd);
    if (!('reason' in connection)) return this.#writeNewGuard(etcd, withQuorumPolicy(etcd, connection));
    const selector = buildGuardSelector(etcd);
    const dataOnlyCause = findDataOnlyCause(etcd, connection);
    if (selector === null || dataOnlyCause === null) return connection;
    if (!isDataOnlyGuardOfUse(etcd, dataOnlyCause, this.#context.deletionProtection)) return connection;
    const fields = { selector, dataOnly: true, dataOnlyCause };
    return this.#writeNewGuard(etcd, withQuorumPolicy(etcd, { fields, voters: null }));
  }

  async #writeNewGuard(etcd: FoundEtcd, fields: DiscoveredFields): Promise<ReconcileResult> {
    const guard = buildGuard(etcd, { ...fields, deletionProtection: this.#context.deletionProtection });
    const { name, uid } = etcd.object.metadata;
    const error = await orApiError(this.#writer.create(name, guard, { needsLabel: fields.dataOnly !== true }));
    if (error instanceof ApiError) return toCreateFailure(error);
    this.#context.backoff.recordPresent(uid);
    return { reason: 'Pending' };
  }

  /**
   * Looks for a connection as if the etcd had no guard. A connection is patched into the guard, which therefore keeps its
   * records, and its protection by the metrics, all the way to full protection.
   */
  async #updateGuardWithoutClient(etcd: FoundEtcd, stored: ValidGuard, takeover: Takeover): Promise<ReconcileResult> {
    const { object, guard } = stored;
    const { deletionProtection, quorumPolicy } = this.#context;
    const connection = await this.#discoverForGuardWithoutClient(etcd);
    if (!('reason' in connection)) {
      const fields = { ...withQuorumPolicy(etcd, connection), dataOnly: false, deletionProtection };
      const update = buildUpdatePatch(object, etcd, fields);
      const error = update && (await orApiError(this.#writer.patch(object, update)));
      return error instanceof ApiError ? toCreateFailure(error) : { reason: 'Pending' };
    }
    const dataOnlyCause = findDataOnlyCause(etcd, connection) ?? undefined;
    if (usesMetrics(stored)) {
      const state = findNamespaceLabelProblem(this.#state) ?? getGuardState(etcd.replicas === 0, stored, takeover);
      return this.#patchGuard(
        etcd,
        stored,
        { ...chooseQuorumAndSelector(etcd, guard, quorumPolicy), dataOnlyCause },
        state,
      );
    }
    // The first status shows whether the metrics answer. The wait for it ends, because the API server may reject it.
    const isUntried = guard.status.observedGeneration === undefined && isRecent(object.metadata.creationTimestamp);
    const result: ReconcileResult =
      isUntried && servesMetrics(etcd) ? { reason: 'Pending', hasNoLeader: true } : connection;
    return this.#patchGuard(etcd, stored, { selector: chooseSelector(etcd, guard), dataOnlyCause }, result);
  }

  /** Returns a connection only once the namespace has the label that a connected guard needs. */
  async #discoverForGuardWithoutClient(etcd: FoundEtcd): Promise<ChosenConnection | ReconcileResult> {
    if (etcd.replicas === 0) return { reason: 'ScaledToZeroOrPaused' };
    // A user guard is taking over, or the pods are not there yet.
    if (!(await this.#needsGuard(etcd))) return { reason: 'Pending' };
    const connection = findNamespaceLabelProblem(this.#state) ?? (await this.#discoverNewEtcd(etcd));
    if ('reason' in connection) return connection;
    const error = await orApiError(this.#writer.labelNamespace());
    return error instanceof ApiError ? toCreateFailure(error) : connection;
  }

  async #updateGuard(etcd: FoundEtcd, stored: StoredGuard, takeover: Takeover): Promise<ReconcileResult | null> {
    this.#context.backoff.recordPresent(etcd.object.metadata.uid);
    // `guard` is undefined if a user's edit has made the EtcdGuard's spec invalid. Its status already reports that.
    if (stored.guard === undefined) return null;
    const { guard, access } = stored;
    if (withoutMetrics(access).kind === 'none') return this.#updateGuardWithoutClient(etcd, stored, takeover);
    const namespaceLabelProblem = findNamespaceLabelProblem(this.#state);
    const state = namespaceLabelProblem ?? getGuardState(etcd.replicas === 0, stored, takeover);
    const { quorumPolicy } = this.#context;
    // Without the label, a NetworkPolicy may block the connection, which says nothing about its settings.
    const {
      needsSecrets,
      needsOnlyPassword = false,
      ...changes
    } = namespaceLabelProblem === null ? await discoverChanges(etcd, stored, this.#sources, quorumPolicy) : {};
    // etcd may ask for a user although its pods show no password.
    const isLockedOut = needsSecrets || (usesMetrics(stored) && !hasCredentials(guard));
    const result: ReconcileResult =
      isLockedOut && guard.hasSeenQuorum
        ? { reason: 'NeedsSecrets', hasUnknownPassword: needsSecrets === undefined, needsOnlyPassword }
        : state;
    return this.#patchGuard(etcd, stored, changes, result);
  }

  /** Writes the changes, and returns `result`. */
  async #patchGuard(
    etcd: FoundEtcd,
    { object }: ValidGuard,
    changes: DiscoveredFields,
    result: ReconcileResult,
  ): Promise<ReconcileResult> {
    const update = buildUpdatePatch(object, etcd, { ...changes, deletionProtection: this.#context.deletionProtection });
    if (update === null) return result;
    const error = await orApiError(this.#writer.patch(object, update));
    // A failed patch leaves the guard unchanged, so the state of the etcd is the same.
    if (error instanceof ApiError) return { ...result, error };
    if (update.spec.policy.quorum === 'Warn') {
      this.#context.recordEvent(buildQuorumNotEnforcedEvent(toReference(etcd)));
    }
    return result;
  }

  async #deleteGuard(etcd: FoundEtcd, { object }: StoredGuard, cause: string): Promise<void> {
    await this.#writer.delete(object);
    this.#context.recordEvent(buildGuardRemovedEvent(toReference(etcd), cause));
  }
}

/** Returns the fields of a new connection, with the `policy.quorum` that suits the size of the etcd. */
function withQuorumPolicy({ replicas }: FoundEtcd, { fields, voters }: ChosenConnection): DiscoveredFields {
  return { ...fields, quorum: Math.max(voters ?? 0, replicas) < MIN_FAULT_TOLERANT_SIZE ? 'Warn' : 'Enforce' };
}

/** Names the pods outside the etcd that have its labels. A pod template has the name of its StatefulSet. */
function nameOverlappingPods(etcd: FoundEtcd): string {
  return formatNames(etcd.selectPodsOutsideEtcd(buildBaseSelector(etcd)).map(({ metadata }) => metadata?.name ?? ''));
}

/** Returns the state of an etcd that has a valid auto-made guard. A paused etcd counts as scaled to zero. */
function getGuardState(isScaledToZero: boolean, stored: ValidGuard, takeover: Takeover): ReconcileResult {
  if (isScaledToZero) return { reason: 'ScaledToZeroOrPaused' };
  const hasNoLeader = reportsNoLeader(stored.guard);
  if (!isInForce(stored)) return { reason: hasNoLeader ? 'NotReached' : 'Pending' };
  if (takeover.kind === 'blocked') return { reason: 'NotReplaced', why: takeover.problem, hasNoLeader };
  return { reason: 'AutoProtected', hasNoLeader };
}

/** Returns the state of an etcd whose guard could not be created. Throws on a conflict with another writer. */
function toCreateFailure(error: ApiError): ReconcileResult {
  if (error.code === 'conflict' || error.code === 'exists') throw error;
  return isTransient(error) ? { reason: 'GuardRefused', error } : { reason: 'GuardRefused', why: error.message };
}

function toReference({ kind, object }: FoundEtcd): ObjectReference {
  const { namespace = '', name, uid } = object.metadata;
  return { apiVersion: kind === 'Service' ? 'v1' : 'apps/v1', kind, namespace, name, uid };
}
