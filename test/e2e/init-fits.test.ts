import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest';
import { CertificateAuthority, type Certificate } from '../harness/certificates.ts';
import { becomeReady } from '../harness/etcd-pods.ts';
import { GuardedCluster } from '../harness/guarded-cluster.ts';
import { isGone } from '../harness/gone.ts';
import type { KubeApiserver } from '../harness/kube-apiserver.ts';
import type { KubeObject } from '../harness/kube-client.ts';
import { startKubelet, type Kubelet } from '../harness/kubelet.ts';
import { runsCommands, schedules } from '../harness/pod-processes.ts';
import { until } from '../harness/until.ts';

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

/** A pod `kv-0` by its container; `files` are the Secret `kv`, mounted at `/pki`, `config` a ConfigMap at `/config`. */
interface Installation {
  readonly container: Readonly<Record<string, unknown>>;
  readonly files?: Files;
  readonly secrets?: Readonly<Record<string, Files>>;
  readonly config?: Files;
}

interface Workload {
  readonly kind?: 'Deployment' | 'StatefulSet';
  readonly replicas: number;
  readonly args: readonly string[];
}

/** What `init` prints, and says. */
interface Proposal {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

describe('what etcd-guard init prints', { timeout: 120_000 }, () => {
  let cluster: GuardedCluster;
  let api: KubeApiserver;
  let kubelets: readonly Kubelet[] = [];
  let ca: CertificateAuthority;
  let server: Certificate;
  let namespaces = 0;
  const ended = new AbortController();

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
    ({ api } = cluster);
    await api.startControllerManager();
    ca = await CertificateAuthority.create('kv authority');
    const names = Array.from({ length: 60 }, (_, at) => `${NETWORK}.${at + 1}`);
    server = await ca.issue({ commonName: 'kv', names });
    const image = {
      '/opt/launcher': `#!/bin/sh\nexec etcd ${TLS.join(' ')} --trusted-ca-file=/pki/ca.crt\n`,
      '/opt/secretive': `#!/bin/sh\nexec etcd ${TLS.join(' ').replaceAll('/pki', '/opt')} --trusted-ca-file=/opt/ca.crt\n`,
      '/opt/tls.crt': server.cert,
      '/opt/tls.key': server.key,
      '/opt/ca.crt': ca.cert,
      '/etc/etcd/etcd.conf': HIDDEN,
      '/etc/etcd/other.conf': HIDDEN.replaceAll('2379', '4001'),
    };
    const run = runsCommands(api, { network: NETWORK, image });
    kubelets = await Promise.all(NODES.map((nodeName) => startKubelet({ api, nodeName, run })));
    void schedules(api, NODES, ended.signal);
  });

  afterAll(async () => {
    ended.abort();
    await Promise.all(kubelets.map((kubelet) => kubelet.stop()));
    await cluster?.stop();
  });

  /** Pods of a Deployment or StatefulSet `kv`, whose data is gone with them. */
  async function deploy(namespace: string, { kind = 'Deployment', replicas, args }: Workload) {
    const labels = { app: 'kv', namespace };
    await api.apply({
      apiVersion: 'apps/v1',
      kind,
      metadata: { name: 'kv', namespace },
      spec: {
        replicas,
        ...(kind === 'StatefulSet' && { serviceName: 'kv', podManagementPolicy: 'Parallel' }),
        selector: { matchLabels: labels },
        template: {
          metadata: { labels },
          spec: { containers: [{ name: 'c', image: 'kv:1', command: ['etcd', ...args] }] },
        },
      },
    });
    await rolledOut(namespace, kind);
  }

  /** Replaces all pods. */
  async function rollOut(namespace: string, kind = 'Deployment'): Promise<void> {
    const args = ['rollout', 'restart', `${kind}/kv`, `--namespace=${namespace}`];
    expect(await api.kubectl(...args)).toMatchObject({ exitCode: 0 });
    await rolledOut(namespace, kind);
  }

  async function rolledOut(namespace: string, kind: string): Promise<void> {
    const args = ['rollout', 'status', `${kind}/kv`, `--namespace=${namespace}`];
    expect(await api.kubectl(...args, '--timeout=60s')).toMatchObject({ exitCode: 0 });
  }

