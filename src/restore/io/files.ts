/* Handles files on the user's machine. Snapshots and archives are streamed, never loaded into memory. */
import { createHash } from 'node:crypto';
import { constants, createReadStream, existsSync } from 'node:fs';
import { access, copyFile, rename, rm, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { ExpectedError, getErrorCode } from '../../text/error.ts';
import type { LocalFile, Ports, SourceFile } from '../run/ports.ts';

export const CHECKSUM_BYTES = 32;
const PAGE_BYTES = 4096;

/**
 * Hashes a file. If the file ends with the SHA-256 of the bytes before it, as a snapshot does, `content` describes
 * those bytes. Otherwise `content` is null.
 */
export async function hashFile(path: string): Promise<LocalFile & { readonly content: LocalFile | null }> {
  const { size: bytes } = await stat(path);
  const length = Math.max(0, bytes - CHECKSUM_BYTES);
  const hash = createHash('sha256');
  if (length > 0) for await (const chunk of createReadStream(path, { end: length - 1 })) hash.update(chunk);
  const checksum = await buffer(createReadStream(path, { start: length }));
  const content = hash.copy().digest().equals(checksum)
    ? { path, bytes: length, sha256: checksum.toString('hex') }
    : null;
  return { path, bytes, sha256: hash.update(checksum).digest('hex'), content };
}

export async function openSnapshot(path: string): Promise<SourceFile> {
  const head = await buffer(createReadStream(path, { end: 19 })).catch((error: unknown) => {
    throw new ExpectedError(`${path} is not a readable file (${getErrorCode(error)})`);
  });
  // A tar file begins with the name of its first entry.
  const isArchive = head.toString().startsWith('snap/\0');
  // bbolt's magic number, in either byte order.
  if (!isArchive && !['edda0ced', 'ed0cdaed'].includes(head.toString('hex', 16))) {
    throw new ExpectedError(`${path} is not a database of etcd. If it is compressed, unpack it`);
  }
  const { content, ...file } = await hashFile(path);
  if (content !== null) return { ...file, format: isArchive ? 'archive' : 'snapshot' };
  if (isArchive || file.bytes % PAGE_BYTES !== 0)
    throw new ExpectedError(`${path} is damaged or cut short: it does not match its checksum`);
  return { ...file, format: 'database' };
}

export async function checkCanKeep(path: string): Promise<void> {
  if (existsSync(path)) throw new ExpectedError(`${path} exists, and is not overwritten`);
  await access(dirname(path), constants.W_OK).catch((error: unknown) => {
    throw new ExpectedError(`the data can't be saved in ${resolve(dirname(path))} (${getErrorCode(error)})`);
  });
}

export async function keepFile(file: LocalFile, path: string): ReturnType<Ports['keep']> {
  // The temporary directory may be on another file system, which requires a copy. Use an interim name, so that an
  // incomplete copy never has the final name.
  const partial = `${path}.${Date.now()}.part`;
  try {
    await rename(file.path, partial).catch(() => copyFile(file.path, partial));
  } catch (error) {
    await rm(partial, { force: true });
    const cause = `the data can't be saved in ${resolve(dirname(path))} (${getErrorCode(error)})`;
    throw new ExpectedError(`${cause}. Make room there, or use another directory`, { cause: error });
  }
  await rm(file.path, { force: true });
  const renamedTo = existsSync(path) ? resolve(`${path}.${Date.now()}`) : null;
  if (renamedTo !== null) await rename(path, renamedTo);
  await rename(partial, path);
  return { ...file, path: resolve(path), ...(renamedTo !== null && { renamedTo }) };
}

export async function findFile(path: string): Promise<LocalFile | null> {
  return existsSync(path) ? hashFile(resolve(path)) : null;
}
