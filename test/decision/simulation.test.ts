import { describe, expect, test } from 'vitest';
import { DEFAULT_SURROUNDINGS, FULL_DESIGN, type Design, type Surroundings } from './simulated-guard.ts';
import { BrokenError, simulate, simulateAsync, type Outcome } from './simulation.ts';
import { countCases } from '../fuzz/random.ts';

/** SIMULATION_SEED replays one run. */
const ONLY = process.env['SIMULATION_SEED'];
const RUNS = countCases(1_500);

/**
 * Seeds found by trying; another change of the simulation may need others (SIMULATION_SEARCH=100000
 * looks for them). That the candidate of a hand-off is protected has no such seed: while its leader
 * is reserved no proof stands, and afterwards it leads.
 */
const SEEDS = {
  proof: 36,
  ledger: 17,
  keep: 2_039,
  restore: 1_191,
  clocks: 4_636,
  data: 3,
  stalled: 4,
  records: 1,
  reservesUnstarted: 229,
  resumed: 1_058,
} as const;
const SEARCH = Number(process.env['SIMULATION_SEARCH'] ?? 0);

function seeds(count: number): readonly number[] {
  return ONLY === undefined ? Array.from({ length: count }, (_, i) => i + 1) : [Number(ONLY)];
}

/** The first seed that breaks a design, and how; null if none does. */
function findViolation(
  design: Design,
  count: number,
  surroundings: Surroundings = DEFAULT_SURROUNDINGS,
): { seed: number; how: string } | null {
  for (const seed of seeds(count)) {
    try {
      simulate(seed, design, surroundings);
    } catch (error) {
      if (!(error instanceof BrokenError)) throw error;
      return { seed, how: error.message };
    }
  }
  return null;
}

test('allowed deletions never take the leader or the quorum', () => {
  expect(findViolation(FULL_DESIGN, RUNS)).toBeNull();
}, 600_000);

test('deletions stay safe when members hang and are not asked again', () => {
  expect(findViolation(FULL_DESIGN, RUNS, { ...DEFAULT_SURROUNDINGS, hangingMembers: true })).toBeNull();
}, 600_000);

test('deletions stay safe under AllowUntilSeen once any replica has seen a quorum', () => {
  const surroundings = { ...DEFAULT_SURROUNDINGS, neverSawQuorum: true } as const;
  expect(findViolation(FULL_DESIGN, RUNS, surroundings)).toBeNull();
  const reasons = seeds(100).flatMap((seed) => [...simulate(seed, FULL_DESIGN, surroundings).reasons]);
  const count = (wanted: string): number =>
    reasons.reduce((sum, [reason, times]) => sum + (reason === wanted ? times : 0), 0);
  expect(count('Unverifiable')).toBeGreaterThan(20);
  expect(count('Spared')).toBeGreaterThan(20);
}, 600_000);

test.each(['Allow', 'Deny'] as const)(
  'deletions stay safe after a shutdown is undone, with shutdown: %s',
  (shutdown) => {
    const surroundings = { ...DEFAULT_SURROUNDINGS, shutdown };
    expect(findViolation(FULL_DESIGN, RUNS / 3, surroundings)).toBeNull();
    const unchecked = seeds(50).some((seed) => simulate(seed, FULL_DESIGN, surroundings).reasons.has('Suspended'));
    expect(unchecked).toBe(shutdown === 'Allow');
  },
  600_000,
);

test('a scale-down to 0 that no review has stopped leaves a quorum of members on emptyDirs', () => {
  const surroundings = { ...DEFAULT_SURROUNDINGS, shutdown: 'Allow', onEmptyDirs: true } as const;
  expect(findViolation(FULL_DESIGN, RUNS / 5, surroundings)).toBeNull();
  expect(findViolation({ ...FULL_DESIGN, data: false }, 50, surroundings)?.how).toContain('its data');
}, 600_000);

