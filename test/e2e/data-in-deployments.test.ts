// The controllers share one account here, so only its request shows that the garbage collector deletes a pod.
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { startEtcdCluster, type EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import { startKubelet, type Kubelet } from '../harness/kubernetes/kubelet.ts';

const POLL = { timeout: 60_000, interval: 500 };
const LOSS = 'would be lost with its pod: it is on an emptyDir.';
const labels = { app: 'cache' };

let cluster: GuardedCluster;
let etcd: EtcdCluster;
let kubelet: Kubelet;

beforeAll(async () => {
  cluster = await GuardedCluster.start(inject('program'));
  const { api } = cluster;
  await cluster.registerFrom('60-webhook.yaml');
  await api.apply({
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRoleBinding',
    metadata: { name: 'all-controllers' },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'User', name: 'system:kube-controller-manager' }],
  });
  const controllers = ['deployment', 'replicaset', 'garbagecollector'];
  await api.startControllerManager(controllers, ['--use-service-account-credentials=false']);
  etcd = await startEtcdCluster({ members: 1, hosts: ['127.0.192.1'] });
  const { host, process } = etcd.member('etcd-0');
  // The member outlives each pod, so that the next test finds it running.
  const run = () => Promise.resolve({ podIP: host, exit: process.exit, stop: () => Promise.resolve() });
  kubelet = await startKubelet({ api, nodeName: 'node-a', run });
});

afterAll(async () => {
  await kubelet?.stop();
  await etcd?.stop();
  await cluster?.stop();
});

async function kubectl(command: string): Promise<string> {
  const { stdout, stderr } = await cluster.api.kubectl(...command.split(' '));
  return `${stdout}${stderr}`;
}

async function install(name: string): Promise<void> {
  const container = {
    name: 'etcd',
    image: 'etcd:test',
    args: ['--data-dir=/data/etcd'],
    ports: [{ name: 'client', containerPort: etcd.member('etcd-0').port }],
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  };
  const spec = { nodeName: 'node-a', containers: [container], volumes: [{ name: 'data', emptyDir: {} }] };
  const selector = { matchLabels: labels };
  await cluster.api.apply(
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name, namespace: 'default' },
      spec: { selector, template: { metadata: { labels }, spec } },
    },
    {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'cache', namespace: 'default' },
      // What `init` proposes for such a Deployment.
      spec: { selector, policy: { quorum: 'Warn', unknown: 'Allow' } },
    },
  );
  await expect.poll(() => kubectl('delete pods -l app=cache --dry-run=server'), POLL).toContain(LOSS);
}

test.each(['background', 'foreground'])(
  'an only member on an emptyDir is kept from its ReplicaSet, but is deleted with its Deployment in the %s',
  async (cascade) => {
    const name = `etcd-${cascade}`;
    await install(name);
    await kubectl(`scale deployment ${name} --replicas=0`);
    const readDenials = () => kubectl('get events --field-selector=reason=FailedDelete');
    await expect.poll(readDenials, POLL).toMatch(new RegExp(`replicaset/${name}.*${LOSS}`));
    expect(await kubectl('get pods')).toContain('Running');

    await kubectl(`delete deployment ${name} --cascade=${cascade} --wait=false`);
    await expect.poll(() => kubectl('get pods,deployments'), POLL).toContain('No resources found');
  },
);
