import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createTemporaryDirectory, type TemporaryDirectory } from '../processes/reaper.ts';
import { storeEtcd } from './store-etcd.ts';

let assets: TemporaryDirectory;

beforeEach(async () => {
  assets = await createTemporaryDirectory('store-etcd');
});
afterEach(async () => {
  await assets.remove();
});

const newer = (): Promise<string> => Promise.resolve('/newer');

test('uses the etcd next to the API server, or else a newer one than the installed one', async () => {
  expect(await storeEtcd(assets.path, newer)).toBe('/newer');
  expect(await storeEtcd(assets.path, () => Promise.resolve(undefined))).toBeUndefined();
  await writeFile(join(assets.path, 'etcd'), '', { mode: 0o755 });
  expect(await storeEtcd(assets.path, newer)).toBe(assets.path);
});
