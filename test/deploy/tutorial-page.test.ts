// test/cluster/operations runs the blocks of docs/tutorial.md on a whole cluster. These tests need no cluster.
import { expect, test } from 'vitest';
import { readPage } from '../harness/docs/installation-pages.ts';

const BLOCKS = Array.from(
  readPage('docs/tutorial.md').matchAll(/^```sh ?(\w*)\n(.*?)\n```$/gms),
  ([, name = '', commands = '']) => ({ name, commands }),
);

test("the tutorial installs with the README's command", () => {
  const [command] = /^helm install .*$/m.exec(readPage('README.md')) ?? [];
  expect(BLOCKS).toContainEqual({ name: 'install', commands: command });
});

test("the cluster test runs every named block, in the page's order", () => {
  const pasted = readPage('test/cluster/operations/scenarios/tutorial.ts').match(/(?<= follow\(stage, ')[a-z]+/g);
  expect(pasted).toEqual(BLOCKS.map(({ name }) => name).filter((name) => name !== ''));
});

test('blocks without a name only create the cluster, and build and load the image', () => {
  const lines = BLOCKS.filter(({ name }) => name === '').flatMap(({ commands }) => commands.split('\n'));
  expect(new Set(lines.map((line) => line.split(' ')[0]))).toEqual(new Set(['kind', 'minikube', 'docker']));
});
