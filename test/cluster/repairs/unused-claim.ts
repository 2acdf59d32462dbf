import assert from 'node:assert/strict';
import { readBlock } from '../../harness/docs/blocks.ts';
import type { Site } from './scenario.ts';

export function readStartReader({ etcd }: Site, PVC: string, UID = '65532'): string {
  return readBlock('docs/protect/deletion-protection.md:start-reader', { NS: etcd.namespace, PVC, UID });
}

/** Takes steps 1 to 3 of "Copy the database from an unused PVC", which end with the file old.db. */
export async function copyDatabase({ terminal, page }: Site, startReader: string): Promise<void> {
  await terminal.paste(startReader);
  const { stdout, output } = await page.attempt('docs/protect/deletion-protection.md:find-database');
  const [FILE] = /^\/old\/.+/m.exec(stdout) ?? [];
  assert.ok(FILE, `the database was not found:\n${output}`);
  const printed = await page.follow('docs/protect/deletion-protection.md:copy-database', { FILE });
  const hashes = printed.match(/^[\da-f]{64}/gm);
  assert.ok(hashes?.length === 2 && hashes[0] === hashes[1], 'the copy has another hash');
}
