import { execa } from 'execa';
import { createHash } from 'node:crypto';
import { cp, mkdir, readdir, readFile, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { parse } from 'yaml';
import { z } from 'zod';
import packageJson from '../../package.json' with { type: 'json' };
import { parseObjects, findOnly, ROOT } from '../deploy/manifests.ts';
import { workload } from '../deploy/pods.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';

const IMAGE = `ghcr.io/owner/etcd-guard@sha256:${'0123456789abcdef'.repeat(4)}`;
const URL = 'https://example.com/releases/etcd-guard.tgz';

/** As far as krew knows it; it refuses other fields. */
const pluginSchema = z.strictObject({
  apiVersion: z.literal('krew.googlecontainertools.github.com/v1alpha2'),
  kind: z.literal('Plugin'),
  metadata: z.strictObject({ name: z.literal('etcd-guard') }),
  spec: z.strictObject({
    version: z.string().regex(/^v\d+\.\d+\.\d+/),
    homepage: z.url(),
    shortDescription: z.string().max(50),
    description: z.string(),
    caveats: z.string(),
    platforms: z.tuple([
      z.strictObject({
        selector: z.strictObject({
          matchExpressions: z.tuple([
            z.strictObject({
              key: z.literal('os'),
              operator: z.literal('In'),
              values: z.array(z.string()),
            }),
          ]),
        }),
        uri: z.url(),
        sha256: z.string(),
        bin: z.string(),
      }),
    ]),
  }),
});

let directory: TemporaryDirectory;
/** What `npm pack` makes of this checkout. */
let packed: string;

beforeAll(async () => {
  directory = await createTemporaryDirectory('release');
  const source = join(directory.path, 'source');
  await mkdir(source);
  for (const name of ['package.json', 'LICENSE', 'README.md']) {
    await cp(join(ROOT, name), join(source, name));
  }
  await cp(dirname(inject('program')), join(source, 'dist'), { recursive: true });
  // It is built already.
  await execa('npm', ['pack', '--ignore-scripts', '--silent'], { cwd: source });
  packed = join(source, `etcd-guard-${packageJson.version}.tgz`);
});

afterAll(() => directory?.remove());

function runScript(name: string, ...args: readonly string[]) {
  return execa(join(ROOT, 'scripts', name), args, { reject: false });
}

test('the package has the licences of what is bundled, and not those of the build tools', async () => {
  const { stdout } = await execa('tar', ['-xzOf', packed, 'package/dist/THIRD-PARTY-NOTICES.txt']);
  const named = stdout.match(/(?<=^={80}\n)\S+/gm);
  expect(named).toEqual(expect.arrayContaining([...Object.keys(packageJson.dependencies), 'protobufjs']));
  expect(named).not.toContain('vitest');
  expect(stdout).toContain((await readFile(join(ROOT, 'node_modules/express/LICENSE'), 'utf8')).trim());
});

describe('scripts/release-krew.sh', () => {
  test('names the package and its program, which runs as kubectl etcd-guard', async () => {
    const { stdout } = await runScript('release-krew.sh', packed, URL, 'https://example.com/');
    const { spec } = pluginSchema.parse(parse(stdout));
    const [{ uri, sha256, bin }] = spec.platforms;
    expect(spec.version).toBe(`v${packageJson.version}`);
    expect(uri).toBe(URL);
    expect(sha256).toBe(
      createHash('sha256')
        .update(await readFile(packed))
        .digest('hex'),
    );

    // As krew installs it: unpacked, and a link by the name that kubectl looks for.
    const store = join(directory.path, 'store');
    await mkdir(store);
    await execa('tar', ['-xzf', packed, '-C', store]);
    expect(await readdir(join(store, 'package'))).toContain('LICENSE');
    const plugin = join(directory.path, 'kubectl-etcd_guard');
    await symlink(join(store, bin), plugin);
    const { stdout: version } = await execa(plugin, ['--version']);
    expect(version).toBe(`etcd-guard ${packageJson.version}`);
  });

  test('refuses a package without the program', async () => {
    const other = join(directory.path, 'etcd-guard-1.2.3.tgz');
    await execa('tar', ['-czf', other, '-C', ROOT, 'LICENSE']);
    expect(await runScript('release-krew.sh', other, URL, 'https://example.com/')).toMatchObject({
      exitCode: 1,
      stdout: '',
      stderr: expect.stringContaining('has no package/dist/main.js'),
    });
  });
});

describe('scripts/release-chart.sh', () => {
  test.each([IMAGE, 'registry.example.com:5000/etcd-guard:1.20'])('packs a chart that installs %s', async (image) => {
    const charts = join(directory.path, 'charts');
    expect(await runScript('release-chart.sh', image, charts)).toMatchObject({ exitCode: 0 });
    const file = `etcd-guard-${packageJson.version}.tgz`;
    expect(await readdir(charts)).toEqual([file]);
    const helm = await findHelmBinary();
    const { stdout } = await execa(helm, ['template', 'etcd-guard', join(charts, file)]);
    expect(workload(findOnly(parseObjects(stdout), 'Deployment')).container.image).toBe(image);
  });

  test.each(['localhost:5000/etcd-guard', 'etcd-guard', '@sha256:0', ''])(
    'refuses "%s", which has neither a tag nor a digest',
    async (image) => {
      expect(await runScript('release-chart.sh', image, directory.path)).toMatchObject({
        exitCode: 2,
        stderr: expect.stringContaining('is no image with a tag or a digest'),
      });
    },
  );
});
