import type { ContainerStatus, Pod } from '../objects/pod.ts';

/**
 * The kubelet's reasons for a container that it has not created. Other reasons may follow a start, and a container
 * whose state the runtime does not know waits without a reason.
 */
const NOT_CREATED_REASONS: ReadonlySet<string | undefined> = new Set([
  'ContainerCreating',
  'PodInitializing',
  'ErrImagePull',
  'ImagePullBackOff',
  'ErrImageNeverPull',
  'InvalidImageName',
  'ImageInspectError',
  'RegistryUnavailable',
  'SignatureValidationFailed',
  'CreateContainerConfigError',
  'CreateContainerError',
]);

/** True if the pod's status shows that none of its containers, init containers or ephemeral containers has ever run. */
export function hasNothingEverRun(pod: Pod): boolean {
  const { containers = [], initContainers = [], ephemeralContainers = [] } = pod.spec ?? {};
  // The statuses count too, in case the spec is incomplete.
  const named = [...containers, ...initContainers, ...ephemeralContainers, ...listStatuses(pod)];
  const isPending = pod.status?.phase === 'Pending';
  return isPending && containers.length > 0 && named.every(({ name }) => hasNeverRun(pod, name));
}

/** True if the pod's status shows that this container has never run. False if the container has no status. */
export function hasNeverRun(pod: Pod, container: string): boolean {
  const statuses = listStatuses(pod).filter(({ name }) => name === container);
  return statuses.length > 0 && statuses.every(isNotCreated);
}

function listStatuses({ status = {} }: Pod): readonly ContainerStatus[] {
  const { containerStatuses = [], initContainerStatuses = [], ephemeralContainerStatuses = [] } = status;
  return [...containerStatuses, ...initContainerStatuses, ...ephemeralContainerStatuses];
}

/** A container that has run waits for the same reasons after its image is changed, so any trace of a run counts. */
function isNotCreated({ state = {}, lastState = {}, restartCount = 0, containerID }: ContainerStatus): boolean {
  const traces = [state.running, state.terminated, ...Object.values(lastState), containerID, restartCount];
  return NOT_CREATED_REASONS.has(state.waiting?.reason) && !traces.some(Boolean);
}
