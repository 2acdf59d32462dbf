import { posix } from 'node:path';
import type { Container } from '../objects/pod.ts';
import type { OptionLookup } from './etcd-options.ts';
import { getEtcdctlOptions } from './etcdctl-options.ts';
import { getImageDefaults } from './image-defaults.ts';
import { getRejoinRequirements } from './rejoin.ts';
import { findContainingMount, type Mount } from './volumes.ts';

/** Returns the settings of this container's member that the commands in messages need. */
export function getMemberSetup(container: Container, etcd: OptionLookup, mounts: readonly Mount[]) {
  const dataDir = etcd.text('data-dir') ?? getImageDefaults(container).dataDir ?? '.';
  const walDir = etcd.text('wal-dir') ?? posix.join(dataDir, 'member/wal');
  const claims = [posix.join(dataDir, 'member/snap'), walDir].map(
    (path) => findContainingMount(path, mounts)?.volume.definition.persistentVolumeClaim?.claimName,
  );
  return {
    container: container.name,
    etcdctl: getEtcdctlOptions(container, etcd),
    rejoin: getRejoinRequirements(container, etcd),
    claims: claims.every((claim) => claim !== undefined) ? [...new Set(claims)] : [],
  };
}
