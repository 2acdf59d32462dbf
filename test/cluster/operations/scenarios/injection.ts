import type { V1MutatingWebhookConfiguration, V1Pod } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { MEMBERS } from '../../driver/etcd.ts';
import { attempt, kubectl } from '../../driver/programs.ts';
import { waitUntil } from '../../driver/wait.ts';
import { awaitSteady } from '../checks.ts';
import { applyGuard, KUSTOMIZE } from '../installations.ts';
import type { Scenario, Stage } from '../scenario.ts';

const NAMESPACE = 'e2e-injection';
const PODS = `/api/v1/namespaces/${NAMESPACE}/pods`;
const GATE = 'etcd-guard.io/InSync';

async function addInjection(stage: Stage): Promise<void> {
  await applyGuard(stage, 'injection');
  await kubectl('rollout', 'status', '-n', 'etcd-guard', 'deployment/etcd-guard', '--timeout=5m');
  await waitUntil('the new webhook has a caBundle', async () => {
    const path = '/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/etcd-guard-injection';
    const { webhooks } = await stage.cluster.request<V1MutatingWebhookConfiguration>('GET', path);
    return Boolean(webhooks?.[0]?.clientConfig.caBundle);
  });
}

/** API servers see a new webhook configuration with a delay, and create pods without injection meanwhile. */
async function awaitInjection({ cluster }: Stage, path: string, pod: V1Pod): Promise<void> {
  await waitUntil('API servers ask for injection', async () => {
    const { metadata } = await cluster.request<V1Pod>('POST', `${path}?dryRun=All`, pod);
    return JSON.stringify(metadata).includes('etcd-guard.io/injected');
  });
}

function buildPod(name: string, inject: 'enabled' | 'disabled'): V1Pod {
  return {
    metadata: { name, labels: { app: 'hello', 'etcd-guard.io/inject': inject } },
    spec: {
      terminationGracePeriodSeconds: 1,
      containers: [{ name: 'main', image: 'busybox:1.37', command: ['sleep', '86400'] }],
    },
  };
}

async function readInjectedFile(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const text = 'hello from a ConfigMap';
  await addInjection(stage);
  await kubectl('create', 'namespace', NAMESPACE);
  await kubectl('label', 'namespace', NAMESPACE, 'etcd-guard.io/protect=enabled');
  await kubectl('create', 'configmap', 'hello', '-n', NAMESPACE, `--from-literal=hello.txt=${text}`);
  await cluster.apply(`/apis/etcd-guard.io/v1alpha1/namespaces/${NAMESPACE}/etcdguards/hello`, {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name: 'hello' },
    spec: {
      selector: { matchLabels: { app: 'hello' } },
      inject: { files: [{ configMap: 'hello', mountPath: '/etc/config' }] },
    },
  });
  await awaitInjection(stage, PODS, buildPod('asks', 'enabled'));
  await cluster.request('POST', PODS, buildPod('asks', 'enabled'));
  await cluster.request('POST', PODS, buildPod('plain', 'disabled'));
  await kubectl('wait', 'pod/asks', 'pod/plain', '-n', NAMESPACE, '--for=condition=Ready', '--timeout=5m');

  const read = (pod: string) =>
    attempt('kubectl', ['exec', '-n', NAMESPACE, pod, '--', 'cat', '/etc/config/hello.txt']);
  assert.equal((await read('asks')).stdout, text);
  const plain = await read('plain');
  assert.ok(plain.exitCode !== 0, 'a pod that does not ask has the file');
  assert.match(plain.output, /No such file/);
  // While etcd-guard runs, which must not hold it up.
  await kubectl('delete', 'namespace', NAMESPACE, '--timeout=5m');
}

/** A real kubelet makes the pod Ready only once it has the condition, and the StatefulSet controller waits for that. */
async function rollOutWithReadinessGate(stage: Stage): Promise<void> {
  const { cluster, etcd } = stage;
  const labels = { 'etcd-guard.io/inject': 'enabled' };
  await addInjection(stage);
  await cluster.patch(`${etcd.guardsPath}/etcd`, { spec: { inject: { readinessGate: true } } });
  const { metadata, spec } = await cluster.request<V1Pod>('GET', `${etcd.path}/pods/etcd-0`);
  const sample = { metadata: { name: 'etcd-3', labels: { ...metadata?.labels, ...labels } }, ...(spec && { spec }) };
  await awaitInjection(stage, `${etcd.path}/pods`, sample);

  await cluster.patch(etcd.statefulSetPath, { spec: { template: { metadata: { labels } } } });
  await kubectl('rollout', 'status', '-n', 'etcd', 'statefulset/etcd', '--timeout=5m');
  await awaitSteady(stage);
  for (const member of MEMBERS) {
    const pod = await cluster.request<V1Pod>('GET', `${etcd.path}/pods/${member}`);
    assert.deepEqual(pod.spec?.readinessGates, [{ conditionType: GATE }], `${member} has no readiness gate`);
    assert.equal(pod.status?.conditions?.find(({ type }) => type === GATE)?.reason, 'HealthyVoter');
  }
}

export const INJECTION: readonly Scenario[] = [
  {
    name: 'injected-file',
    purpose: 'only a pod that asks for injection gets the file',
    installation: KUSTOMIZE,
    changesInstallation: true,
    run: readInjectedFile,
  },
  {
    name: 'readiness-gate',
    purpose: 'a rolling update waits for the readiness gate',
    installation: KUSTOMIZE,
    changesInstallation: true,
    run: rollOutWithReadinessGate,
  },
];
