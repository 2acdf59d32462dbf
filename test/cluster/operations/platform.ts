import type { VersionInfo } from '@kubernetes/client-node';
import type { Cluster } from '../driver/cluster.ts';
import type { Image } from './image.ts';

/** What the scenarios have to know about the cluster. */
export interface Platform {
  readonly version: string;
  readonly nodeCount: number;
  /** Undefined for the image that the manifests name. */
  readonly image: Image | undefined;
}

export async function inspectPlatform(cluster: Cluster, image: Image | undefined): Promise<Platform> {
  const { gitVersion: version, minor } = await cluster.request<VersionInfo>('GET', '/version');
  if (Number.parseInt(minor, 10) < 30) {
    throw new Error(`etcd-guard needs Kubernetes 1.30 or newer, but this cluster has ${version}`);
  }
  return { version, nodeCount: (await cluster.list('/api/v1/nodes')).length, image };
}
