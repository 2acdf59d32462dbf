import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import type { V1Volume, V1VolumeMount } from '@kubernetes/client-node';
import type { GuardSpec } from '../../kubernetes/guards/guard-resource.ts';
import type { Metadata } from '../../objects/metadata.ts';
import type { Container, Pod, PodSpec, Volume } from '../../objects/pod.ts';
import type { Wire } from '../../objects/shape.ts';

/** What a guard injects into its pods. `terminationGracePeriodSeconds` is a minimum. */
export type Injection = NonNullable<GuardSpec['inject']>;

/** A ConfigMap in the pod's namespace, and the directory where every container mounts it. */
export type InjectedFile = Injection['files'][number];

/** The label with which a pod opts in to injection. */
export const OPT_IN = { label: 'etcd-guard.io/inject', value: 'enabled' } as const;
/** The label that marks pods into which something was injected. */
const INJECTED_LABEL = 'etcd-guard.io/injected';
/** The pod condition that the readiness gate waits for. */
export const IN_SYNC_CONDITION = 'etcd-guard.io/InSync';

/** One operation of a JSON Patch (RFC 6902). `add` replaces an existing object member. */
interface PatchOperation {
  readonly op: 'add';
  readonly path: string;
  readonly value: unknown;
}

/** The patch for a pod, with warnings about what could not be injected. */
export interface InjectionResult {
  readonly operations: readonly PatchOperation[];
  readonly warnings: readonly string[];
}

/** The result of injecting one feature: files, the readiness gate or the grace period. */
interface FeatureResult extends InjectionResult {
  /** True if the patched pod has at least some of the feature. */
  readonly isApplied: boolean;
}

/** The result if there is nothing to inject. */
const NOTHING_TO_INJECT: FeatureResult = { operations: [], warnings: [], isApplied: false };

