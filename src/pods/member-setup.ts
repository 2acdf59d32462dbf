import { posix } from 'node:path';
import type { Container, Pod } from '../objects/pod.ts';
import { getLongRunningContainers } from './containers.ts';
import { guessEtcdOptions } from './etcd-config/options.ts';
import { getEtcdPaths } from './etcd-config/paths.ts';
import { getEtcdctlOptions } from './etcdctl-options.ts';
import { getImageDefaults } from './etcd-config/image-defaults.ts';
import { getRejoinRequirements } from './rejoin.ts';
import { hasSignOfEtcd } from './signs.ts';
import { findContainingMount, getMounts } from './volumes.ts';

/**
 * Returns, for each container that looks like etcd, the settings that denial messages need to suggest commands:
 * etcdctl's flags, what the member needs to rejoin its cluster, and the PersistentVolumeClaims that hold its data and
 * WAL.
 */
export function listMemberSetups(pod: Pod) {
  return getLongRunningContainers(pod.spec)
    .filter(hasSignOfEtcd)
    .map((container) => getMemberSetup(container, pod));
}

function getMemberSetup(container: Container, pod: Pod) {
  const etcdOptions = guessEtcdOptions(container, pod);
  const mounts = getMounts(container, pod);
  const paths = getEtcdPaths(container, pod);
  const dataDir = paths.dataDir ?? getImageDefaults(container).dataDir ?? '.';
  const walDir = paths.walDir ?? posix.join(dataDir, 'member/wal');
  const claims = [posix.join(dataDir, 'member/snap'), walDir].map(
    (path) => findContainingMount(path, mounts)?.volume.definition.persistentVolumeClaim?.claimName,
  );
  return {
    container: container.name,
    etcdctl: getEtcdctlOptions(container, etcdOptions),
    rejoin: getRejoinRequirements(container, etcdOptions),
    ...(etcdOptions.isOn('force-new-cluster') && { forcesNewCluster: true as const }),
    // Empty unless both the data and the WAL are on claims.
    claims: claims.every((claim) => claim !== undefined) ? [...new Set(claims)] : [],
  };
}
