import { expect, test } from 'vitest';
import { GUARD_CONDITION_REASONS, LOCK_CONDITION_REASONS } from '../../src/cli/explain/condition-reasons.ts';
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
  const notes = readPage('deploy/chart/templates/NOTES.txt');
  expect(notes).toMatch(/\$upgrade := printf "helm upgrade .* --reset-then-reuse-values"/);
  expect(notes.match(/.*--set\b.*/g)?.filter((line) => !line.startsWith('  {{ $upgrade }} '))).toEqual([]);
});

test("the advice for a condition's reason keeps the other values wherever it sets one", () => {
  const steps = [GUARD_CONDITION_REASONS, LOCK_CONDITION_REASONS]
    .flatMap((reasons) => Object.values(reasons))
    .flatMap(([_outcome, _meaning, ...next]) => next)
    .filter((step) => /\b(autoProtect|injection|exclusiveLocks)\.\w/.test(step));
  expect(steps).not.toEqual([]);
  expect(steps.filter((step) => !step.includes('--reset-then-reuse-values'))).toEqual([]);
});
