// Follows the manual from an etcd cluster whose pods use a password, as with Bitnami's chart, to deletion protection.
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { readBlock, readShownOutput } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import type { EtcdCluster } from '../../harness/etcd/etcd-cluster.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { UnprotectedCluster } from '../../harness/installations/unprotected-cluster.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';
import { findLoginEtcd } from '../../harness/programs/login-etcd.ts';

const MINUTES_MS = 400_000;
const POLL = { timeout: 90_000, interval: 1_000 };
const PASSWORD = 'sesame';
const BY_METRICS = /^default\/etcd: .* by etcd's metrics\. /m;
const VALUES = { CHART: 'deploy/chart', NAME: 'etcd', NS: 'default', REGISTRY: 'registry.example.com' };

let cluster: UnprotectedCluster;
let checkout: Checkout;

function buildPodSpec(etcd: EtcdCluster): unknown {
  const env = [
    { name: 'ETCD_DATA_DIR', value: '/bitnami/etcd/data' },
    { name: 'ETCD_LISTEN_CLIENT_URLS', value: `http://0.0.0.0:${etcd.member('etcd-0').port}` },
    { name: 'ETCD_ROOT_PASSWORD', valueFrom: { secretKeyRef: { name: 'etcd', key: 'etcd-root-password' } } },
  ];
  const volumeMounts = [{ name: 'data', mountPath: '/bitnami/etcd' }];
  return { containers: [{ name: 'etcd', image: 'bitnami/etcd:3.5', env, volumeMounts }] };
}

beforeAll(async () => {
  const program = inject('program');
  cluster = await UnprotectedCluster.start({ [packageJson.version]: program }, 101, {
    etcd: {
      auth: { username: 'root', password: PASSWORD },
      args: ['--bcrypt-cost=4'],
      binaries: await findLoginEtcd(),
    },
    spec: buildPodSpec,
  });
  checkout = await Checkout.create(cluster.guard.api, { program, helm: await findHelmBinary() });
  await checkout.paste(`kubectl create secret generic etcd --from-literal=etcd-root-password=${PASSWORD}`);
}, MINUTES_MS);

afterAll(async () => {
  await cluster?.stop();
  await checkout?.remove();
});

const readStatus = () => checkout.paste(readBlock('docs/reference/etcdguard.md:check-password'));

describe('"Add a password" of docs/reference/etcdguard.md, in sequence', { timeout: MINUTES_MS }, () => {
  test("the default installation protects the leader by etcd's metrics, and says what credentials would add", async () => {
    await checkout.paste(readBlock('docs/install/installation.md:install', VALUES));
    await expect.poll(readStatus, POLL).toMatch(BY_METRICS);
    await cluster.waitForProtection('denied');
    expect((await readStatus()).match(/Credentials would add/g)).toHaveLength(1);
  });

  test('with the chart value, etcd-guard logs in, and protects the leader and the PVCs', async () => {
    const setting = readInlineCode('docs/reference/etcdguard.md', 'autoProtect.secrets');
    await checkout.paste(readBlock('docs/install/installation.md:set-value', VALUES).replace('KEY=VALUE', setting));
    await expect.poll(readStatus, POLL).not.toMatch(BY_METRICS);
    await expect.poll(readStatus, POLL).toMatch(/^default\/etcd +etcd-0 +3\/3 /m);
    await cluster.waitForProtection('denied');
    await expect
      .poll(() => checkout.paste(readBlock('docs/protect/deletion-protection.md:list-protected', VALUES)), POLL)
      .toBe(readShownOutput('docs/protect/deletion-protection.md:list-protected'));
  });

  test("a PVC can't be deleted even after etcd's StatefulSet is gone", async () => {
    await checkout.paste('kubectl delete statefulset etcd --cascade=foreground');
    expect(await checkout.paste('kubectl get pods -o name')).toBe('');
    const { exitCode, stderr } = await checkout.attempt('kubectl delete pvc data-etcd-0 --wait=false');
    expect({ exitCode, stderr }).toEqual({ exitCode: 1, stderr: expect.stringMatching(/deletion protection/i) });
  });
});
