import { array, assert, constantFrom, oneof, property, string } from 'fast-check';
import { describe, expect, test } from 'vitest';
import { COMMANDS, parseConfig, type Config } from '../../src/cli/options.ts';

const CLUSTER = { kind: 'cluster', kubeconfig: null, context: null };
const DEFAULTS = { guards: CLUSTER, namespace: null, via: 'auto' };
const ONE_POD = expect.stringContaining('etcd-guard status');
const KNOWN = 'the commands are init, serve, status, check, wait, handoff, replace, restore, explain, completion';

/** The required arguments of each command. */
const LEAST = {
  init: 'init',
  serve: 'serve',
  status: 'status',
  check: 'check etcd-0',
  wait: 'wait etcd-0 --for=healthy',
  handoff: 'handoff',
  replace: 'replace etcd-1',
  restore: 'restore etcd',
  explain: 'explain',
  completion: 'completion bash',
};

/** All options of all commands, and a command line to put each behind. */
const OPTIONS = Object.entries(LEAST).flatMap(([name, least]) =>
  (COMMANDS.get(name)?.options ?? []).map((option) => ({
    line: `${name} --${option.name}`,
    least: (name === 'check' && option.name === 'all-namespaces' ? 'check node/a' : least).split(' '),
    option,
  })),
);

function read(line: string): Config {
  return parseConfig(line.split(' ').filter((word) => word !== ''));
}

function listProblems(args: readonly string[]): readonly string[] {
  const config = parseConfig(args);
  return config.command === 'invalid' ? config.problems : [];
}

describe('a command with its defaults', () => {
  test.each<[string, object]>([
    [LEAST.init, { command: 'init', cluster: CLUSTER, names: [], namespace: null, allNamespaces: false }],
    [
      LEAST.serve,
      {
        command: 'serve',
        guards: CLUSTER,
        listen: { host: '0.0.0.0', port: 8443 },
        metricsListen: { host: '0.0.0.0', port: 8080 },
        tls: null,
        clients: null,
        metricsTls: null,
        metricsTokenFile: null,
        mode: 'enforce',
        certificate: {
          secret: 'etcd-guard-tls',
          service: 'etcd-guard',
          configuration: 'etcd-guard',
          namespace: null,
        },
        controlPlane: null,
        logLevel: 'info',
        logFormat: null,
        shutdownDelayMs: 5_000,
        roleLabels: false,
        autoProtect: null,
        readsAllSecrets: false,
        statusPage: true,
        optionalFeatures: [],
      },
    ],
    [
      LEAST.status,
      {
        command: 'status',
        ...DEFAULTS,
        name: null,
        allNamespaces: false,
        output: 'table',
        watch: false,
      },
    ],
    [LEAST.check, { command: 'check', ...DEFAULTS, pod: 'etcd-0', eviction: false, output: 'text' }],
    [LEAST.wait, { command: 'wait', ...DEFAULTS, pod: 'etcd-0', condition: 'healthy', timeoutMs: 30_000 }],
    [
      LEAST.handoff,
      {
        command: 'handoff',
        kubectl: 'kubectl',
        guards: CLUSTER,
        pod: null,
        guard: null,
        to: null,
        namespace: null,
        yes: false,
        dryRun: false,
        timeoutMs: 10_000,
      },
    ],
    [LEAST.explain, { command: 'explain', reason: null }],
    [LEAST.completion, { command: 'completion', shell: 'bash' }],
    ['', { command: 'help', topic: null }],
    ['--version', { command: 'version' }],
    ['version', { command: 'version' }],
    ['__complete', { command: '__complete', words: [] }],
    ['__complete status --via=', { command: '__complete', words: ['status', '--via='] }],
  ])('etcd-guard %s', (line, expected) => {
    expect(read(line)).toStrictEqual(expected);
  });
});

