import { describe, expect, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { propose } from '../../../src/discovery/init/init.ts';
import type { MembersSpec } from '../../../src/discovery/spec-fragment.ts';
import type { ConnectionTestResult, ConnectionTest } from '../../../src/discovery/connection-check.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { headlessService, memberPod } from '../operator-objects.ts';
import { PLAIN_FLAGS, buildPods } from '../pods.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import {
  claimingSpec,
  guardObject,
  namespaceObject,
  nodeObject,
  podObject,
  statefulSetObject,
} from '../../fakes/kubernetes-objects.ts';
import { CertificateAuthority } from '../../harness/network/certificates.ts';
import { captureOutput } from '../../cli/capture-output.ts';

const DEFAULT_OPTIONS = {
  command: 'init',
  cluster: { kind: 'cluster', kubeconfig: null, context: null },
  names: [],
  namespace: null,
  allNamespaces: false,
} as const;

type Options = Partial<Parameters<typeof propose>[0]>;

function reachedResult(voters: number): ConnectionTestResult {
  return { kind: 'reached', voters, message: 'tried' };
}

const INCONCLUSIVE: ConnectionTestResult = { kind: 'inconclusive', message: 'tried' };

async function run(
  kubernetes: FakeKubernetes,
  options: Options = {},
  trial: ConnectionTestResult | ((members: MembersSpec) => ConnectionTestResult) = INCONCLUSIVE,
) {
  const { streams, out, err } = captureOutput();
  const api = Object.assign(kubernetes, { namespace: null });
  const ask: ConnectionTest = async (_, members) => (typeof trial === 'function' ? trial(members) : trial);
  const exitCode = await propose({ ...DEFAULT_OPTIONS, ...options }, api, ask, streams);
  return { exitCode, out: out(), err: err() };
}

/** Runs init on a StatefulSet of one member whose data is on a claim. */
function runWithStatefulSet(metadata: object, spec: object, podSpec = {}) {
  const set = statefulSetObject('etcd', 1);
  const pod = podObject('etcd-0', {
    owner: 'etcd',
    spec: { ...claimingSpec('etcd-0'), ...podSpec },
  });
  return run(new FakeKubernetes(pod, { ...set, metadata: { ...set.metadata, ...metadata }, spec }));
}

const NO_VOLUME =
  'the data of etcd-0, etcd-1, etcd-2 is on no volume that outlives its pod, so each drain or deletion empties a member: save a snapshot, then move the data to a PersistentVolumeClaim';

const BUDGET = `apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: etcd-guard-etcd
  namespace: default
spec:
  selector:
    matchLabels:
      app: etcd
    matchExpressions:
      - key: job-name
        operator: DoesNotExist
  minAvailable: 51%
---
`;

const PROTECTION = `apiVersion: v1
kind: Namespace
metadata:
  name: default
  labels:
    etcd-guard.io/protect: enabled
---
${BUDGET}apiVersion: etcd-guard.io/v1alpha1
kind: EtcdGuard
metadata:
  name: etcd
  namespace: default
  annotations:
    helm.sh/resource-policy: keep
spec:
  selector:
    matchLabels:
      app: etcd
    matchExpressions:
      - key: job-name
        operator: DoesNotExist
  policy:
    handOff:
      - Evictions
      - Controllers
      - group:system:serviceaccounts
    unknown: AllowUntilSeen
`;

