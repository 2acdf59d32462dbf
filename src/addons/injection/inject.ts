import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import type { V1Volume, V1VolumeMount } from '@kubernetes/client-node';
import type { GuardSpec } from '../../cluster/guards/guard-resource.ts';
import type { Metadata } from '../../objects/metadata.ts';
import type { Container, Pod, PodSpec, Volume } from '../../objects/pod.ts';
import type { Wire } from '../../objects/shape.ts';

/** What a guard injects into its pods. `terminationGracePeriodSeconds` is a minimum. */
export type Injection = NonNullable<GuardSpec['inject']>;

/** A ConfigMap in the pod's namespace, and the directory where every container mounts it. */
export type InjectedFile = Injection['files'][number];

/** The label with which a pod opts in to injection. */
export const ASKING = { label: 'etcd-guard.io/inject', value: 'enabled' } as const;
/** The label that marks pods that were injected. */
const INJECTED_LABEL = 'etcd-guard.io/injected';
/** The pod condition that the readiness gate waits for. */
export const IN_SYNC = 'etcd-guard.io/InSync';

/** One operation of a JSON Patch (RFC 6902). `add` replaces an existing object member. */
interface PatchOperation {
  readonly op: 'add';
  readonly path: string;
  readonly value: unknown;
}

/** The patch for a pod, with warnings about what could not be injected. */
export interface Injected {
  readonly operations: readonly PatchOperation[];
  readonly warnings: readonly string[];
}

/** The result of injecting one feature: files, the readiness gate or the grace period. */
interface InjectedPart extends Injected {
  /** True if the patched pod has at least some of the feature. */
  readonly holds: boolean;
}

/** The result if there is nothing to inject. */
const NO_PART: InjectedPart = { operations: [], warnings: [], holds: false };

/** Returns the operations that append to a list, which may be absent. */
function append(
  list: readonly unknown[] | undefined,
  path: string,
  added: readonly unknown[],
): PatchOperation[] {
  if (added.length === 0) return [];
  if (list === undefined) return [{ op: 'add', path, value: added }];
  return added.map((value) => ({ op: 'add', path: `${path}/-`, value }));
}

/** The API server's default for pods that specify no grace period. */
const DEFAULT_GRACE_SECONDS = 30;

/**
 * Computes the patch that applies the injection to a new pod. The patch is empty if the pod already
 * has everything. Pure, and never throws.
 */