test.each(['Deny', 'Allow'] as const)(
  'with quorum: Warn and shutdown: %s, deletion protection keeps the data of a quorum on emptyDirs',
  (shutdown) => {
    const surroundings = { ...DEFAULT_SURROUNDINGS, shutdown, acceptsDowntime: true, onEmptyDirs: true } as const;
    expect(findViolation(FULL_DESIGN, RUNS / 5, surroundings)).toBeNull();
    expect(findViolation(FULL_DESIGN, 50, { ...surroundings, unprotected: true })?.how).toContain('its data');
  },
  600_000,
);

test.each([
  ['a sole voter that keeps its data', {}, true],
  ['no member on an emptyDir', { onEmptyDirs: true }, false],
] as const)(
  'with quorum: Warn, %s is deleted unverified',
  (_, data, isExpected) => {
    const surroundings = { ...DEFAULT_SURROUNDINGS, ...data, acceptsDowntime: true } as const;
    const outcomes = seeds(RUNS / 5).map((seed) => simulate(seed, FULL_DESIGN, surroundings));
    expect(outcomes.some(({ reasons }) => reasons.has('Unverifiable'))).toBe(isExpected);
  },
  600_000,
);

test.each([
  ['quorum: Warn', { acceptsDowntime: true }, true],
  ['quorum: Warn and emptyDirs', { acceptsDowntime: true, onEmptyDirs: true }, false],
] as const)(
  'beside a second cluster, only members that answer and keep their data are deleted unverified, with %s',
  (_, policy, isExpected) => {
    const surroundings = { ...DEFAULT_SURROUNDINGS, ...policy, secondCluster: true } as const;
    const outcomes = seeds(RUNS / 10).map((seed) => simulate(seed, FULL_DESIGN, surroundings));
    const unverified = outcomes.filter(({ reasons }) => reasons.has('Unverifiable'));
    // Only one run in eight has a single voter, to which another clause applies.
    expect(unverified.length > outcomes.length / 2).toBe(isExpected);
  },
  600_000,
);

test.each([
  ['on PVCs', {}, true],
  ['on hostPaths', { onHostPaths: true }, false],
  ['on emptyDirs', { onEmptyDirs: true }, false],
  ['in a hidden directory on PVCs', { hiddenDirectory: true }, true],
  ['in a hidden directory on hostPaths', { hiddenDirectory: true, onHostPaths: true }, false],
] as const)(
  'beside a second cluster, a pod leaves a lost node only if its data moves with it: %s',
  (_, data, areMoved) => {
    const faults = { acceptsDowntime: true, secondCluster: true, lostNodes: true } as const;
    const outcomes = seeds(RUNS / 5).map((seed) =>
      simulate(seed, FULL_DESIGN, { ...DEFAULT_SURROUNDINGS, ...faults, ...data }),
    );
    expect(outcomes.some(({ moved }) => moved > 0)).toBe(areMoved);
  },
  600_000,
);

test('deletions stay safe beside a second cluster with quorum: Enforce', () => {
  expect(findViolation(FULL_DESIGN, RUNS / 10, { ...DEFAULT_SURROUNDINGS, secondCluster: true })).toBeNull();
}, 600_000);

test.each(['Allow', 'Deny'] as const)(
  'deletions stay safe beside an operator that deletes whatever it likes, with shutdown: %s',
  (shutdown) => {
    const surroundings = { ...DEFAULT_SURROUNDINGS, shutdown, operator: true } as const;
    expect(findViolation(FULL_DESIGN, RUNS / 3, surroundings)).toBeNull();
    const isWarned = seeds(50).some((seed) => simulate(seed, FULL_DESIGN, surroundings).reasons.has('ExemptCaller'));
    expect(isWarned).toBe(shutdown === 'Allow');
  },
  600_000,
);

