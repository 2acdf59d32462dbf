import { expect, test } from 'vitest';
import { findMember } from '../../src/kubernetes/members/member.ts';
import { buildScratchPod } from '../../src/restore/plan/containers.ts';
import {
  comesBackTheSame,
  findEtcd,
  getStopImages,
  isInLongBackOff,
  listClaimsWithoutPod,
} from '../../src/restore/plan/members.ts';
import { buildClaim, buildMember, buildStatefulSet } from './objects.ts';

const ZEROS = `@sha256:${'0'.repeat(64)}`;

test.each([
  ['', ':-stopped-by-restore', ':stopped-by-restore'],
  [':v3', ':-stopped-by-restore', ':stopped-by-restore'],
  ['@sha256:ab', `:-stopped-by-restore${ZEROS}`, ZEROS],
  [':v3@sha256:ab', `:-stopped-by-restore${ZEROS}`, `:v3${ZEROS}`],
])('an image that ends in "%s" is stopped by %s, or else by %s', (version, invalid, missing) => {
  const name = 'example.com:5000/etcd';
  expect(getStopImages(name + version)).toEqual({ invalid: name + invalid, missing: name + missing });
});

const PLAIN = { member: buildMember(), set: buildStatefulSet(), claim: buildClaim('kv-0') };

test.each<[string, Partial<typeof PLAIN>, boolean]>([
  ['nothing special', {}, true],
  ['a Terminating PVC', { claim: buildClaim('kv-0', { deletionTimestamp: 'now' }) }, false],
  ['a PVC that it owns', { claim: buildClaim('kv-0', { ownerReferences: [{ uid: 'uid-kv-0' }] }) }, false],
  ['a lost PVC', { claim: { ...PLAIN.claim, status: { phase: 'Lost' } } }, false],
  ['no PVC', { claim: buildClaim('kv-1') }, false],
  ['OrderedReady', { set: buildStatefulSet({ podManagementPolicy: 'OrderedReady' }) }, false],
  ['a change that the controller has not seen', { set: buildStatefulSet({}, { generation: 2 }) }, false],
  ['an old template', { member: buildMember({}, { labels: { 'controller-revision-hash': 'r0' } }) }, false],
  ['an image that was set by hand', { member: buildMember({ image: 'other' }) }, false],
])('whether a pod with %s comes back the same', (_, changes, expected) => {
  const { member, set, claim } = { ...PLAIN, ...changes };
  expect(comesBackTheSame(member, set, [claim])).toBe(expected);
});

test.each([
  ['5m0s', 7, true],
  ['1m20s', 4, true],
  ['20s', 7, false],
  ['40s', 0, false],
])('a back-off of %s after %i restarts is worth a new pod: %s', (duration, restartCount, expected) => {
  const state = {
    waiting: { reason: 'CrashLoopBackOff', message: `back-off ${duration} restarting failed container` },
  };
  const containerStatuses = [{ name: 'etcd', image: '', imageID: '', ready: false, restartCount, state }];
  expect(isInLongBackOff({ ...PLAIN.member, pod: { status: { containerStatuses } } })).toBe(expected);
});

test('only the PVCs of further ordinals lack a pod', () => {
  const claims = ['kv-2', 'kv-3', 'kv-events-0'].map((pod) => buildClaim(pod));
  expect(listClaimsWithoutPod(findEtcd(PLAIN.set, { kind: 'list' }, null), claims)).toEqual(['data-kv-3']);
});

test('etcd-guard does not take the scratch pod for a member', () => {
  const member = buildMember({ env: [{ name: 'ETCD_INITIAL_CLUSTER', value: 'a=http://a' }] }, { namespace: 'ns' });
  const pod = buildScratchPod(member, 'trial', { busybox: 'busybox', tools: null }, {});
  expect(findMember(member.pod, new Map())).not.toBeNull();
  expect(findMember({ ...pod, metadata: { ...pod.metadata, namespace: 'ns', uid: '1' } }, new Map())).toBeNull();
});
