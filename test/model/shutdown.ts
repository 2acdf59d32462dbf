import type { Model, Step } from './explore.ts';

/**
 * `policy.shutdown: Allow` on three voters, while their StatefulSet is scaled to 0 and back at any moment. Each pod has
 * one review, which reads ledger and pods, reads the StatefulSet, and writes, as steps of their own. A review that
 * would deny may turn out to be for etcd's operator. Nothing denies the scaling, because that review fails open.
 */

/** Parts that can be left out, to see what each is there for. */
export interface Parts {
  /** Each review reads the StatefulSet itself, and takes it from no watch. */
  readonly readsLive: boolean;
  /** A pod that goes with its StatefulSet is entered in the ledger. */
  readonly reserves: boolean;
  /** So is a pod that only etcd's operator may delete. */
  readonly reservesForOperator: boolean;
  /** At 0 replicas, a pod whose data is lost with it gets the usual review. */
  readonly checksData: boolean;
}

export const FULL_DESIGN: Parts = { readsLive: true, reserves: true, reservesForOperator: true, checksData: true };

interface Pod {
  readonly stage: 'runs' | 'readsSet' | 'unchecked' | 'denied' | 'operator' | 'spared' | 'permitted' | 'gone';
  readonly reserved: boolean;
  /** By the ledger and the pods that its review read. */
  readonly canBeSpared: boolean;
  /** The ledger is still the one that was read. */
  readonly fresh: boolean;
  /** The StatefulSet has been at 0 since its review began. */
  readonly wasAtZero: boolean;
}

interface State {
  readonly onEmptyDirs: boolean;
  readonly atZero: boolean;
  readonly watchedAtZero: boolean;
  readonly pods: readonly Pod[];
  readonly wrong: string | null;
}

const RUNS: Pod = {
  stage: 'runs',
  reserved: false,
  canBeSpared: false,
  fresh: false,
  wasAtZero: false,
};

export function shutdown(parts: Parts, onEmptyDirs: boolean): Model<State> {
  return {
    start: { onEmptyDirs, atZero: false, watchedAtZero: false, pods: [RUNS, RUNS, RUNS], wrong: null },
    listSteps: (state) => [
      scaleStep(state),
      { label: 'the watch catches up', next: { ...state, watchedAtZero: state.atZero } },
      ...state.pods.map((pod, at) => ({
        label: `${at} ${pod.stage}`,
        next: advancePod(state, pod, at, parts),
      })),
      ...state.pods.flatMap((pod, at) => {
        if (pod.stage !== 'denied') return [];
        const pods = state.pods.with(at, { ...pod, stage: 'operator' });
        return [{ label: `${at} is deleted by the operator`, next: { ...state, pods } }];
      }),
    ],
    key: (state) => JSON.stringify(state),
    findViolation: ({ wrong }) => wrong,
  };
}

function scaleStep(state: State): Step<State> {
  const pods = state.pods.map((pod) => ({ ...pod, wasAtZero: true }));
  const atZero = !state.atZero;
  return { label: `scaled to ${atZero ? 0 : 3}`, next: { ...state, atZero, pods } };
}

function advancePod(state: State, pod: Pod, at: number, parts: Parts): State {
  const to = (next: Pod, { pods } = state): State => ({ ...state, pods: pods.with(at, next) });
  const written = { ...state, pods: state.pods.map((one) => ({ ...one, fresh: false })) };
  const permit = (reserved: boolean, wrong: string | null): State =>
    reserved && !pod.fresh
      ? to(RUNS)
      : { ...to({ ...RUNS, stage: 'permitted', reserved }, reserved ? written : state), wrong };
  const isSecond = state.pods.some(({ stage }) => stage === 'permitted' || stage === 'gone');
  const moves: Readonly<Record<Pod['stage'], () => State>> = {
    runs() {
      const canBeSpared = state.pods.every((one) => !one.reserved && one.stage !== 'gone');
      return to({ ...pod, stage: 'readsSet', canBeSpared, fresh: true, wasAtZero: state.atZero });
    },
    readsSet() {
      const atZero = parts.readsLive ? state.atZero : state.watchedAtZero;
      if (atZero && !(state.onEmptyDirs && parts.checksData)) return to({ ...pod, stage: 'unchecked' });
      return to({ ...pod, stage: pod.canBeSpared ? 'spared' : 'denied' });
    },
    denied: () => to(RUNS),
    operator: () => permit(parts.reservesForOperator, null),
    unchecked() {
      if (!pod.wasAtZero) return permit(parts.reserves, 'it goes unchecked, though its etcd is to run');
      return permit(parts.reserves, state.onEmptyDirs && isSecond ? 'a quorum loses its data' : null);
    },
    spared: () => permit(true, isSecond ? 'it is spared, though another one goes' : null),
    permitted: () => to({ ...RUNS, stage: 'gone' }),
    gone: () => to(RUNS),
  };
  return moves[pod.stage]();
}
