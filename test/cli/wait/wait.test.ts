import { describe, expect, test } from 'vitest';
import { checkPodHealth } from '../../../src/cli/wait/wait.ts';
import { AUTO_MADE_LABELS } from '../../../src/kubernetes/guards/auto-made.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard, createSource } from '../../fakes/guards.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];

/** One guard of namespace default; `fault`: its pods could not be read. */
function setUp(fault?: string) {
  const etcd = new FakeEtcd(PODS);
  const { guards } = createSource(etcd, loadedGuard({ pods: PODS }));
  const [guard] = guards;
  if (guard === undefined) throw new Error('there is one');
  const find = async () => {
    const one = guard.snapshot();
    if (fault === undefined) return [one];
    return [{ ...one, cluster: { ...one.cluster, pods: [], endpoints: [], failure: fault } }];
  };
  return { etcd, clusters: { namespace: 'default', find } };
}

describe('waiting for a healthy member', () => {
  test('ends once the member is a healthy voter', async () => {
    const { etcd, clusters } = setUp();
    const [, second] = etcd.members;
    if (second !== undefined) second.running = false;
    const down = await checkPodHealth(clusters, 'etcd-1');
    expect(down.reached).toBe(false);
    expect(down.message).toMatch(/^etcd-1 is unknown \(.+\)$/);
    if (second !== undefined) second.running = true;
    expect(await checkPodHealth(clusters, 'etcd-1')).toEqual({
      reached: true,
      message: 'etcd-1 is healthy; 3/3 voters are healthy',
    });
  });

  test('does not end while a deleted pod still answers', async () => {
    const found = await setUp().clusters.find();
    const find = async () =>
      found.map((one) => {
        const pods = one.cluster.pods.map((pod) => ({ ...pod, terminating: pod.name === 'etcd-1' }));
        return { ...one, cluster: { ...one.cluster, pods } };
      });
    expect((await checkPodHealth({ namespace: 'default', find }, 'etcd-1')).reached).toBe(false);
  });

  test.each([
    [[AUTO_MADE_LABELS], true],
    [[AUTO_MADE_LABELS, {}], true],
    [[{}, {}], false],
  ])('ends under EtcdGuards with the labels %j: %s', async (all, isOver) => {
    const found = await setUp().clusters.find();
    const find = async () =>
      found.flatMap((one) => all.map((labels) => ({ ...one, object: { metadata: { labels } } })));
    expect((await checkPodHealth({ namespace: 'default', find }, 'etcd-1')).reached).toBe(isOver);
  });

  test('says when no EtcdGuard selects the pod', async () => {
    const { clusters } = setUp();
    expect(await checkPodHealth(clusters, 'web-0')).toEqual({
      reached: false,
      message: 'no EtcdGuard in namespace default has a pod web-0 now',
    });
  });

  test('says when the pod was not found because pods could not be read', async () => {
    const { clusters } = setUp("its pods can't be read: forbidden");
    expect(await checkPodHealth(clusters, 'etcd-1')).toEqual({
      reached: false,
      message:
        "no EtcdGuard in namespace default has a pod etcd-1 now, as far as is known (etcd: its pods can't be read: forbidden)",
    });
  });
});
