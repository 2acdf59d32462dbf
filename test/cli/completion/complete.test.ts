import { expect, test } from 'vitest';
import { complete } from '../../../src/cli/completion/complete.ts';
import { captureOutput } from '../capture-output.ts';

async function listCandidates(line: string): Promise<readonly string[]> {
  const { streams, out } = captureOutput();
  const words = line.split(' ');
  await complete({ command: '__complete', words }, { streams, environment: {}, addOns: [] });
  return out().trimEnd().split('\n').slice(0, -1);
}

test.each([
  ['st', ['status']],
  ['frob ', []],
  ['-n shop st', ['status']],
  ['-n st', []],
  ['--context = x status -o y', ['yaml']],
  ['--via d', ['direct']],
  ['help sta', ['status']],
  ['check etcd-0 --ev', ['--eviction']],
  ['status --watch --w', []],
  ['status -o ', ['table', 'json', 'yaml', 'name']],
  ['check --via=d', ['--via=direct']],
  ['check --via = d', ['--via=direct']],
  ['completion ', ['bash', 'zsh', 'fish']],
  ['explain QuorumAt', ['QuorumAtRisk', 'QuorumAtRiskAllowed']],
  ['status -o=', ['-o=table', '-o=json', '-o=yaml', '-o=name']],
  ['status -o=y', ['-o=yaml']],
  // As bash takes it apart.
  ['status -o = y', ['-o=yaml']],
  ['status -o =', ['-o=table', '-o=json', '-o=yaml', '-o=name']],
  ['check etcd-0 -o=t', ['-o=text']],
  ['status -w=', []],
  ['status -x=', []],
  ['status -n=shop -o=n', ['-o=name']],
  ['status -o y', ['yaml']],
  ['explain -h Spar', ['Spared']],
])('completes %j with %j', async (line, expected) => {
  expect(await listCandidates(line)).toEqual(expected);
});

test('does not mistake combined short options for an argument', async () => {
  expect(await listCandidates('status -Aw --vi')).toEqual(['--via']);
  expect(await listCandidates('explain -hh Spar')).toEqual(['Spared']);
});
