/*
 * Finds out before the first change whether the new member will get an empty volume, a name that its peers accept, and
 * somebody who adds it.
 */
import { isHidden } from '../../pods/etcd-config/environment.ts';
import type { Claim, Service } from '../../repair/objects.ts';
import { parseQuantity } from '../../text/quantity.ts';
import { isVolumeTerminating, type Objects, type VolumeState } from './observation.ts';
import { buildPod } from './pod.ts';
import { listOldClaims } from './progress.ts';
import type { ReplaceRecord } from './record.ts';
import type { MissingClass, NamedDirectory, ObstacleRefusal } from './refusals.ts';
import { readSettings, type Settings } from './settings.ts';
import { isYes, readTemplate } from './template.ts';
import { findNamedDirectory, isStatic } from './volumes.ts';

/** A reason why the new member may not join, why it gets another kind of volume, or why the old one can't be kept. */
export type Warning =
  | { readonly kind: 'may-not-resolve'; readonly service: string; readonly isServiceKnown: boolean }
  | { readonly kind: 'script-may-not-add' }
  | { readonly kind: 'old-data-returns'; readonly claim: string; readonly path: string }
  | { readonly kind: 'needs-free-volume'; readonly claim: string; readonly volume: string }
  | { readonly kind: 'volume-terminating'; readonly volume: string }
  | ({ readonly kind: 'no-storage-class' } & MissingClass)
  | {
      readonly kind: 'smaller-claim' | 'other-class';
      readonly claim: string;
      readonly was: string;
      readonly is: string;
    };

export type Obstacle =
  | { readonly refusal: ObstacleRefusal; readonly warning?: undefined }
  | { readonly refusal?: undefined; readonly warning: Warning };

export interface StorageClasses {
  readonly names: readonly string[];
  /** The class of a PVC that names none. */
  readonly defaultName: string | null;
}

/** The objects that only these checks read. The permissions to read them are optional. */
export interface OptionalObjects {
  /** The Service that `findPeerService` names. Null if it can't be read. */
  readonly service: Service | null;
  /** Null if they can't be read. */
  readonly storageClasses: StorageClasses | null;
}

export function listObstacles(
  record: ReplaceRecord,
  objects: Objects,
  { service, storageClasses, force }: OptionalObjects & { readonly force: boolean },
): readonly Obstacle[] {
  const { container, scriptAddsMember } = readTemplate(objects);
  const settings = readSettings(container, buildPod(objects.statefulSet, objects.podName), objects);
  const claims = listOldClaims(record, objects);
  return [
    ...(scriptAddsMember ? listScriptObstacles(settings) : []),
    ...listPeerNameObstacles(objects, settings, service),
    ...claims.flatMap((claim) => listVolumeObstacles(claim, objects, force)),
    ...claims.flatMap((claim) => listClassObstacles(claim, objects, storageClasses, force)),
    ...claims.flatMap((claim) => listTemplateWarnings(claim, objects, storageClasses?.defaultName ?? null)),
    ...claims.flatMap((claim) => listTerminationWarnings(claim, objects)),
  ];
}

/** Bitnami's script looks for the others only with ETCD_ON_K8S, and can't verify their self-signed certificates. */
function listScriptObstacles({ getVariable }: Settings): readonly Obstacle[] {
  const read = (name: string): string => getVariable(name) ?? '';
  const [onKubernetes, autoTls] = [read('ETCD_ON_K8S'), read('ETCD_AUTO_TLS')];
  if (autoTls === 'true') return [{ refusal: { kind: 'script-never-adds', because: 'auto-tls' } }];
  if (!isHidden(onKubernetes) && !isYes(onKubernetes))
    return [{ refusal: { kind: 'script-never-adds', because: 'not-on-kubernetes' } }];
  const mayUseAutoTls = isHidden(autoTls) && !read('ETCD_LISTEN_CLIENT_URLS').startsWith('http:');
  return isHidden(onKubernetes) || mayUseAutoTls ? [{ warning: { kind: 'script-may-not-add' } }] : [];
}

/** Returns the StatefulSet's Service if the member's peer URL has TLS and a name under that Service. */
export function findPeerService(objects: Objects): string | null {
  const { serviceName = '' } = objects.statefulSet.spec ?? {};
  const isUnderService = (url: string): boolean => {
    const { protocol, hostname = '' } = URL.parse(url) ?? {};
    return protocol === 'https:' && `${hostname}.`.startsWith(`${objects.podName}.${serviceName}.`);
  };
  return readTemplate(objects).peerUrls.some(isUnderService) ? serviceName : null;
}

/**
 * Peers that require a client certificate resolve the names in it, and compare them with the caller's address. A pod
 * has no name until it is Ready, unless its Service publishes all addresses. Even without a readiness probe, a joining
 * etcd exits before its name resolves.
 */
function listPeerNameObstacles(objects: Objects, settings: Settings, object: Service | null): readonly Obstacle[] {
  const service = findPeerService(objects);
  if (service === null || object?.spec?.publishNotReadyAddresses === true) return [];
  const verifies = verifiesPeerNames(settings);
  if (verifies === 'no') return [];
  if (object !== null && verifies === 'yes') return [{ refusal: { kind: 'no-peer-name', service } }];
  return [{ warning: { kind: 'may-not-resolve', service, isServiceKnown: object !== null } }];
}

