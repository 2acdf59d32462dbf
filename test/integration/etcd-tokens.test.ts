import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test, onTestFinished } from 'vitest';

import { parseMemberId } from '../../src/decision/member-id.ts';
import { connectEtcd } from '../../src/etcd/connect.ts';
import { listEndpoints, listKinds, Observations, getStatus } from '../etcd/asking.ts';
import { startEtcdCluster, type EtcdClusterOptions } from '../harness/etcd/etcd-cluster.ts';
import { findLoginEtcd } from '../harness/programs/login-etcd.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';

const ROOT = { username: 'root', password: 'root-secret' };
const TIMEOUT_MS = 5000;
const ALL_ANSWER = { 'etcd-0': 'status', 'etcd-1': 'status', 'etcd-2': 'status' };
/** Status and MemberList at three members, each rejected at most twice. */
const MAX_REJECTIONS = 2 * 3 * 2;

async function startCluster({ args = [], ...options }: EtcdClusterOptions = {}) {
  const cluster = await startEtcdCluster({
    ...options,
    binaries: await findLoginEtcd(),
    auth: ROOT,
    args: ['--bcrypt-cost=4', ...args],
  });
  onTestFinished(() => cluster.stop());
  return cluster;
}

function connect() {
  const observations = new Observations();
  const etcd = connectEtcd({ tls: null, auth: ROOT }, observations);
  onTestFinished(() => etcd.close());
  /** Returns the number of failed requests since the last call. */
  const takeFailures = (): number => observations.requests.splice(0).filter(({ outcome }) => outcome !== 'ok').length;
  return { etcd, takeFailures };
}

/** Starts a cluster, and a client that has logged in to it. */
async function logIn(options?: EtcdClusterOptions) {
  const cluster = await startCluster(options);
  const { etcd, takeFailures } = connect();
  const endpoints = listEndpoints(cluster.members);
  expect(listKinds(await etcd.ask(endpoints, TIMEOUT_MS))).toEqual(ALL_ANSWER);
  // Or this etcd does not demand a login, and the test shows nothing.
  expect(takeFailures()).toBeGreaterThan(0);
  return { cluster, etcd, endpoints, takeFailures };
}

async function createJwtKey(ttl: string) {
  const directory = await createTemporaryDirectory('jwt');
  onTestFinished(() => directory.remove());
  const file = join(directory.path, 'key');
  const rotate = () => writeFile(file, randomBytes(32).toString('hex'));
  await rotate();
  return { rotate, args: [`--auth-token=jwt,priv-key=${file},sign-method=HS256,ttl=${ttl}`] };
}

describe('a rejected token leads to a new login', { timeout: 120_000 }, () => {
  test('after a restart, which makes a member forget simple tokens', async () => {
    const { cluster, etcd, endpoints, takeFailures } = await logIn();
    const { name = '' } = (await cluster.listFollowers())[0] ?? {};
    await cluster.restartMember(name);
    const answers = await etcd.ask(endpoints, TIMEOUT_MS);
    expect(listKinds(answers)).toEqual(ALL_ANSWER);
    expect(getStatus(answers, name).memberList).toHaveLength(3);
    expect(takeFailures()).toBeLessThanOrEqual(MAX_REJECTIONS);

    await cluster.restartMember(name);
    const leader = await cluster.waitForLeader();
    const proofs = await etcd.prove(endpoints, TIMEOUT_MS);
    expect(proofs.get(name)).toMatchObject({
      served: true,
      statusAfterRead: { leader: leader.id },
    });
  });

  test('for MoveLeader', async () => {
    const { cluster, etcd } = await logIn();
    const { name } = await cluster.waitForLeader();
    await cluster.restartMember(name);
    const { address } = await cluster.moveLeader(name);
    const { id = '' } = (await cluster.listFollowers())[0] ?? {};
    await etcd.moveLeader({ pod: name, address }, parseMemberId(id), TIMEOUT_MS);
    expect((await cluster.waitForLeader()).id).toBe(id);
  });

  test('when a JWT expires', async () => {
    const { etcd, endpoints, takeFailures } = await logIn(await createJwtKey('4s'));
    const rounds: unknown[] = [];
    const failures = await until('the token is rejected', async () => {
      rounds.push(listKinds(await etcd.ask(endpoints, TIMEOUT_MS)));
      return takeFailures() || undefined;
    });
    expect(rounds).toEqual(rounds.map(() => ALL_ANSWER));
    expect(failures).toBeLessThanOrEqual(MAX_REJECTIONS);
  });

  test('while a new JWT key is rolled out, and not in every round', async () => {
    const key = await createJwtKey('1h');
    const { cluster, etcd, endpoints, takeFailures } = await logIn(key);
    await key.rotate();
    for (const { name } of cluster.members) {
      await cluster.restartMember(name);
      // A login needs a leader.
      await cluster.waitForLeader();
      // A member without a token of its own tries the newest one, so each may reject one in a round of its own.
      for (let round = 0; round < endpoints.length; round += 1) {
        expect(listKinds(await etcd.ask(endpoints, TIMEOUT_MS))).toEqual(ALL_ANSWER);
        expect(takeFailures()).toBeLessThanOrEqual(MAX_REJECTIONS);
      }
      expect(listKinds(await etcd.ask(endpoints, TIMEOUT_MS))).toEqual(ALL_ANSWER);
      expect(takeFailures()).toBe(0);
    }
  });

  test('after a reinstallation, where etcd waits for the raft index in the old token', async () => {
    const [old, reinstalled] = await Promise.all([startCluster({ members: 1 }), startCluster({ members: 1 })]);
    // Each is a login and a write.
    for (let count = 0; count < 10; count += 1) await old.put('key', 'value');
    const { etcd } = connect();
    const ask = async ({ members }: typeof old) => (await etcd.ask(listEndpoints(members), 1000)).get('etcd-0')?.kind;
    await until('the old cluster answers', async () => (await ask(old)) === 'status');
    // The first round waits in vain.
    expect(await ask(reinstalled)).not.toBe('status');
    await until('the new cluster answers', async () => (await ask(reinstalled)) === 'status');
  });
});

test('a member that rejects the token and cannot log in is not silent', { timeout: 120_000 }, async () => {
  const { cluster, etcd, endpoints } = await logIn();
  await cluster.restartMember('etcd-0');
  await Promise.all([cluster.killMember('etcd-1'), cluster.killMember('etcd-2')]);
  expect(listKinds(await etcd.ask(endpoints, 2000))['etcd-0']).toMatch(
    /^error: .*(invalid auth token|authentication as 'root' failed)/,
  );
});

test('the check of a password leaves no token for later requests', async () => {
  const cluster = await startCluster({ members: 1 });
  const { etcd, takeFailures } = connect();
  const { name: pod, address } = await cluster.waitForLeader();
  expect(await etcd.checkPassword?.({ pod, address }, TIMEOUT_MS)).toBe('accepted');
  expect(listKinds(await etcd.ask([{ pod, address }], TIMEOUT_MS))).toEqual({ 'etcd-0': 'status' });
  expect(takeFailures()).toBeGreaterThan(0);
});
