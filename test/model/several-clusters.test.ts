import { expect, test } from 'vitest';
import { explore } from './explore.ts';
import { severalClusters, type Setup, type State } from './several-clusters.ts';

const LIMIT = 1_000;
const ON_PVC = { kind: 'retained' } as const;

test('under quorum: Warn, each pod that responds can be deleted as long as the first member responds', () => {
  const model = severalClusters({ quorum: 'Warn', data: ON_PVC }, (reason, [first]) => first === 'responds' && !reason);
  expect(explore(model, LIMIT)).toMatchObject({ counterexample: null, states: 64 });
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
  const model = severalClusters(
    { quorum: 'Warn', data, writesOnlyToClaims: true },
    (reason) => reason === 'Unverifiable',
  );
  expect(explore(model, LIMIT).counterexample).toBeNull();
});

const STRANDED: Setup = { quorum: 'Warn', data: ON_PVC, areAllAlone: true, targets: 'onLostNode' };

function isAllowedBesideTwoClusters(reason: string | null, state: State): boolean {
  return reason !== null && state.filter((pod) => pod === 'responds').length === 2;
}

const HIDDEN = { data: { kind: 'unknown', why: 'a script may set it' }, writesOnlyToClaims: true } as const;

test.each<[string, Partial<Setup>]>([
  ['its data is on a PVC', {}],
  ['its directory is unknown, and it writes only to PVCs', HIDDEN],
])('under quorum: Warn, a pod can always leave a lost node if %s', (_, setup) => {
  const model = severalClusters({ ...STRANDED, ...setup }, (reason) => reason === null);
  expect(explore(model, LIMIT)).toMatchObject({ counterexample: null, states: 64 });
});

test.each<[string, Partial<Setup>]>([
  ['its data is on a hostPath', { data: { kind: 'retained', onHostPath: true } }],
  ['its data is on an emptyDir', { data: { kind: 'lost', where: 'on an emptyDir' } }],
  ['the place of its data is unknown', { data: { kind: 'unknown', why: 'a script may set it' } }],
  ['its directory misses its PVCs', { ...HIDDEN, data: { kind: 'lost', where: 'in its container' } }],
  ['its PVC may be deleted', { ...HIDDEN, data: { ...HIDDEN.data, viaClaimDeletion: true } }],
  ['it writes only to PVCs, but its node is Ready', { ...HIDDEN, targets: 'unreachable' }],
  ['it is a stand-in', { areStandIns: true }],
  ['its node is Ready', { targets: 'unreachable' }],
  ['the policy is quorum: Enforce', { quorum: 'Enforce' }],
])('beside two clusters, a pod that does not respond stays if %s', (_, setup) => {
  const model = severalClusters({ ...STRANDED, ...setup }, isAllowedBesideTwoClusters);
  expect(explore(model, LIMIT).counterexample).toBeNull();
});