test.each([
  ['on PVCs', {}, true],
  ['on emptyDirs', { onEmptyDirs: true }, false],
  ['in a hidden directory on PVCs', { hiddenDirectory: true }, true],
  ['in a hidden directory on emptyDirs', { hiddenDirectory: true, onEmptyDirs: true }, false],
] as const)(
  'pods leave a lost node only while etcd is not known to run, with data %s',
  (_, data, areFreed) => {
    const surroundings = { ...DEFAULT_SURROUNDINGS, ...data, lostNodes: true } as const;
    const outcomes = seeds(RUNS / 2).map((seed) => simulate(seed, FULL_DESIGN, surroundings));
    expect(outcomes.some(({ freed }) => freed > 0)).toBe(areFreed);
  },
  600_000,
);

test.each([
  ['silent pods leave a lost node safely', { lostNodes: true }, true],
  ['no silent pod leaves a Ready node', {}, false],
] as const)(
  'beside a quorum whose protected PVCs have a deleted owner, %s',
  (_, nodes, areFreed) => {
    const surroundings = { ...DEFAULT_SURROUNDINGS, ...nodes, deletedOwner: true } as const;
    const outcomes = seeds(RUNS / 2).map((seed) => simulate(seed, FULL_DESIGN, surroundings));
    expect(outcomes.some(({ reasons }) => reasons.has('NothingToLose'))).toBe(areFreed);
    expect(outcomes.some(({ reasons }) => reasons.has('Spared'))).toBe(false);
  },
  600_000,
);

test('leadership is not handed to a member whose disk stalls, unless the proof is left out', () => {
  const surroundings = { ...DEFAULT_SURROUNDINGS, stalledDisks: true } as const;
  expect(findViolation(FULL_DESIGN, RUNS / 2, surroundings)).toBeNull();
  expect(() => simulate(SEEDS.stalled, { ...FULL_DESIGN, proof: false }, surroundings)).toThrow(/whose disk stalls/);
}, 600_000);

test('deletions stay safe when reservations are renewed, unless a renewal is not written', () => {
  const surroundings = { ...DEFAULT_SURROUNDINGS, slowProbes: true } as const;
  const outcomes = seeds(RUNS / 2).map((seed) => simulate(seed, FULL_DESIGN, surroundings));
  expect(outcomes.filter(({ renewed }) => renewed > 0).length).toBeGreaterThan(50);
  expect(findViolation({ ...FULL_DESIGN, rewrite: false }, RUNS, surroundings)?.how).toMatch(/count no more/);
}, 600_000);

describe('data that is lost with its pod', () => {
  const surroundings = { ...DEFAULT_SURROUNDINGS, onEmptyDirs: true } as const;

  test('may be deleted only while a quorum of the other members has it', () => {
    expect(findViolation(FULL_DESIGN, RUNS, surroundings)).toBeNull();
  }, 600_000);

  test.each(['Allow', 'Deny'] as const)(
    'is left to the garbage collector only once etcd has stopped, with shutdown: %s',
    (shutdown) => {
      const collecting = { ...surroundings, shutdown, collector: true } as const;
      const outcomes = seeds(RUNS / 3).map((seed) => simulate(seed, FULL_DESIGN, collecting));
      expect(outcomes.some(({ collected }) => collected > 0)).toBe(shutdown === 'Allow');
    },
    600_000,
  );

  test('is lost when the decision mistakes it for persistent data', () => {
    const blind = { ...FULL_DESIGN, data: false };
    const seed = findViolation(blind, SEARCH, surroundings)?.seed ?? SEEDS.data;
    expect(() => simulate(seed, FULL_DESIGN, surroundings)).not.toThrow();
    expect(() => simulate(seed, blind, surroundings)).toThrow(BrokenError);
  }, 600_000);
});

