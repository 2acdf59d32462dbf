import { execa } from 'execa';
import { chmod, cp, mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { ROOT } from '../deploy/manifests.ts';
import { readContainerEnvironment, readContainerNodeFlags } from '../harness/processes/container-environment.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { findImageNode } from '../harness/programs/image-node.ts';
import { requirePlatform } from '../harness/programs/platform.ts';

requirePlatform('linux');
const dockerfile = await readFile(join(ROOT, 'Dockerfile'), 'utf8');

test("the tests of the image run the Dockerfile's release of Node", async () => {
  const { stdout: version } = await execa(await findImageNode(), ['-p', 'process.versions.node']);
  expect(dockerfile).toContain(`/node:${version}-`);
});

test('the last stage copies nothing from the checkout, whose file modes it would keep', () => {
  expect(dockerfile.split(/^FROM /m).at(-1)).not.toMatch(/^(COPY|ADD) (?!--from=)/m);
});

describe("the image's files, built from a checkout that only its owner can read", () => {
  let scratch: TemporaryDirectory;

  beforeAll(async () => {
    // TMPDIR may be closed to the image's user.
    scratch = await createTemporaryDirectory('image', '/tmp');
    const checkout = join(scratch.path, 'checkout');
    const context = (await readFile(join(ROOT, '.dockerignore'), 'utf8')).match(/(?<=^!).+/gm) ?? [];
    for (const name of [...context, '.dockerignore', 'scripts']) {
      await cp(join(ROOT, name), join(checkout, name), { recursive: true });
    }
    await execa('chmod', ['-R', 'go=', checkout]);

    // The packages are installed already, so a link replaces the build's `npm ci`.
    const modules = join(ROOT, 'node_modules');
    const bin = join(scratch.path, 'bin');
    await symlink(modules, join(checkout, 'node_modules'));
    await mkdir(bin);
    await writeFile(join(bin, 'npm'), '#!/bin/sh\nln -s "$MODULES" .\n', { mode: 0o755 });
    await execa('bash', ['-c', 'umask 077 && checkout/scripts/image-content.sh "$PWD"'], {
      cwd: scratch.path,
      env: { PATH: [bin, process.env['PATH']].join(delimiter), MODULES: modules },
    });
  });

  afterAll(() => scratch?.remove());

  test('can be read by every user, and changed only by their owner', async () => {
    const { stdout } = await execa('find', ['app', '-printf', '%M\n'], { cwd: scratch.path, lines: true });
    expect(new Set(stdout)).toEqual(new Set(['drwxr-xr-x', '-rwxr-xr-x', '-rw-r--r--']));
  });

  test("start on the image's Node", async () => {
    // Only root can switch to the image's user, who can't reach the Node in root's cache.
    const user = process.getuid?.() === 0 ? { uid: 65_532, gid: 65_532 } : {};
    const node = join(scratch.path, 'node');
    await cp(await findImageNode(), node);
    for (const path of [scratch.path, node]) await chmod(path, 0o755);
    const { stdout } = await execa(node, [...readContainerNodeFlags(), 'app/dist/main.js', '--version'], {
      cwd: scratch.path,
      env: readContainerEnvironment(),
      extendEnv: false,
      ...user,
    });
    expect(stdout).toBe(`etcd-guard ${packageJson.version}`);
  });
});
