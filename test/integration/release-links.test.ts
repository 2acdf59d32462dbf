import { execa } from 'execa';
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { readAlerts } from '../../scripts/monitoring/rules.ts';
import { ROOT } from '../deploy/manifests.ts';
import { buildProgram } from '../harness/runner/built-program.ts';
import { findCurrentKubectl } from '../harness/programs/current-kubectl.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';

const SOURCE_URL = 'https://git.example.com/some-owner/etcd-guard/blob/v1.2.3';
const IMAGE = `ghcr.io/owner/etcd-guard@sha256:${'0'.repeat(64)}`;

/** The program, with the manifests and the unpacked chart beside it. */
let release: Awaited<ReturnType<typeof buildProgram>>;

function runScript(name: string, sourceUrl: string) {
  return execa(join(ROOT, 'scripts', name), [IMAGE, release.path], { env: { ETCD_GUARD_SOURCE_URL: sourceUrl } });
}

async function readReleaseText(): Promise<string> {
  const entries = await readdir(release.path, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile() && !/\.tgz$|^THIRD-PARTY/.test(entry.name));
  return (await Promise.all(files.map(({ parentPath, name }) => readFile(join(parentPath, name), 'utf8')))).join('\n');
}

async function runProgram(program: string, ...args: readonly string[]): Promise<string> {
  return (await execa(process.execPath, [program, ...args])).stdout;
}

beforeAll(async () => {
  // The scripts need both.
  await Promise.all([findCurrentKubectl(), findHelmBinary()]);
  release = await buildProgram(`${SOURCE_URL}/`);
  await runScript('release-manifests.sh', SOURCE_URL);
  await runScript('release-chart.sh', `${SOURCE_URL}/`);
  await execa('tar', ['-xzf', `etcd-guard-${packageJson.version}.tgz`], { cwd: release.path });
});

afterAll(() => release?.remove());

test('a release prints a link where a checkout prints a path', async () => {
  const path = 'docs/repair/lost-quorum.md#a-survivor-has-the-data';
  expect(await runProgram(release.program, 'explain', 'Unverifiable')).toContain(` ${SOURCE_URL}/${path}`);
  expect(await runProgram(inject('program'), 'explain', 'Unverifiable')).toContain(` ${path}`);
});

test('a link that is wider than its column stays on one line', async () => {
  expect(await runProgram(release.program, 'serve', '--help')).toContain(`${SOURCE_URL}/docs/protect/injection.md`);
});

test('no file of a release names a page by its path', async () => {
  expect((await readReleaseText()).match(/(?<!\w\/|runbook: )\bdocs\/.{0,40}|\]\(\.\.\/.{0,40}/g)).toBeNull();
});

test('each link of a release leads to a file of the repository', async () => {
  const [, ...afterLinks] = (await readReleaseText()).split(`${SOURCE_URL}/`);
  const paths = afterLinks.map((text) => /^\w[\w./-]*\w/.exec(text)?.[0] ?? text.slice(0, 40));
  expect(paths).toEqual(expect.arrayContaining(['docs/repair/README.md', 'deploy/webhook/components/injection']));
  expect(paths.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
});

test('each alert of a release links to its runbook, and still has its path', async () => {
  const alerts = await readAlerts(join(release.path, 'etcd-guard.rules.yml'));
  const template = await readFile(join(release.path, 'etcd-guard/files/prometheus-rule.yaml'), 'utf8');
  expect(alerts).not.toEqual([]);
  for (const { alert, annotations } of alerts) {
    const runbook = `docs/runbooks/${alert}.md`;
    expect(annotations).toMatchObject({ runbook, runbook_url: `${SOURCE_URL}/${runbook}` });
    expect(template).toContain(` runbook_url: ${SOURCE_URL}/${runbook}\n`);
  }
});

test.each(['example.com/etcd-guard', "https://example.com/it's"])('nothing is built with the URL %s', async (url) => {
  const message = 'ETCD_GUARD_SOURCE_URL must look like';
  await expect(buildProgram(url)).rejects.toThrow(message);
  await expect(runScript('release-chart.sh', url)).rejects.toThrow(message);
});
