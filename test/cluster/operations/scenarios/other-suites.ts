import assert from 'node:assert/strict';
import { attempt } from '../../driver/programs.ts';
import { print } from '../../driver/suite.ts';
import { CHART } from '../installations.ts';
import type { Scenario } from '../scenario.ts';

/** After a signal, the suite gets time for its own cleanup. */
async function runSuite(...words: readonly string[]): Promise<void> {
  const options = { timeoutMs: 0, graceMs: 600_000, onLine: (line: string) => print(`     ${line}`) };
  const { exitCode } = await attempt(process.execPath, words, options);
  assert.ok(exitCode === 0, `${words[0]} ended with ${exitCode}`);
}

export const OTHER_SUITES: readonly Scenario[] = [
  {
    name: 'repairs',
    purpose: 'all scenarios of scripts/e2e-repairs.sh',
    installation: CHART,
    run: () => runSuite('test/cluster/repairs/main.ts'),
  },
  {
    name: 'judge',
    purpose: 'one seed of test/cluster/restore-judge for each fault',
    installation: CHART,
    run: () => runSuite('test/cluster/restore-judge/main.ts', '--seeds', '1-6'),
  },
];
