// A true state is the end of a history, so that its stale beliefs, its gauges and its stored status can all occur together.

import type { Random } from '../../fuzz/random.ts';
import { STEPS, type StepKind } from './steps.ts';
import { copyState, createState, elect, findLeader, settle, type Setup, type TrueState } from './true-state.ts';

export interface Step {
  readonly ordinal: number;
  readonly kind: StepKind;
  /** etcd-guard writes the status after this step. It always does before the first. */
  readonly isRecorded?: boolean;
}

export interface History {
  readonly setup: Setup;
  readonly steps: readonly Step[];
  /** How long ago the last step was. Each earlier one has settled. */
  readonly age: keyof typeof AGES;
  readonly operation: 'delete' | 'eviction';
}

const AGES = { 'a moment': () => undefined, 'an election': elect, 'all timeouts': settle } as const;

export interface Outcome {
  readonly state: TrueState;
  /** The states in which etcd-guard has written the status. */
  readonly recorded: readonly TrueState[];
}

/** Returns null if one of the steps is not possible. */
export function replay({ setup, steps, age }: History): Outcome | null {
  const state = createState(setup);
  const recorded = [copyState(state)];
  for (const [at, step] of steps.entries()) {
    if (!apply(state, step)) return null;
    AGES[at === steps.length - 1 ? age : 'all timeouts'](state);
    if (step.isRecorded) recorded.push(copyState(state));
  }
  return { state, recorded };
}

function apply(state: TrueState, { ordinal, kind }: Step): boolean {
  const pod = state.pods[ordinal];
  return pod?.presence === 'present' && STEPS[kind](state, pod);
}

const KINDS = Object.keys(STEPS).filter((kind): kind is StepKind => kind in STEPS);
/** Most wrong verdicts need two faults, and one of them is usually among these. */
const COMMON_KINDS: readonly StepKind[] = [
  'crashes',
  'stalls on its disk',
  'blocks its metrics',
  'blocks both ports',
  'is reserved',
];

export function generateHistory(random: Random): History {
  const setup = generateSetup(random);
  const length = random.pick([1, 2, 2, 2, 3, 3, 3, 4, 5]);
  const state = createState(setup);
  const steps: Step[] = [];
  for (let attempt = 0; steps.length < length && attempt < 50; attempt += 1) {
    const ordinal = (random.oneIn(4) ? findLeader(state)?.ordinal : undefined) ?? random.below(state.replicas);
    const kind = random.pick(random.oneIn(4) ? COMMON_KINDS : KINDS);
    const step = { ordinal, kind, isRecorded: random.oneIn(2) };
    if (!apply(state, step)) continue;
    steps.push(step);
    settle(state);
  }
  const age = random.oneIn(4) ? random.pick(['a moment', 'an election'] as const) : 'all timeouts';
  return { setup, steps, age, operation: random.oneIn(4) ? 'delete' : 'eviction' };
}

function generateSetup(random: Random): Setup {
  const size = random.pick([1, 2, 2, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 5, 7]);
  return {
    size,
    firstLeader: random.below(size),
    version: random.pick(['3.5', '3.5', '3.5', '3.6', '3.6', '3.6', 'upgrading']),
    storage: random.pick(['PVC', 'emptyDir']),
    // Auto-protect chooses Warn for one or two members.
    quorum: size < 3 === random.oneIn(5) ? 'Enforce' : 'Warn',
    hasReadinessProbe: random.oneIn(2),
    hasMetricsPort: random.oneIn(2),
    writesPerStep: random.pick([10, 10, 5_000]),
  };
}

/** The setup towards which counterexamples are simplified. */
export const PLAIN_SETUP: Setup = {
  size: 3,
  firstLeader: 0,
  version: '3.6',
  storage: 'PVC',
  quorum: 'Enforce',
  hasReadinessProbe: true,
  hasMetricsPort: false,
  writesPerStep: 10,
};

/** Returns the histories that are simpler than this one in one respect. */
export function listSimpler(history: History): readonly History[] {
  const { setup, steps } = history;
  const plainFields = Object.entries(PLAIN_SETUP).map(([field, value]) => ({ ...setup, [field]: value }));
  const changes: readonly Partial<History>[] = [
    ...steps.map((_, at) => ({ steps: steps.toSpliced(at, 1) })),
    ...steps.map((step, at) => ({ steps: steps.with(at, { ...step, isRecorded: false }) })),
    ...plainFields.map((plain) => ({ setup: plain })),
    { age: 'all timeouts' },
    { operation: 'eviction' },
  ];
  const description = describeHistory(history);
  return changes.map((change) => ({ ...history, ...change })).filter((one) => describeHistory(one) !== description);
}

export function describeHistory({ setup, steps, age, operation }: History): string {
  const { size, version, firstLeader, ...others } = setup;
  const unusual = Object.entries(others).filter(([field, value]) => Reflect.get(PLAIN_SETUP, field) !== value);
  const settings = unusual.map(([field, value]) => `, ${field}=${value}`).join('');
  return [
    `${size} members of etcd ${version}, etcd-${firstLeader} leads${settings}`,
    ...steps.map(({ ordinal, kind, isRecorded }) => `etcd-${ordinal} ${kind}${isRecorded ? ' (status written)' : ''}`),
    `${operation} after ${age}`,
  ].join('; ');
}
