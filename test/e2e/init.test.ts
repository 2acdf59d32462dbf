import { execa } from 'execa';
import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import {
  CertificateAuthority,
  createSelfSigned,
  type Certificate,
  type CertificateFiles,
} from '../harness/network/certificates.ts';
import { startEtcdCluster, type EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { waitUntilReady, createMemberRunner } from '../harness/workloads/etcd-pods.ts';
import { GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../harness/kubernetes/kube-client.ts';
import { startKubelet, type Kubelet } from '../harness/kubernetes/kubelet.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { allocateAddresses, createCommandRunner, runScheduler } from '../harness/kubernetes/pod-processes.ts';
import { until } from '../harness/processes/until.ts';

const NETWORK = '127.0.7';
const NODES = ['node-a', 'node-b'];

const CLIENT = '--listen-client-urls=http://0.0.0.0:2379';
const ADVERTISED = '--advertise-client-urls=http://0.0.0.0:2379';
const TLS = [
  '--listen-client-urls=https://0.0.0.0:2379',
  '--advertise-client-urls=https://0.0.0.0:2379',
  '--cert-file=/pki/tls.crt',
  '--key-file=/pki/tls.key',
];

const HIDDEN = `
listen-client-urls: http://0.0.0.0:2379
advertise-client-urls: http://0.0.0.0:2379
listen-peer-urls: http://0.0.0.0:2380
`;

type Files = Readonly<Record<string, string>>;

const PASSWORD = 'p w"$\\';
const PATIENT = { timeoutMs: 90_000 };
const BOTH_PORTS = [{ containerPort: 2379 }, { containerPort: 2380 }];

const ca = await CertificateAuthority.create('kv authority');
const addresses = Array.from({ length: 60 }, (_, at) => `${NETWORK}.${at + 1}`);
const server = await ca.issue({ commonName: 'kv', names: addresses });
const PKI = { ...pair(server), 'ca.crt': ca.cert };
const selfSigned = await createSelfSigned(addresses);
const SELF_SIGNED = { ...pair(selfSigned), 'ca.crt': selfSigned.cert };

const IMAGE = {
  '/opt/launcher': `#!/bin/sh\nexec etcd ${TLS.join(' ')} --trusted-ca-file=/pki/ca.crt\n`,
  '/opt/secretive': `#!/bin/sh\nexec etcd ${TLS.join(' ').replaceAll('/pki', '/opt')} --trusted-ca-file=/opt/ca.crt\n`,
  '/opt/tls.crt': server.cert,
  '/opt/tls.key': server.key,
  '/opt/ca.crt': ca.cert,
  '/etc/etcd/etcd.conf': HIDDEN,
  '/etc/etcd/other.conf': HIDDEN.replaceAll('2379', '4001'),
};

/** An etcd `kv`: `files` are the Secret `kv`, mounted at `/pki`, and `config` a ConfigMap at `/config`. */
interface Installation {
  readonly container: Readonly<Record<string, unknown>>;
  /** The default is a bare pod `kv-0`. */
  readonly kind?: 'Deployment' | 'StatefulSet';
  readonly replicas?: number;
  readonly files?: Files;
  readonly secrets?: Readonly<Record<string, Files>>;
  readonly config?: Files;
}

/** Installations by namespace, each with the `spec.members` that is needed to reach it. */
const REACHED: Readonly<Record<string, Installation & { readonly members?: object }>> = {
  'config-file-copied-by-a-script': {
    container: {
      command: ['sh', '-c', 'cp /config/etcd.conf "$COPY"; exec etcd --config-file "$COPY"'],
      env: [{ name: 'COPY', value: 'copy.conf' }],
    },
    files: PKI,
    config: {
      'etcd.conf': `
listen-client-urls: https://0.0.0.0:4001
advertise-client-urls: https://0.0.0.0:4001
listen-peer-urls: http://0.0.0.0:2380
client-transport-security: {cert-file: /pki/tls.crt, key-file: /pki/tls.key}
`,
    },
    members: { port: 4001, tls: { ca: { secret: { name: 'kv', key: 'ca.crt' } } } },
  },
  'config-file-in-a-secret': {
    container: { command: ['etcd', '--config-file=/pki/etcd.conf'] },
    files: { 'etcd.conf': HIDDEN.replaceAll('2379', '4001') },
    members: { port: 4001 },
  },
  'config-file-hidden-but-it-answers': {
    container: { command: ['etcd', '--config-file=/etc/etcd/etcd.conf'] },
  },
  'tls-shown-by-its-secret-alone': {
    container: { command: ['/opt/launcher'], ports: BOTH_PORTS },
    files: PKI,
    members: withCertificateOf('kv'),
  },
  'auto-tls-and-client-cert-auth': {
    container: { command: ['etcd', ...TLS.slice(0, 2), '--auto-tls', '--client-cert-auth'] },
    members: { tls: { insecureSkipVerify: true } },
  },
  'self-signed-shown-by-its-secret-alone': {
    container: { command: ['/opt/launcher'], ports: BOTH_PORTS },
    files: SELF_SIGNED,
    members: withCertificateOf('kv'),
  },
  'clients-of-one-name': {
    container: {
      command: ['etcd', ...TLS, '--trusted-ca-file=/pki/ca.crt', '--client-cert-allowed-hostname=guard.example'],
    },
    files: PKI,
    secrets: {
      'a-weaker': pair(await ca.issue({ commonName: 'reader' })),
      named: pair(await ca.issue({ commonName: 'root', names: ['guard.example'] })),
    },
    members: withCertificateOf('named'),
  },
};

/** Installations for which init prints no EtcdGuard, each with the reason. */
const LEFT_OUT: Readonly<Record<string, Installation & { readonly why: string }>> = {
  'client-certificate-nowhere': {
    container: { command: ['/opt/secretive'], ports: BOTH_PORTS },
    why: 'If etcd itself serves TLS, write its EtcdGuard by hand',
  },
  'config-file-hidden-and-silent': {
    container: { command: ['etcd', '--config-file=/etc/etcd/other.conf'] },
    why: "/etc/etcd/other.conf has its settings, and can't be read from here",
  },
  'an-etcd-for-each-replica': {
    ...workload('Deployment', 2),
    why: 'its pods belong to several etcd clusters',
  },
  'kube-system': {
    container: { command: ['etcd', CLIENT, ADVERTISED] },
    why: 'kube-system must not be protected: while etcd-guard does not answer',
  },
};

const ONE_MEMBER: Readonly<Record<string, Installation>> = {
  deployment: workload('Deployment', 1),
  'deployment-with-ids-of-its-own': workload(
    'Deployment',
    1,
    ...buildPeerFlags('kv', '$(POD_IP)'),
    '--initial-cluster=kv=http://$(POD_IP):2380',
  ),
  statefulset: workload('StatefulSet', 1),
};

const TWO_MEMBERS = workload(
  'StatefulSet',
  2,
  ...buildPeerFlags('$(POD_NAME)', '$(POD_NAME).kv'),
  '--initial-cluster=kv-0=http://kv-0.kv:2380,kv-1=http://kv-1.kv:2380',
);

let cluster: GuardedCluster;
let api: KubeApiserver;
let kubelets: readonly Kubelet[] = [];
/** The etcd in the namespace `secure`: three members with persistent data that need a certificate and a password. */
let secure: EtcdCluster;
let proposal: { readonly stdout: string; readonly stderr: string };
const ended = new AbortController();

beforeAll(async () => {
  cluster = await GuardedCluster.start(inject('program'));
  ({ api } = cluster);
  await api.startControllerManager(['statefulset', 'replicaset', 'deployment', 'disruption']);
  const hosts = [221, 222, 223].map((host) => `127.0.0.${host}`);
  secure = await startEtcdCluster({
    names: ['kv-0', 'kv-1', 'kv-2'],
    hosts,
    clientPort: await findFreePort(hosts[0]),
    clientCertAuth: true,
    certificateNames: () => ['*.kv.secure.svc'],
    auth: { username: 'root', password: PASSWORD },
    // At the default cost, a login on a busy machine can take longer than a review waits.
    args: ['--bcrypt-cost=4'],
  });
  const commands = createCommandRunner(api, { getAddress: allocateAddresses(NETWORK), image: IMAGE });
  const run = (pod: KubeObject) => (pod.metadata.namespace === 'secure' ? createMemberRunner(secure) : commands)(pod);
  kubelets = await Promise.all(NODES.map((nodeName) => startKubelet({ api, nodeName, run })));
  void runScheduler(api, NODES, ended.signal);
  const all = {
    ...REACHED,
    ...LEFT_OUT,
    ...ONE_MEMBER,
    two: TWO_MEMBERS,
    secure: await installWithAuth(secure),
  };
  await Promise.all([...Object.entries(all).map((one) => install(...one)), installOperated()]);

  proposal = await until('init runs without a timeout', initAllInTime, PATIENT);
  const { exitCode, stderr } = await api.kubectlWith(proposal.stdout, 'apply', '-f', '-');
  if (exitCode !== 0) throw new Error(stderr);
});

afterAll(async () => {
  ended.abort();
  await Promise.all(kubelets.map((kubelet) => kubelet.stop()));
  await secure?.stop();
  await cluster?.stop();
});

describe('etcd-guard init | kubectl apply -f -', () => {
  test.each(Object.entries(REACHED))('reaches the etcd of the installation %s', async (namespace, { members }) => {
    expect(findMessage(namespace)).toContain('tried from here: 1/1 healthy');
    const { spec } = await waitUntilReached(namespace, 1);
    expect(spec?.['members'] ?? {}).toEqual(members ?? {});
    expect(spec?.['policy']).toMatchObject({ quorum: 'Warn' });
  });

  test.each(Object.entries(LEFT_OUT))('prints nothing for %s, and says why', (namespace, { why }) => {
    expect(findMessage(namespace)).toContain(why);
    expect(proposal.stdout).not.toContain(namespace);
  });

  test('lets an operator replace pods that are never restarted, including the leader', async () => {
    expect(findMessage('operated')).toContain('tried from here: 3/3 healthy');
    expect(findMessage('operated')).toContain('(shutdown: Allow)');
    const path = await until('the leader is kept from others', async () => {
      const leader = String((await waitUntilReached('operated', 3)).status?.['leader']);
      return (await answerTo('operated', leader)).includes(`${leader} leads`) && getPodPath('operated', leader);
    });
    const operator = await api.createClient({ user: ACCOUNT });
    await operator.delete(path);
    operator.close();
    await waitUntilGone(api, path);
  });

  test('warns, as the status does, that the data is lost with the pods and that one node runs a quorum', async () => {
    const sentences = [
      'the data of kv-0, kv-1, kv-2 is on no volume that outlives its pod',
      'etcd loses its quorum with node node-a, which runs 3 of its 3 voters',
    ];
    const { status } = await waitUntilReached('secure', 3);
    // This installation has no Service, and that reason takes precedence.
    expect(status).toMatchObject({ reason: 'ServiceMissing', disruptionsAllowed: 1 });
    // It rejects unless the exit code is 0. On a busy machine the logins can miss their time limit.
    const shown = await until('status succeeds', () => runEtcdGuard('status', '--namespace=secure'), PATIENT);
    for (const sentence of sentences) {
      expect(findMessage('secure')).toContain(sentence);
      expect(JSON.stringify(status)).toContain(sentence);
      expect(shown.stdout.toLowerCase()).toContain(sentence);
    }
  });

  test('allows evicting either member of a two-member etcd, once its data is given up', async () => {
    expect(findMessage('two')).toContain('has two members, and stops without either');
    await waitUntilReached('two', 2);
    for (const name of ['kv-0', 'kv-1']) expect(await answerTo('two', name)).toContain('would be lost');
    await giveUpData('two');
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction' };
    for (const name of ['kv-0', 'kv-1']) {
      await api.admin.requestText('POST', `${getPodPath('two', name)}/eviction?dryRun=All`, {
        ...eviction,
        metadata: { name },
      });
    }
  });

  test('protects the leader of an etcd that requires a certificate and a password, and follows its Secret', async () => {
    const { spec } = await waitUntilReached('secure', 3);
    expect(spec?.['members']).toMatchObject({
      tls: {
        ca: { configMap: { name: 'kv', key: 'bundle.crt' } },
        keySecret: { name: 'client', key: 'key.pem' },
      },
      auth: { password: { name: 'kv', key: 'root-password' } },
    });
    const { name: leader } = await secure.waitForLeader();
    const answerWith = async (notAfter: Date): Promise<string> => {
      const { cert, key } = await secure.issue({
        commonName: 'client',
        notBefore: new Date(0),
        notAfter,
      });
      const stringData = { 'cert.pem': cert, 'key.pem': key };
      await api.admin.patch('/api/v1/namespaces/secure/secrets/client', { stringData });
      return answerTo('secure', leader);
    };
    expect(await answerWith(new Date(Date.now() - 3_600_000))).toMatch(/can't reach etcd cluster secure\/kv.*TLS/s);
    expect(await answerWith(new Date(Date.now() + 3_600_000))).toContain(`${leader} leads`);
  });

  test('lets drains and rollouts finish, with one member and with three', async () => {
    for (const namespace of Object.keys(ONE_MEMBER)) {
      expect(findMessage(namespace)).toContain('has one member, and stops without it');
      await waitUntilReached(namespace, 1);
      await giveUpData(namespace);
    }
    await waitUntilReached('secure', 3);
    const going = { ...ONE_MEMBER, secure: { kind: 'StatefulSet' } };
    const only = `--pod-selector=namespace in (${Object.keys(going).join()})`;
    expect(await api.kubectl('drain', 'node-a', only, '--timeout=120s')).toMatchObject({
      exitCode: 0,
      stdout: expect.stringContaining('pod/kv-2 evicted'),
    });
    const template = { metadata: { annotations: { restarted: 'once' } } };
    await Promise.all(
      Object.entries(going).map(async ([namespace, { kind }]) => {
        await api.admin.patch(getWorkloadPath(namespace, kind), { spec: { template } });
        await waitForRollout(namespace, kind);
      }),
    );
  });

  test('prints the same after its output is applied, and exits with 4 if it prints nothing', async () => {
    await waitUntilReached('secure', 3);
    const again = parseDocuments((await init('--namespace=secure')).stdout);
    expect(again.map(({ kind }) => kind)).toEqual([
      'Namespace',
      'PodDisruptionBudget',
      'Role',
      'RoleBinding',
      'EtcdGuard',
    ]);
    expect(parseDocuments(proposal.stdout)).toEqual(expect.arrayContaining(again));
    await expect(init('--namespace=kube-system')).rejects.toMatchObject({
      exitCode: 4,
      stdout: '',
    });
  });
});

function runEtcdGuard(...args: readonly string[]) {
  return execa(process.execPath, [inject('program'), ...args, '--kubeconfig', api.kubeconfig]);
}

function init(place: string) {
  return runEtcdGuard('init', place);
}

/** No member hangs here, so a timeout only means that the machine is too busy. */
async function initAllInTime() {
  const result = await init('--all-namespaces');
  if (result.stderr.includes('no answer within')) throw new Error(result.stderr);
  return result;
}

function parseDocuments(text: string): KubeObject[] {
  return parseAllDocuments(text).map((one) => one.toJS());
}

function findMessage(namespace: string): string | undefined {
  return proposal.stderr.split(/^(?=\S)/m).find((text) => text.startsWith(`${namespace}/`));
}

/** Waits until the namespace's EtcdGuard reaches this many members, and returns the EtcdGuard. */
function waitUntilReached(namespace: string, members: number): Promise<KubeObject> {
  const hasReachedEtcd = async () => {
    const guard = await api.admin.get(getGuardPath(namespace));
    return guard.status?.['health'] === `${members}/${members}` && guard;
  };
  return until(`the guard reaches ${namespace}`, hasReachedEtcd, PATIENT);
}

/** Returns the answer to a dry run of its deletion. */
function answerTo(namespace: string, pod: string): Promise<string> {
  return api.admin.delete(getPodPath(namespace, pod), { dryRun: ['All'] }).then(() => 'allowed', String);
}

/** The workloads have no persistent volume, so deletion protection would keep their pods. */
async function giveUpData(namespace: string): Promise<void> {
  await api.admin.patch(getGuardPath(namespace), { spec: { policy: { deletionProtection: false } } });
}

function getGuardPath(namespace: string): string {
  return `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards/kv`;
}

function getPodPath(namespace: string, name: string): string {
  return `/api/v1/namespaces/${namespace}/pods/${name}`;
}

function getWorkloadPath(namespace: string, kind: string): string {
  return `/apis/apps/v1/namespaces/${namespace}/${kind.toLowerCase()}s/kv`;
}

async function waitForRollout(namespace: string, kind: string): Promise<void> {
  const isDone = async (): Promise<boolean> => {
    const text = await api.admin.requestText('GET', getWorkloadPath(namespace, kind));
    const { metadata, spec, status } = JSON.parse(text);
    const counts = [status.replicas, status.updatedReplicas, status.readyReplicas];
    return status.observedGeneration === metadata.generation && counts.every((count) => count === spec.replicas);
  };
  await until(`${namespace} is rolled out`, isDone, PATIENT);
}

async function install(namespace: string, installation: Installation): Promise<void> {
  const { container, kind, replicas, files, secrets, config } = installation;
  const metadata = { name: 'kv', namespace };
  await api.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } });
  for (const [name, stringData] of Object.entries({ ...secrets, ...(files && { kv: files }) })) {
    await api.apply({
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name, namespace },
      stringData,
    });
  }
  if (config) await api.apply({ apiVersion: 'v1', kind: 'ConfigMap', metadata, data: config });
  const volumes = [
    ...(files === undefined ? [] : [{ name: 'pki', secret: { secretName: 'kv' } }]),
    ...(config === undefined ? [] : [{ name: 'config', configMap: { name: 'kv' } }]),
  ];
  const volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/${name}` }));
  const spec = { containers: [{ name: 'c', image: 'kv:1', volumeMounts, ...container }], volumes };
  const labels = { app: 'kv', namespace };
  if (kind === undefined) {
    const pod = { name: 'kv-0', namespace, labels };
    await api.apply({ apiVersion: 'v1', kind: 'Pod', metadata: pod, spec });
    return waitUntilReady(api, getPodPath(namespace, 'kv-0'));
  }
  await api.apply({
    apiVersion: 'apps/v1',
    kind,
    metadata,
    spec: {
      replicas,
      ...(kind === 'StatefulSet' && { serviceName: 'kv', podManagementPolicy: 'Parallel' }),
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec },
    },
  });
  await waitForRollout(namespace, kind);
}

/** Returns a workload without persistent volumes. */
function workload(kind: 'Deployment' | 'StatefulSet', replicas: number, ...args: string[]): Installation {
  return { kind, replicas, container: { command: ['etcd', CLIENT, ADVERTISED, ...args] } };
}

/** Stores the credentials as charts do: the CA in a ConfigMap, and the rest under custom keys. */
async function installWithAuth(etcd: EtcdCluster): Promise<Installation> {
  const { members, certificates } = etcd;
  const { serverCertificate, port } = etcd.member('kv-0');
  const client = await readKeyPair(certificates);
  const listens = `--listen-client-urls=https://0.0.0.0:${port}`;
  const peers = members.map(({ name }) => `${name}=http://${name}.kv:2380`);
  return {
    kind: 'StatefulSet',
    replicas: members.length,
    container: {
      args: [listens, ...TLS.slice(2), '--trusted-ca-file=/config/bundle.crt', `--initial-cluster=${peers.join()}`],
      env: [{ name: 'ETCD_ROOT_PASSWORD_FILE', value: '/pki/root-password' }],
    },
    files: { ...pair(await readKeyPair(serverCertificate)), 'root-password': PASSWORD },
    secrets: { client: { 'cert.pem': client.cert, 'key.pem': client.key } },
    config: { 'bundle.crt': await read(certificates?.caFile) },
  };
}

