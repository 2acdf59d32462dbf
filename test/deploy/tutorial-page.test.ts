// test/cluster/operations runs the blocks of docs/tutorial.md on a whole cluster. These tests need no cluster.
import { expect, test } from 'vitest';
import { listPageBlocks, readBlock } from '../harness/docs/blocks.ts';
import { readPage } from '../harness/docs/pages.ts';

const BLOCKS = listPageBlocks('docs/tutorial.md').filter(({ language }) => language === 'sh');
const CREATING_A_CLUSTER = new Set(['kind', 'minikube']);

test("the tutorial installs with the README's command", () => {
  const [command] = /^helm install .*\n/m.exec(readPage('README.md')) ?? [];
  expect(readBlock('docs/tutorial.md:install')).toBe(command);
});

test("the cluster test runs the blocks in the page's order", () => {
  const pasted = readPage('test/cluster/operations/scenarios/tutorial.ts').match(/(?<='docs\/tutorial\.md:)[a-z]+/g);
  expect(pasted).toEqual(BLOCKS.map(({ name }) => name).filter((name) => !CREATING_A_CLUSTER.has(name)));
});

test('the blocks that it leaves out only create the cluster, and build and load the image', () => {
  const leftOut = BLOCKS.filter(({ name }) => CREATING_A_CLUSTER.has(name));
  const programs = leftOut.flatMap(({ text }) => text.match(/^\S+/gm) ?? []);
  expect(new Set(programs)).toEqual(new Set(['kind', 'minikube', 'docker']));
});
