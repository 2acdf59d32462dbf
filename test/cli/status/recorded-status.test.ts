import { describe, expect, it } from 'vitest';
import {
  describeLastKnownVoters,
  getLastStatusWrite,
  describeRecordedStatus,
  describeStaleStatus,
} from '../../../src/cli/status/recorded-status.ts';
import type { KubernetesObject } from '../../../src/kubernetes/api/api.ts';

const NOW = Date.parse('2026-03-04T12:00:00Z');

function written(...fields: readonly (readonly [time: string, part: string])[]): KubernetesObject {
  const managedFields = fields.map(([time, part]) => ({ time, fieldsV1: { [part]: {} } }));
  const metadata = { name: 'etcd', uid: 'u', resourceVersion: '1', managedFields };
  return { metadata };
}

describe('a recorded status', () => {
  it('is as old as the last write to it, whoever else has written since', () => {
    const object = written(
      ['2026-03-04T11:00:00Z', 'f:status'],
      ['2026-03-04T11:30:00Z', 'f:status'],
      ['2026-03-04T11:59:00Z', 'f:spec'],
    );
    expect(getLastStatusWrite(object)).toBe('2026-03-04T11:30:00Z');
  });

  it.each([
    ['2026-03-04T11:59:50Z', '10 s'],
    ['2026-03-04T11:57:00Z', '3 min'],
    ['2026-03-04T02:00:00Z', '10 h'],
    ['2026-02-28T12:00:00Z', '4 days'],
    // Of a clock that is ahead of ours.
    ['2026-03-04T12:00:09Z', '0 s'],
  ])('of %s is %s old', (time, age) => {
    expect(describeRecordedStatus(written([time, 'f:status']), 'no member answers', NOW)).toBe(
      `No member answers. This is what the guard has recorded, last ${age} ago; it records changes only.`,
    );
  });

  it('has no age where the API server keeps none', () => {
    expect(describeRecordedStatus(written(), 'no member answers', NOW)).toBe(
      'No member answers. This is what the guard has recorded; it records changes only.',
    );
  });
});

function withShown(status: object): KubernetesObject {
  return { ...written(), status };
}

describe('the time of the last look', () => {
  it('is how old a recorded status is, whenever it was written', () => {
    const object = withShown({ lastCheckTime: '2026-03-04T11:59:15Z' });
    expect(describeRecordedStatus(object, 'no member answers', NOW)).toBe(
      'No member answers. This is what the guard has recorded, 45 s ago.',
    );
  });

  it('tells after ten minutes that no guard looks', () => {
    expect(describeStaleStatus(withShown({ lastCheckTime: '2026-03-04T11:48:00Z' }), NOW)).toEqual([
      'No guard has checked it for 12 min: most likely the guard is down, and deletions of its pods are not judged (kubectl get pods -n etcd-guard).',
    ]);
    expect(describeStaleStatus(withShown({ lastCheckTime: '2026-03-04T11:55:00Z' }), NOW)).toEqual([]);
    // One of an earlier version says nothing of it.
    expect(describeStaleStatus(withShown({ health: '3/3' }), NOW)).toEqual([]);
  });
});

describe('voters that were last known', () => {
  const condition = {
    type: 'Reachable',
    reason: 'NoAgreedMemberList',
    message: '',
    lastTransitionTime: '2026-03-04T11:57:00Z',
  };
  it('were known until Reachable turned', () => {
    const conditions = [{ ...condition, status: 'False' }];
    expect(describeLastKnownVoters(withShown({ voters: 3, conditions }), NOW)).toEqual([
      'Voters and quorum are those of the last member list that a quorum agreed on, known until 2026-03-04T11:57:00Z (3 min ago).',
    ]);
    expect(describeLastKnownVoters(withShown({ conditions }), NOW)).toEqual([]);
  });

  it('are still those of the guard while it reaches etcd', () => {
    const conditions = [{ ...condition, status: 'True' }];
    expect(describeLastKnownVoters(withShown({ voters: 3, conditions }), NOW)).toEqual([
      'Voters and quorum are those of the last member list that a quorum agreed on.',
    ]);
  });
});
