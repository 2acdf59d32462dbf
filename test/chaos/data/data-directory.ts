import { closeSync, existsSync, openSync, readdirSync, readFileSync, readSync } from 'node:fs';
import { join } from 'node:path';

export const KEY_PREFIX = 'chaos-write/';
const KEY = new RegExp(`${KEY_PREFIX}(\\d{8})`, 'g');
const CHUNK_BYTES = 256 * 1024;
const ZEROS = Buffer.alloc(CHUNK_BYTES);

export function formatKey(write: number): string {
  return `${KEY_PREFIX}${String(write).padStart(8, '0')}`;
}

/**
 * Returns the numbers of the writes whose keys are in the database or the write-ahead log of an etcd data
 * directory. Both store keys as plain bytes, so the member need not run.
 */
export function readWrites(directory: string): Set<number> {
  const wal = join(directory, 'member/wal');
  const database = join(directory, 'member/snap/db');
  const segments = existsSync(wal) ? readdirSync(wal).filter((name) => name.endsWith('.wal')) : [];
  const contents = segments.map((name) => readSegment(join(wal, name)));
  if (existsSync(database)) contents.push(readFileSync(database));
  const matches = contents.flatMap((bytes) => [...bytes.toString('latin1').matchAll(KEY)]);
  return new Set(matches.map(([, digits]) => Number(digits)));
}

/** Reads the used part only: etcd allocates 64 MB of zeros for each segment. */
function readSegment(path: string): Buffer {
  const file = openSync(path, 'r');
  try {
    const chunks: Buffer[] = [];
    for (;;) {
      const chunk = Buffer.alloc(CHUNK_BYTES);
      const length = readSync(file, chunk);
      if (chunk.equals(ZEROS)) return Buffer.concat(chunks);
      chunks.push(chunk.subarray(0, length));
    }
  } finally {
    closeSync(file);
  }
}
