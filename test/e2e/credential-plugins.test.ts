import { execa } from 'execa';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, onTestFinished, test } from 'vitest';
import { quoteForShell } from '../../src/text/shell.ts';
import { buildNewerCrd } from '../harness/guard/newer-crd.ts';
import { waitForCrds } from '../harness/kubernetes/crds.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { Tmux } from '../harness/programs/tmux.ts';
import { casesNightly, describeNightly, testNightly } from '../harness/runner/once.ts';

const V1 = 'client.authentication.k8s.io/v1';
const GUARD = [process.execPath, inject('program')];
const ROOT = join(import.meta.dirname, '../..');
const STATUS = [...GUARD, 'status'];
const RESTORE = [...GUARD, 'restore', 'kv'];
/** The API server's answer to the first read of a restore that has logged in. */
const NO_STATEFULSET = '"kv" not found';

/** Each plugin first records what it was given. */
const RECORD = `cd "$HOME"; stdin=false; stderr=false; [ -t 0 ] && stdin=true; [ -t 2 ] && stderr=true
printf '{"info":%s,"stdin":%s,"stderr":%s,"variable":"%s"}' "$KUBERNETES_EXEC_INFO" $stdin $stderr "$TENANT" >given`;
const PASSWORD = 'echo Password: >&2; read -r answer; [ "$answer" = sesame ] || exit 7';
/** Waits until the test has seen the code. */
const DEVICE_CODE = 'echo "Enter the code QX7" >&2; until [ -e approved ] || [ ! -e config ]; do sleep 0.1; done';
/** Keeps the plugin's pipes open until the test's directory is removed. */
const BROWSER = 'while [ -e config ]; do sleep 0.5; done &';

interface Setup {
  /** What the plugin does before it prints its credentials. */
  readonly script?: string;
  readonly exec?: Readonly<Record<string, unknown>>;
  readonly cluster?: object;
  readonly user?: object;
  readonly status?: object;
}

let api: KubeApiserver;
let directory: TemporaryDirectory;
let token: string;

beforeAll(async () => {
  [api, directory] = await Promise.all([startKubeApiserver(), createTemporaryDirectory('plugins')]);
  await api.admin.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', await buildNewerCrd());
  await api.kubectl('create', 'serviceaccount', 'sre');
  await api.kubectl(
    'create',
    'clusterrolebinding',
    'sre',
    '--clusterrole=cluster-admin',
    '--serviceaccount=default:sre',
  );
  token = (await api.kubectl('create', 'token', 'sre')).stdout;
  const guard = {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name: 'kv' },
    spec: { selector: { matchLabels: { app: 'kv' } } },
  };
  await waitForCrds(api);
  await api.admin.create('/apis/etcd-guard.io/v1alpha1/namespaces/kube-public/etcdguards', guard);
});
afterAll(() => Promise.all([api.stop(), directory.remove()]));

/** Creates a home directory with a kubeconfig, and returns the user's environment. */
async function prepare({ script = '', exec, cluster, user, status }: Setup) {
  const home = await mkdtemp(join(directory.path, 'home-'));
  const args = ['-c', `${RECORD}\n${script}\ncat credential`];
  const env = [{ name: 'TENANT', value: 'shop' }];
  const plugin = { apiVersion: V1, interactiveMode: 'IfAvailable', command: 'sh', args, env, ...exec };
  const config = {
    clusters: [{ name: 'main', cluster: { server: api.server, 'certificate-authority': 'ca.crt', ...cluster } }],
    users: [{ name: 'sre', user: { exec: plugin, ...user } }],
    contexts: [{ name: 'main', context: { cluster: 'main', user: 'sre' } }],
    'current-context': 'main',
  };
  const credential = { apiVersion: plugin.apiVersion, kind: 'ExecCredential', status: { token, ...status } };
  const files = {
    config: JSON.stringify(config),
    credential: JSON.stringify(credential),
    'ca.crt': api.ca,
    token,
    given: 'null',
  };
  for (const [name, content] of Object.entries(files)) await writeFile(join(home, name), content);
  const { PATH = '', NODE_COMPILE_CACHE = '' } = process.env;
  return {
    PATH,
    NODE_COMPILE_CACHE,
    HOME: home,
    KUBECONFIG: join(home, 'config'),
    KUBECTL: requireBinary('kubectl', api.binaries),
  };
}

