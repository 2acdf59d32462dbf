import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readPassword } from '../../src/repair/io/password.ts';
import { SAVED } from '../text/saved.ts';

async function readSaved(content: Buffer): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'etcd-guard-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  await writeFile(join(directory, 'password'), content);
  return readPassword(join(directory, 'password'));
}

test.each(Object.entries(SAVED))('the password is the first line of a file saved as %s', async (_, save) => {
  expect(await readSaved(save('pässword €\nsecond line\n'))).toBe('pässword €');
});

test('a password file in UTF-16 without a byte-order mark is rejected', async () => {
  await expect(readSaved(Buffer.from('password\n', 'utf16le'))).rejects.toThrow(/is not in UTF-8: save it as UTF-8$/);
});
