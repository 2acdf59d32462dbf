import { expect, inject, test, onTestFinished } from 'vitest';
import { startEtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { guardFile, guardFor, podResizeReview, startGuard } from '../harness/guard/guard-process.ts';

const RESTARTS = { resizePolicy: [{ resourceName: 'memory', restartPolicy: 'RestartContainer' }] };

test('a resize of the pod-level memory limit is reviewed like an eviction if it restarts etcd', async () => {
  const etcd = await startEtcdCluster();
  onTestFinished(() => etcd.stop());
  const guard = await startGuard({ program: inject('program'), guards: guardFile(guardFor(etcd)) });
  onTestFinished(() => guard.stop());
  const { name: leader } = await etcd.waitForLeader();

  for (const staysUp of [{}, { ...RESTARTS, resources: { limits: { memory: '512Mi' } } }]) {
    expect(await guard.review(podResizeReview(leader, staysUp))).toMatchObject({ allowed: true });
  }
  expect((await etcd.waitForLeader()).name).toBe(leader);
  expect(await guard.countReservations()).toBe(0);

  expect(await guard.review(podResizeReview(leader, RESTARTS))).toMatchObject({ allowed: true });
  expect((await etcd.waitForLeader()).name).not.toBe(leader);
  for (const { name } of etcd.members.filter((member) => member.name !== leader)) {
    expect(await guard.review(podResizeReview(name, RESTARTS))).toMatchObject({ allowed: false });
  }
});
