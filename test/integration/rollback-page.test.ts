import assert from 'node:assert/strict';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { listCrdFields, readManifest } from '../harness/guard/crd-fields.ts';
import { readEarlierFile } from '../harness/programs/earlier-program.ts';
import { LATEST_RELEASE, RELEASES } from '../harness/programs/releases.ts';
import { readPage } from '../harness/docs/pages.ts';

const CRDS = ['10-crd.yaml', 'components/exclusive-locks/crd.yaml'];

/** The releases that the changelog does not call by their version. */
const NAMES: Readonly<Record<string, string>> = {
  '0.2.0': '0.2',
  '0.1.0+3': '0.1',
  '0.1.0+2': 'a 0.1 whose chart has no value `autoProtect`',
  '0.1.0+1': 'a 0.1 without a chart',
};

const COMMITS = Object.values(RELEASES);
/** Each release with the commit of the next one, or null for this checkout. */
const ROLLBACKS = Object.entries(RELEASES).map(([version, older], index) => ({
  version,
  older,
  newer: COMMITS[index + 1] ?? null,
}));

/** Returns the versions of a paragraph that begins like "Back to 0.7.1 or 0.7.0". */
function listVersions(paragraph: string): readonly string[] {
  return /^\*\*Back to (.+?)\*\*/.exec(paragraph)?.[1]?.split(/, | or /) ?? [];
}

/** Returns the paragraph that says what a rollback to this release loses. */
function readParagraph(name: string): string {
  const paragraphs = readPage('CHANGELOG.md').split('\n\n');
  const found = paragraphs.find((text) => listVersions(text).includes(name));
  assert.ok(found, `no paragraph begins with "Back to ${name}"`);
  return found.replaceAll('\n', ' ');
}

/** Returns the outermost fields that one CRD has and an older one lacks. */
function listAddedFields(newer: unknown, older: unknown): readonly string[] {
  const known = listCrdFields(older);
  const added = [...listCrdFields(newer).keys()].filter((path) => !known.has(path));
  return added
    .filter((path) => known.has(path.replace(/(?:\.\w+|\[\]|\{\})$/, '')))
    .map((path) => path.replaceAll(/\[\]|\{\}/g, ''));
}

async function readCrd(file: string, revision: string | null): Promise<unknown> {
  return revision === null ? readManifest(file) : parse(await readEarlierFile(`deploy/webhook/${file}`, revision));
}

test.each(ROLLBACKS)(
  'the docs name each field that a rollback to $version removes',
  async ({ version, older, newer }) => {
    const lists = await Promise.all(
      CRDS.map(async (file) => listAddedFields(await readCrd(file, newer), await readCrd(file, older))),
    );
    const paragraph = readParagraph(NAMES[version] ?? version);
    expect(lists.flat().filter((field) => !paragraph.includes(`\`${field}\``))).toEqual([]);
  },
);

test('a field that an older CRD lacks is found', async () => {
  const text = await readEarlierFile('deploy/webhook/10-crd.yaml', LATEST_RELEASE);
  expect(listAddedFields(parse(text), parse(text.replace('maxRaftLag:', 'other:')))).toEqual([
    'spec.policy.maxRaftLag',
  ]);
});
