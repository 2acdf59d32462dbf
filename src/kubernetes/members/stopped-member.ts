import type { ContainerStatus, PodStatus } from '../../objects/pod.ts';
import { listContainerStatuses } from '../../pods/containers.ts';
import type { ContainerSnapshot } from '../../pods/pod.ts';
import type { Cause, PodCause } from '../../decision/cause.ts';
import type { EtcdCluster } from '../../etcd/types.ts';

/** After this long, or this many restarts, a member is unlikely to recover by itself. */
const STUCK_AFTER_MS = 180_000;
const STUCK_AFTER_RESTARTS = 5;

/** The reasons for a container's end that say no more than its exit code. */
const GENERIC_REASONS: ReadonlySet<string | null> = new Set(['Error', 'Completed']);

/** The reasons for the end of a container that has no log: its process never started, or the kubelet lost it. */
const NEVER_RAN_REASONS: ReadonlySet<string | null> = new Set([
  'StartError',
  'ContainerCannotRun',
  'ContainerStatusUnknown',
]);

/** Matches the reasons why the kubelet can't create or start a container, such as `CreateContainerConfigError`. */
const CANNOT_START = /Err|Image|RegistryUnavailable|SignatureValidationFailed/;

/**
 * Explains why a member does not answer. Returns null if the pod is scheduled and none of its containers is known to
 * be down.
 */
export function explainStoppedMember(
  status: PodStatus | undefined,
  downContainers: readonly ContainerSnapshot[],
  nowMs: number,
): PodCause | null {
  if (isWaitingForCordonedNode(status)) return { kind: 'NodeCordoned' };
  const reason = getReason(findFalseCondition(status, 'PodScheduled'));
  if (reason !== null) return { kind: 'Unscheduled', reason };
  const stopped = listContainerStatuses(status).find(
    (container) => downContainers.some(({ name }) => name === container.name) && isStopped(container),
  );
  if (stopped === undefined)
    return downContainers.some(({ onlyIdles }) => onlyIdles) ? { kind: 'ContainerIdle' } : null;
  // NaN if the time is missing or malformed; NaN never reaches STUCK_AFTER_MS.
  const unreadySinceMs = Date.parse(findFalseCondition(status, 'Ready')?.lastTransitionTime ?? '');
  return explainStoppedContainer(stopped, nowMs - unreadySinceMs);
}

/** True if the pod has only just begun to stop, stopped or started, or waits for a cordoned node. It needs no repair. */
export function isExpectedBack(
  { status, terminating }: { readonly status: PodStatus | undefined; readonly terminating: boolean },
  nowMs: number,
): boolean {
  if (isWaitingForCordonedNode(status)) return true;
  if (listContainerStatuses(status).some(({ restartCount = 0 }) => restartCount >= STUCK_AFTER_RESTARTS)) return false;
  // A pod has no Ready condition until a kubelet has seen it.
  const [ready, scheduled] = ['Ready', 'PodScheduled'].map((wanted) =>
    status?.conditions?.find(({ type }) => type === wanted),
  );
  if (ready?.status === 'True') return terminating;
  return nowMs - Date.parse((ready ?? scheduled)?.lastTransitionTime ?? '') < STUCK_AFTER_MS;
}

/** The scheduler's message is `0/1 nodes are available: 1 node(s) were unschedulable.` */
function isWaitingForCordonedNode(status: PodStatus | undefined): boolean {
  return /\bunschedulable\b/.test(findFalseCondition(status, 'PodScheduled')?.message ?? '');
}

function findFalseCondition(status: PodStatus | undefined, type: string) {
  return status?.conditions?.find((condition) => condition.type === type && condition.status === 'False');
}

function isStopped({ state }: ContainerStatus): boolean {
  return state?.terminated !== undefined || state?.waiting !== undefined;
}

function explainStoppedContainer(container: ContainerStatus, unreadyMs: number): PodCause {
  const { state = {}, lastState } = container;
  const terminated = state.terminated ?? lastState?.terminated;
  const waitingReason = getReason(state.waiting);
  // The log of an earlier run does not say why the container can't start now.
  if (terminated === undefined || CANNOT_START.test(waitingReason ?? '')) return explainWaiting(waitingReason);
  const reason = getReason(terminated);
  return NEVER_RAN_REASONS.has(reason) ? explainWaiting(reason) : explainEnd(container, terminated, unreadyMs);
}

function explainEnd(
  { name, restartCount: restarts = 0 }: ContainerStatus,
  terminated: { readonly reason?: string; readonly exitCode?: number },
  unreadyMs: number,
): PodCause {
  const reason = getReason(terminated);
  return {
    kind: 'ContainerEnded',
    container: name,
    exitCode: terminated.exitCode ?? null,
    reason: GENERIC_REASONS.has(reason) ? null : reason,
    restarts,
    isStuck: unreadyMs >= STUCK_AFTER_MS || restarts >= STUCK_AFTER_RESTARTS,
  };
}

function explainWaiting(reason: string | null): PodCause {
  const isStarting = reason === 'ContainerCreating' || reason === 'PodInitializing';
  return isStarting ? { kind: 'Starting' } : { kind: 'ContainerWaiting', reason };
}

/** Returns the reason if it is a single word, as Kubernetes reasons normally are, and otherwise null. */
function getReason({ reason = '' }: { readonly reason?: string } = {}): string | null {
  return /^[A-Za-z]{1,64}$/.test(reason) ? reason : null;
}

/** How a TCP proxy fails while its member is down. It looks the same as a member with other TLS settings. */
const CLOSED_CAUSES: ReadonlySet<Cause['kind']> = new Set([
  'ClosedAtOnce',
  'ClosedInHandshake',
  'ClosedAfterHandshake',
]);

/**
 * Wraps an etcd cluster. If a member is silent or its connection is closed, and its pod has an entry in `explanations`,
 * `ask` reports that explanation as the cause.
 */
export function withStoppedMemberExplanations(
  etcd: EtcdCluster,
  explanations: ReadonlyMap<string, PodCause>,
): EtcdCluster {
  if (explanations.size === 0) return etcd;
  return {
    async ask(...args) {
      const answers = new Map(await etcd.ask(...args));
      for (const [pod, cause] of explanations) {
        const answer = answers.get(pod);
        if (answer?.kind === 'silent') {
          answers.set(pod, { ...answer, isStopped: true, cause });
        } else if (answer?.kind === 'error' && CLOSED_CAUSES.has(answer.cause.kind)) {
          // It stays an error, because silence could allow a deletion, and the pod's status may be out of date.
          answers.set(pod, { ...answer, cause });
        }
      }
      return answers;
    },
    prove: (...args) => etcd.prove(...args),
    moveLeader: (...args) => etcd.moveLeader(...args),
    close: () => etcd.close(),
  };
}
