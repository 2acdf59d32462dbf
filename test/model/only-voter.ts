import type { Model, Step } from './explore.ts';

/**
 * An etcd of one voter with `quorum: Warn`, which may grow by a second voter at any moment. The status follows at its
 * own pace. The first pod does not answer its review, which reads the status, reads the pods, and decides, as steps of
 * their own.
 */

/** Parts that can be left out, to see what each is there for. */
export interface Parts {
  /** The status has to say that there is one voter. */
  readonly readsStatus: boolean;
  /** The pods are listed, and not only read by the names in the status. */
  readonly listsPods: boolean;
}

export const FULL_DESIGN: Parts = { readsStatus: true, listsPods: true };

interface State {
  readonly second: 'none' | 'runs' | 'podGone';
  readonly statusHasSecond: boolean;
  readonly stage: 'idle' | 'readsPods' | 'decides';
  /** The status had the second voter when the review began. */
  readonly wasRecorded: boolean;
  /** The second pod has existed ever since the review began. */
  readonly hadSecondPod: boolean;
  readonly wrong: string | null;
}

export function onlyVoter(parts: Parts): Model<State> {
  return {
    start: {
      second: 'none',
      statusHasSecond: false,
      stage: 'idle',
      wasRecorded: false,
      hadSecondPod: false,
      wrong: null,
    },
    listSteps: (state) => [
      { label: 'the second voter runs', next: { ...state, second: 'runs' } },
      ...(state.second === 'runs' ? listStepsOfSecond(state) : []),
      { label: `the review ${state.stage}`, next: advanceReview(state, parts) },
    ],
    key: (state) => JSON.stringify(state),
    findViolation: ({ wrong }) => wrong,
  };
}

function listStepsOfSecond(state: State): readonly Step<State>[] {
  return [
    { label: 'the status catches up', next: { ...state, statusHasSecond: true } },
    { label: 'the second pod goes', next: { ...state, second: 'podGone', hadSecondPod: false } },
  ];
}

function advanceReview(state: State, { readsStatus, listsPods }: Parts): State {
  const { second, statusHasSecond, stage } = state;
  const idle = { ...state, stage: 'idle' } as const;
  if (stage === 'idle') {
    if (readsStatus && statusHasSecond) return idle;
    return {
      ...state,
      stage: 'readsPods',
      wasRecorded: statusHasSecond,
      hadSecondPod: second === 'runs',
    };
  }
  if (stage === 'readsPods') {
    const seesSecond = second === 'runs' && (listsPods || statusHasSecond);
    return seesSecond ? idle : { ...state, stage: 'decides' };
  }
  return state.wasRecorded || state.hadSecondPod ? { ...idle, wrong: 'one of two voters goes unjudged' } : idle;
}
