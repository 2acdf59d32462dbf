import { ApiError, type KubernetesApi, type KubernetesObject } from '../../../cluster/api/api.ts';
import { NAMESPACES, podsIn, statefulSetsIn } from '../../../cluster/api/resources.ts';
import { isAutoMade } from '../../../cluster/guards/auto-made.ts';
import {
  decodeGuard,
  guardsIn,
  type DecodedGuard,
} from '../../../cluster/guards/guard-resource.ts';
import { matchesLabels } from '../../../cluster/guards/label-selector.ts';
import type { Logger } from '../../../telemetry/logger.ts';
import { fieldOf, type Json } from '../../../text/json.ts';
import { labelsOf, narrowed } from '../../../cluster/members/member.ts';
import { membersIn } from '../clusters.ts';
import { readConfigMaps, readSecrets } from '../material.ts';
import { ENOUGH_MEMBERS } from '../peers.ts';
import { Reads } from '../reads.ts';
import type { Try } from '../trial.ts';
import type { Backoff } from './backoff.ts';
import { discover, type DiscoveryInput } from './discover.ts';
import { PROTECT, type Finding, type ReconcileResult } from './findings.ts';
import { changesAt, isCutOff } from './follow.ts';
import { madeGuard, releaseOf, updateOf } from './made-guard.ts';
import { isComplete, selectorFor, statefulEtcds, type StatefulEtcd } from './stateful-etcd.ts';

export interface ReconcileContext {
  readonly api: KubernetesApi;
  readonly log: Logger;
  readonly trial: Try;
  readonly mayWrite: () => boolean;
  readonly readsAllSecrets: boolean;
  /** The most EtcdGuards that are made in one namespace. */
  readonly limit: number;
  readonly backoff: Backoff;
}

type StoredGuard = DecodedGuard & { readonly object: KubernetesObject };
type Contents = Readonly<Record<'sets' | 'pods' | 'guards', readonly KubernetesObject[]>>;

const API_MS = 10_000;
/** Flux takes over the fields of managers that are called `kubectl-*`. */
const WRITE = { fieldManager: 'etcd-guard-auto-protect', withinMs: API_MS };
/** The cluster and the guard have to be able to repair themselves. */
const SYSTEM_NAMESPACES = new Set(['kube-system', 'etcd-guard']);

/** Reads a namespace live, and makes, updates and deletes its EtcdGuards. Rejects where another try may do better. */
export async function reconcile(
  name: string,
  context: ReconcileContext,
): Promise<readonly Finding[]> {
  const { api } = context;
  const namespace = await api.get(NAMESPACES, name, API_MS);
  if (namespace === null || isTerminating(namespace)) return [];
  const [sets, pods, guards] = await Promise.all([
    api.list(statefulSetsIn(name), {}, API_MS),
    api.list(podsIn(name), { narrowed }, API_MS),
    api.list(guardsIn(name), {}, API_MS),
  ]);
  return new Reconciliation(namespace, { sets, pods, guards }, context).run();
}

class Reconciliation {
  readonly #namespace: KubernetesObject;
  readonly #name: string;
  readonly #pods: readonly KubernetesObject[];
  readonly #guards: readonly StoredGuard[];
  readonly #made: readonly StoredGuard[];
  readonly #context: ReconcileContext;
  readonly #sources: DiscoveryInput;
  #added = 0;

