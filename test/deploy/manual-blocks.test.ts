// Each block of the manual that changes something, or runs a program in a pod, must be run by a test.
import { globSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { listPageBlocks, type Block } from '../harness/docs/blocks.ts';
import { readPage } from '../harness/docs/pages.ts';
import { NOT_RUN } from '../harness/docs/not-run.ts';
import { ROOT } from './manifests.ts';

const MANUAL = globSync(['README.md', 'CHANGELOG.md', 'docs/**/*.md', 'deploy/**/*.md'], {
  cwd: ROOT,
  exclude: ['docs/dev'],
});
/** The page on releases joins the manual with the first release. */
const PAGES = [...MANUAL, 'docs/dev/releasing.md'].sort();
/** Only these suites start programs. A unit test that reads a block does not run it. */
const RUNNING_TESTS = globSync('test/{cluster,e2e,integration,harness}/**/*.ts', {
  cwd: ROOT,
  exclude: ['test/harness/docs/not-run.ts', 'test/{cluster,harness}/**/*.test.ts'],
});
const USED_IDS = new Set(RUNNING_TESTS.flatMap((file) => readPage(file).match(/(?<=')[\w/-]+\.md:[\w-]+(?=')/g) ?? []));

/** The commands that only read. Any other command is assumed to change something. */
const READING_COMMANDS = [
  /^kubectl (-n \S+ )?(get|describe|logs|events|top|wait|version|explain|kustomize|auth (can-i|whoami)|rollout (status|history))\b/,
  /^helm (get|history|list|status|show|template)\b/,
  /^(etcd-guard|kubectl etcd-guard) (status|check|explain|wait|init)\b/,
  /^(grep|jq|head|tail|sort|uniq|cut|base64|openssl x509)\b/,
];

function listCommands({ language, text }: Block): readonly string[] {
  if (!['', 'sh', 'bash', 'console'].includes(language)) return [];
  const lines = text.replaceAll('\\\n', '').split('\n');
  // In a transcript, only the lines with a prompt are commands.
  const typed = text.startsWith('$ ')
    ? lines.filter((line) => line.startsWith('$ ')).map((line) => line.slice(2))
    : lines;
  return typed
    .join('\n')
    .replaceAll(/'[^']*'|(^| )#.*/gm, '')
    .split(/[\n|;&]|\$\(/)
    .map((command) => command.trim())
    .filter(Boolean);
}

function mustBeRun(block: Block): boolean {
  return listCommands(block).some((command) => !READING_COMMANDS.some((pattern) => pattern.test(command)));
}

const BLOCKS = PAGES.flatMap((page) =>
  listPageBlocks(page).map((block) => ({ ...block, page, id: `${page}:${block.name}` })),
);
/** Pages repeat commands, so a copy of a block counts as that block. */
const RUN_TEXTS = new Set(BLOCKS.filter(({ id }) => USED_IDS.has(id)).map(({ text }) => text));
const LISTED_TEXTS = new Set(BLOCKS.filter(({ id }) => id in NOT_RUN).map(({ text }) => text));

test.each(PAGES)('each block of %s is run by a test, or listed in not-run.ts', (page) => {
  const forgotten = BLOCKS.filter((block) => block.page === page && mustBeRun(block))
    .filter(({ text }) => !RUN_TEXTS.has(text) && !LISTED_TEXTS.has(text))
    .map(({ line, text }) => `${page}:${line}: ${text.split('\n')[0]}`);
  expect(forgotten).toEqual([]);
});

test('each block that a test or not-run.ts names exists', () => {
  const ids = new Set(BLOCKS.map(({ id }) => id));
  expect([...USED_IDS, ...Object.keys(NOT_RUN)].filter((id) => !ids.has(id))).toEqual([]);
});

test('not-run.ts lists no block that a test runs, or that only reads', () => {
  const listed = BLOCKS.filter(({ id }) => id in NOT_RUN);
  expect(listed.filter((block) => RUN_TEXTS.has(block.text) || !mustBeRun(block)).map(({ id }) => id)).toEqual([]);
});

test('blocks of a page that share a name have the same text, because a test runs only the first', () => {
  const named = BLOCKS.filter(({ name }) => name !== '');
  const differing = named.filter(({ id, text }) => text !== named.find((first) => first.id === id)?.text);
  expect(differing.map(({ id }) => id)).toEqual([]);
});

describe('a block must be run', () => {
  test.each([
    ['kubectl delete pod POD\n', true],
    ['kubectl exec POD -- etcdctl member list\n', true],
    ['kubectl get pods\nhelm upgrade etcd-guard CHART\n', true],
    ['etcd-guard init -n NS | kubectl apply -f -\n', true],
    ['kubectl get pod "$(kubectl delete pod POD -o name)"\n', true],
    ['$ kubectl drain NODE\nnode/NODE drained\n', true],
    ['some-new-program\n', true],
    ["kubectl get pods \\\n  -o json | jq '.items[] | .kind'\n", false],
    ['$ kubectl get pods\nNo resources found\n', false],
  ])('if it is %j: %s', (text, expected) => {
    expect(mustBeRun({ language: 'sh', name: '', line: 1, text })).toBe(expected);
  });
});
