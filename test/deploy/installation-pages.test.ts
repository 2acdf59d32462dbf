import { execa } from 'execa';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { listPageBlocks, readBlock } from '../harness/docs/blocks.ts';
import { readOffSwitch } from '../harness/docs/off-switch.ts';
import { readPage } from '../harness/docs/pages.ts';
import { listKustomizations, readOwnObjects, ROOT } from './manifests.ts';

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
        'deletion-protection.etcd-guard.io',
        'deletion-protection-or-missing-crd.etcd-guard.io',
      ]),
    );
  });

  test.each(['docs/refused.md', 'deploy/webhook/60-webhook.yaml'])('is the same in %s', (page) => {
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

describe('the uninstall', () => {
  test('looks for deleted owners before the protection ends', () => {
    const names = listPageBlocks('docs/uninstall.md').flatMap(({ name }) => name || []);
    expect(names).toEqual(['list-guards', 'keep-pvcs', 'uninstall']);
  });

  test('keeps PVCs with the same commands as a rollback and a recovery', () => {
    const patch = readBlock('docs/uninstall.md:keep-pvcs');
    expect(readBlock('docs/upgrading.md:list-guards')).toBe(readBlock('docs/uninstall.md:list-guards'));
    expect(readBlock('docs/upgrading.md:keep-pvcs')).toBe(patch);
    expect(readBlock('docs/deletion-protection.md:remove-owners')).toBe(patch);
  });

  test('removes the policy that fails closed before the CRD', async () => {
    const { stdout } = await execa(join(ROOT, 'scripts/uninstall.sh'), ['--dry-run']);
    expect(stdout).toMatch(/policy [^\n]*deletion-protection-or-missing-crd.*delete crd etcdguards/s);
  });
});

test("each command that installs the chart sets the README's values", () => {
  const pages = readdirSync(join(ROOT, 'docs')).flatMap((name) => (name.endsWith('.md') ? [`docs/${name}`] : []));
  const commands = ['README.md', 'deploy/chart/README.md', '.github/workflows/release.yml', ...pages].flatMap(
    (file) => readPage(file).match(/helm (?:install|upgrade --install) etcd-guard .*--create-namespace.*/g) ?? [],
  );
  const values = /^helm install .*/m.exec(readPage('README.md'))?.[0].match(/--set \S+/g) ?? [];
  expect(values).toHaveLength(3);
  expect(commands.filter((command) => !values.every((value) => command.includes(value)))).toEqual([]);
});

test("only the pages that build from a checkout run Helm on the checkout's chart", () => {
  const pages = readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' }).filter(
    (name) => name.endsWith('.md') && /helm .* deploy\/chart/.test(readPage(`docs/${name}`)),
  );
  expect(pages.toSorted()).toEqual([
    'install/platforms.md',
    'installation.md',
    'metrics.md',
    'tutorial.md',
    'upgrading.md',
  ]);
});
