import { readFile } from 'node:fs/promises';
import type { CertificateFiles } from '../test/harness/network/certificates.ts';
import { startEtcdCluster, type EtcdCluster } from '../test/harness/etcd/etcd-cluster.ts';
import type { KubeClient, KubeObject } from '../test/harness/kubernetes/kube-client.ts';
import { findFreePort } from '../test/harness/network/loopback.ts';

const HOSTS = ['127.0.0.231', '127.0.0.232', '127.0.0.233'];
const CONCURRENCY = 8;

/** Starts the etcd that plays all of the tenants' etcds: three members that require client certificates. */
export async function startTenantEtcd(metricsPorts: readonly number[] = []): Promise<EtcdCluster> {
  return startEtcdCluster({
    members: HOSTS.length,
    hosts: HOSTS,
    clientPort: await findFreePort(HOSTS[0]),
    clientCertAuth: true,
    certificateNames: () => HOSTS,
    metricsPorts,
    electionTimeoutMs: 5_000,
    heartbeatMs: 500,
  });
}

/** Returns this many ports that are free for the tenants' etcd. */
export async function findTenantPorts(count: number): Promise<readonly number[]> {
  const ports: number[] = [];
  while (ports.length < count) ports.push(await findFreePort(HOSTS[0]));
  return ports;
}

/** Calls `work` for each number from `from` up to but excluding `to`, a few at a time. */
export async function forEachNumber(
  from: number,
  to: number,
  work: (index: number) => Promise<unknown>,
): Promise<void> {
  const numbers = Array.from({ length: to - from }, (_, at) => from + at).values();
  const worker = async (): Promise<void> => {
    for (const index of numbers) await work(index);
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, worker));
}

interface Tenant {
  readonly namespace: string;
  readonly name: string;
  readonly app?: string;
  /** The port of `--listen-metrics-urls` in the pods' spec. */
  readonly metricsPort?: number | undefined;
}

/**
 * Creates what a chart and the controllers would for one etcd: a StatefulSet, claims, Ready pods, and for TLS two
 * Secrets.
 */
export async function createEtcd(
  admin: KubeClient,
  etcd: EtcdCluster,
  { namespace, name, app = 'etcd', metricsPort }: Tenant,
): Promise<void> {
  const core = `/api/v1/namespaces/${namespace}`;
  const { members } = etcd;
  for (const [role, stringData] of Object.entries(await readSecretData(etcd)))
    await admin.create(`${core}/secrets`, { metadata: { name: `${name}-${role}` }, stringData });
  const labels = buildLabels(app, name);
  const spec = buildEtcdPodSpec(name, etcd, metricsPort);
  const { metadata } = await admin.create(`/apis/apps/v1/namespaces/${namespace}/statefulsets`, {
    metadata: { name, labels },
    spec: {
      replicas: members.length,
      serviceName: name,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec },
      volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: CLAIM_SPEC }],
    },
  });
  const owner = { apiVersion: 'apps/v1', kind: 'StatefulSet', name, uid: metadata.uid };
  for (const [ordinal, { host: podIP }] of members.entries()) {
    const pod = `${name}-${ordinal}`;
    const data = await createClaim(admin, { namespace, name: `data-${pod}`, labels });
    await admin.create(`${core}/pods`, {
      metadata: {
        name: pod,
        labels: { ...labels, 'statefulset.kubernetes.io/pod-name': pod },
        ownerReferences: [{ ...owner, controller: true }],
      },
      spec: { ...spec, volumes: [...spec.volumes, data], hostname: pod, subdomain: name },
    });
    const status = { phase: 'Running', podIP, conditions: [{ type: 'Ready', status: 'True' }] };
    await admin.patch(`${core}/pods/${pod}/status`, { status });
  }
}

/** Creates a pod that does not look like etcd. With `claim`, it keeps data on a claim of that name. */
export async function createOtherPod(
  admin: KubeClient,
  pod: { readonly namespace: string; readonly name: string; readonly claim?: string },
): Promise<KubeObject> {
  const { namespace, name, claim } = pod;
  const labels = buildLabels('shop', name);
  const volumes = claim === undefined ? [] : [await createClaim(admin, { namespace, name: claim, labels })];
  return admin.create(`/api/v1/namespaces/${namespace}/pods`, {
    metadata: { name, labels, annotations: NOTES },
    spec: {
      nodeName: NODE,
      volumes,
      containers: [{ name: 'shop', image: 'shop:bench', env: ENV }],
    },
  });
}

const NODE = 'node-of-the-bench';
/** With these, and the managed fields that they bring, a pod takes about 6 KB. */
const ENV = Array.from({ length: 20 }, (_, at) => ({
  name: `SETTING_${at}`,
  value: `value-${at}`,
}));
const NOTES = { 'example.com/notes': 'All is well. '.repeat(150) };
const CLAIM_SPEC = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };

/** Returns the contents of the server's and the client's Secret; none without TLS. */
async function readSecretData({ members, certificates }: EtcdCluster) {
  const serverFiles = members[0]?.serverCertificate;
  if (certificates === undefined || serverFiles === undefined) return {};
  const read = async ({ certFile, keyFile }: CertificateFiles) => ({
    'ca.crt': await readFile(certificates.caFile, 'utf8'),
    'tls.crt': await readFile(certFile, 'utf8'),
    'tls.key': await readFile(keyFile, 'utf8'),
  });
  return { server: await read(serverFiles), client: await read(certificates) };
}

function buildLabels(app: string, instance: string): Readonly<Record<string, string>> {
  return {
    'app.kubernetes.io/name': app,
    'app.kubernetes.io/instance': instance,
    'app.kubernetes.io/component': 'server',
    'app.kubernetes.io/managed-by': 'Helm',
  };
}

/** Creates a claim, and returns the volume by which a pod uses it. */
export async function createClaim(
  admin: KubeClient,
  metadata: { readonly namespace: string; readonly name: string; readonly labels: unknown },
) {
  const spec = { ...CLAIM_SPEC, volumeName: `${metadata.namespace}-${metadata.name}` };
  const path = `/api/v1/namespaces/${metadata.namespace}/persistentvolumeclaims`;
  await admin.create(path, { metadata, spec });
  return { name: 'data', persistentVolumeClaim: { claimName: metadata.name } };
}

function buildEtcdPodSpec(name: string, { members, certificates }: EtcdCluster, metricsPort?: number) {
  const hasTls = certificates !== undefined;
  const tlsArgs = [
    '--cert-file=/tls/tls.crt',
    '--key-file=/tls/tls.key',
    '--trusted-ca-file=/tls/ca.crt',
    '--client-cert-auth',
  ];
  const container = {
    name: 'etcd',
    image: 'etcd:bench',
    env: ENV,
    args: [
      '--data-dir=/data/etcd',
      `--listen-client-urls=${hasTls ? 'https' : 'http'}://0.0.0.0:${members[0]?.port}`,
      ...(hasTls ? tlsArgs : []),
      ...(metricsPort === undefined ? [] : [`--listen-metrics-urls=http://0.0.0.0:${metricsPort}`]),
    ],
    volumeMounts: [{ name: 'data', mountPath: '/data' }, ...(hasTls ? [{ name: 'tls', mountPath: '/tls' }] : [])],
  };
  const volumes = hasTls ? [{ name: 'tls', secret: { secretName: `${name}-server` } }] : [];
  return { nodeName: NODE, containers: [container], volumes };
}
