/* Determines from the API objects which pods a restore affects, and what may be done to them. */
import { listPodNames, type Claim, type Container, type Pod, type StatefulSet } from '../../repair/objects.ts';
import { getSourcePod, type Task } from './next-step.ts';
import { IMAGE_ANNOTATION } from './record.ts';
import { refuse } from './refusals.ts';

/** The etcd cluster that a StatefulSet runs. */
export interface Etcd {
  readonly name: string;
  readonly pods: readonly string[];
  readonly container: string;
  /** The volumeClaimTemplates that the container mounts. */
  readonly volumes: readonly [string, ...string[]];
  readonly isParallel: boolean;
}

/** One of the StatefulSet's pods, at the time when it was read. */
export interface Member {
  readonly name: string;
  readonly uid: string;
  readonly pod: Pod;
  readonly container: Container;
  /** The real image, also while the member is stopped. */
  readonly image: string;
}

export function findEtcd(set: StatefulSet, task: Task, containerName: string | null): Etcd {
  const { metadata = {}, spec } = set;
  const { name = '', ownerReferences: [owner] = [] } = metadata;
  if (owner !== undefined && task.kind !== 'save') refuse({ kind: 'operator', owner: `${owner.kind} ${owner.name}` });
  if (!spec?.replicas) refuse({ kind: 'no-replicas' });
  const pods = listPodNames(set);
  checkSourceIsMember(task, pods);
  return { name, pods, ...findContainer(spec, containerName), isParallel: spec.podManagementPolicy === 'Parallel' };
}

function checkSourceIsMember(task: Task, pods: readonly string[]): void {
  const pod = task.kind === 'save' ? task.pod : task.kind === 'restore' ? getSourcePod(task.source) : null;
  if (pod !== null && !pods.includes(pod)) refuse({ kind: 'no-member', pod, pods });
}

function findContainer(
  { template, volumeClaimTemplates = [] }: NonNullable<StatefulSet['spec']>,
  wanted: string | null,
) {
  const all = template.spec?.containers ?? [];
  const [container, second] = all.filter(({ name, ports = [] }) =>
    wanted === null
      ? all.length === 1 || name === 'etcd' || ports.some((port) => port.containerPort === 2380)
      : name === wanted,
  );
  if (container === undefined || second !== undefined)
    refuse({ kind: 'which-container', containers: all.map(({ name }) => name) });
  const mounted = new Set(container.volumeMounts?.map(({ name }) => name));
  const [first, ...others] = [...mounted].filter((name) =>
    volumeClaimTemplates.some(({ metadata }) => metadata?.name === name),
  );
  if (first === undefined) refuse({ kind: 'no-claim', container: container.name });
  return { container: container.name, volumes: [first, ...others] as const };
}

export function findMember(etcd: Etcd, name: string, pods: readonly Pod[]): Member | undefined {
  const pod = pods.find(({ metadata }) => metadata?.name === name);
  const container = pod?.spec?.containers.find((candidate) => candidate.name === etcd.container);
  if (pod?.metadata === undefined || container === undefined) return undefined;
  const { uid = '', annotations = {} } = pod.metadata;
  return { name, uid, pod, container, image: annotations[IMAGE_ANNOTATION] ?? String(container.image) };
}

/**
 * Returns the pod's phase. A pod that the restore has stopped counts as Running: it is Pending if etcd never started in
 * it, but its volumes are mounted.
 */
export function getState(member: Member | undefined): string {
  if (member === undefined) return 'missing';
  if (member.pod.metadata?.deletionTimestamp !== undefined) return 'Terminating';
  return member.image === member.container.image ? (member.pod.status?.phase ?? 'Pending') : 'Running';
}

/** Returns where etcd's container mounts PVCs. */
export function listClaimMounts({ pod, container }: Member): readonly string[] {
  const claims = pod.spec?.volumes?.flatMap(({ name, persistentVolumeClaim }) => (persistentVolumeClaim ? name : []));
  return (container.volumeMounts ?? []).flatMap(({ name, mountPath }) => (claims?.includes(name) ? mountPath : []));
}

