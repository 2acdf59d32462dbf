import { execa } from 'execa';
import { globSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { readOffSwitch } from '../harness/docs/off-switch.ts';
import { readPage } from '../harness/docs/pages.ts';
import { listKustomizations, readOwnObjects, ROOT } from './manifests.ts';

const PAGES = globSync('docs/**/*.md', { cwd: ROOT });

describe('the off switch', () => {
  test("names every webhook and policy except those of deletion protection and of etcd-guard's own permissions", () => {
    const names = listKustomizations()
      .flatMap((folder) => readOwnObjects(folder))
      .filter(({ apiVersion }) => apiVersion.startsWith('admissionregistration.k8s.io/'))
      .map(({ metadata }) => metadata.name);
    const words = readOffSwitch().split(/[ /]/);
    expect(new Set(names.filter((name) => !words.includes(name)))).toEqual(
      new Set([
        'auto-protect-namespaces.etcd-guard.io',
        'auto-protect-guards.etcd-guard.io',
        'ca-bundle.etcd-guard.io',
        'deletion-protection.etcd-guard.io',
        'deletion-protection-or-missing-crd.etcd-guard.io',
      ]),
    );
  });

  test.each(['docs/operate/refused.md', 'deploy/webhook/60-webhook.yaml'])('is the same in %s', (page) => {
    expect(readPage(page)).toContain(readOffSwitch());
  });

  test('is never printed as the deletion of only the pods’ webhook configuration', () => {
    const files = ['src', 'docs', 'deploy']
      .flatMap((folder) =>
        readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map((file) => join(folder, file)),
      )
      .filter((file) => /\.(?:ts|md|ya?ml|txt)$/.test(file));
    const partial = /delete validatingwebhookconfigurations? etcd-guard(?!-locks| etcd-guard-locks)/;
    expect(['README.md', ...files].filter((file) => partial.test(readPage(file)))).toEqual([]);
  });
});

describe('the end of deletion protection', () => {
  test.each([
    ['docs/install/uninstall.md', 'uninstall'],
    ['docs/dev/releasing.md', 'uninstall'],
    ['docs/install/upgrading.md', 'helm-rollback'],
    ['docs/install/audit-mode.md', 'audit'],
    ['docs/install/audit-mode.md', 'kustomize-audit'],
  ])('in %s, the block %s follows a link to the steps that stop pending deletions', (page, name) => {
    const [before = ''] = readPage(page).split(`\`\`\`sh ${name}\n`);
    expect(before.split(/^#+ /m).at(-1)).toContain('overrides.md#stop-pending-deletions)');
  });

  test('the uninstall removes the policy that fails closed before the CRD', async () => {
    const { stdout } = await execa(join(ROOT, 'scripts/uninstall.sh'), ['--dry-run']);
    expect(stdout).toMatch(/policy [^\n]*deletion-protection-or-missing-crd.*delete crd etcdguards/s);
  });
});

test('each command that installs the chart sets no value but the image and the mode', () => {
  const commands = ['README.md', 'deploy/chart/README.md', '.github/workflows/release.yml', ...PAGES].flatMap(
    (file) => readPage(file).match(/helm (?:install|upgrade --install) etcd-guard .*--create-namespace.*/g) ?? [],
  );
  const keys = commands.flatMap((command) => command.match(/(?<=--set\S* )[^=]+/g) ?? []);
  expect(new Set(keys)).toEqual(new Set(['image.repository', 'mode']));
  expect(/^helm install .*/m.exec(readPage('README.md'))?.[0]).not.toContain('--set');
});

test('the table of components lists each directory in deploy/webhook/components', () => {
  const [, section = ''] = readPage('docs/install/kustomize.md').split('## Components\n');
  const names = section.match(/^\|[^|]+/gm)?.flatMap((cell) => cell.match(/(?<=`)[\w-]+(?=`)/g) ?? []);
  expect(names?.toSorted()).toEqual(readdirSync(join(ROOT, 'deploy/webhook/components')).toSorted());
});

test("only the pages that build from a checkout run Helm on the checkout's chart", () => {
  const pages = PAGES.filter((page) => /helm .* deploy\/chart/.test(readPage(page)));
  expect(pages.toSorted()).toEqual([
    'docs/install/installation.md',
    'docs/install/upgrading.md',
    'docs/operate/metrics.md',
    'docs/tutorial.md',
  ]);
});
