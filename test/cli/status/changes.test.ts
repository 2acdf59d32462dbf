import { describe, expect, test } from 'vitest';
import { describeChanges, LeaderTracker } from '../../../src/cli/status/changes.ts';
import type { StatusReport, GuardReport, ObjectReport } from '../../../src/cli/status/report.ts';
import { shownLock } from './shown-lock.ts';

function guardReport(leader: string | null, more: Partial<GuardReport> = {}): GuardReport {
  return {
    title: 'default/etcd',
    item: {
      apiVersion: 'etcd-guard.io/v1alpha1',
      kind: 'EtcdGuard',
      metadata: { name: 'etcd', namespace: 'default' },
      spec: {},
      status: { leader, voters: 3, healthyVoters: leader === null ? 0 : 3, disruptionsAllowed: 1 },
      pods: [
        {
          pod: 'etcd-0',
          decision: leader === 'etcd-0' ? 'deny' : 'allow',
          reason: leader === 'etcd-0' ? 'LeaderProtected' : 'Spared',
          message: '',
        },
      ],
    },
    memberAnswers: null,
    leaderless: leader === null,
    notes: [],
    isConclusive: true,
    ...more,
  };
}

function statusReport(guards: readonly GuardReport[], locks: readonly ObjectReport[] = []): StatusReport {
  return { guards, addOnObjects: locks };
}

describe('changes', () => {
  test('are printed one per line, and nothing is printed without one', () => {
    expect(describeChanges(statusReport([guardReport('etcd-1')]), statusReport([guardReport('etcd-1')]))).toEqual([]);
    expect(describeChanges(statusReport([guardReport('etcd-1')]), statusReport([guardReport('etcd-0')]))).toEqual([
      'default/etcd: leader etcd-0 (was etcd-1)',
      'default/etcd: delete of etcd-0 deny (LeaderProtected) (was allow (Spared))',
    ]);
    expect(describeChanges(statusReport([guardReport('etcd-1')]), statusReport([guardReport(null)]))).toEqual([
      'default/etcd: leader none (was etcd-1)',
      'default/etcd: healthy 0/3 (was 3/3)',
    ]);
  });

  test('include a switch of modes, and an etcd that auto-protect has skipped', () => {
    const report = guardReport('etcd-0');
    const inMode = (mode: 'Enforce' | 'Audit') =>
      statusReport([{ ...report, item: { ...report.item, status: { ...report.item.status, mode } } }]);
    const skipped = [{ namespace: 'shop', name: 'db', kind: 'StatefulSet', reason: 'NeedsSecrets', message: '' }];
    expect(describeChanges(inMode('Enforce'), { ...inMode('Audit'), skipped })).toEqual([
      'default/etcd: mode Audit (was Enforce)',
      'default/etcd: delete of etcd-0 would deny (LeaderProtected) (was deny (LeaderProtected))',
      'skipped etcd shop/db: new',
      'skipped etcd shop/db: reason NeedsSecrets',
    ]);
  });

  test("include a trial's counts", () => {
    const report = guardReport('etcd-0');
    const withCount = (count: number) => {
      const tally = { count, lastTime: '', lastObject: '', lastCaller: '', recentObjects: [] };
      const wouldDeny = [{ ...tally, kind: 'Pod', reason: 'QuorumLost' }];
      const record = { startTime: '', renewTime: '', wouldDeny, wouldTransfer: tally };
      const trial = { state: 'Recording', message: '', note: '', record } as const;
      return statusReport([{ ...report, item: { ...report.item, trial } }]);
    };
    expect(describeChanges(withCount(1), withCount(2))).toEqual([
      'default/etcd: would-be denials 2 (was 1)',
      'default/etcd: would-be transfers 2 (was 1)',
    ]);
  });

  test('include EtcdGuards and pods that appear or disappear', () => {
    expect(describeChanges(statusReport([guardReport('etcd-1')]), statusReport([]))).toEqual(['default/etcd: gone']);
    expect(describeChanges(statusReport([]), statusReport([guardReport('etcd-1')]))[0]).toBe('default/etcd: new');
    const { item } = guardReport('etcd-1');
    expect(
      describeChanges(
        statusReport([guardReport('etcd-1')]),
        statusReport([guardReport('etcd-1', { item: { ...item, pods: [] } })]),
      ),
    ).toEqual(['default/etcd: delete of etcd-0 gone']);
  });

  test('include locks, even beside an EtcdGuard of the same name', () => {
    const guards = [guardReport('etcd-1')];
    const held = shownLock({ title: 'default/etcd' });
    const over = shownLock({
      title: 'default/etcd',
      cells: { matched: '3', until: '2026-05-01T12:00:00Z', 'in force': 'no (Expired)' },
    });
    expect(describeChanges(statusReport(guards, [held]), statusReport(guards, [held]))).toEqual([]);
    expect(describeChanges(statusReport(guards, [held]), statusReport(guards, [over]))).toEqual([
      'lock default/etcd: matched 3 (was ?)',
      'lock default/etcd: until 2026-05-01T12:00:00Z',
      'lock default/etcd: in force no (Expired) (was yes (Enforced))',
    ]);
    expect(
      describeChanges(
        statusReport(guards, [over]),
        statusReport(guards, [{ ...over, cells: { ...over.cells, until: '' } }]),
      ),
    ).toEqual(['lock default/etcd: until gone']);
    expect(describeChanges(statusReport([]), statusReport([], [held]))).toEqual([
      'lock default/etcd: new',
      'lock default/etcd: selector aura=red',
      'lock default/etcd: exclusive nobody',
      'lock default/etcd: matched ?',
      'lock default/etcd: in force yes (Enforced)',
    ]);
    expect(describeChanges(statusReport(guards, [held]), statusReport(guards))).toEqual(['lock default/etcd: gone']);
  });
});

describe('a new leader', () => {
  test('is pointed out for ten seconds', () => {
    const leaders = new LeaderTracker();
    leaders.observe([guardReport('etcd-1')], 0);
    expect(leaders.listAlerts(0)).toEqual([]);
    leaders.observe([guardReport('etcd-0')], 5_000);
    const words = 'LEADER CHANGED: default/etcd from etcd-1 to etcd-0';
    expect(leaders.listAlerts(5_000)).toEqual([`${words}, 0 s ago`]);
    expect(leaders.listAlerts(14_999)).toEqual([`${words}, 9 s ago`]);
    expect(leaders.listAlerts(15_000)).toEqual([]);
  });

  test('is compared with the last known leader, across a time without one', () => {
    const leaders = new LeaderTracker();
    leaders.observe([guardReport('etcd-1')], 0);
    leaders.observe([guardReport(null)], 1_000);
    expect(leaders.listAlerts(1_000)).toEqual(['NO LEADER CONFIRMED: default/etcd (it was etcd-1)']);
    leaders.observe([guardReport('etcd-1')], 2_000);
    expect(leaders.listAlerts(2_000)).toEqual([]);
    leaders.observe([guardReport(null)], 3_000);
    leaders.observe([guardReport('etcd-2')], 4_000);
    expect(leaders.listAlerts(4_000)).toEqual(['LEADER CHANGED: default/etcd from etcd-1 to etcd-2, 0 s ago']);
  });

  test('is forgotten when its EtcdGuard is gone', () => {
    const leaders = new LeaderTracker();
    leaders.observe([guardReport('etcd-1')], 0);
    leaders.observe([], 1);
    leaders.observe([guardReport('etcd-0')], 2);
    expect(leaders.listAlerts(2)).toEqual([]);
  });
});
