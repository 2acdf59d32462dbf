// The data that a repair has to keep: batches of keys, each with a name.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { QUIET } from '../driver/programs.ts';
import type { RepairedEtcd } from './etcd.ts';
import { settle } from './protection.ts';
import { retry } from './retry.ts';

const listKeys = (batch: string): string[] => Array.from({ length: 100 }, (_, index) => `kept/${batch}-${index + 1}`);

export async function writeKeys(etcd: RepairedEtcd, batch: string): Promise<void> {
  const puts = listKeys(batch).map((key) => `put ${key} yes\n`);
  // An empty line ends each part of a transaction: the conditions, the requests on success, and those on failure.
  const input = `\n${puts.join('')}\n\n`;
  await retry(`the batch ${batch} is written`, () => etcd.etcdctl(`${etcd.name}-0`, ['txn'], { ...QUIET, input }));
}

/** A linearizable read returns only once this member has applied the batch. */
export async function awaitKeys(etcd: RepairedEtcd, pod: string, batch: string): Promise<void> {
  await retry(`${pod} has the batch ${batch}`, () => etcd.etcdctl(pod, ['get', `kept/${batch}-1`]));
}

/** Makes the database larger. The key is in no batch. */
export async function putMegabyte(etcd: RepairedEtcd, key: string): Promise<void> {
  await etcd.etcdctl(`${etcd.name}-0`, ['put', key], { input: randomBytes(750_000).toString('base64') });
}

export async function writeMegabytes(etcd: RepairedEtcd, count: number): Promise<void> {
  for (let number = 1; number <= count; number++) {
    await retry(`megabyte ${number} is written`, () => putMegabyte(etcd, `large/${number}`));
  }
}

/** Once etcd has settled, each member must have exactly these batches, and the same hash as the others. */
export async function checkKeys(etcd: RepairedEtcd, batches: readonly string[]): Promise<void> {
  await settle(etcd);
  const expected = batches.flatMap(listKeys).sort();
  const hashes: string[] = [];
  for (const pod of etcd.members) {
    const get = ['get', 'kept/', '--prefix', '--keys-only'];
    const keys = (await retry(`${pod} is read`, () => etcd.etcdctl(pod, get, QUIET))).match(/^kept\/.*/gm) ?? [];
    assert.equal(keys.length, expected.length, `${pod} has ${keys.length} of ${expected.length} keys`);
    assert.deepEqual(keys, expected, `${pod} has other keys than those of ${batches.join(', ')}`);
    // Not with --cluster: a member may reject the token that another has just issued.
    hashes.push(await retry(`${pod} is hashed`, () => etcd.readField(pod, ['endpoint', 'hashkv'], 'Hash')));
  }
  assert.equal(new Set(hashes).size, 1, `the members' hashes differ: ${hashes.join(', ')}`);
}
