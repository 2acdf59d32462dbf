import assert from 'node:assert/strict';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { listCrdFields, readManifest } from '../harness/guard/crd-fields.ts';
import { readEarlierFile } from '../harness/programs/earlier-program.ts';
import { LATEST_RELEASE, RELEASES } from '../harness/programs/releases.ts';
import { casesNightly } from '../harness/runner/once.ts';
import { readPage } from '../harness/docs/pages.ts';

const CRDS = ['10-crd.yaml', 'components/exclusive-locks/crd.yaml'];

/** What the docs call each released revision. */
const VERSIONS = {
  [RELEASES['0.7.2']]: '0.7.2',
  [RELEASES['0.7.1']]: '0.7.1',
  [RELEASES['0.7.0']]: '0.7.0',
  [RELEASES['0.6.0']]: '0.6.0',
  [RELEASES['0.5.0']]: '0.5.0',
  [RELEASES['0.4.1']]: '0.4.1',
  [RELEASES['0.4.0']]: '0.4.0',
  [RELEASES['0.3.1']]: '0.3.1',
  [RELEASES['0.3.0']]: '0.3.0',
  [RELEASES['0.2.0']]: '0.2',
  [RELEASES['0.1.0+3']]: '0.1',
  [RELEASES['0.1.0+2']]: 'a 0.1 whose chart has no value `autoProtect`',
};

/** Returns the versions of a paragraph that begins like "Back to 0.7.1 or 0.7.0". */
function listVersions(paragraph: string): readonly string[] {
  return /^\*\*Back to (.+?)\*\*/.exec(paragraph)?.[1]?.split(/, | or /) ?? [];
}

/** Returns the paragraph that says what a rollback to this revision loses. */
function readParagraph(revision: keyof typeof VERSIONS): string {
  const paragraphs = readPage('CHANGELOG.md').split('\n\n');
  const found = paragraphs.find((text) => listVersions(text).includes(VERSIONS[revision]));
  assert.ok(found, `no paragraph begins with "Back to ${VERSIONS[revision]}"`);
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

test.each([
  [LATEST_RELEASE, null],
  ...casesNightly([
    [RELEASES['0.7.1'], RELEASES['0.7.2']],
    [RELEASES['0.7.0'], RELEASES['0.7.1']],
    [RELEASES['0.6.0'], RELEASES['0.7.0']],
    [RELEASES['0.5.0'], RELEASES['0.6.0']],
    [RELEASES['0.4.1'], RELEASES['0.5.0']],
    [RELEASES['0.4.0'], RELEASES['0.4.1']],
    [RELEASES['0.3.1'], RELEASES['0.4.0']],
    [RELEASES['0.3.0'], RELEASES['0.3.1']],
    [RELEASES['0.2.0'], RELEASES['0.3.0']],
    [RELEASES['0.1.0+3'], RELEASES['0.2.0']],
    [RELEASES['0.1.0+2'], RELEASES['0.1.0+3']],
  ] as const),
] as const)('the docs name each field that a rollback to %s removes', async (older, newer) => {
  const lists = await Promise.all(
    CRDS.map(async (file) => listAddedFields(await readCrd(file, newer), await readCrd(file, older))),
  );
  const paragraph = readParagraph(older);
  expect(lists.flat().filter((field) => !paragraph.includes(`\`${field}\``))).toEqual([]);
});

test('a field that an older CRD lacks is found', async () => {
  const text = await readEarlierFile('deploy/webhook/10-crd.yaml', LATEST_RELEASE);
  expect(listAddedFields(parse(text), parse(text.replace('maxRaftLag:', 'other:')))).toEqual([
    'spec.policy.maxRaftLag',
  ]);
});
