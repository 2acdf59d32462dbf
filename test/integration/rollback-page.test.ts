import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { fieldsOfCrd, manifest } from '../harness/crd-fields.ts';
import { BEFORE_FAIL_FOR_ETCD, earlierFile, FIRST_CHART, LAST_RELEASE } from '../harness/earlier-program.ts';
import { readPage } from '../harness/installation-pages.ts';

const CRDS = ['10-crd.yaml', 'components/exclusive-locks/crd.yaml'];

/** Returns the row of docs/upgrading.md that says what a rollback to this revision loses. */
function readRow(revision: string): string {
  const rows = readPage('docs/upgrading.md').split('\n');
  return rows.find((row) => row.startsWith(`| \`${revision.slice(0, 7)}\``)) ?? '';
}

/** Returns the outermost fields that one CRD has and an older one lacks. */
function listAddedFields(newer: unknown, older: unknown): readonly string[] {
  const known = fieldsOfCrd(older);
  const added = [...fieldsOfCrd(newer).keys()].filter((path) => !known.has(path));
  return added
    .filter((path) => known.has(path.replace(/(?:\.\w+|\[\]|\{\})$/, '')))
    .map((path) => path.replaceAll(/\[\]|\{\}/g, ''));
}

async function readCrd(file: string, revision: string | null): Promise<unknown> {
  return revision === null ? manifest(file) : parse(await earlierFile(`deploy/webhook/${file}`, revision));
}

test.each([
  [BEFORE_FAIL_FOR_ETCD, null],
  [LAST_RELEASE, BEFORE_FAIL_FOR_ETCD],
  [FIRST_CHART, LAST_RELEASE],
])('docs/upgrading.md names each field that a rollback to %s removes', async (older, newer) => {
  const lists = await Promise.all(
    CRDS.map(async (file) => listAddedFields(await readCrd(file, newer), await readCrd(file, older))),
  );
  const fields = lists.flat();
  expect(fields).not.toEqual([]);
  expect(fields.filter((field) => !readRow(older).includes(`\`${field}\``))).toEqual([]);
});

test('docs/upgrading.md says that a rollback to before auto-protect leaves its namespaces unprotected', async () => {
  expect(await earlierFile('deploy/webhook/60-webhook.yaml', FIRST_CHART)).not.toContain('[auto]');
  expect(readRow(FIRST_CHART)).toMatch(/auto-protect[^.]*not protected/);
});
