// test/integration/restore-steps.test.ts reads the WAL of a real etcd, and has etcd read what is appended.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { buildCommitFrame, EMPTY_TAIL, readSegment } from '../../src/restore/plan/wal.ts';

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

function read(...parts: readonly Uint8Array[]) {
  const segment = Buffer.concat(parts);
  let at = 0;
  return readSegment((bytes) => Promise.resolve(segment.subarray(at, (at += bytes))));
}

test.each([
  ['an election is no write', [put(2, 5), put(2, 6), election(3, 7)], [7, 6]],
  ['a new leader replaces entries', [put(2, 5), put(2, 6), put(2, 7), election(3, 6)], [6, 6]],
  ['an earlier segment may have writes', [election(3, 7), election(4, 8)], [8, 7]],
  ["the leader's snapshot replaces the log", [put(2, 5), snapshot(3, 900)], [900, 900]],
  ["the member's own snapshot does not", [put(2, 5), put(2, 6), snapshot(2, 5)], [6, 6]],
])('%s', async (_, records, indexes) => {
  const tail = await read(buildSegment(...records), Buffer.alloc(64));
  expect([tail?.lastEntry.index, tail?.lastWrite.index]).toEqual(indexes);
});

test('the appended frame commits the last entry', async () => {
  const number = fc.integer({ min: 1, max: 2 ** 50 });
  await fc.assert(
    fc.asyncProperty(number, number, async (term, index) => {
      const segment = buildSegment(put(term, index));
      expect(await read(segment, buildCommitFrame((await read(segment)) ?? EMPTY_TAIL))).toMatchObject({
        term,
        commit: index,
      });
    }),
  );
});

test('a record that a crash has torn is dropped, and any other damage is a flaw', async () => {
  const [whole, segment] = [buildSegment(put(2, 5)), buildSegment(put(2, 5), put(2, 6, 2000))];
  expect(await read(Buffer.from(segment).fill(0, 512, 1024))).toEqual(await read(whole));
  await fc.assert(
    fc.asyncProperty(fc.integer({ min: whole.length + 32, max: segment.length - 9 }), async (at) => {
      expect(await read(segment.subarray(0, at))).toEqual(await read(whole));
      expect(await read(Buffer.from(segment).fill(9, at, at + 1))).toBeNull();
    }),
  );
});

test('random bytes never become an entry', async () => {
  await fc.assert(
    fc.asyncProperty(fc.uint8Array({ maxLength: 255, size: 'max' }), async (bytes) => {
      const tail = await read(buildSegment(put(2, 5)), Buffer.from([bytes.length, 0, 0, 0, 0, 0, 0, 0]), bytes);
      expect(tail?.lastEntry.index ?? 5).toBe(5);
    }),
  );
});
