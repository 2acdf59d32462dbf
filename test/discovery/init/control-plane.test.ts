import { describe, expect, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { propose } from '../../../src/discovery/init/init.ts';
import { NOT_TESTED } from '../../../src/discovery/connection-check.ts';
import { buildPods } from '../pods.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { namespaceObject } from '../../fakes/kubernetes-objects.ts';
import { captureOutput } from '../../cli/capture-output.ts';

const NODES = ['cp-1', 'cp-2', 'cp-3'];
const MIRROR = { 'kubernetes.io/config.mirror': 'x' };

const KUBEADM = `
nodeName: '{pod}'
hostNetwork: true
containers:
  - name: etcd
    command: [etcd, '--listen-client-urls=https://127.0.0.1:2379,https://192.0.2.1:2379',
      '--initial-advertise-peer-urls=https://192.0.2.1:2380', --cert-file=/srv/pki/etcd/server.crt]
`;
const RKE2 = `
nodeName: '{pod}'
hostNetwork: true
containers:
  - name: etcd
    command: [etcd]
    args: [--config-file=/var/lib/rancher/rke2/server/db/etcd/config]
    ports: [{containerPort: 2379}, {containerPort: 2380}]
`;

function staticPods(spec: string, annotations: Readonly<Record<string, string>> = {}) {
  return buildPods(spec, {
    namespace: 'kube-system',
    owner: 'Node/cp',
    names: NODES,
    labels: { component: 'etcd', tier: 'control-plane' },
    annotations: { ...MIRROR, ...annotations },
  });
}

function node(name: string, kubeletVersion: string, role: string, annotations: Readonly<Record<string, string>> = {}) {
  return {
    kind: 'Node',
    metadata: { name, labels: { [`node-role.kubernetes.io/${role}`]: 'true' }, annotations },
    status: {
      nodeInfo: { kubeletVersion },
      addresses: [
        { type: 'Hostname', address: name },
        { type: 'InternalIP', address: getAddress(name) },
      ],
    },
  };
}

function k3s(name: string, annotations: Readonly<Record<string, string>>) {
  return node(name, 'v1.34.1+k3s1', 'etcd', annotations);
}

function startedWith(...words: readonly string[]) {
  return { 'k3s.io/node-args': JSON.stringify(words) };
}

type Found = ReturnType<typeof node> | ReturnType<typeof staticPods>[number];

/** cp-1 is 192.0.2.1. */
function getAddress(name: string, net = '192.0.2'): string {
  return `${net}.${name.slice(-1)}`;
}

const APPLIED = {
  metadata: { name: 'etcd-guard', namespace: 'etcd-guard' },
  spec: {
    replicas: 2,
    template: {
      spec: {
        securityContext: { runAsNonRoot: true, runAsUser: 65532 },
        containers: [{ name: 'etcd-guard', image: 'etcd-guard:1', args: ['serve'] }],
      },
    },
  },
};
const GUARD = {
  ...APPLIED,
  kind: 'Deployment',
  metadata: {
    ...APPLIED.metadata,
    annotations: { 'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify(APPLIED) },
  },
};

async function run(kubernetes: FakeKubernetes, namespace: string | null = null) {
  const { streams, out, err } = captureOutput();
  const config = {
    command: 'init',
    cluster: { kind: 'cluster', kubeconfig: null, context: null },
    names: [],
    namespace,
    allNamespaces: namespace === null,
  } as const;
  const api = Object.assign(kubernetes, { namespace: null });
  const exitCode = await propose(config, api, async () => NOT_TESTED, streams);
  const objects = parseAllDocuments(out()).map((one): unknown => one.toJS());
  return { exitCode, objects, err: err() };
}

const directory = (path: string) => ({ hostPath: { path, type: 'DirectoryOrCreate' } });

describe('the etcd of the control plane', () => {
  test.each([
    [
      'kubeadm',
      staticPods(KUBEADM, { 'kubeadm.kubernetes.io/etcd.advertise-client-urls': 'x' }),
      ['ca.crt', 'healthcheck-client.crt'],
      '/srv/pki/etcd',
    ],
    ['RKE2', staticPods(RKE2), ['client.crt', 'client.crt'], '/var/lib/rancher/rke2/server/tls/etcd'],
    [
      'k3s',
      NODES.map((name) => node(name, 'v1.34.1+k3s1', 'etcd')),
      ['client.crt', 'client.crt'],
      '/var/lib/rancher/k3s/server/tls/etcd',
    ],
    [
      'k0s',
      NODES.map((name) => node(name, 'v1.34.1+k0s', 'control-plane')),
      ['etcd/ca.crt', 'apiserver-etcd-client.crt'],
      '/var/lib/k0s/pki',
    ],
  ])(
    'of %s gets stand-ins, and an EtcdGuard that uses the certificates on the node',
    async (name, found, files, path) => {
      const kubernetes = new FakeKubernetes(...found, GUARD, namespaceObject('etcd-guard', {}));
      const { exitCode, objects, err } = await run(kubernetes);
      expect(exitCode).toBe(0);
      expect(err).toContain(`control plane: etcd of ${name} on cp-1, cp-2, cp-3\n`);
      expect(objects).toMatchObject([
        { kind: 'Namespace', metadata: { name: 'etcd-control-plane' } },
        { kind: 'Deployment', spec: { replicas: 3, template: { spec: { hostNetwork: true } } } },
        {
          kind: 'EtcdGuard',
          spec: {
            members: { runOn: 'Nodes', tls: { fromNode: true } },
            policy: { leader: 'HandOff', unknown: 'AllowUntilSeen' },
          },
        },
        { kind: 'PodDisruptionBudget', spec: { maxUnavailable: 1 } },
        { kind: 'Namespace', metadata: { name: 'etcd-guard' } },
        {
          kind: 'Deployment',
          spec: {
            replicas: 2,
            template: {
              spec: {
                securityContext: { runAsUser: 0, seLinuxOptions: { type: 'spc_t' } },
                containers: [
                  {
                    image: 'etcd-guard:1',
                    args: [
                      'serve',
                      `--control-plane-ca=/etc/etcd-guard/node/${files[0]}`,
                      `--control-plane-cert=/etc/etcd-guard/node/${files[1]}`,
                      expect.stringMatching(/^--control-plane-key=.*\.key$/),
                    ],
                  },
                ],
                volumes: [directory(path)],
              },
            },
          },
        },
      ]);
      // Nothing asks a guard that may be down about what the control plane itself consists of.
      expect(JSON.stringify(objects)).not.toContain('kube-system');
    },
  );

  test('gets nothing when it has too few members or etcd-guard is not installed', async () => {
    const [one] = staticPods(RKE2);
    const alone = await run(new FakeKubernetes(...(one ? [one] : []), GUARD), 'kube-system');
    expect(alone).toMatchObject({
      exitCode: 4,
      err: expect.stringContaining('fewer than 3 members'),
    });
    const unguarded = await run(new FakeKubernetes(...staticPods(RKE2)), 'kube-system');
    expect(unguarded).toMatchObject({
      exitCode: 4,
      err: expect.stringContaining('install etcd-guard first'),
    });
  });

  describe('the addresses of its members', () => {
    const second = Object.fromEntries(NODES.map((name) => [name, `${getAddress(name, '198.51.100')}:2379`]));
    const kubeadmOn = (urls: (name: string) => string) =>
      NODES.flatMap((name) => {
        const spec = KUBEADM.replace(/--listen-client-urls=[^']*/, `--listen-client-urls=${urls(name)}`);
        const annotations = { 'kubeadm.kubernetes.io/etcd.advertise-client-urls': 'x' };
        return [
          ...staticPods(spec, annotations).filter(({ metadata }) => metadata.name === name),
          node(name, 'v1.34.1', 'control-plane'),
        ];
      });

    test.each<[string, readonly Found[], object]>([
      [
        'kubeadm’s --apiserver-advertise-address',
        kubeadmOn((name) => `https://127.0.0.1:2379,https://${second[name]}`),
        second,
      ],
      [
        'another port',
        kubeadmOn(() => 'https://0.0.0.0:12379'),
        Object.fromEntries(NODES.map((name) => [name, `${getAddress(name)}:12379`])),
      ],
      [
        'k3s’ --node-ip',
        NODES.map((name) =>
          node(name, 'v1.34.1+k3s1', 'etcd', {
            'etcd.k3s.cattle.io/node-address': getAddress(name, '198.51.100'),
          }),
        ),
        second,
      ],
    ])('follow %s', async (_what, found, addresses) => {
      const { objects, err } = await run(new FakeKubernetes(...found, GUARD));
      expect(objects[2]).toMatchObject({ kind: 'EtcdGuard', spec: { members: { addresses } } });
      expect(err).toContain(`etcd-guard connects to its members at ${Object.values(addresses).join(', ')}`);
    });

    test('are left out when they are the nodes’ own addresses', async () => {
      const found = kubeadmOn((name) => `https://127.0.0.1:2379,https://${getAddress(name)}:2379`);
      const { objects } = await run(new FakeKubernetes(...found, GUARD));
      expect(objects[2]).toMatchObject({ kind: 'EtcdGuard' });
      expect(JSON.stringify(objects)).not.toContain('"addresses"');
    });
  });

  describe('its certificate directory', () => {
    const RKE2_ELSEWHERE = RKE2.replace('/var/lib/rancher/rke2', '/srv/kube');

    test.each<[string, readonly Found[]]>([
      ['the static pod of RKE2 says', staticPods(RKE2_ELSEWHERE, { 'etcd.k3s.io/initial': '{}' })],
      ['the arguments of k3s say', NODES.map((name) => k3s(name, startedWith('server', '--data-dir', '/srv/kube/')))],
      [
        'the variables of k3s say',
        NODES.map((name) => k3s(name, { 'k3s.io/node-env': '{"K3S_DATA_DIR":"/srv/kube"}' })),
      ],
    ])('is where %s', async (_what, found) => {
      const { objects } = await run(new FakeKubernetes(...found, GUARD));
      expect(objects[5]).toMatchObject({
        spec: { template: { spec: { volumes: [directory('/srv/kube/server/tls/etcd')] } } },
      });
    });

    test('is reported as an error when it differs between nodes', async () => {
      const found = NODES.map((name) => k3s(name, name === 'cp-2' ? startedWith('-d', '/srv/kube') : {}));
      expect(await run(new FakeKubernetes(...found, GUARD))).toMatchObject({
        exitCode: 4,
        err: expect.stringContaining(
          'are in /var/lib/rancher/k3s/server/tls/etcd on cp-1, cp-3; /srv/kube/server/tls/etcd on cp-2',
        ),
      });
    });
  });

  test('is reported with the reasons when etcd-guard could not reach it', async () => {
    const annotations = { 'kubeadm.kubernetes.io/etcd.advertise-client-urls': 'x' };
    const onLoopback = KUBEADM.replace(',https://192.0.2.1:2379', '');
    const found = [
      ...staticPods(onLoopback, annotations),
      ...NODES.map((name) => node(name, 'v1.34.1', name === 'cp-3' ? 'other' : 'control-plane')),
    ];
    const { objects, err } = await run(new FakeKubernetes(...found, GUARD), 'kube-system');
    expect(objects).toEqual([]);
    expect(err).toContain('on cp-1 it listens only on loopback');
    expect(err).toContain('kubectl label node cp-3 node-role.kubernetes.io/control-plane=\n');
    expect(err).not.toContain('label node cp-1');
  });
});