  constructor(namespace: KubernetesObject, contents: Contents, context: ReconcileContext) {
    this.#namespace = namespace;
    this.#name = namespace.metadata.name;
    this.#pods = contents.pods;
    this.#guards = contents.guards.map((object) => ({ object, ...decodeGuard(object) }));
    this.#made = this.#guards.filter(({ object }) => isAutoMade(object.metadata));
    this.#context = context;
    let secrets: ReturnType<DiscoveryInput['secrets']> | undefined;
    const reads = new Reads(context.api);
    this.#sources = {
      reads,
      trial: context.trial,
      secrets: async () =>
        context.readsAllSecrets ? (secrets ??= readSecrets(reads, this.#name)) : null,
      neighbours: statefulEtcds(contents.sets, contents.pods),
    };
  }

  /** One etcd after another, so that a namespace with many holds up no other. */
  async run(): Promise<readonly Finding[]> {
    const { neighbours } = this.#sources;
    const findings: Finding[] = [];
    const failures: unknown[] = [];
    for (const etcd of neighbours.filter(({ object }) => !isTerminating(object))) {
      const { name, uid } = etcd.object.metadata;
      const about = {
        apiVersion: 'apps/v1',
        kind: 'StatefulSet',
        namespace: this.#name,
        name,
        uid,
      };
      try {
        const result = await this.#protect(etcd).catch(refusalIn);
        if (result !== null) findings.push({ ...result, about, pods: etcd.pods.length });
      } catch (error) {
        failures.push(error);
      }
    }
    if (failures.length > 0) throw failures[0];
    if (saysNo(this.#namespace)) {
      const names = new Set(neighbours.map(({ object }) => object.metadata.name));
      const orphans = this.#made.filter(({ object }) => !names.has(object.metadata.name));
      for (const guard of orphans) await this.#delete(guard);
    }
    return [...findings, ...this.#strays()];
  }

  /** null: it is no etcd, or people look after it. */
  async #protect(etcd: StatefulEtcd): Promise<ReconcileResult | null> {
    const { name, uid } = etcd.object.metadata;
    const own = this.#made.find(({ object }) => object.metadata.name === name);
    const isPeoples = this.#selecting([etcd.template, ...etcd.pods]).some(
      (guard) => !this.#made.includes(guard),
    );
    const exclusion = this.#exclusionOf(etcd.template, etcd.object);
    if (own === undefined) {
      if (isPeoples || !(await this.#runsEtcd(etcd))) return null;
      return exclusion ?? this.#create(etcd);
    }
    const release = releaseOf(own.object);
    if (release === null && exclusion === null && !isPeoples) return this.#update(etcd, own);
    this.#context.backoff.forget(uid);
    await (release === null ? this.#delete(own) : this.#patch(name, release));
    // The watch tells of either, and the next run of what is left.
    return null;
  }

  #selecting(pods: readonly Json[]): readonly StoredGuard[] {
    const labels = pods.map(labelsOf);
    return this.#guards.filter(
      ({ selector, object }) =>
        selector !== null &&
        !isTerminating(object) &&
        labels.some((one) => matchesLabels(selector, one)),
    );
  }

  /** Why the etcd of this pod is to have no guard, even if it has one. */
  #exclusionOf(pod: Json, owner: Json = {}): ReconcileResult | null {
    if ([this.#namespace, owner, pod].some(saysNo)) return { reason: 'OptedOut' };
    if (SYSTEM_NAMESPACES.has(this.#name)) return { reason: 'SystemNamespace' };
    return fieldOf(pod['spec'], 'hostNetwork') === true ? { reason: 'HostNetwork' } : null;
  }

  async #runsEtcd({ pods }: StatefulEtcd): Promise<boolean> {
    const one = pods.slice(0, 1);
    return membersIn(one, await readConfigMaps(this.#sources.reads, this.#name, one)).length > 0;
  }

  /** The label is written before the first guard. Putting it back would be a fight with whoever prunes it. */
  get #isLabelRemoved(): boolean {
    return this.#made.length > 0 && labelsOf(this.#namespace)[PROTECT] === undefined;
  }

  #obstacleTo(etcd: StatefulEtcd): ReconcileResult['reason'] | null {
    const { name, uid } = etcd.object.metadata;
    if (this.#isLabelRemoved) return 'LabelRemoved';
    if (this.#context.backoff.missing(uid)) return 'GuardDeleted';
    if (!isComplete(etcd)) return 'NotReady';
    if (this.#guards.some(({ object }) => object.metadata.name === name)) return 'NameTaken';
    if (this.#selecting(etcd.pods).length > 0) return 'SharedLabels';
    return this.#made.length + this.#added >= this.#context.limit ? 'TooManyGuards' : null;
  }

  async #create(etcd: StatefulEtcd): Promise<ReconcileResult> {
    const reason = this.#obstacleTo(etcd);
    if (reason !== null) return { reason };
    const selector = selectorFor(etcd);
    if (selector === null) return { reason: 'SharedLabels' };
    const found = await discover(etcd, { pods: etcd.pods, selector }, this.#sources);
    if ('reason' in found) return found;
    const quorum = (found.voters ?? etcd.replicas) < ENOUGH_MEMBERS ? 'Warn' : 'Enforce';
    const guard = madeGuard(etcd.object, { ...found.fields, selector, quorum });
    // A quota or a policy may refuse it, and then the namespace is to stay as it is.
    await this.#writer.create(guardsIn(this.#name), guard, API_MS, { ...WRITE, dryRun: true });
    if (this.#added === 0) await this.#label();
    this.#added += 1;
    await this.#writer.create(guardsIn(this.#name), guard, API_MS, WRITE);
    const { name, uid } = etcd.object.metadata;
    this.#context.backoff.present(uid);
    this.#log(name, 'create');
    return { reason: 'Pending' };
  }

  async #label(): Promise<void> {
    const { labels, resourceVersion } = this.#namespace.metadata;
    if (labels?.[PROTECT] !== undefined) return;
    const metadata = { resourceVersion, labels: { [PROTECT]: 'auto' } };
    await this.#writer.patch(NAMESPACES, this.#name, { metadata }, WRITE);
  }

  async #update(
    etcd: StatefulEtcd,
    { object, guard }: StoredGuard,
  ): Promise<ReconcileResult | null> {
    this.#context.backoff.present(etcd.object.metadata.uid);
    // Its status tells whoever has edited it what is wrong.
    if (guard === undefined) return null;
    if (this.#isLabelRemoved) return { reason: 'LabelRemoved' };
    const changes = await changesAt(etcd, { object, guard }, this.#sources);
    const update = updateOf(object, etcd.object, changes);
    if (update !== null) await this.#patch(guard.name, update);
    if (etcd.replicas === 0) return { reason: 'Asleep' };
    if (guard.seen) return { reason: 'AutoProtected' };
    return { reason: isCutOff(guard) ? 'NotReached' : 'Pending' };
  }

  async #patch(name: string, patch: Json): Promise<void> {
    await this.#writer.patch(guardsIn(this.#name), name, patch, WRITE);
    this.#log(name, 'patch');
  }

  async #delete({ object }: StoredGuard): Promise<void> {
    await this.#writer.delete(guardsIn(this.#name), object, API_MS);
    this.#log(object.metadata.name, 'delete');
  }

  get #writer(): KubernetesApi {
    if (this.#context.mayWrite()) return this.#context.api;
    throw new ApiError('conflict', 'this replica no longer holds the Lease');
  }

  #log(name: string, verb: string): void {
    this.#context.log.info(
      { guard: `${this.#name}/${name}`, verb },
      'auto-protect changed an EtcdGuard',
    );
  }

  /** Members without a StatefulSet and without a guard, by their owners. Deleting a static pod stops nothing. */
  #strays(): readonly Finding[] {
    const owned = new Set(this.#sources.neighbours.flatMap(({ pods }) => pods));
    const others = this.#pods.filter((pod) => !owned.has(pod));
    const members = membersIn(others, new Map())
      .filter(({ pod }) => pod.phase === 'Running' && !pod.mirror && !pod.terminating)
      .filter(({ object }) => this.#selecting([object]).length === 0);
    return [...Map.groupBy(members, ({ owner }) => owner).values()].flatMap((group) =>
      group.slice(0, 1).map(({ object, pod: { namespace, name, uid } }) => ({
        reason: this.#exclusionOf(object)?.reason ?? 'NoStatefulSet',
        about: { kind: 'Pod', namespace, name, uid },
        pods: group.length,
      })),
    );
  }
}

/** `disabled`, or any other value that has no webhook asked. */
function saysNo(object: Json): boolean {
  return !['auto', 'enabled'].includes(labelsOf(object)[PROTECT] ?? 'auto');
}

function isTerminating({ metadata }: KubernetesObject): boolean {
  return metadata.deletionTimestamp !== undefined;
}

function refusalIn(error: unknown): ReconcileResult {
  if (!(error instanceof ApiError) || !['forbidden', 'refused'].includes(error.code)) throw error;
  return { reason: 'GuardRefused', why: error.message };
}
