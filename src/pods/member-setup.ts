import type { Container } from '../objects/pod.ts';
import type { OptionLookup } from './etcd-options.ts';
import { getEtcdctlOptions, type EtcdctlOptions } from './etcdctl-options.ts';
import { getImageDefaults } from './image-defaults.ts';
import { getRejoin, type Rejoin } from './rejoin.ts';
import { findContainingMount, type Mount } from './volumes.ts';

/** How a member is set up, as far as the commands in messages depend on it. No decision uses it. */
export interface MemberSetup {
  readonly container: string;
  readonly etcdctl: EtcdctlOptions;
  readonly rejoin: Rejoin | null;
  /** The claims that hold its data and WAL. Empty unless each of them is known to be on a claim. */
  readonly claims: readonly string[];
}

/** Returns the setup of the member that runs in this container. */
export function getMemberSetup(
  container: Container,
  etcd: OptionLookup,
  mounts: readonly Mount[],
): MemberSetup {
  const dataDir = etcd.text('data-dir') ?? getImageDefaults(container).dataDir ?? '.';
  const claims = [dataDir, etcd.text('wal-dir') ?? dataDir].map(
    (path) => findContainingMount(path, mounts)?.volume.definition.persistentVolumeClaim?.claimName,
  );
  return {
    container: container.name,
    etcdctl: getEtcdctlOptions(container, etcd),
    rejoin: getRejoin(container, etcd),
    claims: claims.every((claim) => claim !== undefined) ? [...new Set(claims)] : [],
  };
}