export function getStatus({ pod, container }: Member) {
  return pod.status?.containerStatuses?.find(({ name }) => name === container.name);
}

export function isRunning(member: Member): boolean {
  return getStatus(member)?.state?.running !== undefined;
}

export function isReady(member: Member): boolean {
  return isRunning(member) && getStatus(member)?.ready === true;
}

/** True if the pod is running but its etcd is down, so that a sandbox takes no memory from a member. */
export function canHostSandbox(member: Member): boolean {
  return getState(member) === 'Running' && !isRunning(member);
}

/** An unbound PVC has never held data, and is left out. */
export function listClaimsWithoutPod(
  { name, pods, volumes: [volume] }: Etcd,
  claims: readonly Claim[],
): readonly string[] {
  return claims
    .filter(({ status }) => status?.phase !== 'Pending')
    .map(({ metadata }) => metadata?.name ?? '')
    .filter(
      (claim) =>
        claim.replace(/\d+$/, '') === `${volume}-${name}-` && !pods.some((pod) => claim === `${volume}-${pod}`),
    );
}

/**
 * Returns the image names that stop a member. The kubelet stops a container whose image changes, and then can't start
 * the new image. If the real image has a digest, so do these, because an admission policy may require it.
 */
export function getStopImages(image: string) {
  const tagged = image.replace(/@.*/, '');
  const repository = tagged.replace(/:[^:/]+$/, '');
  const digest = tagged === image ? '' : `@sha256:${'0'.repeat(64)}`;
  return {
    /** A tag can't begin with a dash, so the kubelet reports InvalidImageName without contacting a registry. */
    invalid: `${repository}:-stopped-by-restore${digest}`,
    /** For admission policies that reject an invalid name. The kubelet tries to pull this image. */
    missing: digest === '' ? `${repository}:stopped-by-restore` : `${tagged}${digest}`,
  };
}

/** True if waiting for the kubelet's back-off would take longer than recreating the pod. */
export function isInLongBackOff(member: Member): boolean {
  const { state, restartCount = 0 } = getStatus(member) ?? {};
  const { reason, message = '' } = state?.waiting ?? {};
  // The restart count is checked too, because a missing image causes its own back-off, without restarts.
  return restartCount > 2 && reason === 'CrashLoopBackOff' && !/back-off [12]?\ds /.test(message);
}

/** True if the StatefulSet would recreate the deleted pod immediately, unchanged and with the same PVCs. */
export function comesBackTheSame(member: Member, set: StatefulSet, claims: readonly Claim[]): boolean {
  const names = new Set(member.pod.spec?.volumes?.flatMap((volume) => volume.persistentVolumeClaim?.claimName ?? []));
  const lasting = claims.filter(
    ({ metadata = {}, status }) =>
      names.has(metadata.name ?? '') &&
      status?.phase === 'Bound' &&
      metadata.deletionTimestamp === undefined &&
      !metadata.ownerReferences?.some(({ uid }) => uid === member.uid),
  );
  return lasting.length === names.size && createsPodsAtOnce(set) && matchesTemplate(member, set);
}

function createsPodsAtOnce({ metadata = {}, spec, status }: StatefulSet): boolean {
  const isObserved = status?.observedGeneration === metadata.generation;
  return isObserved && spec?.podManagementPolicy === 'Parallel' && metadata.deletionTimestamp === undefined;
}

function matchesTemplate({ pod, image, container }: Member, { spec, status }: StatefulSet): boolean {
  const hasImage = spec?.template.spec?.containers.some(
    (other) => other.name === container.name && other.image === image,
  );
  return hasImage === true && pod.metadata?.labels?.['controller-revision-hash'] === status?.updateRevision;
}
