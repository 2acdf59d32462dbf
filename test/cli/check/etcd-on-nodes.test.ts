import { describe, expect, test } from 'vitest';
import { createNodeReader, formatNamespacedName } from '../../../src/cli/check/etcd-on-nodes.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { guardObject, podObject } from '../../fakes/kubernetes-objects.ts';
import { AUTO_MADE_LABELS } from '../../../src/kubernetes/guards/auto-made.ts';

const MIRROR = { 'kubernetes.io/config.mirror': 'x' };

function staticPod(name: string, command: readonly string[]) {
  const spec = { containers: [{ name, command }] };
  return podObject(name, { labels: { component: name }, annotations: MIRROR, spec });
}

const NODE = { kind: 'Node', metadata: { name: 'cp-1' } };
const ETCD_NODE = {
  kind: 'Node',
  metadata: { name: 'cp-1', labels: { 'node-role.kubernetes.io/etcd': 'true' } },
};
const ETCD = staticPod('etcd', ['etcd', '--listen-peer-urls=https://192.0.2.1:2380']);
const API_SERVER = staticPod('kube-apiserver', ['kube-apiserver', '--etcd-servers=https://127.0.0.1:2379']);
const STAND_IN = podObject('etcd-stand-in-x', { labels: { app: 'stand-in' } });
const GUARD = guardObject({
  spec: { selector: { matchLabels: { app: 'stand-in' } }, members: { runOn: 'Nodes' } },
});

async function findOnNodes(kubernetes: FakeKubernetes) {
  const find = await createNodeReader(kubernetes, null);
  const there = await find('cp-1');
  return {
    pods: there.pods.map(formatNamespacedName),
    hasMemberWithoutPod: there.hasMemberWithoutPod,
  };
}

describe('finding etcd on a node', () => {
  test('returns members, but not their clients', async () => {
    const pods = ['default/etcd'];
    expect(await findOnNodes(new FakeKubernetes(NODE, ETCD, API_SERVER))).toEqual({
      pods,
      hasMemberWithoutPod: false,
    });
  });

  test('returns the stand-in instead of its static pod', async () => {
    const pods = ['default/etcd-stand-in-x'];
    expect(await findOnNodes(new FakeKubernetes(ETCD_NODE, ETCD, STAND_IN, GUARD))).toEqual({
      pods,
      hasMemberWithoutPod: false,
    });
  });

  test('names the user’s EtcdGuard rather than an auto-made one, as reviews do', async () => {
    const made = {
      ...GUARD,
      metadata: { ...GUARD.metadata, name: 'auto', labels: AUTO_MADE_LABELS },
    };
    const find = await createNodeReader(new FakeKubernetes(NODE, STAND_IN, made, GUARD), null);
    expect((await find('cp-1')).pods).toMatchObject([{ guard: 'etcd' }]);
  });

  test('detects a member that runs outside any pod', async () => {
    expect(await findOnNodes(new FakeKubernetes(ETCD_NODE, API_SERVER))).toEqual({
      pods: [],
      hasMemberWithoutPod: true,
    });
  });

  test('exits with 4 when the node does not exist', async () => {
    await expect(findOnNodes(new FakeKubernetes())).rejects.toMatchObject({
      exitCode: 4,
      message: 'there is no node cp-1',
    });
  });
});
