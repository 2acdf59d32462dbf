import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import { asRecord, listOf, recordOf, stringsOf, stringOf, type Json } from '../../text/json.ts';
import type { GuardSpec } from '../../cluster/guards/guard-resource.ts';

/** What a guard wants its pods to be given; `terminationGracePeriodSeconds` is a floor. */
export type Injection = NonNullable<GuardSpec['inject']>;

/** A ConfigMap of the pod's namespace, and the directory that shows it in every container. */
export type InjectedFile = Injection['files'][number];

/** The label, and its value, by which a pod asks to be given what its guard names. */
export const ASKING = { label: 'etcd-guard.io/inject', value: 'enabled' } as const;
/** On pods that were given something. */
const INJECTED_LABEL = 'etcd-guard.io/injected';
/** The pod condition that a readiness gate waits for. */
export const IN_SYNC = 'etcd-guard.io/InSync';

/** One operation of a JSON Patch (RFC 6902); `add` replaces a member that is there. */
interface PatchOperation {
  readonly op: 'add';
  readonly path: string;
  readonly value: unknown;
}

/** What is to be changed in a pod; the warnings say what was left as it was. */
export interface Injected {
  readonly operations: readonly PatchOperation[];
  readonly warnings: readonly string[];
}

/** What one part of an injection comes to in a pod. */
interface InjectedPart extends Injected {
  /** The pod then has something of what was asked for. */
  readonly holds: boolean;
}

/** Nothing was asked for. */
const NO_PART: InjectedPart = { operations: [], warnings: [], holds: false };

/**
 * Appends to a list, which may be absent. Nothing where something else stands in its place: no API
 * server sends that, and it is not ours to repair.
 */
function append(parent: Json, path: string, added: readonly unknown[]): PatchOperation[] {
  if (added.length === 0) return [];
  const list = parent[path.slice(path.lastIndexOf('/') + 1)] ?? null;
  if (list === null) return [{ op: 'add', path, value: added }];
  if (!Array.isArray(list)) return [];
  return added.map((value) => ({ op: 'add', path: `${path}/-`, value }));
}

/** The API server's default, where a pod says nothing. */
const DEFAULT_GRACE_SECONDS = 30;

/**
 * Gives a pod that is about to be made what the injection names; pure, and empty for a pod that has it
 * already. Never throws, whatever the pod is.
 */
export function inject(pod: Json, injection: Injection): Injected {
  const metadata = asRecord(pod['metadata']);
  const spec = asRecord(pod['spec']);
  if (metadata === null || spec === null) return NO_PART;
  const before = stringsOf(metadata['labels'])[INJECTED_LABEL] === 'true';
  const parts = [
    filesPart(spec, injection.files),
    gatePart(spec, injection.readinessGate, before),
    gracePart(spec, injection.terminationGracePeriodSeconds),
  ];
  const label = parts.some(({ holds }) => holds) && !before ? labelled(metadata) : [];
  return {
    operations: [...parts.flatMap(({ operations }) => operations), ...label],
    warnings: parts.flatMap(({ warnings }) => warnings),
  };
}

/** `before`: it may be ours, since the pod was given something already. */
function gatePart(spec: Json, wanted: boolean, before: boolean): InjectedPart {
  if (!wanted) return NO_PART;
  const gates = listOf(spec['readinessGates']).map(recordOf);
  if (gates.some((gate) => gate['conditionType'] === IN_SYNC)) {
    const warnings = before ? [] : [`the pod already has the readiness gate ${IN_SYNC}`];
    return { operations: [], warnings, holds: true };
  }
  const operations = append(spec, '/spec/readinessGates', [{ conditionType: IN_SYNC }]);
  return { operations, warnings: [], holds: operations.length > 0 };
}

function gracePart(spec: Json, floor: number | undefined): InjectedPart {
  if (floor === undefined) return NO_PART;
  const given = spec['terminationGracePeriodSeconds'] ?? DEFAULT_GRACE_SECONDS;
  if (typeof given !== 'number') return NO_PART;
  const raise: PatchOperation = {
    op: 'add',
    path: '/spec/terminationGracePeriodSeconds',
    value: floor,
  };
  return { operations: given < floor ? [raise] : [], warnings: [], holds: true };
}

/** Marks the pod as injected; nothing where something else stands in the place of labels. */
function labelled({ labels = null }: Json): readonly PatchOperation[] {
  const path = '/metadata/labels';
  if (labels === null) return [{ op: 'add', path, value: { [INJECTED_LABEL]: 'true' } }];
  const key = INJECTED_LABEL.replace('/', '~1');
  return asRecord(labels) === null ? [] : [{ op: 'add', path: `${path}/${key}`, value: 'true' }];
}

/** A container that may be given mounts. */
interface Container {
  readonly path: string;
  readonly name: string;
  readonly init: boolean;
  readonly json: Json;
  readonly added: Json[];
}