describe('an option', () => {
  test.each<[string, object]>([
    ['serve --guards=a --guards b', { guards: { kind: 'files', files: ['a', 'b'] } }],
    ['serve --kubeconfig=k', { guards: { ...CLUSTER, kubeconfig: 'k' } }],
    ['--token secret -s https://a init', { cluster: { overrides: { server: 'https://a', token: 'secret' } } }],
    ['handoff --token secret -s https://a', { kubectl: 'kubectl --server=https://a --token=TOKEN' }],
    ['restore etcd --user ann --password-file p', { user: 'ann', kubectlFlags: [] }],
    ['status --as ann --as-uid 7', { guards: { impersonation: { user: 'ann', uid: '7' } } }],
    ['--request-timeout=1m -v6 init', { cluster: { requestTimeoutMs: 60_000, logsRequests: true } }],
    ['status --request-timeout 5 --cache-dir /c', { guards: { requestTimeoutMs: 5_000 } }],
    ['status -lteam=a', { selector: 'team=a' }],
    [
      'restore etcd --v=9 --request-timeout 5 --cache-dir /c',
      { logsRequests: true, kubectlFlags: ['--request-timeout=5', '--cache-dir=/c'] },
    ],
    ['--as ann status --as-group=a --as-group b', { guards: { impersonation: { user: 'ann', groups: ['a', 'b'] } } }],
    ['handoff --context a;b', { kubectl: "kubectl --context='a;b'" }],
    ['restore etcd --as ann --as-group a', { kubectlFlags: ['--as=ann', '--as-group=a'] }],
    ['serve --listen=:8443', { listen: { host: null, port: 8443 } }],
    ['serve --listen=127.0.0.1:0', { listen: { host: '127.0.0.1', port: 0 } }],
    ['serve --metrics-listen=[::1]:80', { metricsListen: { host: '::1', port: 80 } }],
    ['serve --tls-cert=c --tls-key=k', { tls: { certFile: 'c', keyFile: 'k' }, metricsTls: null }],
    ['serve --metrics-tls-cert=c --metrics-tls-key=k', { tls: null, metricsTls: { certFile: 'c', keyFile: 'k' } }],
    ['serve --metrics-token-file=t', { metricsTokenFile: 't' }],
    ['serve --client-ca=c', { clients: { caFile: 'c', names: [] } }],
    ['serve --client-ca=c --client-name=a --client-name=b', { clients: { caFile: 'c', names: ['a', 'b'] } }],
    [
      'serve --certificate-secret=a --service=b --webhook-configuration=c -n d',
      { certificate: { secret: 'a', service: 'b', configuration: 'c', namespace: 'd' } },
    ],
    ['serve --log-level=debug --log-format=json', { logLevel: 'debug', logFormat: 'json' }],
    [
      'serve --control-plane-ca=a --control-plane-cert=c --control-plane-key=k',
      { controlPlane: { caFile: 'a', certFile: 'c', keyFile: 'k' } },
    ],
    ['serve --auto-protect', { autoProtect: { limit: 100 }, readsAllSecrets: false }],
    ['serve --auto-protect --auto-protect-limit=7', { autoProtect: { limit: 7 } }],
    ['serve --auto-protect-secrets', { autoProtect: null, readsAllSecrets: true }],
    ['serve --role-labels', { roleLabels: true, optionalFeatures: [] }],
    ['serve --injection --exclusive-locks', { optionalFeatures: ['exclusive-locks', 'injection'] }],
    ['serve --injection', { optionalFeatures: ['injection'] }],
    ['serve --status-page=off', { statusPage: false }],
    ['serve --status-page=on', { statusPage: true }],
    ['serve --log-level=warn --log-level=error', { logLevel: 'error' }],
    ['status etcd --namespace shop', { name: 'etcd', namespace: 'shop', allNamespaces: false }],
    ['status --kubeconfig=k --context=c', { guards: { ...CLUSTER, kubeconfig: 'k', context: 'c' } }],
    ['status -Aw -o json', { allNamespaces: true, watch: true, output: 'json' }],
    ['status -nshop -oyaml', { namespace: 'shop', output: 'yaml' }],
    ['status -n=shop -o=name', { namespace: 'shop', output: 'name' }],
    ['status --all-namespaces --watch', { allNamespaces: true, watch: true }],
    ['status --via=webhook', { via: 'webhook' }],
    ['status -- --watch', { name: '--watch', watch: false }],
    ['status --context=--watch', { guards: { ...CLUSTER, context: '--watch' }, watch: false }],
    ['status --context -x', { guards: { ...CLUSTER, context: '-x' } }],
    ['check --eviction etcd-0 -o yaml', { pod: 'etcd-0', eviction: true, output: 'yaml' }],
    ['check etcd-0 --via=direct -n shop', { via: 'direct', namespace: 'shop' }],
    ['check node/a no/b nodes/a', { command: 'check-nodes', nodes: ['a', 'b'], namespace: null }],
    ['check etcd-0 --guards=a', { guards: { kind: 'files', files: ['a'] } }],
    ['wait etcd-0 --for deletable --via=direct', { condition: 'deletable', via: 'direct' }],
    ['wait etcd-0 --for=healthy -n shop --timeout=5m', { namespace: 'shop', timeoutMs: 300_000 }],
    [
      'handoff etcd-0 --to=etcd-1 --guard=etcd -n shop',
      { pod: 'etcd-0', to: 'etcd-1', guard: 'etcd', namespace: 'shop' },
    ],
    ['handoff -y --dry-run --timeout=30s', { yes: true, dryRun: true, timeoutMs: 30_000 }],
    ['explain Spared', { reason: 'Spared' }],
    ['completion fish', { shell: 'fish' }],
    ['init a b -n shop', { names: ['a', 'b'], namespace: 'shop', allNamespaces: false }],
    ['init service db', { names: ['service', 'db'] }],
    ['init -A --kubeconfig=k', { cluster: { ...CLUSTER, kubeconfig: 'k' }, allNamespaces: true }],
  ])('is read: %s', (line, expected) => {
    expect(read(line)).toMatchObject(expected);
  });

  test.each<[string, number]>([
    ['0', 0],
    ['0s', 0],
    ['0m', 0],
    ['5s', 5_000],
    ['1m30s', 90_000],
    ['1h', 3_600_000],
    ['596h', 2_145_600_000],
  ])('accepts the duration %s', (value, ms) => {
    expect(read(`serve --shutdown-delay=${value}`)).toMatchObject({ shutdownDelayMs: ms });
    expect(read(`wait etcd-0 --for=healthy --timeout=${value}`)).toMatchObject({ timeoutMs: ms });
  });
});

