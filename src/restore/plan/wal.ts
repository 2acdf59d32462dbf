/*
 * Reads the end of etcd's write-ahead log (WAL). A segment is a series of frames: eight bytes of length, a protobuf
 * record, and padding. Each record has the CRC-32C of all data so far. The format is the same from etcd 3.4 to 3.7.
 */
import crc32c from 'crc-32/crc32c.js';

/** The position of an entry in the raft log. */
export interface Position {
  readonly term: number;
  readonly index: number;
}

/** The state that the last segment of a WAL records. */
export interface WalTail {
  readonly clusterId: string;
  readonly memberId: string;
  readonly lastEntry: Position;
  /** No entry after this one changes data. Elections, logins and health checks also add entries to the log. */
  readonly lastWrite: Position;
  readonly term: number;
  readonly commit: number;
  /** The offset at which the next record would be appended, and the running checksum at that point. */
  readonly offset: number;
  readonly crc: number;
}

export const EMPTY_TAIL: WalTail = {
  clusterId: '',
  memberId: '',
  lastEntry: { term: 0, index: 0 },
  lastWrite: { term: 0, index: 0 },
  term: 0,
  commit: 0,
  offset: 0,
  crc: 0,
};

const RECORD = { metadata: 1, entry: 2, hardState: 3, crc: 4, snapshot: 5 };
/** The fields of an InternalRaftRequest that change no data: v2 (the health check of 3.4), alarm, authenticate. */
const HARMLESS_REQUESTS = [2, 10, 1012];
/** The first byte of each record. */
const TYPE_TAG = 0x08;
const SECTOR_BYTES = 512;
const MAX_RECORD_BYTES = 64 * 2 ** 20;

/** True if we know the WAL format of this etcd version. Also true without a version, to avoid a false warning. */
export function isKnownWalFormat(version: string | undefined): boolean {
  const [major = 0, minor = 0] = (version ?? '').split('.').map(Number);
  return major < 3 || (major === 3 && minor <= 7);
}

/** Orders positions as a raft election does. */
export function comparePositions(a: Position, b: Position): number {
  return a.term - b.term || a.index - b.index;
}

/**
 * Reads a segment up to its last complete record. Returns null if the segment is damaged. `bytes` may omit the
 * segment's trailing zeros.
 */
export function readSegment(bytes: Buffer): WalTail | null {
  const tail = readRecords({ bytes, offset: 0 }, EMPTY_TAIL, applyRecord);
  return tail?.clusterId ? tail : null;
}

/** A part of a segment. */
export interface Slice {
  readonly bytes: Buffer;
  /** The slice's offset in the segment. Like the offset of a frame, it is a multiple of eight. */
  readonly offset: number;
}

/**
 * Reads a segment from only its first bytes, which identify the member, and its last bytes. Returns null unless the
 * last bytes are undamaged and contain an entry and a HardState. The caller then has to read more of the segment.
 */
export function readSegmentEnd(head: Buffer, end: Slice): WalTail | null {
  const identity = readSegment(head);
  const start = findRecordBoundary(end);
  if (identity === null || start === null) return null;
  const { clusterId, memberId } = identity;
  const tail = readRecords(end, { ...start, clusterId, memberId }, (previous, bytes) => {
    const next = applyRecord(previous, bytes);
    // Skip a snapshot record before the first entry: it may be the member's own snapshot or one from the leader.
    const isEarlySnapshot = previous.lastEntry.index === 0 && getNumber(decode(bytes), 1) === RECORD.snapshot;
    return next && isEarlySnapshot ? { ...previous, crc: next.crc } : next;
  });
  if (tail === null || tail.lastEntry.index === 0 || tail.term === 0) return null;
  return end.bytes.subarray(tail.offset - end.offset).every((byte) => byte === 0) ? tail : null;
}

/**
 * Finds a record boundary in a slice that may begin inside a record. It looks for two adjacent records whose checksums
 * chain correctly, and returns the state between them.
 */
function findRecordBoundary(slice: Slice): WalTail | null {
  for (let offset = slice.offset; offset < slice.offset + slice.bytes.length; offset += 8) {
    const first = findWholeRecord(slice, offset);
    const second = first && findWholeRecord(slice, first.nextOffset);
    if (first === null || second === null) continue;
    const between = { ...EMPTY_TAIL, offset: first.nextOffset, crc: getNumber(decode(first.record), 2) };
    if (applyRecord(between, second.record) !== null) return between;
  }
  return null;
}

/** Returns null if the bytes at this offset don't look like a frame. */
function findWholeRecord(slice: Slice, offset: number) {
  const { length, nextOffset, frame } = getFrame(slice, offset);
  const isRecord = length > 0 && frame.length >= length && frame[0] === TYPE_TAG;
  return isRecord ? { record: frame.subarray(0, length), nextOffset } : null;
}

/** `frame` is the record and its padding, truncated if the slice ends earlier. */
function getFrame({ bytes, offset: sliceOffset }: Slice, offset: number) {
  const at = offset - sliceOffset;
  const length = at + 8 > bytes.length ? 0 : bytes.readUIntLE(at, 6);
  const size = 8 * Math.ceil(length / 8);
  return { length, nextOffset: offset + 8 + size, frame: bytes.subarray(at + 8, at + 8 + size) };
}

