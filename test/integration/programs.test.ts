import { execa } from 'execa';
import { createHash } from 'node:crypto';
import { mkdir, readdir, readFile, realpath, rm, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ROOT } from '../deploy/manifests.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';

const PROGRAMS = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kubectl'];
const RELEASE = /^release=([\d.]+)/m;

let scratch: string;
let directory: TemporaryDirectory;
let assets: string;
let cache: string;

beforeEach(async () => {
  directory = await createTemporaryDirectory('programs');
  scratch = await realpath(directory.path);
  assets = join(scratch, 'assets');
  cache = join(scratch, 'cache/etcd-guard');
  for (const name of PROGRAMS) await stubProgram(join(assets, name));
  // One in the PATH would be taken before any other.
  await stubProgram(join(scratch, 'bin/kubectl'), 'exit 1');
  await stubProgram(join(scratch, 'bin/micromamba'), 'echo nothing provides it; exit 1');
});

afterEach(async () => {
  await directory.remove();
});

async function stubProgram(path: string, body = ''): Promise<string> {
  const script = `#!/usr/bin/env bash\n${body}\n`;
  await mkdir(join(path, '..'), { recursive: true });
  await writeFile(path, script, { mode: 0o755 });
  return createHash('sha256').update(script).digest('hex');
}

/** With a cache of its own, that is empty, and no way to any release but to one in `scratch`. */
const run = (command: string, kubebuilderAssets = '') =>
  execa('bash', ['-c', command], {
    cwd: ROOT,
    reject: false,
    env: {
      KUBEBUILDER_ASSETS: kubebuilderAssets,
      XDG_CACHE_HOME: join(scratch, 'cache'),
      KUBE_DOWNLOAD: `file://${scratch}/release`,
      PATH: `${join(scratch, 'bin')}${delimiter}${process.env['PATH'] ?? ''}`,
    },
  });

describe('KUBEBUILDER_ASSETS', () => {
  test('is used if it is set', async () => {
    expect(await run('scripts/kubernetes.sh', assets)).toMatchObject({
      exitCode: 0,
      stdout: assets,
      stderr: '',
    });
  });

  test.each([
    ['does not exist', 'there is no such directory', () => rm(assets, { recursive: true })],
    ['lacks a program', 'it has no kubectl', () => rm(join(assets, 'kubectl'))],
    ['has a program that fails', 'its kubectl does not run here', () => stubProgram(join(assets, 'kubectl'), 'exit 1')],
  ])('that %s is an error, and there is no fallback', async (_, why, spoil) => {
    await spoil();
    const stderr = `kubernetes.sh: KUBEBUILDER_ASSETS (${assets}) can't be used: ${why}. Name another directory, or unset it to have one found`;
    const failure = { exitCode: 2, stdout: '', stderr };
    expect(await run('scripts/kubernetes.sh', assets)).toMatchObject(failure);
    expect(await run('scripts/kubectl.sh', assets)).toMatchObject(failure);
  });
});

describe('scripts/kubectl.sh', () => {
  const PRINT_VERSION = `echo '"minor": "36"'`;

  test("prefers the kubectl of KUBEBUILDER_ASSETS to the machine's", async () => {
    await stubProgram(join(scratch, 'bin/kubectl'), PRINT_VERSION);
    await stubProgram(join(assets, 'kubectl'), PRINT_VERSION);
    expect((await run('scripts/kubectl.sh', assets)).stdout).toBe(join(assets, 'kubectl'));
    expect((await run('scripts/kubectl.sh')).stdout).toBe(join(scratch, 'bin/kubectl'));
  });
});

describe('scripts/helm.sh', () => {
  test.each([
    ['v3.21.4', '', 'bin/helm'],
    ['v3.21.4', '--major 3', 'bin/helm'],
    ['v3.21.4', '--major 4', 'helm-4'],
    ['v4.0.0', '--major 3', 'helm-3'],
    ['v4.0.0', '--major 4', 'bin/helm'],
    ['v3.16.3', '', 'helm-4'],
    ['v3.16.3', '--major 3', 'helm-3'],
  ])('with Helm %s in the PATH and the flags "%s" takes %s', async (version, flags, taken) => {
    const script = await readFile(join(ROOT, 'scripts/helm.sh'), 'utf8');
    for (const [, pinned] of script.matchAll(/\brelease=([\d.]+)/g))
      await stubProgram(join(cache, `helm-${pinned}/helm`));
    await stubProgram(join(scratch, 'bin/helm'), `echo ${version}`);
    expect((await run(`scripts/helm.sh ${flags}`)).stdout).toContain(`/${taken}`);
  });
});

