import type { ContainerStatus, PodStatus } from '../../objects/pod.ts';
import { listContainerStatuses } from '../../pods/containers.ts';
import { NODE_CORDONED, type SilentAnswer } from '../../decision/situation.ts';
import type { EtcdCluster } from '../../etcd/types.ts';

/** After this long, or this many restarts, a member is unlikely to recover by itself. */
const STUCK_AFTER_MS = 180_000;
const STUCK_AFTER_RESTARTS = 5;

/** Why a member does not answer, according to its pod's status. */
export type StoppedMemberExplanation = Pick<SilentAnswer, 'cause' | 'terminatedContainer'>;

/**
 * Explains why a member does not answer. Returns null if the pod is scheduled and none of the named containers is
 * known to be stopped.
 */
export function explainStoppedMember(
  status: PodStatus | undefined,
  containerNames: ReadonlySet<string>,
  nowMs: number,
): StoppedMemberExplanation | null {
  const unscheduled = findFalseCondition(status, 'PodScheduled');
  // The scheduler's message is `0/1 nodes are available: 1 node(s) were unschedulable.`
  if (/\bunschedulable\b/.test(unscheduled?.message ?? '')) return { cause: NODE_CORDONED };
  const reason = getReason(unscheduled);
  if (reason !== '') return { cause: `its pod has no node: ${reason}` };
  const stopped = listContainerStatuses(status).find(
    (container) => containerNames.has(container.name) && isStopped(container),
  );
  // NaN if the time is missing or malformed; NaN never reaches STUCK_AFTER_MS.
  const unreadySinceMs = Date.parse(findFalseCondition(status, 'Ready')?.lastTransitionTime ?? '');
  return stopped === undefined ? null : explainStoppedContainer(stopped, nowMs - unreadySinceMs);
}

function findFalseCondition(status: PodStatus | undefined, type: string) {
  return status?.conditions?.find(
    (condition) => condition.type === type && condition.status === 'False',
  );
}

function isStopped({ state }: ContainerStatus): boolean {
  return state?.terminated !== undefined || state?.waiting !== undefined;
}

function explainStoppedContainer(
  container: ContainerStatus,
  unreadyMs: number,
): StoppedMemberExplanation {
  const { name, state = {}, lastState, restartCount: restarts = 0 } = container;
  const terminated = state.terminated ?? lastState?.terminated;
  if (terminated === undefined) {
    const reason = getReason(state.waiting);
    return { cause: `its container has not started${reason === '' ? '' : `: ${reason}`}` };
  }
  const isStuck = unreadyMs >= STUCK_AFTER_MS || restarts >= STUCK_AFTER_RESTARTS;
  return {
    cause: `its container has ended with ${describeExit(terminated)}${describeRestarts(restarts)}`,
    terminatedContainer: { container: name, isStuck },
  };
}

function describeRestarts(count: number): string {
  return count === 0 ? '' : `, after ${count} restart${count === 1 ? '' : 's'}`;
}

/** Returns a text such as `exit code 137, OOMKilled`. Leaves out reasons that say no more than the code. */
function describeExit(terminated: {
  readonly exitCode?: number;
  readonly reason?: string;
}): string {
  const reason = getReason(terminated);
  const reasons = ['', 'Error', 'Completed'].includes(reason) ? [] : [reason];
  return [`exit code ${terminated.exitCode ?? '?'}`, ...reasons].join(', ');
}

/** Returns the reason if it is a single word, as Kubernetes reasons normally are, and otherwise an empty string. */
function getReason({ reason = '' }: { readonly reason?: string } = {}): string {
  return /^[A-Za-z]{1,64}$/.test(reason) ? reason : '';
}

/**
 * Wraps an etcd cluster. If a member is silent and its pod has an entry in `explanations`, `ask` reports that
 * explanation as the cause.
 */
export function withStoppedMemberExplanations(
  etcd: EtcdCluster,
  explanations: ReadonlyMap<string, StoppedMemberExplanation>,
): EtcdCluster {
  if (explanations.size === 0) return etcd;
  return {
    async ask(...args) {
      const answers = new Map(await etcd.ask(...args));
      for (const [pod, explanation] of explanations) {
        const answer = answers.get(pod);
        if (answer?.kind === 'silent') {
          answers.set(pod, { ...answer, isStopped: true, ...explanation });
        }
      }
      return answers;
    },
    prove: (...args) => etcd.prove(...args),
    moveLeader: (...args) => etcd.moveLeader(...args),
    close: () => etcd.close(),
  };
}
