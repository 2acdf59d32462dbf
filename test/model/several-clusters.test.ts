import { expect, test } from 'vitest';
import { explore } from './explore.ts';
import { severalClusters, type Setup } from './several-clusters.ts';

const LIMIT = 1_000;
const ON_PVC = { kind: 'retained' } as const;

test('under quorum: Warn, each pod that responds can be deleted as long as the first member responds', () => {
  const model = severalClusters({ quorum: 'Warn', data: ON_PVC }, (reason, [first]) => first === 'responds' && !reason);
  expect(explore(model, LIMIT)).toMatchObject({ counterexample: null, states: 27 });
});

test('under quorum: Enforce, no pod that responds can be deleted', () => {
  const model = severalClusters({ quorum: 'Enforce', data: ON_PVC }, (reason) => reason !== null);
  expect(explore(model, LIMIT).counterexample).toBeNull();
});

test.each<Setup['data']>([
  { kind: 'lost', where: 'on an emptyDir' },
  { kind: 'unknown', why: 'a script may set it' },
  { kind: 'lost', where: 'on a deleted PVC', viaClaimDeletion: true },
])('under quorum: Warn, no pod is deleted unverified if its data is %j', (data) => {
  const model = severalClusters({ quorum: 'Warn', data }, (reason) => reason === 'Unverifiable');
  expect(explore(model, LIMIT).counterexample).toBeNull();
});