async function readKeyPair(files?: CertificateFiles) {
  return { cert: await read(files?.certFile), key: await read(files?.keyFile) };
}

function read(file = ''): Promise<string> {
  return readFile(file, 'utf8');
}

async function installOperated(): Promise<void> {
  const metadata = { name: 'kv', namespace: 'operated' };
  await api.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'operated' } }, ...OPERATOR);
  const owner = await until('the API server knows its kind', () =>
    api.admin.create('/apis/example.com/v1/namespaces/operated/kvclusters', {
      apiVersion: 'example.com/v1',
      kind: 'KvCluster',
      metadata,
    }),
  );
  const names = ['kv-0', 'kv-1', 'kv-2'];
  await api.apply(...names.map((name) => ownedMember(name, names, owner)));
  await waitUntilReady(api, ...names.map((name) => getPodPath('operated', name)));
}

function withCertificateOf(name: string): object {
  const keySecret = { name, key: 'tls.key' };
  const cert = { secret: { name, key: 'tls.crt' } };
  return { tls: { ca: { secret: { name: 'kv', key: 'ca.crt' } }, cert, keySecret } };
}

/** Returns the flags that let peers reach this member. */
function buildPeerFlags(name: string, host: string): readonly string[] {
  return [
    `--name=${name}`,
    '--listen-peer-urls=http://0.0.0.0:2380',
    `--initial-advertise-peer-urls=http://${host}:2380`,
  ];
}

