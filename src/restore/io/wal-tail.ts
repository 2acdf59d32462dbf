/* Reads the end of a WAL in a pod. A segment has up to 64 MB, so only the part that is needed is transferred. */
import { readSegment, readSegmentEnd, type WalTail } from '../plan/wal.ts';
import { failedWith } from '../run/ports.ts';
import type { Shell } from './shell.ts';

/** The unit of the step `slices`. */
const BLOCK_BYTES = 4096;
const FIRST_BLOCKS = 32;
/** With this factor the third read covers 2 MiB, which exceeds etcd's default limit for one entry. */
const GROWTH = 4;

interface Segment {
  readonly path: string;
  readonly usedBytes: number;
}

/** Returns the last two segments, the latest first. */
export async function listSegments(shell: Shell, folder: string): Promise<readonly Segment[]> {
  const listing = await shell.run('segments', folder);
  return [...listing.matchAll(/^(\d+) (.+)$/gm)]
    .map(([, used, path = '']) => ({ path, usedBytes: Number(used) }))
    .toReversed();
}

/** Returns null if the WAL is damaged or missing. */
export async function readWalTail(shell: Shell, folder: string): Promise<(WalTail & { readonly path: string }) | null> {
  try {
    const [last, previous] = await listSegments(shell, folder);
    const tail = last === undefined ? null : await readEnd(shell, last);
    if (tail === null || tail.lastEntry.index > 0 || previous === undefined) return tail;
    // etcd has just started a new segment, so the last entry is in the previous one.
    const earlier = await readEnd(shell, previous);
    return earlier && { ...tail, lastEntry: earlier.lastEntry, lastWrite: earlier.lastWrite };
  } catch (error) {
    if (failedWith(error, 'damaged')) return null;
    throw error;
  }
}

async function readEnd(shell: Shell, { path, usedBytes }: Segment) {
  const blocks = Math.ceil(usedBytes / BLOCK_BYTES);
  let bytes: Buffer = Buffer.alloc(0);
  for (let count = FIRST_BLOCKS, end = blocks; ; count *= GROWTH) {
    const first = Math.max(0, blocks - count);
    const headBlocks = first === 0 ? 0 : 1;
    const output = await shell.read('slices', path, 0, headBlocks, first, end - first);
    const head = output.subarray(0, headBlocks * BLOCK_BYTES);
    [bytes, end] = [Buffer.concat([output.subarray(head.length), bytes]), first];
    const tail = first === 0 ? readSegment(bytes) : readSegmentEnd(head, { bytes, offset: first * BLOCK_BYTES });
    if (tail !== null || first === 0) return tail && { ...tail, path };
  }
}