  /** Of all nodes, as far as they have pods of this namespace. */
  async function drain(namespace: string, ...more: readonly string[]): Promise<void> {
    for (const node of NODES) {
      const only = `--pod-selector=namespace=${namespace}`;
      const args = ['drain', node, only, '--delete-emptydir-data', '--timeout=30s'];
      expect(await api.kubectl(...args, ...more)).toMatchObject({ exitCode: 0 });
      await api.kubectl('uncordon', node);
    }
  }

  /** A namespace of its own, by whose name the etcd is found. */
  async function newNamespace(): Promise<string> {
    namespaces += 1;
    const name = `kv-${namespaces}`;
    await api.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } });
    return name;
  }

  async function install({ container, files, secrets = {}, config }: Installation) {
    const namespace = await newNamespace();
    const all = files === undefined ? secrets : { ...secrets, kv: files };
    for (const [name, stringData] of Object.entries(all)) {
      const metadata = { name, namespace };
      await api.apply({ apiVersion: 'v1', kind: 'Secret', metadata, stringData });
    }
    if (config !== undefined) {
      const metadata = { name: 'kv', namespace };
      await api.apply({ apiVersion: 'v1', kind: 'ConfigMap', metadata, data: config });
    }
    const volumes = [
      ...(files === undefined ? [] : [{ name: 'pki', secret: { secretName: 'kv' } }]),
      ...(config === undefined ? [] : [{ name: 'config', configMap: { name: 'kv' } }]),
    ];
    const volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/${name}` }));
    await api.apply({
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'kv-0', namespace, labels: { app: 'kv' } },
      spec: { containers: [{ name: 'c', image: 'kv:1', volumeMounts, ...container }], volumes },
    });
    await ready(namespace, 'kv-0');
    return namespace;
  }

  async function ready(namespace: string, pod: string): Promise<void> {
    await becomeReady(api, `/api/v1/namespaces/${namespace}/pods/${pod}`);
  }

  async function init(namespace: string): Promise<Proposal> {
    const line = ['init', '--namespace', namespace, '--kubeconfig', api.kubeconfig];
    const {
      exitCode = 1,
      stdout,
      stderr,
    } = await execa(process.execPath, [inject('program'), ...line], { reject: false });
    return { exitCode, stdout, stderr };
  }

  /** Applies what was printed, and waits until a guard reaches all members. */
  async function isReached(namespace: string, { stdout }: Proposal, members = 1): Promise<void> {
    expect(await api.kubectlWith(stdout, 'apply', '-f', '-')).toMatchObject({ exitCode: 0 });
    await until('the guard reaches it', async () => {
      const found = await api.kubectl('get', 'eg', `--namespace=${namespace}`);
      return found.stdout.includes(` ${members}/${members} `);
    });
  }

  it.each<[string, () => Installation | Promise<Installation>, RegExp]>([
    [
      'its command alone tells of',
      () => ({ container: { command: ['etcd', CLIENT, ADVERTISED] } }),
      /^ {2}policy:\n {4}quorum: Warn$/m,
    ],
    [
      'a Unix socket is the first address of',
      () => ({
        container: {
          command: [
            'etcd',
            '--listen-client-urls=unix://kv.sock:0,http://0.0.0.0:4001',
            ADVERTISED.replace('2379', '4001'),
          ],
        },
      }),
      /port: 4001/,
    ],
    [
      'a script copies the config file of',
      () => ({
        container: {
          command: ['sh', '-c', 'cp /config/etcd.conf "$COPY"; exec etcd --config-file "$COPY"'],
          env: [{ name: 'COPY', value: 'copy.conf' }],
        },
        files: { 'tls.crt': server.cert, 'tls.key': server.key, 'ca.crt': ca.cert },
        config: {
          'etcd.conf': `
listen-client-urls: https://0.0.0.0:4001
advertise-client-urls: https://0.0.0.0:4001
listen-peer-urls: http://0.0.0.0:2380
client-transport-security: {cert-file: /pki/tls.crt, key-file: /pki/tls.key}
`,
        },
      }),
      /port: 4001\n +tls:\n +ca:\n +secret:\n +name: kv/,
    ],
    [
      'a Secret has the config file of',
      () => ({
        container: { command: ['etcd', '--config-file=/pki/etcd.conf'] },
        files: {
          'etcd.conf': HIDDEN.replaceAll('2379', '4001'),
        },
      }),
      /port: 4001/,
    ],
    [
      'its config file is hidden, but it answers from',
      () => ({ container: { command: ['etcd', '--config-file=/etc/etcd/etcd.conf'] } }),
      /quorum: Warn/,
    ],
    [
      'only variables of etcdctl show the TLS of',
      () => ({
        container: {
          command: ['/opt/launcher'],
          env: [
            { name: 'ETCDCTL_CACERT', value: '/pki/ca.crt' },
            { name: 'ETCDCTL_CERT', value: '/pki/tls.crt' },
            { name: 'ETCDCTL_KEY', value: '/pki/tls.key' },
          ],
          ports: [{ containerPort: 2379 }, { containerPort: 2380 }],
        },
        files: { 'tls.crt': server.cert, 'tls.key': server.key, 'ca.crt': ca.cert },
      }),
      /keySecret:\n +name: kv/,
    ],
    [
      'only the Secret that it mounts shows the TLS of',
      () => ({
        container: {
          command: ['/opt/launcher'],
          ports: [{ containerPort: 2379 }, { containerPort: 2380 }],
        },
        files: { 'tls.crt': server.cert, 'tls.key': server.key, 'ca.crt': ca.cert },
      }),
      /keySecret:\n +name: kv/,
    ],
    [
      'each member signs for itself, and says that it wants client certificates, of',
      () => ({
        container: {
          command: ['etcd', ...TLS.slice(0, 2), '--auto-tls', '--client-cert-auth'],
        },
      }),
      /tls:\n +insecureSkipVerify: true\n/,
    ],
    [
      'only clients of one name may ask',
      async () => ({
        container: {
          command: [
            'etcd',
            ...TLS,
            '--trusted-ca-file=/pki/ca.crt',
            '--client-cert-allowed-hostname=guard.example',
          ],
        },
        files: { 'tls.crt': server.cert, 'tls.key': server.key, 'ca.crt': ca.cert },
        secrets: {
          'a-weaker': pair(await ca.issue({ commonName: 'reader' })),
          named: pair(await ca.issue({ commonName: 'root', names: ['guard.example'] })),
        },
      }),
      /keySecret:\n +name: named/,
    ],
  ])('reaches an etcd: %s it', async (_title, installation, printed) => {
    const namespace = await install(await installation());
    const proposal = await init(namespace);
    expect(proposal.stderr).toContain('tried from here: 1/1 healthy');
    expect(proposal.stdout).toMatch(printed);
    await isReached(namespace, proposal);
  });

  it.each<[string, Installation['container'], string]>([
    [
      'listens on loopback alone',
      {
        command: ['etcd', '--listen-client-urls=http://127.0.0.1:8001'],
        args: ['--advertise-client-urls=http://127.0.0.1:8001'],
      },
      'it listens on loopback or a Unix socket alone',
    ],
    [
      'wants a client certificate that is nowhere',
      { command: ['/opt/secretive'], ports: [{ containerPort: 2379 }, { containerPort: 2380 }] },
      "Its pods don't show what it wants, so write its EtcdGuard by hand",
    ],
    [
      'has a config file that nobody shows, and does not answer',
      { command: ['etcd', '--config-file=/etc/etcd/other.conf'] },
      "/etc/etcd/other.conf has its settings, and can't be read from here",
    ],
  ])('is nothing for one that %s', async (_title, container, why) => {
    const { exitCode, stdout, stderr } = await init(await install({ container }));
    expect({ exitCode, stdout }).toStrictEqual({ exitCode: 4, stdout: '' });
    expect(stderr).toContain(why);
  });

  it('is nothing where each replica has an etcd of its own, which then roll out', async () => {
    const namespace = await newNamespace();
    await deploy(namespace, { replicas: 2, args: [CLIENT, ADVERTISED] });
    const { exitCode, stdout, stderr } = await init(namespace);
    expect({ exitCode, stdout }).toStrictEqual({ exitCode: 4, stdout: '' });
    expect(stderr).toContain('its pods answer as several etcds');
    const label = ['label', 'namespace', namespace, 'etcd-guard.io/protect=enabled'];
    expect(await api.kubectl(...label)).toMatchObject({ exitCode: 0 });
    await rollOut(namespace);
  });

  it('lets an operator replace pods that are never restarted, the leader too', async () => {
    const namespace = await newNamespace();
    await api.apply(...OPERATOR);
    await until('the API server knows its kind', async () => {
      const kv = {
        apiVersion: 'example.com/v1',
        kind: 'KvCluster',
        metadata: { name: 'kv', namespace },
      };
      await api.apply(kv);
      return true;
    });
    const owner = await api.admin.get(`/apis/example.com/v1/namespaces/${namespace}/kvclusters/kv`);
    const names = ['kv-0', 'kv-1', 'kv-2'];
    await api.apply(...names.map((name) => ownedMember(name, names, owner)));
    await Promise.all(names.map((name) => ready(namespace, name)));

    const { stdout, stderr } = await init(namespace);
    expect(stderr).toContain('tried from here: 3/3 healthy');
    expect(stderr).toContain(
      `KvCluster kv replaces its pods itself: leadership is moved first for ${ACCOUNT}`,
    );
    expect(await api.kubectlWith(stdout, 'apply', '-f', '-')).toMatchObject({ exitCode: 0 });
    const leader = await until('the guard knows the leader', async () => {
      const columns = ['--output=jsonpath={.status.leader}', `--namespace=${namespace}`];
      const found = await api.kubectl('get', 'eg', 'kv', ...columns);
      return found.stdout || undefined;
    });
    const path = `/api/v1/namespaces/${namespace}/pods/${leader}`;
    await until('the guard is asked', async () => {
      const others = await api.kubectl(
        'delete',
        'pod',
        leader,
        `--namespace=${namespace}`,
        '--dry-run=server',
      );
      return others.stderr.includes(`${leader} leads`);
    });
    const operator = await api.client({ user: ACCOUNT });
    await operator.delete(path);
    operator.close();
    await isGone(api, path);
  });

  it('is never the label that protects kube-system', async () => {
    const metadata = { name: 'kv', namespace: 'kube-system', labels: { app: 'kv' } };
    const containers = [{ name: 'c', image: 'kv:1', command: ['etcd', CLIENT, ADVERTISED] }];
    await api.apply({ apiVersion: 'v1', kind: 'Pod', metadata, spec: { containers } });
    await ready('kube-system', 'kv');
    const { exitCode, stdout, stderr } = await init('kube-system');
    expect({ exitCode, stdout }).toStrictEqual({ exitCode: 4, stdout: '' });
    expect(stderr).toContain('kube-system must not be protected: while no guard answers');
  });

  it.each<[string, 'Deployment' | 'StatefulSet', readonly string[]]>([
    ['a Deployment', 'Deployment', [CLIENT, ADVERTISED]],
    [
      'a Deployment whose pods have ids of their own',
      'Deployment',
      [
        CLIENT,
        ADVERTISED,
        ...peering('kv', '$(POD_IP)'),
        '--initial-cluster=kv=http://$(POD_IP):2380',
      ],
    ],
    ['a StatefulSet', 'StatefulSet', [CLIENT, ADVERTISED]],
  ])('lets the one member go that is of %s', async (_title, kind, args) => {
    const namespace = await newNamespace();
    await deploy(namespace, { kind, replicas: 1, args });
    const proposal = await init(namespace);
    expect(proposal.stderr).toContain('has one member, and stops without it');
    await isReached(namespace, proposal);
    await rollOut(namespace, kind);
    await drain(namespace);
  });

  it('lets both of two members go', async () => {
    const namespace = await newNamespace();
    const peers = ['kv-0', 'kv-1'].map((name) => `${name}=http://${name}.kv:2380`);
    const args = [
      CLIENT,
      ADVERTISED,
      ...peering('$(POD_NAME)', '$(POD_NAME).kv'),
      `--initial-cluster=${peers.join(',')}`,
    ];
    await deploy(namespace, { kind: 'StatefulSet', replicas: 2, args });
    const proposal = await init(namespace);
    expect(proposal.stderr).toContain('has two members, and stops without either');
    await isReached(namespace, proposal, 2);
    await drain(namespace, '--dry-run=server');
  });
});

/** How a member of that name is reached by others. */
function peering(name: string, host: string): readonly string[] {
  return [
    `--name=${name}`,
    '--listen-peer-urls=http://0.0.0.0:2380',
    `--initial-advertise-peer-urls=http://${host}:2380`,
  ];
}

const ACCOUNT = 'system:serviceaccount:kv-system:kv-operator';

/** The kind that it looks after, and its rights. */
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

/** A member as an operator makes it that replaces pods instead of having them restarted. */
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
            ...peering(name, `${name}.kv`),
            `--initial-cluster=${peers.join(',')}`,
          ],
        },
      ],
    },
  };
}

function pair({ cert, key }: Certificate): Files {
  return { 'tls.crt': cert, 'tls.key': key };
}
