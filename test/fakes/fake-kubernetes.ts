import { z } from 'zod';
import {
  ApiError,
  type KubernetesApi,
  type KubernetesObject,
  type ListOptions,
  type ObjectMeta,
  type Resource,
  type WatchEvents,
  type WriteParameters,
  type WriteOptions,
} from '../../src/kubernetes/api/api.ts';
import { ListCollector } from '../../src/kubernetes/api/list-collector.ts';
import { parseStored } from '../../src/kubernetes/api/objects.ts';

/** A call to the Kubernetes API, which a test can inspect, delay or fail. */
export interface FakeApiCall {
  readonly verb: 'get' | 'list' | 'create' | 'replace' | 'patch' | 'delete';
  readonly plural: string;
  /** The object's name, or the label selector of a list. */
  readonly name: string;
  readonly subresource?: 'status';
  readonly cached?: true;
}

/** What goes wrong with one call. */
export type FakeApiFault =
  | ApiError
  /** The call times out and has no effect. */
  | 'hangs'
  /** The call takes effect, but times out. */
  | 'loses its answer';

interface Seed {
  readonly kind?: string;
  readonly metadata: Pick<ObjectMeta, 'name' | 'namespace'> & {
    readonly uid?: string;
    readonly [field: string]: unknown;
  };
  readonly [field: string]: unknown;
}

const KINDS: Readonly<Record<string, { readonly prefix: string; readonly plural: string }>> = {
  Pod: { prefix: '/api/v1', plural: 'pods' },
  Node: { prefix: '/api/v1', plural: 'nodes' },
  Namespace: { prefix: '/api/v1', plural: 'namespaces' },
  PersistentVolumeClaim: { prefix: '/api/v1', plural: 'persistentvolumeclaims' },
  ConfigMap: { prefix: '/api/v1', plural: 'configmaps' },
  Deployment: { prefix: '/apis/apps/v1', plural: 'deployments' },
  StatefulSet: { prefix: '/apis/apps/v1', plural: 'statefulsets' },
  Secret: { prefix: '/api/v1', plural: 'secrets' },
  Service: { prefix: '/api/v1', plural: 'services' },
  ValidatingWebhookConfiguration: {
    prefix: '/apis/admissionregistration.k8s.io/v1',
    plural: 'validatingwebhookconfigurations',
  },
  ExclusiveLock: { prefix: '/apis/etcd-guard.io/v1alpha1', plural: 'exclusivelocks' },
  EtcdGuard: { prefix: '/apis/etcd-guard.io/v1alpha1', plural: 'etcdguards' },
  Lease: { prefix: '/apis/coordination.k8s.io/v1', plural: 'leases' },
};

/**
 * An in-memory implementation of KubernetesApi. It has one resourceVersion counter, conflicts for stale writes, label
 * selectors and a status subresource. It copies all objects that it takes or returns.
 */
export class FakeKubernetes implements KubernetesApi {
  readonly calls: FakeApiCall[] = [];
  /** Awaited before a call looks at the objects, and again before its answer is delivered. */
  hold: (call: FakeApiCall, at: 'start' | 'end') => Promise<void> | void = () => undefined;
  /** Called once for each call. */
  fault: (call: FakeApiCall) => FakeApiFault | null = () => null;
  readonly #objects = new Map<string, KubernetesObject>();
  readonly #watches = new Set<(object: KubernetesObject, gone: boolean) => void>();
  #version = 100;
  /** The objects that cached lists return, or null while the cache is up to date. */
  #cache: ReadonlyMap<string, KubernetesObject> | null = null;

  constructor(...seeds: readonly Seed[]) {
    for (const seed of seeds) this.put(seed);
  }

  /** Creates or overwrites an object, ignoring its resourceVersion. If the seed has no uid, the old uid stays. */
  put(seed: Seed): KubernetesObject {
    const { prefix, plural } = KINDS[seed.kind ?? ''] ?? { prefix: '', plural: '' };
    const { namespace = null, name } = seed.metadata;
    const key = getKey({ prefix, plural, namespace }, name);
    const uid = seed.metadata.uid ?? this.#objects.get(key)?.metadata.uid ?? `uid-of-${name}`;
    return this.#store(key, { ...seed, metadata: { ...seed.metadata, uid, resourceVersion: '' } });
  }

  /** Freezes what cached lists show at the current state. */
  stallCache(): void {
    this.#cache = new Map(this.#objects);
  }