const withField = (deletionProtection: boolean | undefined, metadata = {}) => {
  const guard = guardObject({ spec: { policy: { deletionProtection } } });
  return [{ ...guard, metadata: { ...guard.metadata, ...metadata } }];
};
const appliedWith = (value: boolean) => ({
  annotations: { 'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify(withField(value)[0]) },
});
const writtenByAutoProtect = (deletionProtection: boolean) => ({
  labels: { 'etcd-guard.io/made-by': 'auto-protect' },
  annotations: { 'etcd-guard.io/discovered': JSON.stringify({ deletionProtection }) },
});

describe('etcd-guard init', () => {
  test('prints what protects a cluster, and says what it has found', async () => {
    const kubernetes = new FakeKubernetes(...buildPods(PLAIN_FLAGS), namespaceObject('default', {}));
    expect(await run(kubernetes)).toStrictEqual({
      exitCode: 0,
      out: PROTECTION,
      err: `default/etcd: etcd (etcd-0, etcd-1, etcd-2), plain HTTP\n  tried\n  ${NO_VOLUME}\n  gets a PodDisruptionBudget, which keeps its quorum in drains while etcd-guard does not answer\n`,
    });
  });

  test('prints the same manifests after they are applied, and while a member is missing', async () => {
    const [first, second] = buildPods(PLAIN_FLAGS).toReversed();
    const selector = { matchLabels: { app: 'etcd' } };
    const kubernetes = new FakeKubernetes(
      ...[first, second].flatMap((pod) => pod ?? []),
      guardObject({ spec: { selector } }),
      namespaceObject('default'),
    );
    expect(await run(kubernetes)).toMatchObject({ exitCode: 0, out: PROTECTION });
  });

  test('says that drains will wait for a single member without a volume', async () => {
    const { err } = await run(new FakeKubernetes(...buildPods(PLAIN_FLAGS, { names: ['etcd-0'] })));
    expect(err).toContain('so drains and rollouts will wait');
    expect((await runWithStatefulSet({}, {})).err).not.toContain('on no volume');
  });

  test('warns when one node runs a quorum, and says nothing without permission to list nodes', async () => {
    const pods = buildPods(`${PLAIN_FLAGS}nodeName: a`);
    const kubernetes = new FakeKubernetes(...pods, nodeObject('a'), nodeObject('b'));
    const line = '\n  etcd loses its quorum with node a, which runs 3 of its 3 voters: spread';
    const expected = { exitCode: 0, err: expect.stringContaining(line) };
    expect(await run(kubernetes)).toMatchObject({ ...expected, out: PROTECTION });
    kubernetes.put(guardObject({ name: 'other' }));
    expect(await run(kubernetes)).toMatchObject(expected);
    kubernetes.fault = ({ plural }) => (plural === 'nodes' ? new ApiError('forbidden', 'no') : null);
    expect((await run(kubernetes)).err).not.toContain('node');
  });

  test.each([
    ['auto', undefined],
    ['disabled', 'from disabled to enabled'],
    ['enabled', undefined],
  ])('warns only if it turns protection on, in a namespace that is %s', async (value, change) => {
    const namespace = namespaceObject('default', { 'etcd-guard.io/protect': value });
    const { exitCode, out, err } = await run(new FakeKubernetes(...buildPods(PLAIN_FLAGS), namespace));
    expect(/^namespace default\n {2}warning: .* (from \w+ to \w+)/m.exec(err)?.[1]).toBe(change);
    expect({ exitCode, out }).toEqual({ exitCode: 0, out: PROTECTION });
  });

  test.each([
    ['a user', {}, []],
    ['auto-protect', { 'etcd-guard.io/made-by': 'auto-protect' }, ['shutdown from Allow to Deny']],
  ])('names the policy fields that change in an EtcdGuard that %s made', async (_maker, labels, released) => {
    const handOff = ['Evictions', 'Controllers', 'group:system:serviceaccounts'];
    const guard = guardObject({ spec: { policy: { handOff, unknown: 'Deny', shutdown: 'Allow', maxRaftLag: 7 } } });
    const labelled = { ...guard, metadata: { ...guard.metadata, labels } };
    const { out, err } = await run(new FakeKubernetes(...buildPods(PLAIN_FLAGS), labelled));
    const changes = err.match(/(?<=changes policy\.).*/g)?.map((text) => text.replace(' of EtcdGuard etcd', ''));
    expect(changes).toEqual(['unknown from Deny to AllowUntilSeen', ...released]);
    // Auto-protect may be off, so the manifest itself has to make each change.
    expect(out.replace('    shutdown: Deny\n', '')).toBe(PROTECTION);
    expect(out.includes('shutdown: Deny')).toBe(released.length > 0);
  });

  describe('for PVCs', () => {
    const STAYS_OFF = /^ {2}deletion protection is off.*kubectl patch etcdguard etcd -n default .*:true/;
    const TURNS_ON = /changes policy\.deletionProtection of EtcdGuard etcd from false to true$/;

    test.each([
      ['no EtcdGuard', [], []],
      ['no field', withField(undefined), []],
      ['an applied true', withField(true, appliedWith(true)), []],
      ['a patched false', withField(false), [STAYS_OFF]],
      ['an applied false', withField(false, appliedWith(false)), [TURNS_ON]],
      ["auto-protect's false", withField(false, writtenByAutoProtect(false)), [TURNS_ON]],
      ["a user's false in auto-protect's EtcdGuard", withField(false, writtenByAutoProtect(true)), [STAYS_OFF]],
      ['no field under another name', withField(undefined, { name: 'other' }), []],
      ['false under another name', withField(false, { name: 'other' }), [/is off.*patch etcdguard other .*:true/]],
    ])('mentions deletion protection only if it is off until then: %s', async (_, guards, notes) => {
      const pod = podObject('etcd-0', { spec: claimingSpec('etcd-0') });
      const { out, err } = await run(new FakeKubernetes(pod, ...guards));
      const lines = err.split('\n').filter((line) => /deletion ?protection/i.test(line));
      expect(lines).toEqual(notes.map((note) => expect.stringMatching(note)));
      expect(out).not.toContain('deletionProtection: false');
    });

    test.each([
      ["auto-protect's false", withField(false, writtenByAutoProtect(false)), true],
      ["a user's false in auto-protect's EtcdGuard", withField(false, writtenByAutoProtect(true)), false],
      ["a user's false", withField(false), false],
      ["auto-protect's true", withField(true, writtenByAutoProtect(true)), false],
    ])('prints deletionProtection: true over %s only if it promises that change', async (_, guards, isPrinted) => {
      const { out } = await run(new FakeKubernetes(podObject('etcd-0', { spec: claimingSpec('etcd-0') }), ...guards));
      expect(/deletionProtection: \w+/.exec(out)?.[0]).toBe(isPrinted ? 'deletionProtection: true' : undefined);
    });
  });

  test.each([
    ['auth', 'http', true],
    ['tls', 'https', true],
    ['tls', 'http', false],
  ])("keeps a user's %s.secretName, with a Role, if etcd serves %s: %s", async (field, scheme, isKept) => {
    const flags = PLAIN_FLAGS.replace("'--listen-client-urls=http", `--auto-tls, '--listen-client-urls=${scheme}`);
    const guard = guardObject({ spec: { members: { [field]: { secretName: 'mine' } } } });
    const { out, err } = await run(new FakeKubernetes(...buildPods(flags), guard));
    expect(out.includes(`    ${field}:\n      secretName: mine\n  policy:`)).toBe(isKept);
    expect(/resourceNames:\s+- mine\n/.test(out)).toBe(isKept);
    expect(err.includes('Secret mine')).toBe(isKept);
  });

  describe('for an EtcdGuard with connection settings', () => {
    const WITH_TLS = `
volumes: [{name: pki, secret: {secretName: server}}]
containers:
  - name: etcd
    command: [etcd, '--listen-client-urls=https://0.0.0.0:2379', '--initial-cluster={peers}']
    args: [--cert-file=/pki/tls.crt, --key-file=/pki/tls.key, --trusted-ca-file=/pki/ca.crt]
    volumeMounts: [{name: pki, mountPath: /pki}]
`;
    const PASSWORD = { name: 'login', key: 'ETCD_ROOT_PASSWORD' };
    const PASSWORD_VARIABLE = `    env: [{name: ETCD_ROOT_PASSWORD, valueFrom: {secretKeyRef: ${JSON.stringify(PASSWORD)}}}]`;
    const ROOT_TLS = {
      ca: { secret: { name: 'server', key: 'ca.crt' } },
      cert: { secret: { name: 'root', key: 'tls.crt' } },
      keySecret: { name: 'root', key: 'tls.key' },
    };
    const SEEN = { quorumSeenTime: '2026-01-15T12:00:00Z' };
    const REJECTED: ConnectionTestResult = { kind: 'settings-rejected', message: 'tried' };

    /** Runs init without permission to read Secrets, and returns what it prints for the connection. */
    async function runInPod(podSpec: string, members: MembersSpec, status = {}, result = INCONCLUSIVE) {
      const kubernetes = new FakeKubernetes(...buildPods(podSpec), guardObject({ spec: { members }, status }));
      kubernetes.fault = ({ plural }) => (plural === 'secrets' ? new ApiError('forbidden', 'no') : null);
      const { out, err } = await run(kubernetes, {}, result);
      const objects = parseAllDocuments(out).map((document) => document.toJS());
      return {
        members: objects.find(({ kind }) => kind === 'EtcdGuard')?.spec.members,
        readableSecrets: objects.find(({ kind }) => kind === 'Role')?.rules[0].resourceNames,
        err,
      };
    }

    test.each([reachedResult(3), INCONCLUSIVE, REJECTED])(
      "keeps a certificate that has worked, and its Role, if it can't read Secrets: $kind",
      async (result) => {
        expect(await runInPod(WITH_TLS, { tls: ROOT_TLS }, SEEN, result)).toEqual({
          members: { tls: ROOT_TLS },
          readableSecrets: ['root', 'server'],
          err: expect.stringMatching(/keeps spec\.members.*`kubectl etcd-guard init etcd -n default \|/),
        });
      },
    );

    test("keeps a password that the pods take from a Secret whose keys it can't see", async () => {
      const members = { auth: { password: PASSWORD } };
      const podSpec = `${PLAIN_FLAGS}    envFrom: [{secretRef: {name: login}}]`;
      expect(await runInPod(podSpec, members, SEEN)).toMatchObject({ members, readableSecrets: ['login'] });
    });

    test("adds the pods' password to the settings that it keeps", async () => {
      const { members } = await runInPod(WITH_TLS + PASSWORD_VARIABLE, { tls: ROOT_TLS }, SEEN);
      expect(members).toEqual({ tls: ROOT_TLS, auth: { password: PASSWORD } });
    });

    test.each<[string, MembersSpec, object]>([
      ['have never worked', { tls: ROOT_TLS }, {}],
      ['lack the TLS that etcd now serves', { auth: { password: PASSWORD } }, SEEN],
    ])('replaces settings that %s', async (_, settings, status) => {
      const { members } = await runInPod(WITH_TLS, settings, status);
      expect(members.tls.keySecret).toEqual({ name: 'server', key: 'tls.key' });
    });

    test('replaces a password that the pods no longer use, which it can tell without the Secrets', async () => {
      const old = { auth: { password: { name: 'old', key: 'password' } } };
      expect((await runInPod(PLAIN_FLAGS + PASSWORD_VARIABLE, old, SEEN)).members.auth.password).toEqual(PASSWORD);
    });

    test('prints nothing for pods that have split into several clusters', async () => {
      const split: ConnectionTestResult = { kind: 'separate-clusters', message: 'tried' };
      expect((await runInPod(WITH_TLS, { tls: ROOT_TLS }, SEEN, split)).members).toBeUndefined();
    });
  });

  test('prints the port when it is not the default', async () => {
    const kubernetes = new FakeKubernetes(...buildPods(PLAIN_FLAGS.replace(':2379', ':4001')));
    expect((await run(kubernetes)).out).toContain('  members:\n    port: 4001\n');
  });

  test('keeps the namespace’s labels and annotations that kubectl has applied, with their current values', async () => {
    const applied = { labels: { team: 'a', gone: 'x' }, annotations: { contact: 'b' } };
    const kubernetes = new FakeKubernetes(...buildPods(PLAIN_FLAGS), {
      kind: 'Namespace',
      metadata: {
        name: 'default',
        labels: { team: 'c', other: 'd' },
        annotations: {
          contact: 'b',
          'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify({ metadata: applied }),
        },
      },
    });
    expect((await run(kubernetes)).out).toContain(`  name: default
  labels:
    team: c
    etcd-guard.io/protect: enabled
  annotations:
    contact: b
---`);
  });

  test('searches one namespace or all, and filters by name', async () => {
    const kubernetes = new FakeKubernetes(
      ...buildPods(PLAIN_FLAGS),
      ...buildPods(PLAIN_FLAGS, { namespace: 'shop', owner: 'StatefulSet/orders' }),
      ...buildPods(PLAIN_FLAGS, { namespace: 'shop', owner: 'StatefulSet/stock' }),
    );
    const listTitles = async (options: Options): Promise<readonly string[]> =>
      (await run(kubernetes, options)).err.match(/^\w+\/\w+/gm) ?? [];
    expect(await listTitles({})).toStrictEqual(['default/etcd']);
    expect(await listTitles({ namespace: 'shop' })).toStrictEqual(['shop/orders', 'shop/stock']);
    expect(await listTitles({ allNamespaces: true })).toHaveLength(3);
    expect(await listTitles({ allNamespaces: true, names: ['stock-1', 'etcd'] })).toStrictEqual([
      'default/etcd',
      'shop/stock',
    ]);
  });

  test('takes a name for that of a cluster, if a pod of another cluster has it too', async () => {
    const other = buildPods(PLAIN_FLAGS, { owner: 'StatefulSet/etcd-2', labels: { app: 'other' } });
    const { err } = await run(new FakeKubernetes(...buildPods(PLAIN_FLAGS), ...other), { names: ['etcd-2'] });
    expect(err.match(/^default\/[^:]+/gm)).toStrictEqual(['default/etcd-2']);
  });

  test.each<[string, FakeKubernetes, Options, string]>([
    [
      'there is no etcd',
      new FakeKubernetes(...buildPods('containers: [{name: web, image: registry.example/web}]')),
      {},
      'etcd-guard: no etcd to protect in namespace default (-A for all)\n',
    ],
    [
      'none has that name',
      new FakeKubernetes(...buildPods(PLAIN_FLAGS)),
      { names: ['db', 'kv'], allNamespaces: true },
      'etcd-guard: no etcd called db or kv to protect in any namespace\n',
    ],
    [
      'its members are static pods',
      new FakeKubernetes(
        ...buildPods(PLAIN_FLAGS, {
          owner: 'Node/a',
          names: ['etcd-a', 'etcd-b'],
          annotations: { 'kubernetes.io/config.mirror': 'x' },
        }),
      ),
      {},
      `default/etcd-a: etcd (etcd-a, etcd-b), plain HTTP
  static pods, which the kubelet runs from files on their nodes: deleting one stops nothing, so there is nothing to deny
etcd-guard: no etcd to protect in namespace default (-A for all)
`,
    ],
    [
      'no label distinguishes its pods from others',
      new FakeKubernetes(
        ...buildPods(PLAIN_FLAGS),
        ...buildPods('containers: [{name: web}]', { owner: 'StatefulSet/web' }),
      ),
      {},
      `default/etcd: etcd (etcd-0, etcd-1, etcd-2), plain HTTP
  other pods of the namespace have the same labels: give its pods a label of their own, so that an EtcdGuard can select them. Add it to the running pods first, and then to the pod template
etcd-guard: no etcd to protect in namespace default (-A for all)
`,
    ],
  ])('exits with 4 when %s', async (_title, kubernetes, options, err) => {
    expect(await run(kubernetes, options)).toStrictEqual({ exitCode: 4, out: '', err });
  });

  describe('when the pod spec shows too little', () => {
    const ALONE = `{containers: [{name: c, command: [etcd, '--listen-client-urls=http://[::]:2379']}]}`;
    const HIDDEN = '{containers: [{name: c, command: [etcd, --config-file=/node/etcd.conf]}]}';
    const LOCAL = ALONE.replace('http://[::]', 'unix:///run/etcd.sock,http://127.0.0.1');

    test.each<[string, string, ConnectionTestResult, string]>([
      ['each pod may be a separate etcd', ALONE, INCONCLUSIVE, 'each of its pods runs a separate etcd cluster'],
      ['each pod is a separate etcd', ALONE, reachedResult(1), 'each of its pods runs a separate etcd cluster'],
      [
        'its members report several clusters',
        PLAIN_FLAGS,
        { kind: 'separate-clusters', message: 'its pods belong to several etcd clusters' },
        "its pods belong to several etcd clusters: they don't form one cluster",
      ],
      ['its config file is hidden', HIDDEN, INCONCLUSIVE, '/node/etcd.conf has its settings, and'],
      ['it listens only on loopback', LOCAL, reachedResult(3), 'it listens only on loopback or a Unix socket'],
      [
        'it rejects the connection settings',
        PLAIN_FLAGS,
        { kind: 'settings-rejected', message: 'etcd-0 does not tell' },
        "etcd-0 does not tell. Its pods don't show which connection settings it needs",
      ],
    ])('prints nothing if %s', async (_title, spec, trial, why) => {
      const { out, err } = await run(new FakeKubernetes(...buildPods(spec)), {}, trial);
      expect(out).toBe('');
      expect(err).toContain(why);
    });

    const WANTS_USER: ConnectionTestResult = {
      kind: 'settings-rejected',
      causes: [{ kind: 'UserUnknown', method: 'Status', user: null }],
      message: 'it wants a user',
    };

    test('prints the manifests with a warning if only the password is unknown', async () => {
      const { out, err } = await run(new FakeKubernetes(...buildPods(PLAIN_FLAGS)), {}, WANTS_USER);
      expect(out).toContain('unknown: AllowUntilSeen');
      expect(err).toMatch(/warning: .*#add-a-password/);
    });

    test('prints nothing for separate clusters that want a user', async () => {
      expect((await run(new FakeKubernetes(...buildPods(ALONE)), {}, WANTS_USER)).out).toBe('');
    });

    test.each([
      [{ secretName: 'login' }, /secretName: login/],
      [{ password: { name: 'login', key: 'password' } }, /^$/],
    ])("does not drop an existing EtcdGuard's password %j, which the pods don't show", async (auth, manifests) => {
      const guard = guardObject({ spec: { members: { auth } } });
      const { out, err } = await run(new FakeKubernetes(...buildPods(PLAIN_FLAGS), guard), {}, WANTS_USER);
      expect(out).toMatch(manifests);
      expect(err).not.toContain('without a password');
    });

    test.each([reachedResult(3), WANTS_USER])(
      'falls back to the certificates that the pods mount, if their test says "$message"',
      async (result) => {
        const ca = await CertificateAuthority.create();
        const client = await ca.issue({ commonName: 'client' });
        const files = { 'ca.crt': ca.cert, 'tls.crt': client.cert, 'tls.key': client.key };
        const data = Object.entries(files).map(([key, text]) => [key, btoa(text)]);
        const spec = `
volumes: [{name: pki, secret: {secretName: pki}}]
containers:
  - name: c
    command: [/opt/launcher]
    env: [{name: ETCD_LISTEN_CLIENT_URLS, value: 'https://0.0.0.0:2379'}]
    volumeMounts: [{name: pki, mountPath: /pki}]
`;
        const kubernetes = new FakeKubernetes(...buildPods(spec), {
          kind: 'Secret',
          metadata: { name: 'pki', namespace: 'default' },
          data: Object.fromEntries(data),
        });
        const { out } = await run(kubernetes, {}, ({ tls }) =>
          tls?.keySecret ? result : { kind: 'settings-rejected', message: 'it refuses our side' },
        );
        expect(out).toContain('keySecret:\n        name: pki\n        key: tls.key\n');
      },
    );

    test('still reports an existing EtcdGuard', async () => {
      const kubernetes = new FakeKubernetes(...buildPods(ALONE), guardObject());
      expect((await run(kubernetes)).err).toContain('EtcdGuard etcd already selects its pods');
    });

    test.each([ALONE, HIDDEN])('relies on what the members report: %s', async (spec) => {
      const { out } = await run(new FakeKubernetes(...buildPods(spec)), {}, reachedResult(3));
      expect(out).toContain('kind: EtcdGuard');
      expect(out).not.toContain('quorum: Warn');
    });
  });

  test.each([
    ['one member', ['etcd-0'], null, 'one member, and stops without it'],
    ['two members', ['etcd-0', 'etcd-1'], null, 'two members, and stops without either'],
    ['but not for the first of three replicas', ['etcd-0'], 3, null],
  ])('prints quorum: Warn for a small etcd: %s', async (_title, names, replicas, warning) => {
    const kubernetes = new FakeKubernetes(...buildPods(PLAIN_FLAGS, { names }));
    if (replicas !== null) {
      const metadata = { name: 'etcd', namespace: 'default' };
      kubernetes.put({ kind: 'StatefulSet', metadata, spec: { replicas } });
    }
    const { out, err } = await run(kubernetes);
    expect(out.includes('    quorum: Warn\n    unknown: AllowUntilSeen\n')).toBe(warning !== null);
    expect(err).toContain(warning ?? 'tried');
  });

  test('never protects kube-system, and says how to remove its label', async () => {
    const kubernetes = new FakeKubernetes(
      ...buildPods(PLAIN_FLAGS, { namespace: 'kube-system' }),
      namespaceObject('kube-system'),
    );
    const { exitCode, out, err } = await run(kubernetes, { allNamespaces: true });
    expect({ exitCode, out }).toStrictEqual({ exitCode: 4, out: '' });
    expect(err).toContain('kubectl label namespace kube-system etcd-guard.io/protect-\n');
  });

  test.each([
    [
      'is in the namespace of etcd-guard',
      new FakeKubernetes(...buildPods(PLAIN_FLAGS, { namespace: 'etcd-guard' })),
      'never asked about the pods of its own namespace',
    ],
    [
      'has the name of an EtcdGuard that selects other pods',
      new FakeKubernetes(
        ...buildPods(PLAIN_FLAGS),
        guardObject({ spec: { selector: { matchLabels: { app: 'events' } } } }),
      ),
      'EtcdGuard etcd selects other pods',
    ],
  ])('prints nothing for an etcd that %s', async (_title, kubernetes, why) => {
    const err = expect.stringContaining(why);
    expect(await run(kubernetes, { allNamespaces: true })).toEqual({ exitCode: 4, out: '', err });
  });

  describe("for an operator's pods", () => {
    const SERVICE_SELECTOR = `  name: kv
  namespace: default
  annotations:
    helm.sh/resource-policy: keep
spec:
  selector:
    matchLabels:
      store: kv
    matchExpressions:`;

    test.each([[['kv-a']], [['kv-a', 'kv-b', 'kv-c']]])(
      'takes the name and the selector of their Service, and prints shutdown: Allow: %j',
      async (names) => {
        const kubernetes = new FakeKubernetes(headlessService(), ...names.map((name) => memberPod(name)));
        const { out, err } = await run(kubernetes, { names: ['kv'] });
        expect(out.split('kind: EtcdGuard\nmetadata:\n').slice(1)).toEqual([expect.stringContaining(SERVICE_SELECTOR)]);
        expect(out).toContain('    shutdown: Allow\n');
        expect(err).toContain(`default/kv: etcd (${names.join(', ')})`);
      },
    );

    test('counts the members that etcd lists, not those in --initial-cluster', async () => {
      const spec = { containers: [{ name: 'etcd', args: ['--initial-cluster=a=x,b=y,c=z'] }] };
      const kubernetes = new FakeKubernetes(headlessService(), memberPod('kv-a', { spec }));
      expect((await run(kubernetes, {}, reachedResult(1))).out).toContain('quorum: Warn');
    });

    test('says that the selector is a guess if Services may not be read', async () => {
      const kubernetes = new FakeKubernetes(headlessService(), memberPod('kv-a'));
      kubernetes.fault = ({ plural }) => (plural === 'services' ? new ApiError('forbidden', 'no') : null);
      const { out, err } = await run(kubernetes);
      expect(out).toContain('    shutdown: Allow\n');
      expect(err).toContain("no permission to read services, so the selector for an operator's pods");
    });
  });

  describe('for a StatefulSet that a tool manages', () => {
    const HELM = { annotations: { 'meta.helm.sh/release-name': 'kv' } };
    const TEMPLATES = { volumeClaimTemplates: [{ metadata: { name: 'data' } }] };
    const owner = { apiVersion: 'example.com/v1', kind: 'Kv', name: 'kv', controller: true };

    test.each([
      ['Helm', HELM],
      ['Argo CD', { annotations: { 'argocd.argoproj.io/tracking-id': 'kv' } }],
      ['Flux', { labels: { 'kustomize.toolkit.fluxcd.io/name': 'kv' } }],
      ['pulumi', { labels: { 'app.kubernetes.io/managed-by': 'pulumi' } }],
      ['Kv kv', { ownerReferences: [owner] }],
    ])('lets %s uninstall it when the data outlives the StatefulSet', async (tool, metadata) => {
      const { out, err } = await runWithStatefulSet(metadata, TEMPLATES);
      expect(out).toContain('    shutdown: Allow\n');
      expect(err).toContain(`${tool} manages its StatefulSet, and its data outlives the StatefulSet`);
    });

    const withRetention = (when: string) => ({
      ...TEMPLATES,
      persistentVolumeClaimRetentionPolicy: { [when]: 'Delete' },
    });

    test.each([
      ['is on an emptyDir', TEMPLATES, { volumes: [{ name: 'data', emptyDir: {} }] }],
      ['is on a PVC of the chart', {}, {}],
      ['is deleted with it', withRetention('whenDeleted'), {}],
      ['is deleted by a scale-down', withRetention('whenScaled'), {}],
    ])(
      'prints no shutdown: Allow, and says what to do before uninstalling, when the data %s',
      async (_, spec, podSpec) => {
        const { out, err } = await runWithStatefulSet(HELM, spec, podSpec);
        expect(out).toContain('kind: EtcdGuard');
        expect(out).not.toContain('shutdown');
        expect(err).toContain('Before you uninstall, run: kubectl patch etcdguard etcd -n default');
      },
    );

    test('prints no shutdown: Allow when no tool manages it', async () => {
      const { out, err } = await runWithStatefulSet({}, TEMPLATES);
      expect(out).toContain('kind: EtcdGuard');
      expect(out + err).not.toMatch(/shutdown|uninstall/);
    });
  });

  test('prints no second EtcdGuard for the same pods', async () => {
    const kubernetes = new FakeKubernetes(...buildPods(PLAIN_FLAGS), guardObject({ name: 'mine' }));
    const { exitCode, out, err } = await run(kubernetes);
    expect({ exitCode, err }).toStrictEqual({
      exitCode: 0,
      err: `default/etcd: etcd (etcd-0, etcd-1, etcd-2), plain HTTP\n  EtcdGuard mine already selects its pods\n  ${NO_VOLUME}\n`,
    });
    expect(out).toContain('kind: Namespace');
    expect(out).not.toContain('kind: EtcdGuard');
  });

  test('needs only the permission to list pods', async () => {
    const kubernetes = new FakeKubernetes(...buildPods(PLAIN_FLAGS));
    kubernetes.fault = ({ plural }) => (plural === 'pods' ? null : new ApiError('forbidden', `no ${plural}`));
    const out = PROTECTION.replace(BUDGET, '');
    const err = expect.stringContaining(
      'no permission to read poddisruptionbudgets, so no PodDisruptionBudget is printed',
    );
    expect(await run(kubernetes)).toMatchObject({ exitCode: 0, out, err });
    kubernetes.fault = () => new ApiError('forbidden', 'no pods');
    await expect(run(kubernetes)).rejects.toThrow('no pods');
  });
});

test.each<[string, ConnectionTestResult, number, boolean]>([
  ['etcd lists more voters than it has pods', reachedResult(3), 1, true],
  ['the pods are no quorum', { kind: 'inconclusive', message: '', hasVotersWithoutPod: true }, 1, true],
  ['only --initial-cluster tells of more members', INCONCLUSIVE, 3, true],
  ['those members have been removed since', reachedResult(1), 3, false],
])('warns of members elsewhere, or not, if %s', async (_, result, founders, warns) => {
  const peers = Array.from({ length: founders }, (_one, index) => `etcd-${index}=http://etcd-${index}:2380`).join();
  const command = ['etcd', '--listen-client-urls=http://0.0.0.0:2379', `--initial-cluster=${peers}`];
  const containers = [{ name: 'etcd', command }];
  const { err, exitCode } = await run(new FakeKubernetes(podObject('etcd-0', { spec: { containers } })), {}, result);
  expect([exitCode, /warning: .*may run elsewhere/.test(err)]).toEqual([0, warns]);
});