async function readGiven(home: string): Promise<unknown> {
  return JSON.parse(await readFile(join(home, 'given'), 'utf8'));
}

async function approveIfShown(output: string, home: string): Promise<void> {
  if (output.includes('QX7')) await writeFile(join(home, 'approved'), '');
}

/** The password is on stdin, which a plugin must not get. */
async function runWithPipes([program = '', ...args]: readonly string[], setup: Setup) {
  const env = await prepare(setup);
  const child = execa(program, args, { env, extendEnv: false, input: 'sesame\n', reject: false, all: true });
  child.stderr.on('data', (chunk: Buffer) => void approveIfShown(String(chunk), env.HOME));
  const { exitCode, all } = await child;
  return { exitCode, output: all, given: await readGiven(env.HOME) };
}

async function startOnTerminal(command: readonly string[], setup: Setup) {
  const env = await prepare(setup);
  const terminal = await Tmux.start({ columns: 500, rows: 50, env });
  onTestFinished(() => terminal.stop());
  await terminal.run(`${command.map(quoteForShell).join(' ')}; echo "exit=$?"`);
  return { terminal, home: env.HOME };
}

async function runOnTerminal(command: readonly string[], setup: Setup) {
  const { terminal, home } = await startOnTerminal(command, setup);
  const screen = await terminal.waitForScreen(/Password:|QX7|exit=\d/);
  if (screen.includes('Password:')) await terminal.run('sesame');
  await approveIfShown(screen, home);
  const output = await terminal.waitForScreen(/exit=\d/, 60_000);
  return { exitCode: Number(/exit=(\d+)/.exec(output)?.[1]), output, given: await readGiven(home) };
}

const CLUSTER_INFO: Setup = {
  exec: { provideClusterInfo: true },
  cluster: {
    'tls-server-name': '127.0.0.1',
    'disable-compression': true,
    extensions: [
      { name: 'other', extension: { unrelated: true } },
      { name: 'client.authentication.k8s.io/exec', extension: { shootRef: { name: 'shop' } } },
    ],
  },
};

/** The plugin exits before its output has passed this filter. */
function printThrough(filter: string): Setup {
  return { exec: { command: 'bash' }, script: `exec > >(${filter})` };
}