  /** Changes an object that is there, as somebody else would. */
  change(kind: string, name: string, change: (object: KubernetesObject) => KubernetesObject): KubernetesObject {
    return this.put(change(this.at(kind, name)));
  }

  /** Like `change`, with a merge patch. */
  merge(kind: string, name: string, patch: unknown): void {
    this.change(kind, name, (object) => toObject(mergePatch(object, patch)));
  }

  remove(kind: string, name: string): void {
    const { metadata } = this.at(kind, name);
    const { prefix, plural } = KINDS[kind] ?? { prefix: '', plural: '' };
    const key = getKey({ prefix, plural, namespace: metadata.namespace ?? null }, name);
    this.#remove(key);
  }

  #remove(key: string): void {
    const object = this.#objects.get(key);
    this.#objects.delete(key);
    this.#version += 1;
    if (object !== undefined) for (const watch of this.#watches) watch(object, true);
  }

  /** Finds an object by name alone: tests use different names in different namespaces. */
  find(kind: string, name: string): KubernetesObject | null {
    const found = [...this.#objects.values()].find((object) => object.kind === kind && object.metadata.name === name);
    return found === undefined ? null : clone(found);
  }

  at(kind: string, name: string): KubernetesObject {
    const found = this.find(kind, name);
    if (found === null) throw new Error(`there is no ${kind} ${name}`);
    return found;
  }

  async get<T extends KubernetesObject>(resource: Resource<T>, name: string, withinMs: number): Promise<T | null> {
    const { plural } = resource;
    return this.#serve({ verb: 'get', plural, name }, withinMs, () => {
      const found = this.#objects.get(getKey(resource, name));
      return found === undefined ? null : deliver(resource, found);
    });
  }

  async list<T extends KubernetesObject>(
    resource: Resource<T>,
    options: ListOptions<T>,
    withinMs: number,
  ): Promise<readonly T[]> {
    const { labelSelector = '', cached } = options;
    const { plural } = resource;
    return this.#serve({ verb: 'list', plural, name: labelSelector, ...(cached && { cached }) }, withinMs, () => {
      const meets = parseSelector(labelSelector);
      const prefix = getKey(resource, '');
      const listed = [...((cached ? this.#cache : null) ?? this.#objects)]
        .filter(([key, { metadata }]) => key.startsWith(prefix) && meets(metadata.labels ?? {}))
        .map(([, object]) => deliver(resource, object));
      const collector = new ListCollector(resource, options);
      collector.add(listed.slice(0, options.limit));
      return collector.objects;
    });
  }

  async create<T extends KubernetesObject>(
    resource: Resource<T>,
    object: unknown,
    withinMs: number,
    { dryRun = false }: WriteParameters = {},
  ): Promise<T> {
    const created = toObject(object);
    const { plural } = resource;
    const { name } = created.metadata;
    return this.#serve({ verb: 'create', plural, name }, withinMs, () => {
      const key = getKey(resource, name);
      if (this.#objects.has(key)) throw new ApiError('exists', `${plural} ${name} exists`);
      const uid = `uid-of-${name}-${this.#version}`;
      const next = { ...created, metadata: { ...created.metadata, uid, creationTimestamp: new Date().toISOString() } };
      return deliver(
        resource,
        dryRun ? { ...next, metadata: { ...next.metadata, resourceVersion: '' } } : this.#store(key, next),
      );
    });
  }

  async delete(resource: Resource, { metadata }: Pick<KubernetesObject, 'metadata'>, withinMs: number): Promise<void> {
    const { plural } = resource;
    const { name } = metadata;
    await this.#serve({ verb: 'delete', plural, name }, withinMs, () => {
      const key = getKey(resource, name);
      const before = this.#objects.get(key);
      if (before === undefined) return;
      if (before.metadata.resourceVersion !== metadata.resourceVersion) {
        throw new ApiError('conflict', `${plural} ${name} has been modified`);
      }
      this.#remove(key);
    });
  }

  async replace<T extends KubernetesObject>(
    resource: Resource<T>,
    object: T,
    { subresource, timeoutMs }: WriteOptions,
  ): Promise<T> {
    const given = clone(object);
    const { plural } = resource;
    const { name, uid, resourceVersion } = given.metadata;
    return this.#serve({ verb: 'replace', plural, name }, timeoutMs, () => {
      const key = getKey(resource, name);
      const before = this.#objects.get(key);
      if (before === undefined) throw new ApiError('not-found', `there is no ${plural} ${name}`);
      if (before.kind !== given.kind || before.apiVersion !== given.apiVersion) {
        throw new ApiError('invalid', 'the object does not say what it is');
      }
      if (before.metadata.resourceVersion !== resourceVersion || before.metadata.uid !== uid) {
        throw new ApiError('conflict', `${plural} ${name} has been modified`);
      }
      const { status, ...rest } = given;
      const next =
        subresource === 'status'
          ? { ...before, status }
          : {
              ...rest,
              metadata: given.metadata,
              ...('status' in before && { status: before['status'] }),
            };
      return deliver(resource, this.#store(key, next));
    });
  }

  async patch<T extends KubernetesObject>(
    resource: Resource<T>,
    name: string,
    patch: unknown,
    { subresource, timeoutMs }: WriteOptions,
  ): Promise<T> {
    const { plural } = resource;
    const part = subresource === undefined ? {} : { subresource };
    return this.#serve({ verb: 'patch', plural, name, ...part }, timeoutMs, () => {
      const key = getKey(resource, name);
      const before = this.#objects.get(key);
      if (before === undefined) throw new ApiError('not-found', `there is no ${plural} ${name}`);
      const next = subresource === 'status' ? patchStatus(before, patch) : mergePatch(before, toObject(patch));
      const { uid, resourceVersion } = toObject(next).metadata;
      if (uid !== before.metadata.uid || resourceVersion !== before.metadata.resourceVersion) {
        throw new ApiError('conflict', `${plural} ${name} has been modified`);
      }
      return deliver(resource, this.#store(key, toObject(next)));
    });
  }

  watch<T extends KubernetesObject>(
    resource: Resource<T>,
    { labelSelector = '', transform = (object) => object }: ListOptions<T>,
    events: WatchEvents<T>,
  ): { stop(): void } {
    const prefix = getKey(resource, '');
    const meets = parseSelector(labelSelector);
    const isWatched = ({ kind = '', metadata }: KubernetesObject): boolean =>
      KINDS[kind]?.plural === resource.plural &&
      (resource.namespace === null || metadata.namespace === resource.namespace) &&
      meets(metadata.labels ?? {});
    const shown = new Set<string>();
    const listener = (object: KubernetesObject, gone: boolean): void => {
      const { uid } = object.metadata;
      const known = shown.has(uid);
      // To a watcher, an object that no longer matches the selector is deleted.
      if (gone || !isWatched(object)) {
        if (!known) return;
        shown.delete(uid);
        events.onDeleted(deliver(resource, object));
      } else {
        shown.add(uid);
        events.onChanged(deliver(resource, object));
      }
    };
    this.#watches.add(listener);
    const all = [...this.#objects].filter(([key]) => key.startsWith(prefix));
    const listed = all.map(([, object]) => deliver(resource, object)).filter(isWatched);
    for (const { metadata } of listed) shown.add(metadata.uid);
    events.onListed(listed.map(transform));
    return { stop: () => void this.#watches.delete(listener) };
  }

  close(): void {
    this.#watches.clear();
  }

  async #serve<T>(call: FakeApiCall, withinMs: number, work: () => T): Promise<T> {
    this.calls.push(call);
    const fault = this.fault(call);
    await this.hold(call, 'start');
    if (withinMs <= 0) throw timeoutError(call);
    if (fault instanceof ApiError) throw fault;
    if (fault === 'hangs') return rejectAfterTimeout(call, withinMs);
    const done = work();
    if (fault === 'loses its answer') return rejectAfterTimeout(call, withinMs);
    await this.hold(call, 'end');
    return done;
  }

  #store(key: string, object: KubernetesObject): KubernetesObject {
    this.#version += 1;
    const stored = clone(object);
    const metadata = { ...stored.metadata, resourceVersion: String(this.#version) };
    const next = { ...stored, metadata };
    this.#objects.set(key, next);
    for (const watch of this.#watches) watch(next, false);
    return clone(next);
  }
}

/** Returns a copy that has gone through the same check as a response of a real API server. */
function deliver<T extends KubernetesObject>(resource: Resource<T>, object: KubernetesObject): T {
  const parsed = parseStored(resource, clone(object));
  if (parsed === null) throw new Error('the object lacks a name, a uid or a resourceVersion');
  return parsed;
}

/** Copies plain data. `structuredClone` is several times slower, which adds up in the sweeps. */
function clone<T>(value: T): T;
function clone(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(clone);
  const copy: Record<string, unknown> = { ...value };
  for (const key of Object.keys(copy)) copy[key] = clone(copy[key]);
  return copy;
}

function getKey({ prefix, plural, namespace }: Omit<Resource, 'parse'>, name: string): string {
  const place = `${prefix}/${plural}/`;
  // For all namespaces, return the prefix that their keys share.
  return namespace === null && name === '' ? place : `${place}${namespace ?? ''}/${name}`;
}

function timeoutError({ verb, plural }: FakeApiCall): ApiError {
  return new ApiError('timeout', `the API server did not answer in time (${verb} ${plural})`);
}

function rejectAfterTimeout<T>(call: FakeApiCall, withinMs: number): Promise<T> {
  return new Promise((_resolve, reject) => setTimeout(() => reject(timeoutError(call)), withinMs));
}

function toObject(value: unknown): KubernetesObject {
  const copy: KubernetesObject = JSON.parse(JSON.stringify(value));
  return copy;
}

const statusSchema = z.looseObject({
  conditions: z.array(z.looseObject({ type: z.string() })).default([]),
});

function patchStatus(before: KubernetesObject, patch: unknown): KubernetesObject {
  const given = toObject(patch);
  const metadata = { ...before.metadata, ...given.metadata };
  return { ...before, metadata, status: withConditions(before, given) };
}

/** Imitates a strategic merge: merges conditions by type, and replaces the other patched fields. */
function withConditions(before: KubernetesObject, patch: KubernetesObject): unknown {
  const old = statusSchema.parse(before['status'] ?? {});
  const given = statusSchema.parse(patch['status'] ?? {});
  const kept = old.conditions.filter(({ type }) => !given.conditions.some((c) => c.type === type));
  const changed = given.conditions.map((condition) => ({
    ...old.conditions.find(({ type }) => type === condition.type),
    ...condition,
  }));
  return { ...old, ...given, conditions: [...kept, ...changed] };
}

/** RFC 7386 */
function mergePatch(before: unknown, patch: unknown): unknown {
  if (typeof patch !== 'object' || patch === null || Array.isArray(patch)) return patch;
  const base = typeof before === 'object' && before !== null ? { ...before } : {};
  const next: Record<string, unknown> = { ...base };
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete next[key];
    else next[key] = mergePatch(next[key], value);
  }
  return next;
}

type LabelTest = (labels: Readonly<Record<string, string>>) => boolean;

const NAME = /^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$/;
const EXISTS = /^(?<not>!?)(?<key>[^\s=!(),]+)$/;
const EQUALS = /^(?<key>[^\s=!(),]+)\s*(?<not>!?)==?\s*(?<value>[^\s=!(),]*)$/;
const IN = /^(?<key>[^\s=!(),]+)\s+(?<not>not)?in\s*\((?<values>[^()]*)\)$/;

/** Parses a label selector, and rejects invalid ones as the API server does. */
function parseSelector(text: string): LabelTest {
  const parts = text === '' ? [] : text.split(/,(?![^(]*\))/);
  const tests = parts.map((part) => parseRequirement(part.trim()));
  return (labels) => tests.every((test) => test(labels));
}

function parseRequirement(part: string): LabelTest {
  const exists = EXISTS.exec(part)?.groups;
  if (exists !== undefined) {
    const key = checkKey(exists['key']);
    return (labels) => Object.hasOwn(labels, key) === (exists['not'] === '');
  }
  const { key, not, value, values } = (EQUALS.exec(part) ?? IN.exec(part))?.groups ?? {};
  const listed = (value ?? values ?? '').split(',');
  const wanted = new Set(listed.map((one) => checkName(one.trim())));
  const name = checkKey(key);
  const negative = not !== undefined && not !== '';
  return (labels) => {
    const label = Object.hasOwn(labels, name) ? labels[name] : undefined;
    return (label !== undefined && wanted.has(label)) !== negative;
  };
}

function checkKey(key = ''): string {
  if (key === '') throw new ApiError('invalid', 'unable to parse a selector');
  for (const part of key.split('/')) checkName(part.slice(0, 63));
  return key;
}

function checkName(name: string): string {
  if (NAME.test(name)) return name;
  throw new ApiError('invalid', `invalid label in a selector: ${name}`);
}
