import { expect, test } from 'vitest';
import { parseAllDocuments, stringify } from 'yaml';
import { parseGuards, formatProblem, type GuardDocument } from '../../../src/addons/files/document.ts';
import { garble, junk, mutate, type Json } from '../../fuzz/mutate.ts';
import { countCases, FuzzError, assertThat, Random, report, getSeed, Tally } from '../../fuzz/random.ts';
import { checkMeaning, checkProblem, FIXED, collectLeaves, getSpec, DICTIONARY } from '../../fuzz/guard-meaning.ts';

const DOCUMENTS = countCases(8_000);

const DOCUMENT: Json = {
  apiVersion: 'etcd-guard.io/v1alpha1',
  kind: 'EtcdGuard',
  metadata: { name: 'etcd', namespace: 'default' },
  spec: {
    selector: {
      matchLabels: { app: 'etcd' },
      matchExpressions: [{ key: 'tier', operator: 'NotIn', values: ['test'] }],
    },
    members: {
      port: 2379,
      addresses: { 'etcd-0': '127.0.0.1:2379', 'etcd-1': '[::1]', 'etcd-2': 'etcd-2.etcd' },
      tls: { caFile: '/ca.crt', serverName: '{pod}.etcd' },
      auth: { usernameFile: '/user', passwordFile: '/password' },
    },
    policy: {
      leader: 'HandOff',
      handOff: ['alice'],
      exempt: ['bob'],
      quorum: 'Warn',
      unknown: 'Allow',
      maxRaftLag: 5,
    },
  },
};

/** Compares each accepted document with what the YAML library parses. */
function checkFile(text: string): string {
  const parsed = parseGuards('guards.yaml', text);
  if (parsed.problems !== undefined) {
    assertThat(parsed.problems.length > 0, 'neither guards nor problems');
    for (const problem of parsed.problems) {
      checkProblem(problem.path, problem.message);
      assertThat(formatProblem(problem).startsWith('guards.yaml: '), 'the file is not named');
    }
    return 'files with problems';
  }
  const documents = parseAllDocuments(text, { logLevel: 'error' });
  for (const { guard, number } of parsed.guards) {
    const content: unknown = 'empty' in documents ? null : documents[number - 1]?.toJS();
    checkMeaning(getSpec(content), guard.spec);
    checkNames(content, guard.metadata);
  }
  return 'files with guards';
}

function checkNames(content: unknown, { name, namespace }: GuardDocument['metadata']): void {
  const said = collectLeaves(content);
  assertThat(said.get('/metadata/name') === name, 'another name');
  assertThat((said.get('/metadata/namespace') ?? 'default') === namespace, 'another namespace');
  assertThat(said.get('/kind') === 'EtcdGuard', 'another kind');
}

test.each(FIXED.filter(([file]) => !file.endsWith('.object.json')))(
  'the saved file %s is parsed faithfully or rejected with problems',
  (_, text) => {
    expect(checkFile(text)).toMatch(/^files with /);
  },
);

/** Text once: writing YAML takes longer than reading it. */
const TEXTS = [
  stringify(DOCUMENT),
  JSON.stringify(DOCUMENT, null, 2),
  `${stringify(DOCUMENT)}---\n# nothing\n---\n${JSON.stringify(DOCUMENT)}\n`,
];

function generateText(random: Random): string {
  if (random.oneIn(3)) return garble(random.pick(TEXTS), random);
  const made = random.oneIn(40) ? junk(random, 4) : mutate(structuredClone(DOCUMENT), random, DICTIONARY);
  const text = JSON.stringify(made);
  return random.oneIn(10) ? garble(text, random) : text;
}

test(`${DOCUMENTS} generated files are parsed faithfully or rejected with problems`, () => {
  const tally = new Tally();
  for (let index = 0; index < DOCUMENTS; index += 1) {
    const text = generateText(new Random(getSeed(index)));
    try {
      tally.add(checkFile(text));
    } catch (error) {
      throw new FuzzError(index, text, error);
    }
  }
  report('guard files', tally.counts);
  expect(tally.counts['files with guards']).toBeGreaterThan(DOCUMENTS / 100);
  expect(tally.counts['files with problems']).toBeGreaterThan(DOCUMENTS / 100);
}, 240_000);
