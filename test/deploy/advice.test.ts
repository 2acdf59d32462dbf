import { expect, test } from 'vitest';
import { INIT } from '../../src/cli/options/init.ts';
import { readPage } from '../harness/docs/pages.ts';

// `init -A` includes the control plane, for which etcd-guard runs as root, and takes etcds over from auto-protect.
test.each([
  ["the chart's notes", readPage('deploy/chart/templates/NOTES.txt')],
  ["init's examples", INIT.help],
])('%s apply what init prints for one namespace only', (_name, text) => {
  const commands = text.match(/init .*\| kubectl apply/g);
  expect(commands?.filter((command) => !command.includes(' -n '))).toEqual([]);
});

test("the chart's notes keep the other values wherever they set one", () => {
  const lines = readPage('deploy/chart/templates/NOTES.txt').match(/.*--set .*/g);
  expect(lines?.filter((line) => !line.includes('--reset-then-reuse-values'))).toEqual([]);
});