describe('scripts/kubernetes.sh', () => {
  let version: string;
  let release: string;

  /** As dl.k8s.io has it: each program, and beside it the digest alone. */
  beforeEach(async () => {
    const script = await readFile(join(ROOT, 'scripts/kubernetes.sh'), 'utf8');
    version = RELEASE.exec(script)?.[1] ?? '';
    const machine = await run('. scripts/lib/programs.sh; echo $programs_system/$programs_arch');
    release = join(scratch, `release/v${version}/bin/${machine.stdout}`);
    for (const name of PROGRAMS) {
      const digest = await stubProgram(join(release, name), 'echo official');
      await writeFile(join(release, `${name}.sha256`), digest);
    }
  });

  test('downloads the official release once', async () => {
    const kept = join(cache, `kubernetes-${version}`);
    // Two at once do no harm.
    const runs = await Promise.all([run('scripts/kubernetes.sh'), run('scripts/kubernetes.sh')]);
    expect(runs.map(({ stdout }) => stdout)).toEqual([kept, kept]);
    await rm(release, { recursive: true });
    expect(await run('$(scripts/kubernetes.sh --quick)/kubectl')).toMatchObject({
      stdout: 'official',
      stderr: '',
    });
    expect(await readdir(cache)).toEqual([`kubernetes-${version}`]);
  });

  test('falls back to conda-forge if the release does not match its checksum', async () => {
    await stubProgram(join(release, 'kubectl'), 'echo spoilt');
    const programs = PROGRAMS.map((name) => `"$2/bin/${name}"`).join(' ');
    await stubProgram(
      join(scratch, 'bin/micromamba'),
      `while [ "$1" != -p ]; do shift; done
       mkdir -p "$2/bin" && printf '#!/bin/sh\\necho forged "%s"\\n' "$*" | tee ${programs} >/dev/null
       chmod +x ${programs}`,
    );
    const { stdout } = await run('$(scripts/kubernetes.sh)/kubectl');
    expect(stdout).toMatch(/^forged .* -c conda-forge kubernetes-server=[\d.]+ kubernetes-client=/);
  });

  test('names the causes in one sentence if no source works, and leaves nothing behind', async () => {
    await rm(join(release, 'kubectl'));
    const { exitCode, stdout, stderr } = await run('scripts/kubernetes.sh');
    expect([exitCode, stdout]).toEqual([3, '']);
    expect(stderr.split('\n').slice(1)).toEqual([
      expect.stringMatching(
        /^kubernetes\.sh: no Kubernetes [\d.]+: file:.*\/kubectl can't be downloaded \(curl: .*\), and micromamba can't take kubernetes-server=.* from conda-forge \(nothing provides it\)\. KUBEBUILDER_ASSETS can name/,
      ),
    ]);
    expect(await readdir(cache)).toEqual([]);
  });
});

async function stubEtcd(folder: string, version: string): Promise<void> {
  for (const name of ['etcd', 'etcdctl']) await stubProgram(join(folder, name), `echo etcd Version: ${version}`);
}