describe.each([
  ['on a terminal', runOnTerminal, true],
  ['without a terminal', runWithPipes, false],
])('%s', (_where, run, hasTerminal) => {
  test.each<[string, Setup, succeeds: boolean, shown: string]>([
    ['prints a device code', { script: DEVICE_CODE }, true, 'QX7'],
    ['asks for a password', { script: PASSWORD }, hasTerminal, 'Password:'],
    ['is never interactive', { exec: { interactiveMode: 'Never' } }, true, ''],
    ['is always interactive', { exec: { interactiveMode: 'Always' } }, hasTerminal, hasTerminal ? '' : 'terminal'],
    [
      'uses v1beta1',
      { exec: { apiVersion: `${V1}beta1`, interactiveMode: undefined, provideClusterInfo: true } },
      true,
      '',
    ],
    ['needs the cluster and its extension', CLUSTER_INFO, true, ''],
    ['is not installed', { exec: { command: 'no-such-login', installHint: 'Ask the\nhelpdesk' } }, false, 'helpdesk'],
    ['prints through a slow filter', printThrough('sleep 1; cat'), true, ''],
    ['prints no token', { status: { token: '' } }, false, 'token'],
    ['is overridden by a token file', { script: 'exit 1', user: { tokenFile: 'token' } }, true, ''],
  ])('status treats a plugin that %s as kubectl does', async (_, setup, succeeds, shown) => {
    const kubectl = await run([requireBinary('kubectl', api.binaries), 'get', '--raw=/api'], setup);
    const output: unknown = expect.stringContaining(shown);
    expect(kubectl).toMatchObject({ exitCode: succeeds ? 0 : 1, output });
    const ours = await run(STATUS, setup);
    expect(ours).toEqual({ exitCode: succeeds ? 0 : 3, output, given: kubectl.given });
    expect(ours.output.includes("can't log in")).toBe(!succeeds);
  });

  test('restore shows a device code, and continues', async () => {
    expect((await run(RESTORE, { script: DEVICE_CODE })).output).toContain(NO_STATEFULSET);
  });

  test('restore lets a plugin ask for a password only on a terminal', async () => {
    const { output } = await run(RESTORE, { script: `[ -e cached ] || { ${PASSWORD}; }; touch cached` });
    expect(output).toContain(hasTerminal ? NO_STATEFULSET : "kubectl can't log in");
  });

  test('restore shows the device code of a login that expires after its start', async () => {
    const { output } = await run(RESTORE, { script: `if [ -e used ]; then ${DEVICE_CODE}; fi; touch used` });
    expect(output).toContain(NO_STATEFULSET);
  });

  testNightly(
    'a login of 33 s succeeds only on a terminal',
    async () => {
      const { exitCode, output } = await run(STATUS, { script: `${DEVICE_CODE}; sleep 33` });
      expect([exitCode, output.includes("can't log in")]).toEqual(hasTerminal ? [0, false] : [3, true]);
    },
    90_000,
  );
});

describe('while a browser keeps the pipes open, status ends', () => {
  test.each<[string, Setup, exitCode: number]>([
    ['has logged in', {}, 0],
    ['prints the rest after its exit', printThrough('dd bs=1 count=9; sleep 1; cat'), 0],
    ['has failed', { script: 'exit 7' }, 3],
    ['prints no JSON', { script: 'echo Welcome' }, 3],
    ...casesNightly<[string, Setup, number]>([['prints nothing', { script: 'exit 0' }, 3]]),
  ])('if the plugin %s', async (_, { script = '', ...setup }, exitCode) => {
    const result = await runWithPipes(STATUS, { ...setup, script: `${BROWSER}\n${script}` });
    expect(result).toMatchObject({ exitCode, output: expect.not.stringContaining('did not finish') });
  });
});

