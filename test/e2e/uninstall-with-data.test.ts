import { execa } from 'execa';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ROOT } from '../deploy/manifests.ts';
import { install } from '../harness/installations/guarded-cluster.ts';
import { CLAIM_PROTECTION } from '../harness/kubernetes/claims.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';

const CLAIMS = '/api/v1/namespaces/etcd-guard/persistentvolumeclaims';
const GUARDS = '/apis/etcd-guard.io/v1alpha1/namespaces/etcd-guard/etcdguards';

let api: KubeApiserver;

beforeAll(async () => {
  api = await startKubeApiserver();
  await install(api, ['60-webhook.yaml']);
  await api.startControllerManager(['namespace', CLAIM_PROTECTION]);
});

afterAll(async () => {
  await api?.stop();
});

async function createClaim(name: string): Promise<string> {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  return (await api.admin.create(CLAIMS, { metadata: { name }, spec })).metadata.uid ?? '';
}

function uninstall() {
  const env = { KUBECTL: `${join(api.binaries, 'kubectl')} --kubeconfig=${api.kubeconfig}` };
  return execa(join(ROOT, 'scripts/uninstall.sh'), { env, reject: false });
}

test('uninstall.sh changes nothing while its namespace has a recorded PVC, and works once that PVC is gone', async () => {
  const [uid] = await Promise.all([createClaim('data-kv-0'), createClaim('data-kv')]);
  const guard = await api.admin.create(GUARDS, {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name: 'kv' },
    spec: { selector: { matchLabels: { app: 'kv' } } },
  });
  const record = { pod: 'kv-0', claim: 'data-kv-0', member: 'a1', clusterId: 'c1', raftIndex: '7' };
  await api.admin.patch(`${GUARDS}/${guard.metadata.name}/status`, { status: { volumes: { [uid]: record } } });

  expect(await uninstall()).toMatchObject({
    exitCode: 1,
    stdout: '',
    stderr: expect.stringContaining("has etcd's data on these PVCs: data-kv-0\n"),
  });
  expect(await api.kubectl('get', 'validatingwebhookconfiguration/etcd-guard')).toMatchObject({ exitCode: 0 });

  await api.kubectl('delete', 'pvc/data-kv-0', '--namespace=etcd-guard');
  expect(await uninstall()).toMatchObject({ exitCode: 0, stderr: expect.stringContaining('nothing of it is left') });
});