describe('with etcd 3.3 in the PATH and in the system’s packages', () => {
  const SETUP = `root=$PWD; . scripts/lib/setup.sh; . scripts/lib/etcd.sh; etcd_release_url=$KUBE_DOWNLOAD
    setup_etcd && etcd --version`;

  beforeEach(async () => {
    await stubEtcd(join(scratch, 'bin'), '3.3.25');
    await stubEtcd(join(cache, 'etcd-debian'), '3.3.25');
    for (const name of ['apt-get', 'dnf', 'brew', 'sudo']) await stubProgram(join(scratch, 'bin', name), 'exit 1');
  });

  test('the official release is used', async () => {
    await stubEtcd(join(cache, 'etcd-release'), '3.6.16');
    expect((await run(SETUP)).stdout).toBe('etcd Version: 3.6.16');
  });

  test('a sentence says what is needed if that can not be downloaded', async () => {
    const stderr = expect.stringMatching(/no etcd 3\.4 or newer: .* can't be downloaded/);
    expect(await run(SETUP)).toMatchObject({ exitCode: 1, stdout: '', stderr });
  });
});

describe.each([
  ['dnf', 'setup_etcd', 'sudo dnf install -y -q etcd'],
  ['brew', 'setup_etcd', 'brew install --quiet etcd'],
  ['brew', 'setup_programs absent', 'brew install --quiet absent'],
  ['apt-get', 'setup_etcd', 'sudo apt-get -qq update'],
])('with %s, %s', (manager, step, command) => {
  const TOOLS = ['bash', 'sh', 'uname', 'tr', 'sed', 'mkdir', 'mktemp', 'rm'];

  /** Returns the output and the calls that would change the system. With an `answer`, it runs on a terminal. */
  async function setUp({ uid, answer, variables = '' }: { uid: number; answer?: string; variables?: string }) {
    const [bin, calls, script] = [join(scratch, 'system'), join(scratch, 'calls'), join(scratch, 'setup')];
    await writeFile(calls, '');
    await stubProgram(join(bin, 'id'), `echo ${uid}`);
    for (const name of [manager, 'sudo', 'curl', 'dpkg-deb'])
      await stubProgram(join(bin, name), `echo "${name} $*" >>${calls}; exit 1`);
    await run(`ln -s $(command -v ${TOOLS.join(' ')}) ${bin}`);
    // The PATH has no real package manager.
    await stubProgram(
      script,
      `root=$PWD; . scripts/lib/setup.sh; . scripts/lib/etcd.sh; unset CI; PATH=${bin} ${variables}; ${step}`,
    );
    const terminal = process.platform === 'darwin' ? `script -q /dev/null ${script}` : `script -qc ${script} /dev/null`;
    const { stdout, stderr } = await run(answer === undefined ? script : `echo ${answer} | ${terminal}`);
    const changes = (await readFile(calls, 'utf8')).split('\n').filter((call) => / (install|update)\b/.test(call));
    return { output: stdout + stderr, changes };
  }

  test('only prints the command without a terminal', async () => {
    expect(await setUp({ uid: 1000 })).toEqual({ output: expect.stringContaining(command), changes: [] });
  });

  test.each([
    ['y', [command]],
    ['n', []],
    ['', []],
  ])('asks on a terminal, and respects the answer "%s"', async (answer, changes) => {
    const output = expect.stringContaining(`${command}\`? [y/N]`);
    expect(await setUp({ uid: 1000, answer })).toEqual({ output, changes });
  });

  test.each([
    ['without a terminal', {}],
    ['in a container', { answer: 'n', variables: 'container=podman' }],
    ['in CI', { answer: 'n', variables: 'CI=true' }],
  ])('does not ask root %s', async (_where, setting) => {
    const output = expect.not.stringContaining('[y/N]');
    expect(await setUp({ uid: 0, ...setting })).toEqual({ output, changes: [command.replace('sudo ', '')] });
  });
});

test('an archive is verified against its own line in the checksums of a release', async () => {
  await stubProgram(join(scratch, 'thing-1.0/bin/thing'), 'echo from an archive');
  await run(`cd ${scratch} && tar -czf thing.tar.gz thing-1.0 && echo other >other.zip &&
    sha256sum other.zip thing.tar.gz >SUMS || shasum -a 256 other.zip thing.tar.gz >SUMS`);
  const get = `root=$PWD; . scripts/lib/setup.sh; . scripts/lib/programs.sh
    programs_get thing thing thing=1 programs_from_release file://${scratch} thing.tar.gz SUMS &&
    $programs/thing/thing || echo "$why"`;
  expect((await run(get)).stdout).toBe('from an archive');
  await rm(cache, { recursive: true });
  await writeFile(join(scratch, 'SUMS'), `${'0'.repeat(64)}  thing.tar.gz\n`);
  expect((await run(get)).stdout).toContain('thing.tar.gz does not match its published checksum');
});

describe('scripts/shellcheck.sh', () => {
  beforeEach(() => stubProgram(join(scratch, 'bin/curl'), 'exit 1'));

  test('takes the pinned release from the PATH', async () => {
    const [, pinned] = RELEASE.exec(await readFile(join(ROOT, 'scripts/shellcheck.sh'), 'utf8')) ?? [];
    await stubProgram(join(scratch, 'bin/shellcheck'), `echo version: ${pinned}`);
    expect((await run('scripts/shellcheck.sh')).stdout).toBe(join(scratch, 'bin/shellcheck'));
  });

  test.each(['0.9.0', '0.99.0'])('never takes %s', async (version) => {
    await stubProgram(join(scratch, 'bin/shellcheck'), `echo version: ${version}`);
    expect(await run('scripts/shellcheck.sh')).toMatchObject({ exitCode: 3, stdout: '' });
  });
});

/** Runs `setup_node` twice in a checkout that supports these releases of Node. */
function setUpWithoutPinnedNode(supported: string) {
  return setUpNode(supported, `[ "$npm_config_ignore_scripts" = true ] || { echo No matching version found; exit 1; }`);
}

/** The same, with an npm that begins with this shell command. */
async function setUpNode(supported: string, npmCommand: string) {
  const manifest = { type: 'module', engines: { node: supported }, devDependencies: { node: '24.0.0' } };
  await writeFile(join(scratch, 'package.json'), JSON.stringify(manifest));
  await writeFile(join(scratch, 'package-lock.json'), '{"packages":{}}');
  await stubProgram(
    join(scratch, 'bin/npm'),
    `${npmCommand}
     [ "$1" = ci ] || exit 0
     mkdir node_modules && touch node_modules/rolldown.js && cp package-lock.json node_modules/.package-lock.json`,
  );
  return run(`root=${scratch}; ln -s "$PWD/src" "$root"; . scripts/lib/setup.sh; setup_node && setup_node`);
}

describe('a setup step', () => {
  const NOISE = 'echo progress; echo more progress >&2';

  test('of npm prints one line', async () => {
    const stderr = 'bash: installing npm packages (once)';
    expect(await setUpNode('^22', NOISE)).toMatchObject({ exitCode: 0, stdout: '', stderr });
  });

  test('of npm prints its log after a failure', async () => {
    const stderr = expect.stringContaining('progress\nmore progress\nbash: npm could not install the packages');
    expect(await setUpNode('^22', `${NOISE}; [ "$1" != ci ] || exit 1`)).toMatchObject({ exitCode: 1, stderr });
  });

  test.each([
    ['prints one line', 0, ''],
    ['prints its log after a failure', 1, '\nprogress\nmore progress'],
  ])('of a package manager %s', async (_, exitCode, log) => {
    await stubProgram(join(scratch, 'bin/id'), 'echo 0');
    await stubProgram(join(scratch, 'bin/dnf'), `${NOISE}; exit ${exitCode}`);
    const result = await run('root=$PWD; . scripts/lib/setup.sh; setup_change_system dnf install etcd');
    expect(result).toMatchObject({ exitCode, stdout: '', stderr: `bash: running dnf install etcd${log}` });
  });
});

describe('where npm has no pinned Node for the machine', () => {
  test('a supported one from the PATH is used, and the packages are installed once', async () => {
    const { exitCode, stderr } = await setUpWithoutPinnedNode('^22 || ^24 || ^26');
    expect(exitCode).toBe(0);
    expect(stderr.match(/going on with v[\d.]+ from the PATH/g)).toHaveLength(1);
  });

  test('one that is newer than all supported ones is used, too', async () => {
    expect(await setUpWithoutPinnedNode('^18')).toMatchObject({ exitCode: 0 });
  });

  test('an older one is not, and the message names those that are', async () => {
    const stderr = expect.stringMatching(/No matching version found.*put Node \^98 first in the PATH/s);
    expect(await setUpWithoutPinnedNode('^98')).toMatchObject({ exitCode: 1, stderr });
  });
});