describe("kubectl's spelling", () => {
  const pods = ['pod/a', 'pods/a', 'po/a', 'Pod/a', 'pods.v1./a', 'pod a', 'po a', 'pod pod/a'];
  const guards = ['eg/a', 'eg a', 'EtcdGuard a', 'etcdguards/a', 'etcdguard.etcd-guard.io/a'];

  test.each([
    ...['check', 'wait --for=healthy', 'handoff'].flatMap((command) =>
      pods.map((pod) => [`${command} ${pod}`, `${command} a`]),
    ),
    ...guards.map((guard) => [`status ${guard}`, 'status a']),
    ['check node a b', 'check node/a node/b'],
    ['check Node/a -A -n shop', 'check node/a'],
    ['check pod -n shop node', 'check node -n shop'],
    ['handoff --to pod/a --guard eg/b', 'handoff --to a --guard b'],
    ['init sts/a pod/b etcdcluster.etcd.aenix.io/c', 'init a b c'],
    ['-n shop status', 'status -n shop'],
    ['-n check status', 'status -n check'],
    ['--context=x -nshop check a', 'check a --context x -n shop'],
    ['-Aw -o json status', 'status -A -w -o json'],
    ['-n a status -n b', 'status -n b'],
    ['-n shop status -A', 'status -A'],
    ['-n shop init -A', 'init -A'],
    ['--context x explain Spared -n shop', 'explain Spared'],
    ['--context x version', 'version'],
    ['--context x --help', 'help'],
    ['-h wait', 'help wait'],
    ['status -o wide', 'status'],
    ['status -o JSON', 'status -o json'],
    ['status --watch=true -A=1', 'status -wA'],
    ['status -w -Aw=false', 'status -A'],
    ['handoff --yes=false', 'handoff'],
    ['serve --auto-protect=false', 'serve'],
    ['handoff --dry-run=server', 'handoff --dry-run'],
    ['handoff --dry-run=client', 'handoff --dry-run'],
    ['handoff --dry-run=none', 'handoff'],
    ['wait a --for=condition=Healthy', 'wait a --for=healthy'],
  ])('%s means %s', (line, plain) => {
    expect(listProblems(line.split(' '))).toEqual([]);
    expect(read(line)).toStrictEqual(read(plain));
  });

  test.each(['pod', 'node', 'pvc'])('still lets a pod be called %s', (pod) => {
    expect(read(`check ${pod}`)).toMatchObject({ command: 'check', pod });
  });
});