test('restore names a login that fails after its start', async () => {
  const script = 'if [ -e used ]; then echo "Session expired" >&2; exit 7; fi; touch used';
  const { exitCode, output } = await runWithPipes(RESTORE, { script });
  expect(exitCode).toBe(1);
  expect(output).toMatch(/Session expired.*kubectl can't log in/s);
  expect(output).not.toContain('Unable to connect');
});

test('restore does not take the log lines of a slow kubectl for a prompt', async () => {
  const logLine = 'E0102 15:04:05.000000 1 memcache.go:287] could not get the resource list';
  const script = `if [ -e used ]; then echo "${logLine}" >&2; sleep 3; fi; touch used`;
  const { output } = await runWithPipes(RESTORE, { script });
  expect(output).toContain(NO_STATEFULSET);
  expect(output).not.toContain('waiting for a login');
});

test.each([
  ['check kv-0', 3],
  ['init', 3],
  ['handoff --yes', 3],
  ['wait kv-0 --for=healthy --timeout=1s', 1],
])('%s prompts once for a login that fails, and exits with %i', async (args, code) => {
  const { exitCode, output } = await runWithPipes([...GUARD, ...args.split(' ')], { script: PASSWORD });
  expect(exitCode).toBe(code);
  expect(output).toContain("can't log in");
  expect(output.match(/Password:/g)).toHaveLength(1);
});

test('Tab completion keeps a plugin away from the terminal', async () => {
  const { exitCode, output, given } = await runOnTerminal([...GUARD, '__complete', 'status', ''], {
    script: DEVICE_CODE,
  });
  expect(exitCode).toBe(0);
  expect(output).not.toContain('QX7');
  expect(given).toMatchObject({ stdin: false, stderr: false, info: { spec: { interactive: false } } });
});

testNightly('status --watch keeps the prompt of a later login on the screen', async () => {
  const { terminal, home } = await startOnTerminal([...STATUS, '--watch', '-A'], {
    // Slower than a poll may be.
    script: `if rm expired 2>/dev/null; then echo QX7 >&2; sleep 6; ${PASSWORD}; fi`,
    status: { expirationTimestamp: '2020-01-01T00:00:00Z' },
  });
  await terminal.waitForScreen(/Refreshed/);
  await writeFile(join(home, 'expired'), '');
  await terminal.waitForScreen(/QX7/);
  await terminal.resize(400, 50);
  expect(await terminal.waitForScreen(/Password:/)).toContain('QX7');
  await terminal.run('sesame');
  await terminal.waitForScreen(/^Refreshed(?!.*(?:QX7|NOT REFRESHED))/s);
});

testNightly('status --watch says how to see the message of a later login that fails', async () => {
  const { terminal, home } = await startOnTerminal([...STATUS, '--watch', '-A'], {
    script: 'if [ -e expired ]; then echo "Session expired" >&2; exit 7; fi',
    status: { expirationTimestamp: '2020-01-01T00:00:00Z' },
  });
  await terminal.waitForScreen(/Refreshed/);
  await writeFile(join(home, 'expired'), '');
  expect(await terminal.waitForScreen(/NOT REFRESHED.*code 7/)).toContain('run this command without --watch');
  expect(await readGiven(home)).toMatchObject({ stderr: true });
});

const LOCKING_LOGIN = join(ROOT, 'test/fixtures/locking-login.sh');

/** The PATH has only kubectl and its plugin oidc-login. The credential plugin gets the usual PATH. */
async function prepareLockingLogin(command: string, args: readonly string[]) {
  const bin = await mkdtemp(join(directory.path, 'bin-'));
  await symlink(requireBinary('kubectl', api.binaries), join(bin, 'kubectl'));
  await symlink(LOCKING_LOGIN, join(bin, 'kubectl-oidc_login'));
  const env = await prepare({
    exec: { command, args, env: [{ name: 'PATH', value: `${bin}:${process.env['PATH']}` }] },
  });
  onTestFinished(() => rm(join(env.HOME, 'credential')));
  return { env: { ...env, PATH: bin }, home: env.HOME };
}

/** Starts a command, and returns once it has shown a code. */
async function startLogin([program = '', ...args]: readonly string[], env: Record<string, string> & { HOME: string }) {
  const child = execa(program, args, {
    env,
    extendEnv: false,
    cwd: env.HOME,
    reject: false,
    all: true,
    timeout: 60_000,
  });
  let shown = '';
  child.stderr.on('data', (chunk: Buffer) => (shown += String(chunk)));
  const code = await until('a code is shown', () => /Enter the code (\d+)/.exec(shown)?.[1]);
  return { child, enterCode: () => writeFile(join(env.HOME, `entered-${code}`), '') };
}

async function pingBrowser(home: string): Promise<boolean> {
  await writeFile(join(home, 'ping'), '');
  return until('the browser answers', () => existsSync(join(home, 'pong')));
}

describeNightly('with a plugin that holds a lock and opens a browser', () => {
  const DIRECTLY = [LOCKING_LOGIN, '.'];
  const AS_KUBECTL_PLUGIN = ['kubectl', 'oidc-login', '.'];

  test.each([
    ['restore', 'runs directly', DIRECTLY],
    ['restore', 'is behind a wrapper', ['/bin/sh', '-c', '"$0" . || exit', LOCKING_LOGIN]],
    ['restore', 'is a plugin of kubectl', AS_KUBECTL_PLUGIN],
    ['status', 'runs directly', DIRECTLY],
    ['status', 'is a plugin of kubectl', AS_KUBECTL_PLUGIN],
  ])(
    '%s shows a new code after it was ended at the first, if the plugin %s',
    async (name, _, [command = '', ...args]) => {
      const [words, answer] = name === 'restore' ? [RESTORE, NO_STATEFULSET] : [STATUS, 'no EtcdGuard'];
      const { env } = await prepareLockingLogin(command, args);
      const first = await startLogin(words, env);
      first.child.kill();
      await first.child;

      const second = await startLogin(words, env);
      await second.enterCode();
      expect((await second.child).all).toContain(answer);
    },
  );

  test('restore fails if its first login is denied, although the browser stays open', async () => {
    const { env, home } = await prepareLockingLogin(LOCKING_LOGIN, ['.']);
    const { child } = await startLogin(RESTORE, env);
    await writeFile(join(home, 'denied'), '');
    expect(await child).toMatchObject({ exitCode: 1, timedOut: false, all: expect.stringContaining("can't log in") });
    expect(await pingBrowser(home)).toBe(true);
  });

  test('Ctrl-C ends a restore at its code, and the next run shows a new one', async () => {
    const { terminal, home } = await startOnTerminal(RESTORE, { script: `exec ${LOCKING_LOGIN} .` });
    onTestFinished(() => rm(join(home, 'credential')));
    await terminal.waitForScreen(/Enter the code/);
    await terminal.press('C-c');
    await terminal.waitForScreen(/interrupted.*exit=1/s);
    await terminal.press('Up', 'Enter');
    const [, code] = /exit=1.*Enter the code (\d+)/s.exec(await terminal.waitForScreen(/exit=1.*code \d+/s)) ?? [];
    await writeFile(join(home, `entered-${code}`), '');
    expect(await terminal.waitForScreen(/exit=1.*exit=1/s)).toContain(NO_STATEFULSET);
  });
});

describeNightly('a plugin that asks on /dev/tty while stdin is a pipe', () => {
  const script = `[ -e cached ] || { ${PASSWORD}; } </dev/tty 2>/dev/tty; touch cached`;

  test.each([
    ['restore', RESTORE, NO_STATEFULSET],
    ['status', STATUS, 'no EtcdGuard'],
  ])('gets its answer in %s', async (_, words, answer) => {
    const { output } = await runOnTerminal(['sh', '-c', 'echo yes | "$@"', 'sh', ...words], { script });
    expect(output).toContain(answer);
  });
});

describeNightly('a script', () => {
  const UNINSTALL = [join(ROOT, 'scripts/uninstall.sh'), '--keep-guards'];
  const MAKE_CERTIFICATES = [
    'sh',
    '-c',
    'cd && exec "$0"',
    join(ROOT, 'deploy/etcd/components/tls/make-certificates.sh'),
  ];

  test.each([
    ['make-certificates.sh', MAKE_CERTIFICATES],
    ['uninstall.sh', UNINSTALL],
  ])('%s lets the plugin prompt on the terminal in each call', async (_, command) => {
    const { terminal, home } = await startOnTerminal(command, { script: '[ -t 2 ] || touch hidden' });
    expect(await terminal.waitForScreen(/exit=\d/, 120_000)).toContain('exit=0');
    expect(existsSync(join(home, 'hidden'))).toBe(false);
  });

  test('uninstall.sh does not blame the API server for a failed login', async () => {
    const { exitCode, output } = await runWithPipes(UNINSTALL, { script: 'echo "Session expired" >&2; exit 7' });
    expect(exitCode).toBe(1);
    expect(output).toMatch(/Session expired.*nothing was changed/s);
    expect(output).not.toContain('does not answer');
  });
});