function readRecords(slice: Slice, start: WalTail, apply: typeof applyRecord): WalTail | null {
  for (let tail = start; ;) {
    const { length, nextOffset, frame } = getFrame(slice, tail.offset);
    if (length === 0) return tail;
    if (length > MAX_RECORD_BYTES) return null;
    // The record may end in zeros that the slice omits, so pad it to its length.
    const next = apply(tail, frame.length < length ? Buffer.concat([frame], length) : frame.subarray(0, length));
    if (next === null) return isTorn(frame, length, tail.offset + 8) ? tail : null;
    tail = { ...next, offset: nextOffset };
  }
}

/** True if a crash left the record partly written. Such a write was never acknowledged, and etcd drops it too. */
function isTorn(frame: Buffer, length: number, offset: number): boolean {
  for (let start = -(offset % SECTOR_BYTES); start < length; start += SECTOR_BYTES) {
    if (frame.subarray(Math.max(0, start), start + SECTOR_BYTES).every((byte) => byte === 0)) return true;
  }
  return frame.length < length;
}

function applyRecord(tail: WalTail, bytes: Buffer): WalTail | null {
  const record = decode(bytes);
  const [type, crc, data] = [getNumber(record, 1), getNumber(record, 2), getBytes(record, 3)];
  if (type === RECORD.crc && tail.offset === 0) return { ...tail, crc };
  if (crc !== updateCrc(tail.crc, data)) return null;
  const fields = decode(data);
  switch (type) {
    case RECORD.metadata:
      return {
        ...tail,
        crc,
        memberId: getInteger(fields, 1).toString(16),
        clusterId: getInteger(fields, 2).toString(16),
      };
    case RECORD.hardState:
      return { ...tail, crc, term: getNumber(fields, 1), commit: getNumber(fields, 3) };
    case RECORD.entry:
      return { ...applyEntry(tail, fields), crc };
    case RECORD.snapshot: {
      // A snapshot from the leader replaces all earlier entries.
      const position = { term: getNumber(fields, 2), index: getNumber(fields, 1) };
      const isFromLeader = position.index > Math.max(tail.lastEntry.index, tail.commit);
      return isFromLeader ? { ...tail, crc, lastEntry: position, lastWrite: position } : { ...tail, crc };
    }
    default:
      return null;
  }
}

function applyEntry(tail: WalTail, entry: Fields): WalTail {
  const position = { term: getNumber(entry, 2), index: getNumber(entry, 3) };
  const request = decode(getBytes(entry, 4));
  const isHarmless = request.size === 0 || HARMLESS_REQUESTS.some((field) => request.has(field));
  // The last write is unknown if it is in an earlier segment, or if a new leader has overwritten it. This entry then
  // counts as a write.
  const isKnown = tail.lastWrite.index > 0 && tail.lastWrite.index < position.index;
  return { ...tail, lastEntry: position, lastWrite: isHarmless && isKnown ? tail.lastWrite : position };
}

/**
 * Builds a HardState frame that marks all entries as committed, as they would be if this member won an election.
 * Without it a replay could lose acknowledged writes, because etcd acknowledges a write before its WAL records the
 * commit.
 */
export function buildCommitFrame({ term, lastEntry, crc }: WalTail): Buffer {
  const state = encodeVarints(0x08, Math.max(term, lastEntry.term), 0x18, lastEntry.index);
  const head = encodeVarints(0x08, RECORD.hardState, 0x10, updateCrc(crc, state), 0x1a, state.length);
  const length = head.length + state.length;
  const padding = -length & 7;
  const header = Buffer.from([length, 0, 0, 0, 0, 0, 0, padding === 0 ? 0 : 0x80 | padding]);
  return Buffer.concat([header, head, state, Buffer.alloc(padding)]);
}

/** The fields of a protobuf message, by number. */
type Fields = ReadonlyMap<number, bigint | Buffer>;

/** Decodes varints and byte strings, the only types in these messages. Detecting damage is left to the checksum. */
function decode(bytes: Buffer): Fields {
  const fields = new Map<number, bigint | Buffer>();
  let at = 0;
  const readVarint = (): bigint => {
    let value = 0n;
    for (let shift = 0n, byte = 0x80; byte >= 0x80 && shift < 70n; shift += 7n) {
      byte = bytes[at++] ?? 0;
      value |= BigInt(byte & 0x7f) << shift;
    }
    return value;
  };
  while (at < bytes.length) {
    const [tag, value] = [Number(readVarint()), readVarint()];
    if (tag === 0) break;
    fields.set(tag >> 3, (tag & 7) === 2 ? bytes.subarray(at, (at += Number(value))) : value);
  }
  return fields;
}

function getInteger(fields: Fields, field: number): bigint {
  const value = fields.get(field);
  return typeof value === 'bigint' ? value : 0n;
}

function getNumber(fields: Fields, field: number): number {
  return Number(getInteger(fields, field));
}

function getBytes(fields: Fields, field: number): Buffer {
  const value = fields.get(field);
  return typeof value === 'object' ? value : Buffer.alloc(0);
}

function encodeVarints(...values: readonly number[]): Buffer {
  const bytes: number[] = [];
  for (let value of values) {
    for (; value >= 0x80; value = Math.floor(value / 0x80)) bytes.push((value % 0x80) + 0x80);
    bytes.push(value);
  }
  return Buffer.from(bytes);
}

/** Node's zlib.crc32 uses another polynomial. The library's result is signed, and the one in a record is not. */
function updateCrc(previous: number, data: Buffer): number {
  return crc32c.buf(data, previous) >>> 0;
}
