import { expect, test } from 'vitest';
import { GARBAGE_COLLECTOR } from '../../src/decision/callers.ts';
import { collector, DATA_LOST, type Scene } from './collector.ts';
import { explore, walk } from '../model/explore.ts';

const LIMIT = 200_000;

const ON_CLAIMS: Scene = {
  user: GARBAGE_COLLECTOR,
  shutdown: 'Allow',
  isOwned: true,
  storage: 'claims',
  mayGoUnnoticed: true,
};
const ON_EMPTY_DIRS: Scene = { ...ON_CLAIMS, storage: 'emptyDirs' };

test.each([
  ['on PVCs, even if etcd-guard sees no sign of life', ON_CLAIMS],
  ['on emptyDirs, if a pod is Ready or answers', { ...ON_EMPTY_DIRS, mayGoUnnoticed: false }],
])('lets the garbage collector delete a stopped etcd, and leaves a running one a quorum: %s', (_, scene) => {
  const { counterexample, states } = explore(collector(scene), LIMIT);
  expect(counterexample).toBeNull();
  expect(states).toBeGreaterThan(500);
});

test.each([ON_CLAIMS, ON_EMPTY_DIRS])(
  'keeps the $storage of a stopped etcd under shutdown: Deny, and from other callers',
  (scene) => {
    const denied = explore(collector({ ...scene, shutdown: 'Deny' }), LIMIT);
    expect(denied.counterexample).toBeNull();
    expect(explore(collector({ ...scene, user: 'jane' }), LIMIT)).toEqual(denied);
  },
);

test.each([
  [GARBAGE_COLLECTOR, true],
  [GARBAGE_COLLECTOR, false],
  ['jane', false],
])('keeps the data on protected PVCs from %s (an operator owns them: %s)', (user, isOwned) => {
  const scene = { ...ON_CLAIMS, user, isOwned, isProtected: true };
  const { counterexample, states } = explore(collector(scene), LIMIT);
  expect(counterexample).toBeNull();
  expect(states).toBeGreaterThan(500);
});

test('keeps the data of stopped pods that no custom resource controls', () => {
  const scene = { ...ON_EMPTY_DIRS, isOwned: false };
  expect(explore(collector(scene), LIMIT).counterexample).toBeNull();
});

test('allows deleting a PVC that no custom resource controls once no pod is left', () => {
  const { members } = walk(collector({ ...ON_CLAIMS, shutdown: 'Deny', isOwned: false }), [
    '0 is deleted',
    '1 is deleted',
    '2 is deleted',
    'the claim of 0 is to go, running pods are unready',
    'answers: none',
  ]);
  expect(members.map(({ data }) => data)).toEqual(['lost', 'kept', 'kept']);
});

test('known limit: treats an etcd on emptyDirs as stopped when no pod is Ready or answers', () => {
  const model = collector(ON_EMPTY_DIRS);
  // Two members run at every moment.
  const state = walk(model, [
    '0 crashes',
    'the pod of 0 is to go, running pods are unready',
    'answers: none',
    '0 starts',
    '1 crashes',
    'the pod of 1 is to go, running pods are unready',
    'answers: none',
  ]);
  expect(model.findViolation(state)).toBe(DATA_LOST);
});
