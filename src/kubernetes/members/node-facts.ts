import type { DownCause, TargetFacts } from '../../decision/situation.ts';
import type { Node } from '../../objects/kinds.ts';
import { hasNeverRun, hasNothingEverRun } from '../../pods/never-started.ts';
import { NODES } from '../api/resources.ts';
import type { LoadedGuard } from '../guards/resource-ledger.ts';
import { getEtcdContainers, keepsMounts, usesOnlyEmptyDirs } from './data-retention.ts';
import {
  areContainersDown,
  isContainerDown,
  isNodeReady,
  isOutOfService,
  isUnready,
  type LivePod,
} from './live-pod.ts';
import { readRecoveryData, type Reads } from './recovery-data.ts';

/** What a pod's status and its Node together say about its member. */
type NodeFacts = Partial<
  Pick<
    TargetFacts,
    'downCause' | 'onLostNode' | 'isNodeUnread' | 'keepsMounts' | 'keepsMountsOnceOff' | 'writesOnlyToClaims' | 'data'
  > &
    StartFacts
>;

type StartFacts = Pick<TargetFacts, 'hasNothingEverRun' | 'hasEtcdNeverRun' | 'usesOnlyEmptyDirs'>;

/** Long enough for a slow API server, and short enough to leave time for asking etcd. */
const NODE_TIMEOUT_MS = 3_000;

/** Reads the pod's Node. Readiness can't replace that: the pods of a node that reports NotReady and dies stay Ready. */
export async function readNodeFacts(pod: LivePod, guard: LoadedGuard | null, reads: Reads): Promise<NodeFacts> {
  const timeoutMs = Math.min(NODE_TIMEOUT_MS, reads.remainingMs());
  const node = pod.nodeName && (await reads.api.get(NODES, pod.nodeName, timeoutMs).catch(() => 'unread' as const));
  if (node === 'unread') return { downCause: null, isNodeUnread: true };
  if (!node) return { downCause: null, onLostNode: false };
  const onLostNode = isUnready(node);
  const mayBeDown = onLostNode || isOutOfService(node) || pod.containers.some(({ name }) => isContainerDown(pod, name));
  return { downCause: null, onLostNode, ...(guard && mayBeDown && (await readDownFacts(pod, node, guard, reads))) };
}

async function readDownFacts(written: LivePod, node: Node, guard: LoadedGuard, reads: Reads): Promise<NodeFacts> {
  const { pod, port, data, writesOnlyToClaims } = await readRecoveryData(written, guard, reads);
  const isOff = isOutOfService(node);
  const isDown = isOff || (areContainersDown(pod, port) && isNodeReady(node));
  if (!isDown)
    return isUnready(node) ? { data, writesOnlyToClaims, keepsMountsOnceOff: keepsMounts(pod, port, () => true) } : {};
  const downCause: DownCause = isOff ? 'NodeOutOfService' : 'ContainersEnded';
  return {
    data,
    downCause,
    keepsMounts: keepsMounts(pod, port, (name) => isOff || isContainerDown(pod, name)),
    // The status of a pod on a node that is out of service may be stale.
    ...(!isOff && getStartFacts(pod, port)),
  };
}

function getStartFacts(pod: LivePod, port: number): StartFacts {
  const { object = {} } = pod;
  return {
    hasNothingEverRun: hasNothingEverRun(object),
    hasEtcdNeverRun: getEtcdContainers(pod, port).every(({ name }) => hasNeverRun(object, name)),
    usesOnlyEmptyDirs: usesOnlyEmptyDirs(pod, port),
  };
}
