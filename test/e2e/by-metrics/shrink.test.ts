// A chart's hook removes members, and Helm scales down at once. FUZZ_TIMES repeats this race.
import { afterAll, beforeAll, describe, inject, test } from 'vitest';
import { DataOnlyCluster } from '../../harness/installations/data-only-cluster.ts';
import { QUORUM_AT_RISK, SecuredEtcd } from '../../harness/installations/secured-etcd.ts';
import { FUZZ_TIMES } from '../../harness/runner/tier.ts';

let cluster: DataOnlyCluster;

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.211');
});

afterAll(() => cluster?.stop());

const install = () => SecuredEtcd.installProtected(cluster, { barrier: 'a password', replicas: 3 });

describe.each(Array.from({ length: Math.ceil(FUZZ_TIMES) }, (_, index) => index + 1))('round %i', () => {
  test.concurrent.for([
    { replicas: 1, leader: 'etcd-1' },
    { replicas: 1, leader: 'etcd-2' },
    { replicas: 2, leader: 'etcd-2' },
  ])(
    'helm upgrade from three to $replicas passes after the removal of the leader $leader',
    async ({ replicas, leader }, { expect, onTestFinished }) => {
      const secured = await install();
      onTestFinished(() => secured.remove());
      const { etcd } = secured;
      await etcd.moveLeader(leader);
      await secured.awaitProtection();

      await etcd.hideExits(async () => {
        for (const pod of etcd.pods.slice(replicas)) await etcd.removeMember(pod);
        await etcd.runHelmUpgrade({ replicas });
      });
      await etcd.awaitRollout();
      expect(await secured.listPods()).toEqual(etcd.pods.slice(0, replicas));
      expect(await etcd.hasData()).toBe(true);
    },
  );
});

test('without member remove, a scale-down to one is denied, also once two members have crashed', async (context) => {
  const { expect, onTestFinished } = context;
  const secured = await install();
  onTestFinished(() => secured.remove());
  const { etcd } = secured;
  await expect(etcd.runHelmUpgrade({ replicas: 1 })).rejects.toThrow(QUORUM_AT_RISK);

  await etcd.hideExits(async () => {
    await Promise.all(['etcd-1', 'etcd-2'].map((pod) => etcd.getProcess(pod).kill()));
    await expect(etcd.runHelmUpgrade({ replicas: 1 })).rejects.toThrow('Reason: Unverifiable');
  });
  expect(await secured.listPods()).toEqual(etcd.pods);
});
