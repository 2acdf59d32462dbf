import { describe, expect, test, onTestFinished } from 'vitest';
import { casesNightly } from '../harness/runner/once.ts';
import { explore, walk, type Explored, type Model } from './explore.ts';
import {
  PROTOCOL,
  reservationProtocol,
  SURROUNDINGS,
  type Protocol,
  type State,
  type Surroundings,
} from './reservation-protocol.ts';

const LIMIT = 2_000_000;
/** Alone on a processor the largest takes up to a minute. */
const TIMEOUT_MS = 900_000;

const NO_HAND_OFFS: Partial<Surroundings> = { handOffs: false };
const CRASHES: Partial<Surroundings> = { ...NO_HAND_OFFS, crashes: true, timePasses: false };
/** As most reviews read; one that hands leadership over lists the pods. */
const GETS: Partial<Protocol> = { podsReadBy: 'gets' };

function buildModel(protocol: Partial<Protocol>, surroundings: Partial<Surroundings>): Model<State> {
  return reservationProtocol({ ...PROTOCOL, ...protocol }, { ...SURROUNDINGS, ...surroundings });
}

/** Explores from the state after these steps, or from the start if there are none. */
function run(
  protocol: Partial<Protocol>,
  surroundings: Partial<Surroundings>,
  first: readonly string[] = [],
): Explored {
  const model = buildModel(protocol, surroundings);
  const explored = explore({ ...model, start: walk(model, first) }, LIMIT);
  onTestFinished(({ task }) => {
    const { states, steps } = explored;
    Object.assign(task.meta, { states, steps });
    process.stdout.write(`${task.name}: ${states} states, ${steps} steps\n`);
  });
  return explored;
}

describe('the reservation protocol, explored exhaustively', { timeout: TIMEOUT_MS }, () => {
  type Case = [string, Partial<Surroundings>, Partial<Protocol>?];

  test.each<Case>([
    // Up to a million states each. No change outside of this folder can alter the result.
    ...casesNightly<Case>([
      ['two requests for followers, with each pod read by its own GET', NO_HAND_OFFS, GETS],
      ['two requests, with hand-offs', {}],
      ['followers that crash and restart, while entries grow old', { ...CRASHES, timePasses: true }],
    ]),
    ['members on nodes that reboot after their drain', { ...NO_HAND_OFFS, reboots: 'cordoned' }],
    ['an etcd that is asked by its metrics, whose leader only an eviction may take', { byMetrics: true }],
    ['elections at any time', { handOffs: false, elections: true }],
    ['followers that crash and restart', CRASHES],
  ])("never allows too many deletions, nor the leader's: %s", (_, surroundings, protocol = {}) => {
    const { counterexample, states } = run(protocol, surroundings);
    expect(counterexample).toBeNull();
    // Checks that the model doesn't pass just because nothing can happen.
    expect(states).toBeGreaterThan(10_000);
  });
});

const HALF_A_MINUTE = 'half a minute passes';
const BY_GETS = ['0 GETs etcd-0', '0 GETs etcd-1', '0 GETs etcd-2'];

/**
 * What is left out, and where that shows: in the surroundings as they are, unless others are named. First steps only
 * shorten the search, which would take hundreds of thousands of states from the beginning.
 */
const MUTATIONS: readonly [string, Partial<Protocol>, Partial<Surroundings>?, (readonly string[])?][] = [
  ['the ledger is written without compare-and-swap', { compareAndSwap: false }, NO_HAND_OFFS],
  ['pods are read before the ledger', { order: ['pods', 'ledger'] }, NO_HAND_OFFS],
  ['only the ledger is read again after a conflict', { readsAllAgain: false }, NO_HAND_OFFS],
  [
    'entries grow older while the pods are read',
    { ...GETS, agesOfLedger: false },
    NO_HAND_OFFS,
    [...listAllowSteps(1, BY_GETS), 'something else refuses 0', HALF_A_MINUTE, HALF_A_MINUTE],
  ],
  [
    'pods that the ledger names are read only if they are already known',
    { ...GETS, readsPodsOfLedger: false },
    NO_HAND_OFFS,
    listAllowSteps(1, BY_GETS),
  ],
  ['pods come from a watch', { ...GETS, readsPodsLive: false }, NO_HAND_OFFS, listAllowSteps(1, BY_GETS)],
  ['entries expire after a minute and a half', { entryEndsAt: 3 }, NO_HAND_OFFS],
  ["a pod's own entry is reused for a minute and a half", { reusedUntil: 3 }, NO_HAND_OFFS],
  ['an entry is renewed without a write', { renews: false }, NO_HAND_OFFS],
  ['nothing is reserved', { reservesFirst: false }, NO_HAND_OFFS],
  ['a reserved member counts as healthy', { reservedCount: false }, NO_HAND_OFFS],
  ['a terminating member counts as healthy', { seesTerminating: false }, NO_HAND_OFFS],
  ["a pod's own entry is trusted without confirming it", { keeps: false }],
  [
    "only a pod's own entry is confirmed, and newer entries are not noticed",
    { confirmsVersion: false },
    CRASHES,
    [...listAllowSteps(2), 'something else refuses 0'],
  ],
  [
    'a member that was down is not asked again once it is reserved',
    { asksAgain: false },
    CRASHES,
    [...listAllowSteps(2), 'something else refuses 0'],
  ],
  ['the entry of a hand-off is not rewritten when another review is allowed under it', { rewrites: false }],
  [
    'a failed hand-off does not restore the entry that it replaced',
    { restores: false },
    { elections: true },
    ['etcd elects etcd-1', ...listAllowSteps(0), 'etcd elects etcd-0'],
  ],
];

