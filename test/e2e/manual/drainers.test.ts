import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { GuardedCluster, getNode, type GuardedEtcd } from '../../harness/installations/guarded-cluster.ts';

// The tools that "While a drain waits" in docs/operate/refused.md names, which don't retry by themselves.

let cluster: GuardedCluster;
let guarded: GuardedEtcd;

beforeAll(async () => {
  cluster = await GuardedCluster.start(inject('program'));
  guarded = await cluster.addEtcd({ name: 'etcd', firstHost: 124, guard: { policy: { handOff: ['Evictions'] } } });
});

afterAll(async () => {
  await cluster?.stop();
});

test("an eviction's denial has the words that an Ansible playbook can match, and its retry is allowed", async () => {
  const { first, second } = await guarded.readRoles();
  await guarded.evict(first.name);
  await guarded.waitUntilGone(first.name);

  const error = await guarded.evict(second.name).catch(String);
  expect(error).toContain(readInlineCode('docs/operate/refused.md', 'disruption budget'));
  expect(error).toContain(readInlineCode('docs/operate/refused.md', 'etcd-guard.io" denied'));

  await guarded.bringBack(first);
  await expect.poll(() => guarded.evict(second.name).catch(String), { timeout: 60_000 }).toBeUndefined();
  await guarded.waitUntilGone(second.name);
  await guarded.bringBack(second);
});

test('a drain with --disable-eviction stops at the leader, and ends without that flag', async () => {
  const { leader } = await guarded.readRoles();
  const drain = (...flags: readonly string[]) =>
    cluster.api.kubectl('drain', getNode(leader.name), '--force', ...flags);
  const stopped = await drain(readInlineCode('docs/operate/refused.md', '--disable-eviction'));
  expect(stopped).toMatchObject({ exitCode: 1, stderr: expect.stringContaining('Reason: LeaderProtected') });

  expect(await drain()).toMatchObject({ exitCode: 0 });
  expect(await guarded.readPod(leader.name)).toBeUndefined();
});