describe('help', () => {
  test.each<[string, string | null]>([
    ['--help', null],
    ['-h', null],
    ['help', null],
    ['help --help', null],
    ['help -h', null],
    ['help wait', 'wait'],
    ['check --help', 'check'],
    ['serve --frobnicate word --listen=nowhere -h', 'serve'],
    ['serve --guards --help', 'serve'],
    ['status -n -h', 'status'],
    ['status -Ah', 'status'],
    ['wait --help=please', 'wait'],
  ])('etcd-guard %s', (line, topic) => {
    expect(read(line)).toStrictEqual({ command: 'help', topic });
  });

  test('is not triggered by --help after --', () => {
    expect(read('status -- --help')).toMatchObject({ command: 'status', name: '--help' });
  });
});

describe('an invalid command line', () => {
  test('has all of its problems reported at once', () => {
    const wrong = 'handoff a_b c --to=node/n1 --frob --yes=2 --timeout=31s --guards=g --context=c -n N_';
    expect(read(wrong)).toStrictEqual({
      command: 'invalid',
      topic: 'handoff',
      problems: [
        "unknown option '--frob'",
        "--yes must be true or false (found '2')",
        "unexpected argument 'c'",
        "'a_b' is not the name of a pod: use only lower-case letters, digits, - and .",
        "expected a pod, not a node ('n1')",
        expect.stringMatching(/^--timeout .*\b30s\b/),
        "--guards and --context can't be used together",
        "'N_' is not the name of a namespace",
      ],
    });
  });

  test.each<[string, ...string[]]>([
    ['serve word', "unexpected argument 'word'"],
    ['status a b c', "unexpected argument 'b'"],
    ['check', 'the name of a pod is missing'],
    ['check etcd-0 --namespace=', '--namespace needs a value'],
    ['check etcd-0 -n=', '-n needs a value'],
    ['check etcd-0 -n', '-n needs a value'],
    ['check etcd-0 -n --', '-n needs a value'],
    ['check -n -- etcd-0', '-n needs a value'],
    ['status --context -- --help', '--context needs a value'],
    ['status --namespace=--', "'--' is not the name of a namespace"],
    ['status -n -A', '-n needs a value'],
    ['status --context -Aw', '--context needs a value'],
    ['serve --metrics-token-file -nfoo', '--metrics-token-file needs a value'],
    ['status -n --via=phone', '-n needs a value', "--via must be one of auto, direct, webhook (found 'phone')"],
    [
      'status -n -o -o=xml',
      '-n needs a value',
      '-o needs a value: table, json, yaml, name',
      "--output must be one of table, json, yaml, name (found 'xml')",
    ],
    ['serve --tls-cert --tls-key k', '--tls-cert needs a value'],
    ['serve --client-name n --client-ca', '--client-ca needs a value'],
    ['wait --for --timeout=5m etcd-0', '--for needs a value: deletable, healthy'],
    [
      'wait --for --timeout',
      '--for needs a value: deletable, healthy',
      '--timeout needs a value',
      'the name of a pod is missing',
    ],
    [
      'wait etcd-0 --for=gone --timeout=soon',
      "--for must be one of deletable, healthy (found 'gone')",
      "--timeout must be a duration such as 5s (found 'soon')",
    ],
    ['status -w=', "-w must be true or false (found '')"],
    ['status -x=true', "unknown option '-x'"],
    ['status -wx=yes', "unknown option '-x'"],
    ['status -=x', "unknown option '-='"],
    ['check etcd-0 -w=n word', "unknown option '-w'", "unexpected argument 'word'", ONE_POD],
    ['check -w=n etcd-0', "unknown option '-w'"],
    ['serve --guards=', '--guards needs a value'],
    ['serve --role-labels=yes', "--role-labels must be true or false (found 'yes')"],
    ['status --no-watch', "unknown option '--no-watch'"],
    ['status -x', "unknown option '-x'"],
    ['serve --tls-cert=c', '--tls-cert and --tls-key must be used together'],
    ['serve --metrics-tls-key=k', '--metrics-tls-cert and --metrics-tls-key must be used together'],
    [
      'serve --control-plane-ca=a',
      '--control-plane-ca, --control-plane-cert, --control-plane-key must be used together',
    ],
    ['serve --client-name=n', '--client-name needs --client-ca'],
    ['serve --guards=g --kubeconfig=k', "--guards and --kubeconfig can't be used together"],
    ['serve --guards=g --auto-protect', "--guards and --auto-protect can't be used together"],
    ['serve --auto-protect-limit=0', "--auto-protect-limit must be a number above 0 (found '0')"],
    ['serve --guards=g --role-labels', "--guards and --role-labels can't be used together"],
    ['serve --guards=g --exclusive-locks', "--guards and --exclusive-locks can't be used together"],
    ['serve --guards=g --injection', "--guards and --injection can't be used together"],
    ['serve --context=c', "unknown option '--context'"],
    ['serve --listen=8443', "--listen must be HOST:PORT (found '8443')"],
    ['serve --metrics-listen=a:65536', "--metrics-listen must be HOST:PORT (found 'a:65536')"],
    ['serve --service=a/b', "--service must be the name of an object (found 'a/b')"],
    [
      'serve --certificate-secret=A -n -',
      "--certificate-secret must be the name of an object (found 'A')",
      "--namespace must be the name of an object (found '-')",
    ],
    ['serve --shutdown-delay=-5s', "--shutdown-delay must be a duration such as 5s (found '-5s')"],
    ['serve --shutdown-delay 5', "--shutdown-delay must be a duration such as 5s (found '5')"],
    ['serve --shutdown-delay=597h', "--shutdown-delay can be at most 596h (found '597h')"],
    ['init --guards=g', "unknown option '--guards'"],
    ['status -n ..', "'..' is not the name of a namespace"],
    ['status --guards=g --via=auto', "--guards and --via can't be used together"],
    ['check etcd-0 --guards=g --via=auto', "--guards and --via can't be used together"],
    ['check etcd-0 -n Shop', "'Shop' is not the name of a namespace"],
    ['check etcd-0 etcd-1', "unexpected argument 'etcd-1'", ONE_POD],
    ['wait pod/a pod/b --for=deletable', "unexpected argument 'b'", ONE_POD],
    ['check node/a etcd-0', "'etcd-0' is not a node: write node/etcd-0, or check the pod in a separate command"],
    ['check node/A', "'A' is not the name of a node: use only lower-case letters, digits, - and ."],
    ['check node/a --guards=g', 'checking nodes needs a Kubernetes cluster: leave out --guards, or name a pod'],
    ['check shop/etcd-0', "'shop/etcd-0' is not the name of a pod: if shop is its namespace, write etcd-0 -n shop"],
    ['check shop/etcd/0', "'shop/etcd/0' is not the name of a pod: use only lower-case letters, digits, - and ."],
    ['status shop/etcd', "'shop/etcd' is not the name of an EtcdGuard: if shop is its namespace, write etcd -n shop"],
    ['handoff --guard /etcd', "'/etcd' is not the name of an EtcdGuard: use only lower-case letters, digits, - and ."],
    ['wait etcd-0', '--for is missing: deletable or healthy'],
    ['wait etcd-0 --for=gone', "--for must be one of deletable, healthy (found 'gone')"],
    ['handoff etcd-0 --to=etcd-0', "leadership can't be moved from etcd-0 to itself"],
    ['handoff --timeout=597h', expect.stringMatching(/^--timeout .*\b30s\b/)],
    ['completion', 'the name of a shell is missing: bash, zsh or fish'],
    ['completion __proto__', "no completion for '__proto__'; the shells are bash, zsh, fish"],
    ['restart', `unknown command 'restart'; ${KNOWN}`],
    ['stauts', "unknown command 'stauts'; did you mean status?"],
    ['hand-off etcd-0', "unknown command 'hand-off'; did you mean handoff?"],
    ['help chekc', "no help on 'chekc'; did you mean check?"],
    ['verison', "unknown command 'verison'; did you mean version?"],
    ['status --namepsace=shop', "unknown option '--namepsace'; did you mean --namespace?"],
    ['--namepsace shop status', "unknown option '--namepsace'; did you mean --namespace?"],
    ['status --all-namespace', "unknown option '--all-namespace'; did you mean --all-namespaces?"],
    ['restore etcd --form=etcd-0', "unknown option '--form'; did you mean --from?"],
    ['status --tokne SECRET etcd', "unknown option '--tokne'; did you mean --token?"],
    ['help restart', `no help on 'restart'; ${KNOWN}`],
    ['help constructor', `no help on 'constructor'; ${KNOWN}`],
    ['__proto__', `unknown command '__proto__'; ${KNOWN}`],
    ['constructor', `unknown command 'constructor'; ${KNOWN}`],
    ['--__proto__=x', "unknown option '--__proto__'"],
    ['--guards=g', `the command is missing; ${KNOWN}`],
    ['-n status', `the command is missing; ${KNOWN}`],
    ['-n shop frob status', `unknown command 'frob'; ${KNOWN}`],
    ['--token SECRET restore etcd', "unknown option '--token': set it in the kubeconfig"],
    ['--yes status', "unknown option '--yes'"],
    ['check pod etcd-0 etcd-1', "unexpected argument 'etcd-1'", ONE_POD],
    ['status etcd -l team=a', "NAME and --selector can't be used together"],
    ['status --guards=g -l team=a', "--guards and --selector can't be used together"],
    ['status --as-uid=7', '--as-uid needs --as'],
    ['status -v loud', "-v must be a number (found 'loud')"],
    ['status --request-timeout=soon', "--request-timeout must be a duration such as 5s (found 'soon')"],
    ['restore etcd --request-timeout=soon', "--request-timeout must be a duration such as 5s (found 'soon')"],
    ['check etcd-0 -lapp=etcd', "unknown option '-l': name the object; etcd-guard status shows all pods"],
    ['status -s a:6443', '--server must be a URL that begins with https:// or http://'],
    ['status --guards=g --insecure-skip-tls-verify', "--guards and --insecure-skip-tls-verify can't be used together"],
    [
      'status --certificate-authority=ca --insecure-skip-tls-verify',
      "--certificate-authority and --insecure-skip-tls-verify can't be used together",
    ],
    ['restore etcd -s=https://a', "unknown option '-s': set it in the kubeconfig"],
    ['check etcd-0 a=b', "unexpected argument 'a=b'"],
    ['restore etcd --as-group=sre', '--as-group needs --as'],
    ['status --as-group=sre', '--as-group needs --as'],
    ['status --guards=g --as=ann', "--guards and --as can't be used together"],
    [
      'check pvc/x --as ann --as-group a --as-group b',
      "expected a pod, not a PVC ('x')",
      expect.stringMatching(/\n {2}kubectl delete --dry-run=server pvc\/x --as=ann --as-group=a --as-group=b$/),
    ],
    ['check etcd-0 -A', "--all-namespaces is for nodes: give the pod's namespace with -n"],
    ['check node/a pod/b', "expected a node, not a pod ('b')"],
    ['status sts/etcd', "expected an EtcdGuard, not a StatefulSet ('etcd')"],
    ['handoff node n1', "expected a pod, not a node ('n1')"],
    ['handoff pod/', "'' is not the name of a pod: use only lower-case letters, digits, - and ."],
    ['handoff pod/a --to=a', "leadership can't be moved from a to itself"],
    ['handoff --dry-run=constructor', "--dry-run must be true or false (found 'constructor')"],
    ['check pvc/x;ls', "expected a pod, not a PVC ('x;ls')"],
    [
      'check pvc/x',
      "expected a pod, not a PVC ('x')",
      expect.stringMatching(/\n {2}kubectl delete --dry-run=server pvc\/x$/),
    ],
    [
      '--context=a;b check statefulset.apps etcd -n shop',
      "expected a pod, not a StatefulSet ('etcd')",
      expect.stringMatching(/\n {2}kubectl delete --dry-run=server sts\/etcd --namespace=shop --context='a;b'$/),
    ],
    ['status --__proto__=x', "unknown option '--__proto__'"],
    ['status --__proto__ --constructor', "unknown option '--__proto__'", "unknown option '--constructor'"],
  ])('%s', (line, ...problems) => {
    expect(listProblems(line.split(' '))).toStrictEqual(problems);
  });

  test.each<[string, string]>([
    ['completion', "no completion for ''; the shells are bash, zsh, fish"],
    ['check', "'' is not the name of a pod: use only lower-case letters, digits, - and ."],
    ['status', "'' is not the name of an EtcdGuard: use only lower-case letters, digits, - and ."],
  ])('is reported when %s gets an empty argument', (command, problem) => {
    expect(listProblems([command, ''])).toStrictEqual([problem]);
  });

  test('never makes the parser throw', () => {
    const odd = '- -- = -= --= __proto__ --__proto__= -nA -An -w= -o=json'.split(' ');
    const options = OPTIONS.flatMap(({ option: { name } }) => [`--${name}`, `--${name}=`]);
    const word = oneof(constantFrom(...odd), constantFrom(...options), string());
    assert(
      property(constantFrom(...Object.keys(LEAST)), array(word), (name, words) => {
        const { command } = parseConfig([name, ...words]);
        const wrong = listProblems([name, ...words]).length > 0;
        expect(wrong ? ['invalid'] : [name, 'help']).toContain(command);
      }),
    );
  });
});

describe('the table of commands and options', () => {
  test('has every command', () => {
    expect([...COMMANDS.keys()]).toStrictEqual(Object.keys(LEAST));
  });

  test.each(OPTIONS)('matches how $line is parsed', ({ least, option: { name, names, takesValue, choices = [] } }) => {
    const wrong = `--${name} must be one of ${choices.join(', ')} (found 'frob')`;
    for (const flag of names) {
      const bare = listProblems([...least, flag]);
      const which = choices.length === 0 ? '' : `: ${choices.join(', ')}`;
      expect(bare).toEqual(takesValue ? [`${flag} needs a value${which}`] : []);
      const other = listProblems([...least, flag, 'frob']);
      expect(other.includes(wrong)).toBe(choices.length > 0);
      for (const value of choices) expect(listProblems([...least, flag, value])).toEqual([]);
    }
  });
});
