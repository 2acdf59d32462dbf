// The default installation in a company whose root CA is in no bundle: neither the API server's nor etcd's.
import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { LASTING_LEADER, startEtcdCluster, type EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { runProgram } from '../harness/guard/command-line.ts';
import { AutoProtected } from '../harness/installations/auto-protected.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { until } from '../harness/processes/until.ts';
import { startPrometheus, type Prometheus } from '../harness/programs/prometheus.ts';
import { statefulSet } from '../harness/workloads/stateful-etcd.ts';

const HOSTS = ['127.0.0.201', '127.0.0.202', '127.0.0.203'];
const GUARD = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards/etcd';
const DENIALS = 'sum(etcdguard_denials_total{guard="etcd",operation="delete",reason="LeaderProtected"})';

let cluster: AutoProtected;
let etcd: EtcdCluster;
let prometheus: Prometheus;

beforeAll(async () => {
  const root = await CertificateAuthority.create('company');
  cluster = await AutoProtected.start(inject('program'), { authority: await root.createIntermediate('kubernetes') });
  await cluster.install('autoProtect.secrets=true');
  etcd = await startEtcdCluster({
    ...LASTING_LEADER,
    hosts: HOSTS,
    clientPort: await findFreePort(HOSTS[0]),
    clientCertAuth: true,
    authority: await root.createIntermediate('etcd'),
  });
  prometheus = await startPrometheus({
    scrapeConfigs: [{ job_name: 'etcd-guard', static_configs: [{ targets: [cluster.metricsAddress] }] }],
  });
  await runEtcdPods();
});

afterAll(async () => {
  await prometheus?.stop();
  await cluster?.stop();
  await etcd?.stop();
});

async function runEtcdPods(): Promise<void> {
  const { cert, key } = await etcd.issue({ commonName: 'etcd', names: HOSTS });
  const ca = await readFile(etcd.certificates?.caFile ?? '', 'utf8');
  await cluster.api.admin.create('/api/v1/namespaces/default/secrets', {
    metadata: { name: 'etcd-tls' },
    stringData: { 'ca.crt': ca, 'tls.crt': cert, 'tls.key': key },
  });
  const { port } = etcd.member('etcd-0');
  const args = [
    `--listen-client-urls=https://0.0.0.0:${port}`,
    '--client-cert-auth',
    '--trusted-ca-file=/tls/ca.crt',
    '--cert-file=/tls/tls.crt',
    '--key-file=/tls/tls.key',
  ];
  const volumeMounts = [{ name: 'tls', mountPath: '/tls' }];
  const spec = {
    containers: [{ name: 'etcd', image: 'etcd:test', command: ['etcd'], args, volumeMounts }],
    volumes: [{ name: 'tls', secret: { secretName: 'etcd-tls' } }],
  };
  await cluster.run('default', statefulSet({ name: 'etcd' }, { replicas: HOSTS.length, port, spec }), etcd);
}

test('init finds etcd, and reaches it', async () => {
  const { exitCode, stdout, stderr } = await runProgram(['init', `--kubeconfig=${cluster.api.kubeconfig}`]);
  expect(stdout + stderr).toContain('3/3 healthy');
  expect(exitCode).toBe(0);
});

test("auto-protect finds etcd, only the leader's deletion is denied, and Prometheus counts the denial", async () => {
  const { api } = cluster;
  const guard = await until(
    'the EtcdGuard is in force',
    async () => {
      const found = await api.admin.get(GUARD);
      return found.status?.['quorumSeenTime'] !== undefined && found;
    },
    { timeoutMs: 60_000, intervalMs: 250 },
  );
  expect(JSON.stringify(guard.spec)).not.toContain('insecureSkipVerify');
  await prometheus.waitFor(DENIALS, ([sample]) => sample?.value === 0);

  const leader = await etcd.waitForLeader();
  const denied = await api.kubectl('delete', 'pod', leader.name, '--wait=false');
  expect(denied).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining(`denied the request: ${leader.name} leads etcd cluster`),
  });

  const [follower] = await etcd.listFollowers();
  const allowed = await api.kubectl('delete', 'pod', follower?.name ?? '', '--wait=false');
  expect(allowed).toMatchObject({ exitCode: 0, stderr: expect.stringContaining('2 healthy voters remain') });

  // Some versions of the API server ask twice before they pass a denial on.
  const [counted] = await prometheus.waitFor(DENIALS, ([sample]) => (sample?.value ?? 0) > 0);
  expect(counted?.value).toBeOneOf([1, 2]);
});
