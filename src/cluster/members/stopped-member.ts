import { fieldOf, listOf, stringOf } from '../../text/json.ts';
import { NODE_CORDONED, type SilentAnswer } from '../../decision/situation.ts';
import type { EtcdCluster } from '../../etcd/port.ts';

/** So long, or after so many restarts, waiting alone does not bring a member back. */
const LASTING_MS = 180_000;
const LASTING_RESTARTS = 5;

/** Why a pod's member is silent, as the pod's own status says it. */
export type Explained = Pick<SilentAnswer, 'cause' | 'ended'>;

/** Tells why a member is silent; null: its pod has a node, and these containers run, as far as is known. */
export function explanationOf(
  status: unknown,
  names: ReadonlySet<string>,
  nowMs: number,
): Explained | null {
  const conditions = listOf(fieldOf(status, 'conditions'));
  const falseOne = (type: string): unknown =>
    conditions.find((one) => fieldOf(one, 'type') === type && fieldOf(one, 'status') === 'False');
  const scheduled = falseOne('PodScheduled');
  // As the scheduler says it: `0/1 nodes are available: 1 node(s) were unschedulable.`
  if (/\bunschedulable\b/.test(stringOf(fieldOf(scheduled, 'message'))))
    return { cause: NODE_CORDONED };
  const unscheduled = wordIn(scheduled, 'reason');
  if (unscheduled !== '') return { cause: `its pod has no node: ${unscheduled}` };
  // A native sidecar stands among the init containers.
  const stopped = ['containerStatuses', 'initContainerStatuses']
    .flatMap((field) => listOf(fieldOf(status, field)))
    .filter((one) => names.has(stringOf(fieldOf(one, 'name'))))
    .find((one) => !runs(one));
  // Of no time that can be read nothing is known: NaN.
  const unreadySinceMs = Date.parse(stringOf(fieldOf(falseOne('Ready'), 'lastTransitionTime')));
  return stopped === undefined ? null : explanationOfOne(stopped, nowMs - unreadySinceMs);
}

function runs(container: unknown): boolean {
  const state = fieldOf(container, 'state');
  return ['terminated', 'waiting'].every((one) => fieldOf(state, one) === undefined);
}

function explanationOfOne(container: unknown, unreadyMs: number): Explained {
  const state = fieldOf(container, 'state');
  const before = fieldOf(container, 'lastState');
  const last = fieldOf(state, 'terminated') ?? fieldOf(before, 'terminated');
  if (last === undefined) {
    const reason = wordIn(fieldOf(state, 'waiting'), 'reason');
    return { cause: `its container has not started${reason === '' ? '' : `: ${reason}`}` };
  }
  const count = fieldOf(container, 'restartCount');
  const restarts = typeof count === 'number' ? count : 0;
  const again = restarts === 0 ? '' : `, after ${restarts} restart${restarts === 1 ? '' : 's'}`;
  const isLasting = unreadyMs >= LASTING_MS || restarts >= LASTING_RESTARTS;
  return {
    cause: `its container has ended with ${endOf(last)}${again}`,
    ended: { container: stringOf(fieldOf(container, 'name')), isLasting },
  };
}

/** `exit code 137, OOMKilled`; the usual reasons say no more than the code. */
function endOf(terminated: unknown): string {
  const code = fieldOf(terminated, 'exitCode');
  const reason = wordIn(terminated, 'reason');
  const told = ['', 'Error', 'Completed'].includes(reason) ? [] : [reason];
  return [`exit code ${typeof code === 'number' ? code : '?'}`, ...told].join(', ');
}

/** Reasons are CamelCase; anything else is no reason. */
function wordIn(value: unknown, name: string): string {
  const text = stringOf(fieldOf(value, name));
  return /^[A-Za-z]{1,64}$/.test(text) ? text : '';
}

/** Gives the same cluster, but where a member is silent and its pod's status says why, that is its cause. */
export function explainingSilence(
  etcd: EtcdCluster,
  explanations: ReadonlyMap<string, Explained>,
): EtcdCluster {
  if (explanations.size === 0) return etcd;
  return {
    async ask(...asked) {
      const answers = new Map(await etcd.ask(...asked));
      for (const [pod, explained] of explanations) {
        const answer = answers.get(pod);
        if (answer?.kind === 'silent') {
          answers.set(pod, { ...answer, isStopped: true, ...explained });
        }
      }
      return answers;
    },
    prove: (...asked) => etcd.prove(...asked),
    moveLeader: (...asked) => etcd.moveLeader(...asked),
    close: () => etcd.close(),
  };
}
