import type { Container, ContainerStatus, PodSpec, PodStatus } from '../objects/pod.ts';

/** Returns the regular containers and the native sidecars (init containers with `restartPolicy: Always`). */
export function getLongRunningContainers({ containers = [], initContainers = [] }: PodSpec = {}): readonly Container[] {
  const sidecars = initContainers.filter(({ restartPolicy }) => restartPolicy === 'Always');
  return [...containers, ...sidecars];
}

/** Returns the statuses of all containers. Init containers are included, because native sidecars are among them. */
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

/** True if a word of a command line may be a shell script. */
export function isScript(word: string): boolean {
  return /\s/.test(word);
}

/** Matches `etcd` as a word or at the end of a path or image name, and flags that only members have. */
const MEMBER_PATTERN = /(^|[\s/])etcd(?=$|[\s:@])|--?(listen-client-urls|initial-advertise-peer-urls)\b/;

/** True if the container appears to run an etcd member rather than a sidecar of one. */
export function runsEtcd(container: Container): boolean {
  const words = [container.name, container.image ?? '', ...getCommandLine(container)];
  return words.some((word) => MEMBER_PATTERN.test(word));
}

/** True if the container runs the etcd binary directly, not a wrapper that starts etcd in its own way. */
export function startsEtcdDirectly(container: Container): boolean {
  const command = getCommandLine(container).join(' ');
  // An explicit command overrides the image's entrypoint.
  return command === '' ? /(^|\/)etcd(?![-\w])/.test(container.image ?? '') : /(^|[\s/])etcd(\s|$)/.test(command);
}

/** True if `envFrom`, a script or a launcher may give etcd options that the container's spec does not show. */
export function mayHideOptions(container: Container): boolean {
  const [program = 'etcd'] = getCommandLine(container);
  return (container.envFrom ?? []).length > 0 || !/(^|\/)etcd$/.test(program);
}

/** True if a script may leave the container's working directory. A command substitution has its own. */
export function mayChangeDirectory(container: Container): boolean {
  return getCommandLine(container).some((word) => /(^|[\s;&|]|(?<!\$)\()(cd|pushd)([\s;&]|$)/.test(word));
}