/** Returns the steps that allow a follower's deletion, as the first request. */
function listAllowSteps(voter: number, readingPods = ['0 reads the pods']): readonly string[] {
  return [
    `request 0 for etcd-${voter}`,
    '0 reads the ledger',
    ...readingPods,
    `0 finds etcd-${voter} spared`,
    `0 reserves etcd-${voter}`,
    '0 is allowed',
  ];
}

describe('the reservation protocol with one part removed', { timeout: TIMEOUT_MS }, () => {
  test.each(MUTATIONS)('has a counterexample if %s', (_, protocol, surroundings = {}, first = []) => {
    const { counterexample } = run(protocol, surroundings, first);
    expect(counterexample?.at(-1)).toMatch(/ may go at any moment$/);
  });

  test('is tested for each part', () => {
    const parts = new Set(MUTATIONS.flatMap(([, protocol]) => Object.keys(protocol)));
    // These two are redundant with each other: see below.
    const others = ['leaderStays', 'protectsCandidate'];
    expect([...parts, ...others].sort()).toEqual(Object.keys(PROTOCOL).sort());
  });
});

/** Of a hand-off that has begun: a request for its candidate, and the move. */
const CANDIDATE_GOES = /^1 |^request 1 for etcd-1$|^0 moves leadership to etcd-1$/;

/** Returns the steps by which, of five voters, the candidate is deleted although it is about to lead, or null. */
function findCandidateLoss(protocol: Partial<Protocol>): readonly string[] | null {
  const model = buildModel(protocol, { voters: 5 });
  const start = walk(model, [
    'request 0 for etcd-0',
    '0 reads the ledger',
    '0 reads the pods',
    '0 chooses etcd-1 to lead',
    '0 reserves etcd-0',
  ]);
  const listSteps = (state: State) => model.listSteps(state).filter(({ label }) => CANDIDATE_GOES.test(label));
  return explore({ ...model, start, listSteps }, LIMIT).counterexample;
}

describe('the candidate of a hand-off', () => {
  test("is protected twice: directly, and because a departing leader can't prove that a member is spare", () => {
    expect(findCandidateLoss({})).toBeNull();
    expect(findCandidateLoss({ protectsCandidate: false })).toBeNull();
    expect(findCandidateLoss({ leaderStays: false })).toBeNull();
    expect(findCandidateLoss({ protectsCandidate: false, leaderStays: false })?.at(-1)).toBe(
      'etcd-1 leads and may go at any moment',
    );
  });
});

describe('an etcd that is asked by its metrics', { timeout: TIMEOUT_MS }, () => {
  const byMetrics = { byMetrics: true, timePasses: false };

  test.each<[string, Partial<Protocol>]>([
    ['nothing is reserved', { reservesFirst: false }],
    ['the ledger is written without compare-and-swap', { compareAndSwap: false }],
    ['a terminating member counts as healthy', { seesTerminating: false }],
  ])("loses its quorum after the leader's eviction if %s", (_, protocol) => {
    const { counterexample } = run(protocol, byMetrics, ['request 0 for etcd-0']);
    expect(counterexample).toContain('0 finds etcd-0 spared');
    expect(counterexample?.at(-1)).toBe('etcd-0 and etcd-1 are away or may go at any moment');
  });

  /** Of five voters, one has a permit. Returns how a request for the other one ends in a violation, or null. */
  function findLoss(protocol: Partial<Protocol>, first: number, second: number): readonly string[] | null {
    const model = buildModel(protocol, { ...byMetrics, voters: 5 });
    const start = walk(model, [...listAllowSteps(first), `request 1 for etcd-${second}`]);
    // The first leader stays until the second request is allowed.
    const isTaken = (label: string, { requests }: State) =>
      requests[1]?.review === null || first !== 0 ? !label.startsWith('request') : label.startsWith('1 ');
    const listSteps = (state: State) => model.listSteps(state).filter(({ label }) => isTaken(label, state));
    return explore({ ...model, start, listSteps }, LIMIT).counterexample;
  }

  test("allows no other deletion once the leader's is allowed, because any member may succeed the leader", () => {
    expect(findLoss({}, 0, 1)).toBeNull();
    expect(findLoss({ leaderStays: false }, 0, 1)?.at(-1)).toBe('etcd-1 leads and may go at any moment');
  });

  test('may transfer leadership to a follower whose deletion was allowed earlier, which is a remaining risk', () => {
    expect(findLoss({}, 1, 0)?.slice(-2)).toEqual([
      'etcd-0 transfers leadership to etcd-1',
      'etcd-1 leads and may go at any moment',
    ]);
  });
});

/** The protocol's assumptions, each with what goes wrong without it. */
const ASSUMPTIONS: readonly [string, Partial<Surroundings>][] = [
  ['an API request lives for less than a minute', { ...NO_HAND_OFFS, requestLives: 3 }],
  ['a deletion allowed for a pod is not applied to its successor', { ...NO_HAND_OFFS, evictionsByName: true }],
  ['a drained node takes no stand-in before it has rebooted', { ...NO_HAND_OFFS, reboots: 'open' }],
  ['etcd does not complete a leadership move that was abandoned', { lateMoves: true }],
];

describe('the reservation protocol is unsafe without the assumption that', { timeout: TIMEOUT_MS }, () => {
  test.each(ASSUMPTIONS)('%s', (_, surroundings) => {
    expect(run({}, surroundings).counterexample?.at(-1)).toMatch(/ may go at any moment$/);
  });
});
