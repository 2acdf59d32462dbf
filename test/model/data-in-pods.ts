import type { Model, Step } from './explore.ts';

/**
 * `quorum: Warn` with deletion protection, for members on emptyDirs. The cluster grows from one voter to three, its
 * StatefulSet is scaled to 0 without a review, or the pods' owner is deleted, each at any moment. A review reads and
 * then writes, as steps of their own. A deleted pod's member comes back only while a quorum has the data.
 */

/** Parts that can be left out, to see what each is there for. */
export interface Parts {
  /** `Warn` does not cover a pod whose data is lost with it. */
  readonly checksData: boolean;
  /** Nor does it when the StatefulSet is at 0 replicas. */
  readonly checksDataAtZero: boolean;
  /** It still covers the garbage collector's deletions. */
  readonly exemptsCollector: boolean;
  /** A request from the controllers' shared account counts as the garbage collector's only with a uid precondition. */
  readonly checksPrecondition: boolean;
}

export const FULL_DESIGN: Parts = {
  checksData: true,
  checksDataAtZero: true,
  exemptsCollector: true,
  checksPrecondition: true,
};

type Caller = 'user' | 'sharedAccount' | 'collector';

/** `allowed` has been decided, but not reserved. A write to the ledger sends it back to `runs`. */
type Stage = 'runs' | 'allowed' | 'reserved' | 'gone';

interface State {
  readonly pods: readonly Stage[];
  readonly owner: 'live' | 'atZero' | 'deleted';
  readonly isCollectorDenied: boolean;
}

export function dataInPods(parts: Parts): Model<State> {
  return {
    start: { pods: ['runs'], owner: 'live', isCollectorDenied: false },
    listSteps: (state) => [...listChanges(state), ...state.pods.flatMap((_, at) => listStepsOfPod(state, at, parts))],
    key: (state) => JSON.stringify(state),
    findViolation(state) {
      if (state.isCollectorDenied) return 'the uninstall of an only member hangs';
      return state.owner === 'deleted' || hasQuorum(state.pods, ['gone']) ? null : 'a quorum loses its data';
    },
  };
}

function hasQuorum(pods: readonly Stage[], uncounted: readonly Stage[]): boolean {
  return pods.filter((stage) => !uncounted.includes(stage)).length > pods.length / 2;
}

function listChanges(state: State): readonly Step<State>[] {
  const { pods, owner } = state;
  if (owner === 'deleted') return [];
  const otherOwner = owner === 'live' ? 'atZero' : 'live';
  return [
    { label: "the pods' owner is deleted", next: { ...state, owner: 'deleted' } },
    { label: `the StatefulSet is ${otherOwner}`, next: { ...state, owner: otherOwner } },
    ...(pods.length < 3 ? [{ label: 'a voter joins', next: { ...state, pods: [...pods, 'runs' as const] } }] : []),
  ];
}

function listStepsOfPod(state: State, at: number, parts: Parts): readonly Step<State>[] {
  const to = (label: string, stage: Stage, pods = state.pods): Step<State> => ({
    label: `${at} ${label}`,
    next: { ...state, pods: pods.with(at, stage) },
  });
  const stage = state.pods[at];
  if (stage === 'reserved') return [to('is deleted', 'gone'), to('is not deleted in time', 'runs')];
  if (stage === 'gone') return hasQuorum(state.pods, ['gone']) ? [to('is replaced', 'runs')] : [];
  const afterWrite = state.pods.map((other) => (other === 'allowed' ? 'runs' : other));
  if (stage === 'allowed') return [to('is reserved', 'reserved', afterWrite)];
  const callers: readonly Caller[] = state.owner === 'deleted' ? ['collector'] : ['user', 'sharedAccount'];
  return callers.flatMap((caller) => {
    if (isAllowed(state, at, caller, parts)) return [to(`is allowed for the ${caller}`, 'allowed')];
    const hangs = caller === 'collector' && state.pods.length === 1;
    return hangs ? [{ label: `${at} is denied`, next: { ...state, isCollectorDenied: true } }] : [];
  });
}

function isAllowed({ pods, owner }: State, at: number, caller: Caller, parts: Parts): boolean {
  if (owner === 'atZero' && !parts.checksDataAtZero) return true;
  if (hasQuorum(pods.with(at, 'gone'), ['gone', 'reserved'])) return true;
  const isTakenForCollector = caller === 'collector' || (caller === 'sharedAccount' && !parts.checksPrecondition);
  return !parts.checksData || (isTakenForCollector && parts.exemptsCollector);
}
