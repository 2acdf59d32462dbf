import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, inject, test } from 'vitest';

import { connectEtcd } from '../../src/etcd/connect.ts';
import { readKustomization, findOnly, readOwnObjects } from '../deploy/manifests.ts';
import { workload } from '../deploy/pods.ts';
import { listEndpoints, Observations, getStatus } from '../etcd/asking.ts';
import { startEtcdCluster, type EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { deleteReview, guardFile, guardFor, startGuard } from '../harness/guard/guard-process.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { until } from '../harness/processes/until.ts';

const { readinessProbe } = workload(findOnly(readOwnObjects(readKustomization('etcd')), 'StatefulSet')).container;

test('every member reports a NOSPACE alarm, and stays in its Service', async () => {
  const cluster = await startEtcdCluster({ args: ['--quota-backend-bytes=200000'] });
  const etcd = connectEtcd({ tls: null, auth: null }, new Observations());
  try {
    await until('an alarm', async () => {
      await cluster.put(`key-${Math.random()}`, 'x'.repeat(20_000)).catch(() => undefined);
      return (await cluster.etcdctl('alarm', 'list')).stdout.includes('NOSPACE');
    });
    const endpoints = listEndpoints(cluster.members);
    const alarmed = await until('the alarm in each Status', async () => {
      const answers = await etcd.ask(endpoints, 5000);
      const all = cluster.members.map(({ name }) => getStatus(answers, name).noSpace);
      return all.every(({ length }) => length > 0) && all;
    });
    const ids = new Set(cluster.members.map(({ id }) => id));
    expect(alarmed.flat().filter((id) => !ids.has(id))).toEqual([]);
    // Writes stop, reads do not.
    const proof = await etcd.prove(endpoints, 5000);
    expect([...proof.values()].map(({ served }) => served)).toEqual([true, true, true]);
    for (const { clientUrl } of cluster.members) {
      expect((await fetch(`${clientUrl}/health`)).status).toBe(503);
      expect((await fetch(`${clientUrl}${readinessProbe.httpGet.path}`)).status).toBe(200);
    }
  } finally {
    etcd.close();
    await cluster.stop();
  }
});

const UNNAMED = 'etcd has a CORRUPT alarm that names no member';
const HOST_PATH = { hostPath: { path: '/var/lib/etcd' } };

test('protects data and leadership after etcd has detected corruption in its db files', async () => {
  const { all: help } = await execa(requireBinary('etcd'), ['--help'], {
    reject: false,
    all: true,
  });
  // From 3.6 on the periodic check names a member. The check of compactions names none if no majority of hashes agrees.
  const checksCompactions = help.includes('--feature-gates');
  const cluster = await startEtcdCluster({
    args: checksCompactions
      ? ['--feature-gates=CompactHashCheck=true', '--compact-hash-check-time=3s']
      : ['--experimental-corrupt-check-time=3s'],
  });
  try {
    await cluster.put('key', 'intact-value');
    await cluster.waitHealthy();
    const followers = await cluster.listFollowers();
    await Promise.all(followers.map(({ name }) => cluster.stopMember(name)));
    for (const [index, { dataDir }] of followers.entries()) {
      const file = join(dataDir, 'member/snap/db');
      const bytes = await readFile(file, 'latin1');
      expect(bytes.includes('intact-value')).toBe(true);
      await writeFile(file, bytes.replaceAll('intact-value', `broken-val-${index}`), 'latin1');
    }
    await Promise.all(followers.map(({ name }) => cluster.restartMember(name)));
    if (checksCompactions) await cluster.etcdctl('compact', '2');
    await expectProtectionUnderUnnamedAlarm(cluster);
  } finally {
    await cluster.stop();
  }
});

async function expectProtectionUnderUnnamedAlarm(cluster: EtcdCluster): Promise<void> {
  const etcd = connectEtcd({ tls: null, auth: null }, new Observations());
  const guard = await startGuard({
    program: inject('program'),
    guards: guardFile(guardFor(cluster, { policy: { leader: 'HandOff' } })),
  });
  try {
    const hasAlarm = async () => (await cluster.etcdctl('alarm', 'list')).stdout.includes('CORRUPT');
    await until('an alarm', hasAlarm, { timeoutMs: 60_000 });
    const statuses = await until('the alarm in each Status', async () => {
      const answers = await etcd.ask(listEndpoints(cluster.members), 5000);
      const parsed = cluster.members.map(({ name }) => getStatus(answers, name));
      return parsed.every(({ hasCorruptAlarmWithoutMember }) => hasCorruptAlarmWithoutMember === true) && parsed;
    });
    expect(statuses.flatMap(({ corrupt }) => corrupt)).toEqual([]);

    const leader = await cluster.waitForLeader();
    expect(await guard.review(buildDeleteReview(leader.name, HOST_PATH))).toMatchObject({
      allowed: false,
      status: { message: expect.stringContaining(`leadership is not transferred: ${UNNAMED}`) },
    });
    expect((await cluster.waitForLeader()).id).toBe(leader.id);

    const { name = '' } = (await cluster.listFollowers())[0] ?? {};
    expect(await guard.review(buildDeleteReview(name, { emptyDir: {} }))).toMatchObject({
      allowed: false,
      status: { message: expect.stringContaining(UNNAMED) },
    });
    const restart = await guard.review(buildDeleteReview(name, HOST_PATH));
    expect(restart.status?.message).toBeUndefined();
    expect(restart.allowed).toBe(true);
    expect(restart.warnings).toContainEqual(expect.stringContaining('has a CORRUPT alarm that names no member'));
  } finally {
    etcd.close();
    await guard.stop();
  }
}

/** Builds the review of the deletion of a pod that keeps its data on this volume. */
function buildDeleteReview(pod: string, volume: object): unknown {
  const volumeMounts = [{ name: 'data', mountPath: '/data' }];
  const containers = [{ name: 'etcd', args: ['--data-dir=/data'], volumeMounts }];
  return deleteReview(pod, { spec: { containers, volumes: [{ name: 'data', ...volume }] } });
}
