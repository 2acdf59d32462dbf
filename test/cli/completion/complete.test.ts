import { expect, it } from 'vitest';
import { complete } from '../../../src/cli/completion/complete.ts';
import { said } from '../said.ts';

async function candidates(line: string): Promise<readonly string[]> {
  const { streams, out } = said();
  const words = line.split(' ');
  await complete({ command: '__complete', words }, { streams, environment: {}, addOns: [] });
  return out().trimEnd().split('\n').slice(0, -1);
}

it.each([
  ['st', ['status']],
  ['frob ', []],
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
  expect(await candidates(line)).toEqual(expected);
});

it('does not mistake combined short options for an argument', async () => {
  expect(await candidates('status -Aw --vi')).toEqual(['--via']);
  expect(await candidates('explain -hh Spar')).toEqual(['Spared']);
});
