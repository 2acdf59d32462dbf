import type { TargetFacts } from '../../decision/situation.ts';
import type { Node } from '../../objects/kinds.ts';
import type { ApiGetter } from '../api/api.ts';
import { NODES } from '../api/resources.ts';
import { areContainersDown, isNodeReady, isOutOfService, isUnready, type LivePod } from './live-pod.ts';

/** What a pod's status and its Node together say about its member. */
export type NodeFacts = Pick<TargetFacts, 'downCause' | 'onLostNode' | 'isNodeUnread'>;

/** Long enough for a slow API server, and short enough to leave time for asking etcd. */
const NODE_TIMEOUT_MS = 3_000;

/** Reads the Node only if the pod is stopped or not Ready. */
export async function readNodeFacts(pod: LivePod, port: number, api: ApiGetter, timeoutMs: number): Promise<NodeFacts> {
  const isStopped = areContainersDown(pod, port);
  if (pod.nodeName === null || !(isStopped || isUnready(pod))) return { downCause: null };
  const node = await api.get(NODES, pod.nodeName, Math.min(NODE_TIMEOUT_MS, timeoutMs)).catch(() => 'unread' as const);
  if (node === 'unread') return { downCause: null, isNodeUnread: true };
  return node === null ? { downCause: null } : getNodeFacts(pod, isStopped, node);
}

function getNodeFacts(pod: LivePod, isStopped: boolean, node: Node): NodeFacts {
  if (isOutOfService(node)) return { downCause: 'NodeOutOfService' };
  if (isStopped && isNodeReady(node)) return { downCause: 'ContainersEnded' };
  return { downCause: null, ...(isUnready(pod) && isUnready(node) && { onLostNode: true }) };
}
