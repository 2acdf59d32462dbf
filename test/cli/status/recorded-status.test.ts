import { describe, expect, test } from 'vitest';
import {
  describeLastKnownVoters,
  getLastStatusWrite,
  describeRecordedStatus,
  describeStaleStatus,
} from '../../../src/cli/status/recorded-status.ts';
import type { KubernetesObject } from '../../../src/kubernetes/api/api.ts';

const NOW = Date.parse('2026-03-04T12:00:00Z');

function guardWithStatus(...fields: readonly (readonly [time: string, part: string])[]): KubernetesObject {
  const managedFields = fields.map(([time, part]) => ({ time, fieldsV1: { [part]: {} } }));
  const metadata = { name: 'etcd', uid: 'u', resourceVersion: '1', managedFields };
  return { metadata };
}

describe('a recorded status', () => {
  test('takes its age from the last write to the status, not to the spec', () => {
    const object = guardWithStatus(
      ['2026-03-04T11:00:00Z', 'f:status'],
      ['2026-03-04T11:30:00Z', 'f:status'],
      ['2026-03-04T11:59:00Z', 'f:spec'],
    );
    expect(getLastStatusWrite(object)).toBe('2026-03-04T11:30:00Z');
  });

  test.each([
    ['2026-03-04T11:59:50Z', '10 s'],
    ['2026-03-04T11:57:00Z', '3 min'],
    ['2026-03-04T02:00:00Z', '10 h'],
    ['2026-02-28T12:00:00Z', '4 days'],
    // Of a clock that is ahead of ours.
    ['2026-03-04T12:00:09Z', '0 s'],
  ])('written at %s is %s old', (time, age) => {
    expect(describeRecordedStatus(guardWithStatus([time, 'f:status']), 'no member answers', NOW)).toBe(
      `No member answers. This is what etcd-guard has recorded, last ${age} ago; it records changes only.`,
    );
  });

  test('has no age when the API server keeps no time', () => {
    expect(describeRecordedStatus(guardWithStatus(), 'no member answers', NOW)).toBe(
      'No member answers. This is what etcd-guard has recorded; it records changes only.',
    );
  });
});

function withShown(status: object): KubernetesObject {
  return { ...guardWithStatus(), status };
}

describe('lastCheckTime', () => {
  test('gives the age of a recorded status, whenever that was written', () => {
    const object = withShown({ lastCheckTime: '2026-03-04T11:59:15Z' });
    expect(describeRecordedStatus(object, 'no member answers', NOW)).toBe(
      'No member answers. This is what etcd-guard has recorded, 45 s ago.',
    );
  });

  test('shows after ten minutes that etcd-guard is probably down', () => {
    expect(describeStaleStatus(withShown({ lastCheckTime: '2026-03-04T11:48:00Z' }), NOW)).toEqual([
      'It has not been checked for 12 min: most likely etcd-guard is down, and deletions of its pods are not checked (kubectl get pods -n etcd-guard).',
    ]);
    expect(describeStaleStatus(withShown({ lastCheckTime: '2026-03-04T11:55:00Z' }), NOW)).toEqual([]);
    // One of an earlier version says nothing of it.
    expect(describeStaleStatus(withShown({ health: '3/3' }), NOW)).toEqual([]);
  });
});

describe('the last known voters', () => {
  const condition = {
    type: 'Reachable',
    reason: 'NoAgreedMemberList',
    message: '',
    lastTransitionTime: '2026-03-04T11:57:00Z',
  };
  test('are dated by when Reachable turned False', () => {
    const conditions = [{ ...condition, status: 'False' }];
    expect(describeLastKnownVoters(withShown({ voters: 3, conditions }), NOW)).toEqual([
      'Voters and quorum are those of the last member list that a quorum agreed on, known until 2026-03-04T11:57:00Z (3 min ago).',
    ]);
    expect(describeLastKnownVoters(withShown({ conditions }), NOW)).toEqual([]);
  });

  test('are not dated while Reachable is True', () => {
    const conditions = [{ ...condition, status: 'True' }];
    expect(describeLastKnownVoters(withShown({ voters: 3, conditions }), NOW)).toEqual([
      'Voters and quorum are those of the last member list that a quorum agreed on.',
    ]);
  });
});