type Answer = 'yes' | 'no' | 'unknown';

const SKIP_OPTIONS = ['experimental-peer-skip-client-san-verification', 'peer-skip-client-san-verification'];

function verifiesPeerNames({ getValue, isOn, isPartial }: Settings): Answer {
  if (SKIP_OPTIONS.some(isOn)) return 'no';
  if (SKIP_OPTIONS.some((option) => isHidden(getValue(option) ?? ''))) return 'unknown';
  // With a CA for peers, etcd requires client certificates even without --peer-client-cert-auth.
  if (isOn('peer-client-cert-auth') || getValue('peer-trusted-ca-file') !== null) return 'yes';
  const mayBeOn = isHidden(getValue('peer-client-cert-auth') ?? '') || (isPartial && !isOn('peer-auto-tls'));
  return mayBeOn ? 'unknown' : 'no';
}

function listVolumeObstacles(old: Claim, objects: Objects, force: boolean): readonly Obstacle[] {
  const { metadata: { name: claim = '' } = {}, spec: { volumeName: volume = '' } = {} } = old;
  const state = objects.volumes.get(volume);
  if (!state?.object) return [];
  if (isStatic(state.object)) return [{ warning: { kind: 'needs-free-volume', claim, volume } }];
  const path = findNamedDirectory(state.object, claim);
  return path === null ? [] : [toNamedDirectoryObstacle({ claim, path }, state, objects, force)];
}

function toNamedDirectoryObstacle(
  place: NamedDirectory,
  state: VolumeState,
  objects: Objects,
  force: boolean,
): Obstacle {
  // The provisioner may delete the directory at any time, also after the new PVC has got it.
  if (state.kind === 'not-retainable')
    return { refusal: { kind: 'named-directory-not-retainable', ...place, detail: state.detail } };
  if (readTemplate(objects).layout?.claim !== place.claim)
    return { refusal: { kind: 'named-directory-layout', ...place } };
  return force
    ? { warning: { kind: 'old-data-returns', ...place } }
    : { refusal: { kind: 'named-directory', ...place } };
}

/** Volumes that somebody makes by hand need no StorageClass, so this refuses only if the old one was provisioned. */
function listClassObstacles(
  old: Claim,
  objects: Objects,
  classes: StorageClasses | null,
  force: boolean,
): readonly Obstacle[] {
  const volume = objects.volumes.get(old.spec?.volumeName ?? '')?.object;
  const missing = classes && findMissingClass(old, objects, classes);
  if (missing === null || (volume && isStatic(volume))) return [];
  const obstacle = { kind: 'no-storage-class', ...missing } as const;
  return [volume && !force ? { refusal: obstacle } : { warning: obstacle }];
}

function findMissingClass(old: Claim, objects: Objects, { names, defaultName }: StorageClasses): MissingClass | null {
  const claim = old.metadata?.name ?? '';
  const storageClass = getStorageClass(findClaimTemplate(claim, objects)) ?? defaultName;
  // A PVC with an empty class asks for no provisioner. Nor did the old PVC, if it has no class.
  const isMissing = storageClass === null ? getStorageClass(old) : storageClass && !names.includes(storageClass);
  return isMissing ? { claim, storageClass } : null;
}

function listTerminationWarnings({ spec: { volumeName: volume = '' } = {} }: Claim, objects: Objects): Obstacle[] {
  return isVolumeTerminating(objects, volume) ? [{ warning: { kind: 'volume-terminating', volume } }] : [];
}

/** Compares requests, because a volume may be larger than what its PVC asked for. */
function listTemplateWarnings(old: Claim, objects: Objects, defaultClass: string | null): readonly Obstacle[] {
  const claim = old.metadata?.name ?? '';
  const next = findClaimTemplate(claim, objects);
  const size = { was: getRequest(old), is: getRequest(next) };
  const [was, is] = [getStorageClass(old) ?? '', getStorageClass(next) ?? defaultClass];
  const warnings: readonly (Warning | false)[] = [
    parseQuantity(size.is) < parseQuantity(size.was) && { kind: 'smaller-claim', claim, ...size },
    is !== null && is !== was && { kind: 'other-class', claim, was, is },
  ];
  return warnings.flatMap((warning) => (warning ? { warning } : []));
}

function findClaimTemplate(claim: string, { statefulSet, podName }: Objects): Claim {
  const templates = statefulSet.spec?.volumeClaimTemplates ?? [];
  return templates.find(({ metadata }) => `${metadata?.name}-${podName}` === claim) ?? {};
}

function getRequest({ spec }: Claim): string {
  return spec?.resources?.requests?.['storage'] ?? '';
}

/** Returns undefined if the PVC asks for the default class. The deprecated annotation overrides the field. */
function getStorageClass({ metadata, spec }: Claim): string | undefined {
  return metadata?.annotations?.['volume.beta.kubernetes.io/storage-class'] ?? spec?.storageClassName;
}
