import type { KubeApiserver } from './kube-apiserver.ts';
import type { KubeObject } from './kube-client.ts';
import type { KubeletOptions } from './kubelet.ts';
import { until } from '../processes/until.ts';

export const CLAIMS = '/api/v1/namespaces/default/persistentvolumeclaims';
/** The controller that keeps a deleted claim Terminating until no pod uses it. */
export const CLAIM_PROTECTION = 'pvc-protection';

/** The claim that a member's pod keeps its data on. */
export function getClaimName(member: string): string {
  return `data-${member}`;
}

/** Marks the PVC as Bound at once, in place of a provisioner. */
export async function bindClaim(
  { admin }: KubeApiserver,
  { metadata: { name, namespace }, status }: KubeObject,
): Promise<void> {
  if (status?.['phase'] === 'Bound') return;
  const bound = { status: { phase: 'Bound' } };
  const path = `/api/v1/namespaces/${namespace}/persistentvolumeclaims/${name}/status`;
  // The PVC may already be deleted.
  await admin.patch(path, bound).catch(() => undefined);
}

/**
 * Ties members' data to their PVCs: if a pod has another PVC than its predecessor, its member is wiped first. Retries
 * until the member runs or its pod is deleted, as a kubelet does.
 */
export function onClaims(init: {
  readonly api: KubeApiserver;
  /** Deletes the member's data and has it join its cluster anew. */
  readonly replace: (member: string) => Promise<void>;
  readonly start: KubeletOptions['run'];
  readonly signal?: AbortSignal;
}): KubeletOptions['run'] {
  const { api, replace, start, signal } = init;
  const used = new Map<string, string | undefined>();
  return (pod) => {
    const { name } = pod.metadata;
    const deleted = new AbortController();
    const run = async () => {
      const { uid } = (await api.admin.get(`${CLAIMS}/${getClaimName(name)}`)).metadata;
      if (used.has(name) && used.get(name) !== uid) await replace(name);
      used.set(name, uid);
      return start(pod);
    };
    const stopIfDeleted = async (error: unknown): Promise<never> => {
      const { metadata } = await api.admin.get(`/api/v1/namespaces/default/pods/${name}`);
      if (metadata.uid !== pod.metadata.uid || metadata.deletionTimestamp !== undefined) deleted.abort();
      throw error;
    };
    const ended = AbortSignal.any([deleted.signal, ...(signal ? [signal] : [])]);
    return until(`${name} runs`, () => run().catch(stopIfDeleted), { timeoutMs: 150_000, signal: ended });
  };
}
