import type { Container, Pod } from '../objects/pod.ts';
import { getLongRunningContainers } from './containers.ts';
import { guessEtcdOptions } from './etcd-config/options.ts';
import { getEtcdctlOptions } from './etcdctl-options.ts';
import { hasSignOfEtcd } from './signs.ts';

/** Returns, for each container that looks like etcd, the settings that denial messages need to suggest commands. */
export function listMemberSetups(pod: Pod) {
  return getLongRunningContainers(pod.spec)
    .filter(hasSignOfEtcd)
    .map((container) => getMemberSetup(container, pod));
}

function getMemberSetup(container: Container, pod: Pod) {
  const etcdOptions = guessEtcdOptions(container, pod);
  return {
    container: container.name,
    etcdctl: getEtcdctlOptions(container, etcdOptions),
    ...(etcdOptions.isOn('force-new-cluster') && { forcesNewCluster: true as const }),
  };
}