describe('a pod that has never started', () => {
  const surroundings = { ...DEFAULT_SURROUNDINGS, onEmptyDirs: true, showsStarts: true } as const;

  test('is deleted without a quorum, and that costs neither data nor a quorum', () => {
    const outcomes = seeds(RUNS / 3).map((seed) => simulate(seed, FULL_DESIGN, surroundings));
    expect(outcomes.filter(({ unstarted }) => unstarted > 0).length).toBeGreaterThan(RUNS / 100);
  }, 600_000);

  test.each([
    ['records', /may go with its data/],
    ['reservesUnstarted', /count no more/],
  ] as const)(
    'is not safe to delete without %s',
    (part, violation) => {
      const without = { ...FULL_DESIGN, [part]: false };
      const seed = findViolation(without, SEARCH, surroundings)?.seed ?? SEEDS[part];
      expect(() => simulate(seed, FULL_DESIGN, surroundings)).not.toThrow();
      expect(() => simulate(seed, without, surroundings)).toThrow(violation);
    },
    600_000,
  );
});

describe.each([
  ['on an emptyDir', { onEmptyDirs: true }],
  ['on a PVC', {}],
] as const)('a member %s that votes before its pod has an address', (_, volume) => {
  const surroundings = { ...DEFAULT_SURROUNDINGS, ...volume, showsStarts: true, lateStatuses: true } as const;

  test('is kept while the quorum needs it', () => {
    expect(findViolation(FULL_DESIGN, RUNS / 3, surroundings)).toBeNull();
  }, 600_000);

  test('is deleted if it counts as asked in vain', () => {
    const violation = findViolation({ ...FULL_DESIGN, addresses: false }, 1_000, surroundings);
    expect(violation?.how).toContain('the quorum needs its vote');
  }, 600_000);
});

/** An entry stands for 120 s, and its own pod may be let go under it for the first 60 of them. */
describe('clock skew shortens the time that a deletion may take', () => {
  test('with a skew of 30 s, a deletion within 30 s is safe', () => {
    expect(findViolation(FULL_DESIGN, RUNS, { clocksApartMs: 30_000, requestMs: 30_000 })).toBeNull();
  }, 600_000);

  test('with a skew of 60 s, a deletion within 60 s is not safe', () => {
    const apart = { clocksApartMs: 60_000, requestMs: 60_000 };
    const seed = findViolation(FULL_DESIGN, SEARCH, apart)?.seed ?? SEEDS.clocks;
    expect(() => simulate(seed)).not.toThrow();
    expect(() => simulate(seed, FULL_DESIGN, apart)).toThrow(BrokenError);
  }, 600_000);
});

test('the simulation produces enough allowed deletions, refusals and hand-offs', () => {
  const totals = { permits: 0, refusals: 0, handOffs: 0, resumed: 0 };
  // Only about one run in 500 resumes a hand-off.
  for (const seed of [...seeds(400), SEEDS.resumed]) {
    const outcome = simulate(seed);
    totals.permits += outcome.permits;
    totals.refusals += outcome.refusals;
    totals.handOffs += outcome.handOffs;
    totals.resumed += outcome.resumed;
  }
  expect(totals.permits).toBeGreaterThan(200);
  expect(totals.refusals).toBeGreaterThan(200);
  expect(totals.handOffs).toBeGreaterThan(20);
  expect(totals.resumed).toBeGreaterThan(0);
}, 60_000);

/** Throws if a run breaks the design. Returns a function that sums a count over all runs. */
async function simulateAll(runs: readonly number[], design: Design, surroundings: Surroundings) {
  const outcomes: Outcome[] = [];
  for (const seed of runs) {
    const outcome = await simulateAsync(seed, design, surroundings).catch((error: unknown) => {
      throw error instanceof BrokenError ? new BrokenError(`seed ${seed}: ${error.message}`) : error;
    });
    outcomes.push(outcome);
  }
  return (count: (outcome: Outcome) => number) => outcomes.reduce((sum, outcome) => sum + count(outcome), 0);
}