export function inject({ metadata, spec }: Pod, injection: Injection): Injected {
  if (metadata === undefined || spec === undefined) return NO_PART;
  const before = metadata.labels?.[INJECTED_LABEL] === 'true';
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

/**
 * Adds the readiness gate. Warns if the pod already has it, unless an earlier injection may have
 * added it.
 */
function gatePart(spec: PodSpec, wanted: boolean, before: boolean): InjectedPart {
  if (!wanted) return NO_PART;
  if (spec.readinessGates?.some(({ conditionType }) => conditionType === IN_SYNC) === true) {
    const warnings = before ? [] : [`the pod already has the readiness gate ${IN_SYNC}`];
    return { operations: [], warnings, holds: true };
  }
  const operations = append(spec.readinessGates, '/spec/readinessGates', [
    { conditionType: IN_SYNC },
  ]);
  return { operations, warnings: [], holds: true };
}

function gracePart(spec: PodSpec, floor: number | undefined): InjectedPart {
  if (floor === undefined) return NO_PART;
  const given = spec.terminationGracePeriodSeconds ?? DEFAULT_GRACE_SECONDS;
  const raise: PatchOperation = {
    op: 'add',
    path: '/spec/terminationGracePeriodSeconds',
    value: floor,
  };
  return { operations: given < floor ? [raise] : [], warnings: [], holds: true };
}

/** Returns the operations that label the pod as injected. */
function labelled({ labels }: Metadata): readonly PatchOperation[] {
  const path = '/metadata/labels';
  if (labels === undefined) return [{ op: 'add', path, value: { [INJECTED_LABEL]: 'true' } }];
  const key = INJECTED_LABEL.replace('/', '~1');
  return [{ op: 'add', path: `${path}/${key}`, value: 'true' }];
}

/** A container, and the volume mounts to add to it. */
interface MountTarget {
  readonly path: string;
  readonly init: boolean;
  readonly definition: Container;
  readonly added: Wire<V1VolumeMount>[];
}

/** The volumes and mounts planned so far. */
interface MountPlan {
  readonly containers: readonly MountTarget[];
  /** Maps each volume name to the ConfigMap that it mounts in full, or to '' for any other volume. */
  readonly shown: Map<string, string>;
  readonly addedVolumes: Wire<V1Volume>[];
}

/** Adds the volumes and mounts for these files to the pod spec. */
function filesPart(spec: PodSpec, files: readonly InjectedFile[]): InjectedPart {
  const shown = new Map(spec.volumes?.map(shownBy));
  const plan: MountPlan = { containers: containersOf(spec), shown, addedVolumes: [] };
  const parts = files.map((file) => placed(file, plan));
  return {
    operations: [
      ...append(spec.volumes, '/spec/volumes', plan.addedVolumes),
      ...plan.containers.flatMap(({ path, definition, added }) =>
        append(definition.volumeMounts, `${path}/volumeMounts`, added),
      ),
    ],
    warnings: parts.flatMap(({ warnings }) => warnings),
    holds: parts.some(({ holds }) => holds),
  };
}

function shownBy({ name, configMap }: Volume): [name: string, configMap: string] {
  // A volume with `items` selects or renames keys, so its content differs from the whole ConfigMap.
  const whole = (configMap?.items ?? []).length === 0;
  return [name, whole ? (configMap?.name ?? '') : ''];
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
  const free = containers.filter(({ definition }) => usesOf(definition, file) === 'none');
  const taken = containers.filter(({ definition }) => usesOf(definition, file) === 'other');
  for (const { added } of free) added.push({ name, mountPath, readOnly: true });
  if (free.length > 0 && there === undefined) {
    plan.shown.set(name, configMap);
    // The volume is optional so that the pod can start before the ConfigMap exists.
    plan.addedVolumes.push({ name, configMap: { name: configMap, optional: true } });
  }
  const what = `${taken.map((one) => one.definition.name).join(', ')} already has something else at ${mountPath}`;
  return {
    warnings: taken.length === 0 ? [] : [`${what}: ConfigMap ${configMap} is not mounted there`],
    holds: taken.length < containers.length,
  };
}

function containersOf(spec: PodSpec): readonly MountTarget[] {
  const at = (field: 'containers' | 'initContainers'): readonly MountTarget[] =>
    (spec[field] ?? []).flatMap((definition, index) => {
      // The parser turns a malformed item into a container without a name, which can't be patched.
      if (definition.name === '') return [];
      const path = `/spec/${field}/${index}`;
      return [{ path, init: field === 'initContainers', definition, added: [] }];
    });
  return [...at('initContainers'), ...at('containers')];
}

/** Returns what the container has at the file's mount path: nothing, the file, or something else. */
function usesOf(
  { volumeMounts = [], volumeDevices = [] }: Container,
  { configMap, mountPath }: InjectedFile,
): 'none' | 'file' | 'other' {
  const path = normal(mountPath);
  const there = volumeMounts.filter((mount) => normal(mount.mountPath) === path);
  // The API server rejects a pod that has a device and a mount at the same path.
  if (volumeDevices.some((device) => normal(device.devicePath) === path)) return 'other';
  if (there.length === 0) return 'none';
  return there.every((mount) => isOurs(mount, configMap)) ? 'file' : 'other';
}

function isOurs(mount: Wire<V1VolumeMount>, configMap: string): boolean {
  const part = (mount.subPath ?? '') + (mount.subPathExpr ?? '');
  return mount.name === volumeName(configMap) && mount.readOnly === true && part === '';
}

function normal(path: string): string {
  const plain = posix.normalize(path);
  return plain.length > 1 ? plain.replace(/\/$/, '') : plain;
}

const PREFIX = 'etcd-guard-';
/** A volume name must be a DNS label, which has at most 63 characters. */
const LONGEST = 63;
const DIGITS = 8;

/**
 * Returns the volume name for a ConfigMap: a valid DNS label that is unique for each ConfigMap
 * name.
 */
export function volumeName(configMap: string): string {
  const plain = `${PREFIX}${configMap}`;
  if (plain.length <= LONGEST && !configMap.includes('.')) return plain;
  const digest = createHash('sha256').update(configMap).digest('hex').slice(0, DIGITS);
  const head = plain.replaceAll('.', '-').slice(0, LONGEST - DIGITS - 1);
  return `${head}-${digest}`;
}
