import type { V1APIResourceList, VersionInfo } from '@kubernetes/client-node';
import type { Cluster } from '../driver/cluster.ts';
import type { Image } from './image.ts';

/** What the scenarios have to know about the cluster. */
export interface Platform {
  readonly version: string;
  readonly nodeCount: number;
  /** Auto-protect and deletion protection need admission policies, which came with Kubernetes 1.30. */
  readonly hasPolicies: boolean;
  /** The kustomizations that this Kubernetes supports. */
  readonly guardDirectory: string;
  readonly etcdDirectory: string;
  /** The apiVersion of Evictions and PodDisruptionBudgets. */
  readonly evictionVersion: string;
  readonly budgetVersion: string;
  /** Undefined for the image that the manifests name. */
  readonly image: Image | undefined;
}

export async function inspectPlatform(cluster: Cluster, image: Image | undefined): Promise<Platform> {
  const serves = async (path: string): Promise<boolean> => (await cluster.find(path)) !== undefined;
  const hasCel = JSON.stringify(await cluster.request('GET', '/openapi/v2')).includes('x-kubernetes-validations');
  const hasBudgetsV1 = await serves('/apis/policy/v1');
  const { resources } = await cluster.request<V1APIResourceList>('GET', '/api/v1');
  const eviction = resources.find(({ name }) => name === 'pods/eviction');
  return {
    version: (await cluster.request<VersionInfo>('GET', '/version')).gitVersion,
    nodeCount: (await cluster.list('/api/v1/nodes')).length,
    hasPolicies: await serves('/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies'),
    guardDirectory: hasCel ? 'deploy/webhook' : 'deploy/overlays/webhook/legacy',
    etcdDirectory: hasBudgetsV1 ? 'deploy/etcd' : 'deploy/overlays/etcd/legacy',
    evictionVersion: `${eviction?.group}/${eviction?.version}`,
    budgetVersion: hasBudgetsV1 ? 'policy/v1' : 'policy/v1beta1',
    image,
  };
}
