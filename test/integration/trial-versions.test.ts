import * as fc from 'fast-check';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { beforeAll, expect, test } from 'vitest';
import type { trialSchema, TrialRecord } from '../../src/kubernetes/guards/trial-record.ts';
import { listOperations } from '../../src/status/trial/operations.ts';
import { addEntry, type TrialEntry } from '../../src/status/trial/tally.ts';
import { SEED } from '../fakes/seed.ts';
import { buildEarlierCheckout } from '../harness/programs/earlier-program.ts';
import { RELEASES } from '../harness/programs/releases.ts';
import { countCases } from '../fuzz/random.ts';

// The code of 0.6.0 and today's code add to one record, as they do during an upgrade and after a rollback.

let addAsOldVersion: typeof addEntry;

beforeAll(async () => {
  const checkout = await buildEarlierCheckout(RELEASES['0.6.0']);
  const tally: { addEntry: typeof addEntry } = await import(join(checkout, 'src/status/trial/tally.ts'));
  const record: { trialSchema: typeof trialSchema } = await import(
    join(checkout, 'src/kubernetes/guards/trial-record.ts')
  );
  addAsOldVersion = (stored, entry) => tally.addEntry(record.trialSchema.parse(stored), entry);
});

const START = '2027-01-04T09:00:00.000Z';
const EMPTY: TrialRecord = { startTime: START, renewTime: START };
const OPERATIONS = ['Eviction', 'Deletion', 'Update'] as const;

/** The times are unordered, because a replica can write an earlier request later. */
const entries = fc.record<TrialEntry>({
  outcome: fc.constant({ kind: 'denial', reason: 'QuorumAtRisk' }),
  operation: fc.constantFrom(...OPERATIONS),
  kind: fc.constant('Pod'),
  name: fc.constant('etcd-0'),
  uid: fc.constantFrom('a', 'b', 'c'),
  caller: fc.constantFrom('alice', 'bob', 'carol'),
  atMs: fc.oneof(fc.nat(90), fc.nat(20_000)).map((seconds) => Date.parse(START) + seconds * 1_000),
});

/** Drops what the CRD of 0.6.0 drops. */
function prune(record: TrialRecord): TrialRecord {
  return JSON.parse(JSON.stringify(record), (key, value) => (key === 'operations' ? undefined : value));
}

const getTotal = ({ wouldDeny }: TrialRecord) => wouldDeny?.[0]?.count ?? 0;
const listParts = ({ wouldDeny = [] }: TrialRecord) => wouldDeny.flatMap(listOperations);

test('each incident is shown once, and with an operation only if this version counted it', () => {
  const steps = fc.record({ entry: entries, isOld: fc.boolean(), isPruned: fc.nat(9).map((n) => n === 9) });
  const property = fc.property(fc.array(steps, { maxLength: 30, size: 'max' }), (history) => {
    let [mixed, onlyOld] = [EMPTY, EMPTY];
    let counted: string[] = [];
    for (const { entry, isOld, isPruned } of history) {
      const before = getTotal(mixed);
      mixed = (isOld ? addAsOldVersion : addEntry)(mixed, entry);
      onlyOld = addAsOldVersion(onlyOld, entry);
      if (getTotal(mixed) > before) counted.push(isOld ? 'Unknown' : entry.operation);
      if (isPruned) [mixed, counted] = [prune(mixed), counted.map(() => 'Unknown')];

      expect(prune(mixed)).toEqual(onlyOld);
      const shown = listParts(mixed).flatMap(({ operation, count }) => Array.from({ length: count }, () => operation));
      expect(shown.toSorted()).toEqual(counted.toSorted());
    }
    for (const { operation, callers } of listParts(mixed)) {
      const own = history.filter(({ entry, isOld }) => !isOld && entry.operation === operation);
      const possible = operation === 'Unknown' ? history : own;
      expect(possible.map(({ entry }) => entry.caller)).toEqual(expect.arrayContaining(callers));
    }
  });
  fc.assert(property, { seed: SEED, numRuns: countCases(500) });
});

test('with the CRD of 0.6.0, a request changes the record only if it would in 0.6.0', () => {
  const property = fc.property(fc.array(entries, { maxLength: 30, size: 'max' }), (history) => {
    let stored = EMPTY;
    for (const entry of history) {
      const [next, old] = [addEntry(stored, entry), addAsOldVersion(stored, entry)];
      expect(isDeepStrictEqual(next, stored)).toBe(isDeepStrictEqual(old, stored));
      stored = prune(next);
    }
  });
  fc.assert(property, { seed: SEED, numRuns: countCases(500) });
});
