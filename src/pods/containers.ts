import type { Container, ContainerStatus, PodSpec, PodStatus } from '../objects/pod.ts';

/** The containers of a pod's spec, and its native sidecars: init containers that are restarted. */
export function lastingContainers({
  containers = [],
  initContainers = [],
}: PodSpec = {}): readonly Container[] {
  const sidecars = initContainers.filter(({ restartPolicy }) => restartPolicy === 'Always');
  return [...containers, ...sidecars];
}

/** Returns the statuses of all containers. Those of native sidecars are among the init containers'. */
export function listContainerStatuses({
  containerStatuses = [],
  initContainerStatuses = [],
}: PodStatus = {}): readonly ContainerStatus[] {
  return [...containerStatuses, ...initContainerStatuses];
}

/** Returns a container's command followed by its arguments. */
export function getCommandLine({ command = [], args = [] }: Container): readonly string[] {
  return [...command, ...args];
}

/** `etcd` as a word or the last part of a path or image, or a flag that only members have. */
const MEMBER = /(^|[\s/])etcd(?=$|[\s:@])|--?(listen-client-urls|initial-advertise-peer-urls)\b/;

/** Whether a container is a member of an etcd, and no sidecar that looks after one. */
export function runsEtcd(container: Container): boolean {
  const words = [container.name, container.image ?? '', ...getCommandLine(container)];
  return words.some((word) => MEMBER.test(word));
}
