import { execa } from 'execa';
import { chmod, readdir, readFile, stat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { parseObjects, findOnly, ROOT } from '../deploy/manifests.ts';
import { workload } from '../deploy/pods.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

const BASICS = ['awk', 'bash', 'cat', 'dirname', 'grep', 'mkdir', 'rm', 'sed', 'sort'];
const OWN = 'etcd-guard';

let scratch: TemporaryDirectory;

beforeEach(async () => {
  scratch = await createTemporaryDirectory('deploy-scripts');
});

afterEach(async () => {
  await scratch.remove();
});

/** Programs of these names that write down how they are called, and fail if `body` says so. */
async function stubProgram(names: readonly string[], body = ''): Promise<void> {
  for (const name of names) {
    const path = join(scratch.path, name);
    const script = `#!${requireBinary('bash')}\necho "${name} $* KUBECONFIG=$KUBECONFIG" >>"$CALLS"\n${body}\n`;
    await writeFile(path, script);
    await chmod(path, 0o755);
  }
}

/** Runs the demo with only the basic programs and the stubs in the PATH. */
async function runDemo(...args: readonly string[]): Promise<{
  readonly code: number | undefined;
  readonly said: string;
  readonly calls: string[];
}> {
  const there = new Set(await readdir(scratch.path));
  for (const name of BASICS.filter((one) => !there.has(one))) {
    await symlink(requireBinary(name), join(scratch.path, name));
  }
  const calls = join(scratch.path, 'calls');
  await writeFile(calls, '');
  const { exitCode, stderr } = await execa('bash', ['scripts/minikube-demo.sh', ...args], {
    cwd: ROOT,
    reject: false,
    extendEnv: false,
    env: {
      PATH: scratch.path,
      HOME: scratch.path,
      XDG_CACHE_HOME: join(scratch.path, 'cache'),
      KUBECONFIG: join(scratch.path, 'of-the-user'),
      CALLS: calls,
    },
  });
  const written = await readFile(calls, 'utf8');
  return {
    code: exitCode,
    said: stderr,
    calls: written.split('\n').filter((line) => line !== ''),
  };
}

const kubeconfig = (kind: string): string => join(scratch.path, `cache/${OWN}/${kind}.kubeconfig`);

const release = (image: string): Promise<{ exitCode?: number; stderr: string }> =>
  execa('scripts/release-manifests.sh', [image, scratch.path], { cwd: ROOT, reject: false });

const runE2eCluster = (...args: readonly string[]) =>
  execa('scripts/e2e-cluster.sh', args, { cwd: ROOT, reject: false });

describe('scripts/minikube-demo.sh', () => {
  test.each([
    [[], ['minikube', 'kubectl']],
    [['--kind'], ['kind', 'kubectl', 'docker']],
    [['--down'], ['minikube']],
  ])('%j names all missing tools at once, and where to get them', async (args, missing) => {
    const { code, said } = await runDemo(...args);
    expect(code).toBe(1);
    const named = [...said.matchAll(/(\S+) is not installed: \S/g)].map(([, name]) => name);
    expect(named).toEqual(missing);
  });

  test('says that the docker daemon does not answer', async () => {
    await stubProgram(['minikube', 'kubectl']);
    await stubProgram(['docker'], 'exit 1');
    const { code, said, calls } = await runDemo();
    expect(code).toBe(1);
    expect(said).toContain('docker is installed, but its daemon does not answer');
    expect(calls).toEqual([expect.stringContaining('docker info')]);
  });

  test.each([
    ['minikube', [], `minikube delete --profile ${OWN}`],
    ['kind', ['--kind'], `kind delete cluster --name ${OWN}`],
  ])('deletes only its own cluster on %s', async (kind, flags, command) => {
    await stubProgram(['minikube', 'kind', 'kubectl']);
    const { code, calls } = await runDemo(...flags, '--down');
    expect(code).toBe(0);
    expect(calls).toEqual([`${command} KUBECONFIG=${kubeconfig(kind)}`]);
  });

  test("stops if the cluster can't be started, and touches only its own kubeconfig", async () => {
    await stubProgram(['kubectl', 'docker']);
    await stubProgram(['minikube'], 'exit 70');
    const { code, said, calls } = await runDemo();
    expect(code).toBe(1);
    expect(said).toContain('minikube could not start a cluster');
    const [info, buildx, start, ...more] = calls;
    expect(info).toMatch(/^docker info /);
    expect(buildx).toMatch(/^docker buildx version /);
    expect(start).toMatch(new RegExp(`^minikube start --profile ${OWN} `));
    expect(start).toContain(`KUBECONFIG=${kubeconfig('minikube')}`);
    expect(more).toEqual([]);
    await expect(stat(join(scratch.path, 'of-the-user'))).rejects.toMatchObject({ code: 'ENOENT' });
  });

  test('restarts etcd-guard in a second run with the same image, so that it counts from zero', async () => {
    await stubProgram(['kind']);
    await stubProgram(['docker'], 'echo sha256:same');
    // The failure ends the demo.
    await stubProgram(['kubectl'], 'case "$*" in *restart*) exit 1 ;; *) echo sha256:same ;; esac');
    const { calls } = await runDemo('--kind');
    expect(calls).toContainEqual(expect.stringContaining('rollout restart -n etcd-guard deployment/etcd-guard'));
  });

  test.each([
    ['29', true],
    ['29+', true],
    ['30', false],
  ])(
    'on a server with the minor version %s, stops before the build and names the minimum: %s',
    async (minor, stops) => {
      await stubProgram(['kind']);
      // The failure ends the demo.
      await stubProgram(['docker'], 'case "$*" in *"buildx build"*) exit 1 ;; esac');
      await stubProgram(['kubectl'], `echo '  "minor": "${minor}",'`);
      const { code, said, calls } = await runDemo('--kind');
      expect(code).toBe(1);
      expect(said.includes('etcd-guard needs Kubernetes 1.30 or newer, but this cluster has 1.29')).toBe(stops);
      expect(calls.some((call) => call.startsWith('docker buildx build'))).toBe(!stops);
    },
  );

  test('rejects unknown arguments', async () => {
    expect(await runDemo('--up')).toMatchObject({ code: 2, calls: [] });
  });
});

describe('scripts/e2e-cluster.sh', () => {
  test('prints the commands for kind if there is no cluster', async () => {
    const { exitCode, stderr } = await runE2eCluster();
    expect(exitCode).toBe(3);
    const image = `etcd-guard:${packageJson.version}`;
    expect(stderr.split('\n').map((line) => line.trim())).toEqual(
      expect.arrayContaining([
        'e2e-cluster.sh: no cluster: this test needs a throwaway Kubernetes cluster, named by --context.',
        `kind load docker-image ${image} --name e2e`,
        'scripts/e2e-cluster.sh --context kind-e2e',
      ]),
    );
  });

  test('accepts --image only with a named cluster', async () => {
    expect(await runE2eCluster('--image', 'etcd-guard:1')).toMatchObject({ exitCode: 2 });
  });
});

describe('scripts/release-manifests.sh', () => {
  // It renders with this one, and would only say that it failed.
  beforeAll(async () => {
    await findCurrentKubectl();
  });

  test.each([
    `ghcr.io/owner/etcd-guard@sha256:${'0123456789abcdef'.repeat(4)}`,
    'registry.example.com:5000/etcd-guard:1.2.3',
  ])('sets the image %s, and leaves nothing else behind', { timeout: 60_000 }, async (image) => {
    expect(await release(image)).toMatchObject({ exitCode: 0 });
    const files = (await readdir(scratch.path)).toSorted();
    expect(files).toEqual([
      'dashboard.json',
      'etcd-guard.rules.yml',
      'etcd.yaml',
      'install-cert-manager.yaml',
      'install-fail-open.yaml',
      'install.yaml',
      'uninstall.sh',
    ]);
    for (const file of files.filter((name) => name.startsWith('install'))) {
      const objects = parseObjects(await readFile(join(scratch.path, file), 'utf8'));
      expect(workload(findOnly(objects, 'Deployment')).container.image).toBe(image);
      const webhooks = JSON.stringify(findOnly(objects, 'ValidatingWebhookConfiguration'));
      expect(webhooks).toContain('looks-like-etcd');
      expect(findOnly(objects, 'ValidatingAdmissionPolicyBinding', 'deletion-protection.etcd-guard.io')).toBeDefined();
      expect(workload(findOnly(objects, 'Deployment')).container.args).toContain('--auto-protect-deletion-protection');
    }
    expect((await readdir(ROOT)).filter((name) => name.startsWith('.release'))).toEqual([]);
  });

  test.each(['etcd-guard', 'registry.example.com:5000/etcd-guard', 'etcd guard:1', ''])(
    'refuses "%s", which has neither a tag nor a digest',
    async (image) => {
      expect(await release(image)).toMatchObject({
        exitCode: 2,
        stderr: expect.stringContaining('is no image with a tag or a digest'),
      });
      expect(await readdir(scratch.path)).toEqual([]);
    },
  );
});

describe('scripts/release-bases.sh', () => {
  const digest = `sha256:${'ab'.repeat(32)}`;
  const pinned = `example.com/cc:nonroot@sha256:${'cd'.repeat(32)}`;

  async function resolveBases(docker: string) {
    await stubProgram(['docker'], docker);
    const dockerfile = join(scratch.path, 'Dockerfile');
    await writeFile(dockerfile, `ARG NODE_IMAGE=example.com/node:24\nARG RUNTIME_IMAGE=${pinned}\nARG VERSION=1\n`);
    const env = { PATH: `${scratch.path}:${process.env['PATH']}`, CALLS: join(scratch.path, 'calls') };
    return execa('scripts/release-bases.sh', [dockerfile], { cwd: ROOT, env, reject: false });
  }

  test('adds the digest to a base that has none, and keeps one that is pinned', async () => {
    const manifest = JSON.stringify({ digest, manifests: [{ digest: `sha256:${'ef'.repeat(32)}` }] });
    expect(await resolveBases(`echo '${manifest}'`)).toMatchObject({
      exitCode: 0,
      stdout: `NODE_IMAGE=example.com/node:24@${digest}\nRUNTIME_IMAGE=${pinned}`,
    });
  });

  test.each(['exit 1', 'echo {}'])('fails if docker gives no digest: %s', async (docker) => {
    expect(await resolveBases(docker)).toMatchObject({
      exitCode: 1,
      stdout: '',
      stderr: expect.stringContaining('found no digest of example.com/node:24'),
    });
  });
});

test('scripts/uninstall.sh needs kubectl, except for a dry run', async () => {
  const options = { cwd: ROOT, env: { KUBECTL: 'absent-kubectl' }, reject: false };
  expect(await execa('scripts/uninstall.sh', ['--dry-run'], options)).toMatchObject({ exitCode: 0, stderr: '' });
  expect(await execa('scripts/uninstall.sh', options)).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('absent-kubectl is not installed'),
  });
});