const ACCOUNT = 'system:serviceaccount:kv-system:kv-operator';

/** The operator's CRD and RBAC objects. */
const OPERATOR = [
  {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: 'kvclusters.example.com' },
    spec: {
      group: 'example.com',
      names: { kind: 'KvCluster', plural: 'kvclusters' },
      scope: 'Namespaced',
      versions: [
        {
          name: 'v1',
          served: true,
          storage: true,
          schema: { openAPIV3Schema: { type: 'object' } },
        },
      ],
    },
  },
  {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRole',
    metadata: { name: 'kv-operator' },
    rules: [
      { apiGroups: ['example.com'], resources: ['kvclusters/status'], verbs: ['update'] },
      { apiGroups: [''], resources: ['pods'], verbs: ['create', 'delete'] },
    ],
  },
  {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRoleBinding',
    metadata: { name: 'kv-operator' },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'kv-operator' },
    subjects: [{ kind: 'ServiceAccount', namespace: 'kv-system', name: 'kv-operator' }],
  },
];

/** Returns a member's pod, as created by an operator that replaces pods instead of restarting them. */
function ownedMember(name: string, names: readonly string[], owner: KubeObject): unknown {
  const { apiVersion, kind, metadata } = owner;
  const reference = { apiVersion, kind, name: metadata.name, uid: metadata.uid, controller: true };
  const peers = names.map((one) => `${one}=http://${one}.kv:2380`);
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name,
      namespace: metadata.namespace,
      labels: { app: 'kv' },
      ownerReferences: [reference],
    },
    spec: {
      restartPolicy: 'Never',
      hostname: name,
      subdomain: 'kv',
      containers: [
        {
          name: 'c',
          image: 'kv:1',
          command: [
            'etcd',
            CLIENT,
            `--advertise-client-urls=http://${name}.kv:2379`,
            ...buildPeerFlags(name, `${name}.kv`),
            `--initial-cluster=${peers.join(',')}`,
          ],
        },
      ],
    },
  };
}

function pair({ cert, key }: Pick<Certificate, 'cert' | 'key'>): Files {
  return { 'tls.crt': cert, 'tls.key': key };
}