describe('an etcd cluster that is asked by its metrics', { timeout: 600_000 }, () => {
  const exact = { ...DEFAULT_SURROUNDINGS, metrics: 'exact' } as const;

  test.each([
    ['an exact member list', exact],
    ['an estimated member list', { ...exact, metrics: 'estimated' }],
  ] as const)('keeps its quorum, and loses its leader only to an eviction, with %s', async (_, surroundings) => {
    const sum = await simulateAll(seeds(RUNS / 5), FULL_DESIGN, surroundings);
    expect(sum(({ reasons }) => reasons.get('Spared') ?? 0)).toBeGreaterThan(RUNS / 10);
    expect(sum(({ reasons }) => reasons.get('NothingToLose') ?? 0)).toBeGreaterThan(RUNS / 100);
    expect(sum(({ transfers }) => transfers)).toBeGreaterThan(RUNS / 100);
    expect(sum(({ handOffs }) => handOffs)).toBe(0);
  });

  test('keeps its quorum if its leader is killed without a leadership transfer', async () => {
    const sum = await simulateAll(seeds(RUNS / 10), FULL_DESIGN, { ...exact, noSigterm: true });
    expect(sum(({ endedLeaders }) => endedLeaders)).toBeGreaterThan(RUNS / 200);
    expect(sum(({ transfers }) => transfers)).toBe(0);
  });

  test.each([
    ['followers that reach only the leader', 'links', { isolatedFollowers: true }, 33, /nobody reaches a quorum/],
    ['a second cluster', 'foreignPods', { secondCluster: true }, 1, /as no member/],
    ['a second cluster, on emptyDirs', 'foreignPods', { secondCluster: true, onEmptyDirs: true }, 6, /with its data/],
  ] as const)('is safe beside %s, but not without %s', async (_, part, faults, seed, violation) => {
    const surroundings = { ...exact, ...faults };
    await simulateAll(seeds(RUNS / 20), FULL_DESIGN, surroundings);
    await simulateAll(seeds(RUNS / 20), FULL_DESIGN, { ...surroundings, metrics: 'estimated' });
    await expect(simulateAsync(seed, { ...FULL_DESIGN, [part]: false }, surroundings)).rejects.toThrow(violation);
  });

  test('can be rid of a deposed leader whose disk hangs', async () => {
    const sum = await simulateAll(seeds(RUNS / 10), FULL_DESIGN, { ...exact, stalledLeaders: true });
    expect(sum(({ deposed }) => deposed)).toBeGreaterThan(2);
  });

  test('can be rid of a member that hangs, while a PDB keeps the leader reserved', async () => {
    const sum = await simulateAll(seeds(RUNS / 10), FULL_DESIGN, { ...exact, heldLeaders: true });
    expect(sum(({ besideReservedLeader }) => besideReservedLeader)).toBeGreaterThan(2);
  });

  test.each([
    ['proof', 49, /count no more/],
    ['ledger', 17, /count no more/],
    ['leaderRead', 188, /count no more/],
    ['leaderRead', 294, /is deleted and leads/],
  ] as const)('is not safe without %s (seed %i)', async (part, seed, violation) => {
    await simulateAsync(seed, FULL_DESIGN, exact);
    // After a change of the simulation, the search names a seed that fails.
    if (SEARCH > 0) await simulateAll(seeds(SEARCH), { ...FULL_DESIGN, [part]: false }, exact);
    await expect(simulateAsync(seed, { ...FULL_DESIGN, [part]: false }, exact)).rejects.toThrow(violation);
  });
});

describe('each part of the design is needed', () => {
  test.each(['proof', 'ledger', 'keep', 'restore'] as const)(
    'a run that is otherwise safe breaks without %s',
    (part) => {
      const without = { ...FULL_DESIGN, [part]: false };
      // Few hand-offs fail by themselves once their proof holds.
      const surroundings: Surroundings =
        part === 'restore' ? { ...DEFAULT_SURROUNDINGS, refusedMoves: true } : DEFAULT_SURROUNDINGS;
      const seed = findViolation(without, SEARCH, surroundings)?.seed ?? SEEDS[part];
      expect(() => simulate(seed, FULL_DESIGN, surroundings)).not.toThrow();
      expect(() => simulate(seed, without, surroundings)).toThrow(BrokenError);
    },
    600_000,
  );
});
