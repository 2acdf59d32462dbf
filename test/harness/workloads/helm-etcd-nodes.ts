import type { KubeObject } from '../kubernetes/kube-client.ts';
import { startKubelet, type Kubelet, type KubeletOptions } from '../kubernetes/kubelet.ts';
import { until } from '../processes/until.ts';

export interface NodePerPodOptions extends Omit<KubeletOptions, 'nodeName'> {
  /** The path that lists the pods. */
  readonly podsPath: string;
  readonly getNodeName: (pod: string) => string;
}

/** Gives each pod's name a node with a kubelet. As with local volumes, a pod stays Pending while its node is cordoned. */
export function startNodePerPod({ api, run, podsPath, getNodeName }: NodePerPodOptions): { stop(): Promise<void> } {
  const stopped = new AbortController();
  const { signal } = stopped;
  const kubelets = new Map<string, Promise<Kubelet>>();
  const seen = new Set<string | undefined>();

  const bind = async ({ name, namespace }: KubeObject['metadata']): Promise<boolean> => {
    const nodeName = getNodeName(name);
    if (!kubelets.has(nodeName)) kubelets.set(nodeName, startKubelet({ api, nodeName, run }));
    await kubelets.get(nodeName);
    if ((await api.admin.get(`/api/v1/nodes/${nodeName}`)).spec?.['unschedulable'] === true) return false;
    const target = { apiVersion: 'v1', kind: 'Node', name: nodeName };
    const binding = { apiVersion: 'v1', kind: 'Binding', metadata: { name, namespace }, target };
    await api.admin.requestText('POST', `/api/v1/namespaces/${namespace}/pods/${name}/binding`, binding);
    return true;
  };
  const schedule = ({ metadata }: KubeObject): void => {
    if (seen.has(metadata.uid)) return;
    seen.add(metadata.uid);
    const options = { signal, intervalMs: 250, timeoutMs: 300_000 };
    void until(`${metadata.name} has a node`, () => bind(metadata), options).catch(() => undefined);
  };
  const handlers = {
    synced: (pods: readonly KubeObject[]) => pods.forEach(schedule),
    changed: schedule,
    deleted: () => undefined,
  };
  void api.admin.watch(podsPath, handlers, signal).catch(() => undefined);

  return {
    async stop() {
      stopped.abort();
      await Promise.all([...kubelets.values()].map(async (kubelet) => (await kubelet).stop()));
    },
  };
}
