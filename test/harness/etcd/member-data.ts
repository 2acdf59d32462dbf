import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

/**
 * Changes the last bit of an id in the member list of a stopped member, and returns the new id. Up to 3.5 etcd reads
 * that list from its last snapshot, which has to be newer than the id, and from 3.6 on from its db file.
 */
export async function changeListedId(dataDir: string, hexId: string): Promise<string> {
  const id = BigInt(`0x${hexId}`);
  const newId = id ^ 1n;
  const directory = join(dataDir, 'member/snap');
  for (const name of await readdir(directory)) {
    const file = join(directory, name);
    const text = await readFile(file, 'latin1');
    const changed = text.replaceAll(hexId, newId.toString(16)).replaceAll(`${id}`, `${newId}`);
    const bytes = Buffer.from(changed, 'latin1');
    await writeFile(file, name.endsWith('.snap') ? withChecksum(bytes) : bytes);
  }
  return newId.toString(16);
}

/** A snapshot file is a protocol buffer of two fields: a CRC-32C, and the data that it covers. */
function withChecksum(snapshot: Buffer): Buffer {
  const dataField = skipTagAndVarint(snapshot);
  return Buffer.concat([Buffer.from([0x08, ...encodeVarint(computeCrc32c(skipTagAndVarint(dataField)))]), dataField]);
}

function skipTagAndVarint(bytes: Buffer): Buffer {
  return bytes.subarray(bytes.findIndex((byte, index) => index > 0 && byte < 0x80) + 1);
}

function encodeVarint(value: number): readonly number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...encodeVarint(value >>> 7)];
}

function computeCrc32c(bytes: Buffer): number {
  let crc = -1;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0x82_f6_3b_78 : 0);
  }
  return ~crc >>> 0;
}
