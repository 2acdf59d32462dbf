// test/integration/restore-steps.test.ts reads the WAL of a real etcd, and has etcd read what is appended.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { buildCommitFrame, EMPTY_TAIL, readSegment, readSegmentEnd } from '../../src/restore/plan/wal.ts';

const toVarint = (value: number): number[] =>
  value < 128 ? [value] : [(value % 128) + 128, ...toVarint(Math.floor(value / 128))];

function encode(fields: Readonly<Record<number, number | readonly number[]>>): number[] {
  return Object.entries(fields).flatMap(([field, value]) =>
    typeof value === 'number'
      ? [...toVarint(Number(field) * 8), ...toVarint(value)]
      : [...toVarint(Number(field) * 8 + 2), ...toVarint(value.length), ...value],
  );
}

type WalRecord = readonly [type: number, data: readonly number[]];

const put = (term: number, index: number, size = 1): WalRecord => [
  2,
  encode({ 2: term, 3: index, 4: encode({ 4: Array<number>(size).fill(7) }) }),
];
const election = (term: number, index: number): WalRecord => [2, encode({ 2: term, 3: index })];
const hardState = (term: number, commit: number): WalRecord => [3, encode({ 1: term, 3: commit })];
const snapshot = (term: number, index: number): WalRecord => [5, encode({ 1: index, 2: term })];

/** Builds a segment that continues the checksum of an earlier one. */
function buildSegment(...records: readonly WalRecord[]): Buffer {
  let crc = ~1234;
  const frames = [[4, []] as const, [1, encode({ 1: 10, 2: 11 })] as const, ...records].map(([type, data]) => {
    for (const byte of data) {
      crc ^= byte;
      for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ ((crc & 1) * 0x82f63b78);
    }
    const record = encode({ 1: type, 2: ~crc >>> 0, 3: data });
    const frame = Buffer.alloc(8 + 8 * Math.ceil(record.length / 8));
    frame.writeUInt32LE(record.length);
    frame.set(record, 8);
    return frame;
  });
  return Buffer.concat(frames);
}

const read = (...parts: readonly Uint8Array[]) => readSegment(Buffer.concat(parts));

test.each([
  ['an election is no write', [put(2, 5), put(2, 6), election(3, 7)], [7, 6]],
  ['a new leader replaces entries', [put(2, 5), put(2, 6), put(2, 7), election(3, 6)], [6, 6]],
  ['an earlier segment may have writes', [election(3, 7), election(4, 8)], [8, 7]],
  ["the leader's snapshot replaces the log", [put(2, 5), snapshot(3, 900)], [900, 900]],
  ["the member's own snapshot does not", [put(2, 5), put(2, 6), snapshot(2, 5)], [6, 6]],
])('%s', (_, records, indexes) => {
  const tail = read(buildSegment(...records), Buffer.alloc(64));
  expect([tail?.lastEntry.index, tail?.lastWrite.index]).toEqual(indexes);
});

test('the appended frame commits the last entry', () => {
  const number = fc.integer({ min: 1, max: 2 ** 50 });
  fc.assert(
    fc.property(number, number, (term, index) => {
      const segment = buildSegment(put(term, index));
      expect(read(segment, buildCommitFrame(read(segment) ?? EMPTY_TAIL))).toMatchObject({
        term,
        commit: index,
      });
    }),
  );
});

test('a record that a crash has torn is dropped, and any other damage is a flaw', () => {
  const [whole, segment] = [buildSegment(put(2, 5)), buildSegment(put(2, 5), put(2, 6, 2000))];
  expect(read(Buffer.from(segment).fill(0, 512, 1024))).toEqual(read(whole));
  fc.assert(
    fc.property(fc.integer({ min: whole.length + 32, max: segment.length - 9 }), (at) => {
      expect(read(segment.subarray(0, at))).toEqual(read(whole));
      expect(read(Buffer.from(segment).fill(9, at, at + 1))).toBeNull();
    }),
  );
});

test('random bytes never become an entry', () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 255, size: 'max' }), (bytes) => {
      const tail = read(buildSegment(put(2, 5)), Buffer.from([bytes.length, 0, 0, 0, 0, 0, 0, 0]), bytes);
      expect(tail?.lastEntry.index ?? 5).toBe(5);
    }),
  );
});

function readEnd(segment: Buffer, offset: number) {
  return readSegmentEnd(segment.subarray(0, 64), { bytes: segment.subarray(offset), offset });
}

test('the end of a segment says the same as the whole, or nothing, wherever it begins', () => {
  const kinds = fc.array(fc.constantFrom('put', 'election', 'commit', 'snapshot'), { maxLength: 12 });
  fc.assert(
    fc.property(kinds, (steps) => {
      let index = 1;
      const records = steps.map((step) => {
        if (step === 'commit') return hardState(2, index);
        if (step === 'snapshot') return snapshot(2, index - 1);
        return step === 'put' ? put(2, ++index, 40) : election(2, ++index);
      });
      const segment = Buffer.concat([buildSegment(put(2, 1), ...records), Buffer.alloc(64)]);
      const { lastWrite, ...whole } = read(segment) ?? EMPTY_TAIL;
      const offsets = Array.from({ length: segment.length / 8 }, (_, frame) => 8 * frame);
      for (const tail of offsets.flatMap((offset) => readEnd(segment, offset) ?? [])) {
        expect(tail).toMatchObject(whole);
        // Too late a write only costs a copy. Too early a one would lose data.
        expect(tail.lastWrite.index).toBeGreaterThanOrEqual(lastWrite.index);
      }
    }),
  );
});

test('the end of a segment is enough if it has an entry and a HardState, and no flaw', () => {
  const segment = buildSegment(put(2, 5, 2000), hardState(2, 5), put(2, 6), hardState(2, 6));
  expect(readEnd(segment, 1024)).toEqual(read(segment));
  expect(readEnd(segment, segment.length - 48)).toBeNull();
  expect(readEnd(Buffer.from(segment).fill(9, segment.length - 12, segment.length - 8), 1024)).toBeNull();
});

test('a WAL that a user has stored in etcd is not taken for the real one', () => {
  const stored = [...buildSegment(put(9, 900), hardState(9, 900)), ...Buffer.alloc(64)];
  const tails = Array.from({ length: 8 }, (_, shift) => {
    const value = [...Array<number>(1024 + shift).fill(7), ...stored];
    return readEnd(buildSegment([2, encode({ 2: 2, 3: 5, 4: encode({ 4: value }) })], hardState(2, 5)), 512);
  });
  expect(tails).toEqual(Array(8).fill(null));
});

test('a record is whole although its last zeros were left out', () => {
  const segment = buildSegment([2, encode({ 2: 2, 3: 5, 4: encode({ 4: Array<number>(900).fill(0) }) })]);
  expect(read(segment.subarray(0, 256))).toEqual(read(segment));
});