/** Returns the operations that append to a list, which may be absent. */
function append(list: readonly unknown[] | undefined, path: string, added: readonly unknown[]): PatchOperation[] {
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
export function inject({ metadata, spec }: Pod, injection: Injection): InjectionResult {
  if (metadata === undefined || spec === undefined) return NOTHING_TO_INJECT;
  const wasInjected = metadata.labels?.[INJECTED_LABEL] === 'true';
  const results = [
    injectFiles(spec, injection.files),
    injectReadinessGate(spec, injection.readinessGate, wasInjected),
    injectGracePeriod(spec, injection.terminationGracePeriodSeconds),
  ];
  const label = results.some(({ isApplied }) => isApplied) && !wasInjected ? addInjectedLabel(metadata) : [];
  return {
    operations: [...results.flatMap(({ operations }) => operations), ...label],
    warnings: results.flatMap(({ warnings }) => warnings),
  };
}

/**
 * Adds the readiness gate. Warns if the pod already has the gate but is not labeled as injected. On a labeled pod, the
 * gate may come from the earlier injection.
 */
function injectReadinessGate(spec: PodSpec, wanted: boolean, wasInjected: boolean): FeatureResult {
  if (!wanted) return NOTHING_TO_INJECT;
  if (spec.readinessGates?.some(({ conditionType }) => conditionType === IN_SYNC_CONDITION) === true) {
    const warnings = wasInjected ? [] : [`the pod already has the readiness gate ${IN_SYNC_CONDITION}`];
    return { operations: [], warnings, isApplied: true };
  }
  const operations = append(spec.readinessGates, '/spec/readinessGates', [{ conditionType: IN_SYNC_CONDITION }]);
  return { operations, warnings: [], isApplied: true };
}

function injectGracePeriod(spec: PodSpec, minimum: number | undefined): FeatureResult {
  if (minimum === undefined) return NOTHING_TO_INJECT;
  const current = spec.terminationGracePeriodSeconds ?? DEFAULT_GRACE_SECONDS;
  const raiseToMinimum: PatchOperation = {
    op: 'add',
    path: '/spec/terminationGracePeriodSeconds',
    value: minimum,
  };
  return { operations: current < minimum ? [raiseToMinimum] : [], warnings: [], isApplied: true };
}

/** Returns the operations that label the pod as injected. */
function addInjectedLabel({ labels }: Metadata): readonly PatchOperation[] {
  const path = '/metadata/labels';
  if (labels === undefined) return [{ op: 'add', path, value: { [INJECTED_LABEL]: 'true' } }];
  // A JSON Pointer escapes a slash as `~1`.
  const key = INJECTED_LABEL.replace('/', '~1');
  return [{ op: 'add', path: `${path}/${key}`, value: 'true' }];
}

/** A container, and the volume mounts to add to it. */
interface MountTarget {
  /** The JSON Pointer to the container, such as `/spec/containers/0`. */
  readonly path: string;
  readonly isInitContainer: boolean;
  readonly definition: Container;
  readonly addedMounts: Wire<V1VolumeMount>[];
}

/** The volumes and mounts planned so far. */
interface MountPlan {
  readonly containers: readonly MountTarget[];
  /** Maps each volume's name to the name of its ConfigMap, or to '' if the volume is not a whole ConfigMap. */
  readonly configMapsByVolume: Map<string, string>;
  readonly addedVolumes: Wire<V1Volume>[];
}

/** Adds the volumes and mounts for these files to the pod spec. */
function injectFiles(spec: PodSpec, files: readonly InjectedFile[]): FeatureResult {
  const configMapsByVolume = new Map(spec.volumes?.map(toVolumeEntry));
  const plan: MountPlan = {
    containers: listContainers(spec),
    configMapsByVolume,
    addedVolumes: [],
  };
  const results = files.map((file) => planFile(file, plan));
  return {
    operations: [
      ...append(spec.volumes, '/spec/volumes', plan.addedVolumes),
      ...plan.containers.flatMap(({ path, definition, addedMounts }) =>
        append(definition.volumeMounts, `${path}/volumeMounts`, addedMounts),
      ),
    ],
    warnings: results.flatMap(({ warnings }) => warnings),
    isApplied: results.some(({ isApplied }) => isApplied),
  };
}

/** Returns the volume's entry in `MountPlan.configMapsByVolume`. */
function toVolumeEntry({ name, configMap }: Volume): [name: string, configMap: string] {
  // A volume with `items` selects or renames keys, so its content differs from the whole ConfigMap.
  const hasAllKeys = (configMap?.items ?? []).length === 0;
  return [name, hasAllKeys ? (configMap?.name ?? '') : ''];
}

/** Adds the volume and the mounts for one file to `plan`. */
function planFile(file: InjectedFile, plan: MountPlan): Omit<FeatureResult, 'operations'> {
  const { configMap, mountPath, inInitContainers } = file;
  const name = getVolumeName(configMap);
  const existingConfigMap = plan.configMapsByVolume.get(name);
  if (existingConfigMap !== undefined && existingConfigMap !== configMap) {
    const conflict = `the pod already has another volume ${name}`;
    return { warnings: [`${conflict}: ConfigMap ${configMap} is not mounted`], isApplied: false };
  }
  const containers = plan.containers.filter(({ isInitContainer }) => !isInitContainer || inInitContainers);
  // The containers in which the mount path is still free, and those in which something else has taken it.
  const free = containers.filter(({ definition }) => getMountPathUse(definition, file) === 'free');
  const taken = containers.filter(({ definition }) => getMountPathUse(definition, file) === 'taken');
  for (const { addedMounts } of free) addedMounts.push({ name, mountPath, readOnly: true });
  if (free.length > 0 && existingConfigMap === undefined) {
    plan.configMapsByVolume.set(name, configMap);
    // The volume is optional so that the pod can start before the ConfigMap exists.
    plan.addedVolumes.push({ name, configMap: { name: configMap, optional: true } });
  }
  const conflict = `${taken.map((container) => container.definition.name).join(', ')} already has something else at ${mountPath}`;
  return {
    warnings: taken.length === 0 ? [] : [`${conflict}: ConfigMap ${configMap} is not mounted there`],
    isApplied: taken.length < containers.length,
  };
}

function listContainers(spec: PodSpec): readonly MountTarget[] {
  const listField = (field: 'containers' | 'initContainers'): readonly MountTarget[] =>
    (spec[field] ?? []).flatMap((definition, index) => {
      // The parser turns a malformed item into a container without a name, which can't be patched.
      if (definition.name === '') return [];
      const path = `/spec/${field}/${index}`;
      return [{ path, isInitContainer: field === 'initContainers', definition, addedMounts: [] }];
    });
  return [...listField('initContainers'), ...listField('containers')];
}

/**
 * Returns whether the file's mount path in the container is free, already has the injected ConfigMap, or is taken by
 * something else.
 */
function getMountPathUse(
  { volumeMounts = [], volumeDevices = [] }: Container,
  { configMap, mountPath }: InjectedFile,
): 'free' | 'injected' | 'taken' {
  const path = normalizePath(mountPath);
  const mountsAtPath = volumeMounts.filter((mount) => normalizePath(mount.mountPath) === path);
  // The API server rejects a pod that has a device and a mount at the same path.
  if (volumeDevices.some((device) => normalizePath(device.devicePath) === path)) return 'taken';
  if (mountsAtPath.length === 0) return 'free';
  return mountsAtPath.every((mount) => isInjectedMount(mount, configMap)) ? 'injected' : 'taken';
}

function isInjectedMount(mount: Wire<V1VolumeMount>, configMap: string): boolean {
  const subPath = (mount.subPath ?? '') + (mount.subPathExpr ?? '');
  return mount.name === getVolumeName(configMap) && mount.readOnly === true && subPath === '';
}

function normalizePath(path: string): string {
  const normalized = posix.normalize(path);
  return normalized.length > 1 ? normalized.replace(/\/$/, '') : normalized;
}

const VOLUME_PREFIX = 'etcd-guard-';
/** A volume name must be a DNS label, which has at most 63 characters. */
const MAX_VOLUME_NAME_LENGTH = 63;
const HASH_LENGTH = 8;

/**
 * Returns the volume name for a ConfigMap: a valid DNS label that is unique for each ConfigMap
 * name.
 */
export function getVolumeName(configMap: string): string {
  const fullName = `${VOLUME_PREFIX}${configMap}`;
  if (fullName.length <= MAX_VOLUME_NAME_LENGTH && !configMap.includes('.')) return fullName;
  const digest = createHash('sha256').update(configMap).digest('hex').slice(0, HASH_LENGTH);
  const head = fullName.replaceAll('.', '-').slice(0, MAX_VOLUME_NAME_LENGTH - HASH_LENGTH - 1);
  return `${head}-${digest}`;
}