/** What files are planned into. */
interface MountPlan {
  readonly containers: readonly Container[];
  /** By name of a volume: the ConfigMap that it shows, empty for anything else. */
  readonly shown: Map<string, string>;
  readonly addedVolumes: Json[];
}

/** Volumes and mounts for these files; `spec` is the pod's. */
function filesPart(spec: Json, files: readonly InjectedFile[]): InjectedPart {
  if (!isList(spec['volumes'])) return NO_PART;
  const shown = new Map(listOf(spec['volumes']).map(recordOf).map(shownBy));
  const plan: MountPlan = { containers: containersOf(spec), shown, addedVolumes: [] };
  const parts = files.map((file) => placed(file, plan));
  return {
    operations: [
      ...append(spec, '/spec/volumes', plan.addedVolumes),
      ...plan.containers.flatMap(({ path, json, added }) =>
        append(json, `${path}/volumeMounts`, added),
      ),
    ],
    warnings: parts.flatMap(({ warnings }) => warnings),
    holds: parts.some(({ holds }) => holds),
  };
}

function shownBy(volume: Json): [name: string, configMap: string] {
  const configMap = recordOf(volume['configMap']);
  // With a choice of keys, or other paths for them, it is another directory.
  const whole = listOf(configMap['items']).length === 0;
  return [stringOf(volume['name']), whole ? stringOf(configMap['name']) : ''];
}

function placed(file: InjectedFile, plan: MountPlan): Omit<InjectedPart, 'operations'> {
  const { configMap, mountPath, inInitContainers } = file;
  const name = volumeName(configMap);
  const there = plan.shown.get(name);
  if (there !== undefined && there !== configMap) {
    const what = `the pod already has another volume ${name}`;
    return { warnings: [`${what}: ConfigMap ${configMap} is not mounted`], holds: false };
  }
  const containers = plan.containers.filter(({ init }) => !init || inInitContainers);
  const free = containers.filter(({ json }) => usesOf(json, file) === 'none');
  const taken = containers.filter(({ json }) => usesOf(json, file) === 'other');
  for (const { added } of free) added.push({ name, mountPath, readOnly: true });
  if (free.length > 0 && there === undefined) {
    plan.shown.set(name, configMap);
    // Optional: without it the kubelet would keep the pod from starting until the ConfigMap exists.
    plan.addedVolumes.push({ name, configMap: { name: configMap, optional: true } });
  }
  const what = `${taken.map((one) => one.name).join(', ')} already has something else at ${mountPath}`;
  return {
    warnings: taken.length === 0 ? [] : [`${what}: ConfigMap ${configMap} is not mounted there`],
    holds: taken.length < containers.length,
  };
}

function containersOf(spec: Json): readonly Container[] {
  const at = (field: 'containers' | 'initContainers'): readonly Container[] =>
    listOf(spec[field]).flatMap((value, index) => {
      const json = asRecord(value);
      if (json === null || !isList(json['volumeMounts'])) return [];
      const path = `/spec/${field}/${index}`;
      const name = stringOf(json['name']);
      return [{ path, name, init: field === 'initContainers', json, added: [] }];
    });
  return [...at('initContainers'), ...at('containers')];
}

/** What a container has at the path of a file: nothing, the file, or something else. */
function usesOf(
  container: Json,
  { configMap, mountPath }: InjectedFile,
): 'none' | 'file' | 'other' {
  const path = normal(mountPath);
  const mounts = listOf(container['volumeMounts']).map(recordOf);
  const there = mounts.filter((mount) => normal(stringOf(mount['mountPath'])) === path);
  // The API server refuses a pod that has a device and a mount at one path.
  const devices = listOf(container['volumeDevices']).map(recordOf);
  if (devices.some((device) => normal(stringOf(device['devicePath'])) === path)) return 'other';
  if (there.length === 0) return 'none';
  return there.every((mount) => isOurs(mount, configMap)) ? 'file' : 'other';
}

function isOurs(mount: Json, configMap: string): boolean {
  const part = stringOf(mount['subPath']) + stringOf(mount['subPathExpr']);
  return mount['name'] === volumeName(configMap) && mount['readOnly'] === true && part === '';
}

function normal(path: string): string {
  const plain = posix.normalize(path);
  return plain.length > 1 ? plain.replace(/\/$/, '') : plain;
}

function isList(value: unknown): boolean {
  return value === undefined || value === null || Array.isArray(value);
}

const PREFIX = 'etcd-guard-';
/** The longest DNS label, which a volume's name has to be. */
const LONGEST = 63;
const DIGITS = 8;

/** The volume that shows a ConfigMap: a DNS label, and another one for each name of a ConfigMap. */
export function volumeName(configMap: string): string {
  const plain = `${PREFIX}${configMap}`;
  if (plain.length <= LONGEST && !configMap.includes('.')) return plain;
  const digest = createHash('sha256').update(configMap).digest('hex').slice(0, DIGITS);
  const head = plain.replaceAll('.', '-').slice(0, LONGEST - DIGITS - 1);
  return `${head}-${digest}`;
}
