import { beforeEach, describe, expect, test } from 'vitest';
import { buildTrialReport } from '../../../src/cli/status/trial.ts';
import { TRIAL_LIMITS } from '../../../src/kubernetes/guards/trial-record.ts';
import type { Mode } from '../../../src/webhook/admission/mode.ts';
import { useFakeTimersInTest } from '../../concurrency/fake-timers.ts';
import { namespaceObject } from '../../fakes/kubernetes-objects.ts';
import { GuardedStatefulSet } from '../../faults/guarded-stateful-set.ts';
import { advance, readTrial, startReplica, type Replica } from './replica.ts';

let guarded: GuardedStatefulSet;
let holder: Replica | undefined;

beforeEach(() => {
  useFakeTimersInTest();
  guarded = new GuardedStatefulSet();
  holder = undefined;
});

async function passLeaseTo(replica: Replica): Promise<Replica> {
  holder?.reconciler.stop();
  holder = replica;
  await replica.acquireLease();
  return replica;
}

const restartIn = (mode: Mode) => passLeaseTo(startReplica(guarded, mode));
const readState = () =>
  buildTrialReport(guarded.api.at('EtcdGuard', 'etcd'), { isAuditMode: true, guardCount: 1 })?.state;

async function deleteLeader(replica: Replica): Promise<void> {
  await replica.deletePod('etcd-0');
  await advance(1_000);
}

test('an enforcing installation has no record', async () => {
  await deleteLeader(await restartIn('enforce'));
  expect(guarded.api.at('EtcdGuard', 'etcd')).not.toHaveProperty('status.trial');
});

test('a request waits until the Lease holder has started the record', async () => {
  await deleteLeader(startReplica(guarded));
  expect(readState()).toBe('NotRecorded');
  await restartIn('audit');
  await advance(10_000);
  expect(readTrial(guarded)?.wouldDeny).toMatchObject([{ count: 1 }]);
});

test('after an upgrade in audit mode, the record starts although the rest of the status is unchanged', async () => {
  await restartIn('audit');
  guarded.api.merge('EtcdGuard', 'etcd', { status: { trial: null } });
  await restartIn('audit');
  expect(readState()).toBe('Recording');
});

test('the record lasts through idle time and restarts, without a gap', async () => {
  await deleteLeader(await restartIn('audit'));
  const before = readTrial(guarded);
  await advance(600_000);
  await restartIn('audit');
  await advance(600_000);
  expect([readTrial(guarded), readState()]).toEqual([{ ...before, renewTime: expect.any(String) }, 'Recording']);
});

describe('a switch', () => {
  test('to enforcing ends the record, which then stays as it is', async () => {
    await deleteLeader(await restartIn('audit'));
    await deleteLeader(await restartIn('enforce'));
    const ended = readTrial(guarded);
    expect(ended).toMatchObject({ endTime: expect.any(String), wouldDeny: [{ count: 1 }] });
    await advance(300_000);
    expect(readTrial(guarded)).toEqual(ended);
  });

  test('to enforcing still counts what an old replica allows after the end', async () => {
    const old = await restartIn('audit');
    await restartIn('enforce');
    await deleteLeader(old);
    expect(readTrial(guarded)).toMatchObject({ endTime: expect.any(String), wouldDeny: [{ count: 1 }] });
  });

  test('to enforcing keeps the entries if the Lease returns to an old replica', async () => {
    const old = await restartIn('audit');
    await deleteLeader(old);
    const { startTime, wouldDeny } = readTrial(guarded) ?? {};
    await restartIn('enforce');
    await passLeaseTo(old);
    expect(readState()).toBe('Recording');
    await restartIn('enforce');
    expect(readTrial(guarded)).toMatchObject({
      startTime,
      wouldDeny,
      endTime: expect.any(String),
      gaps: { length: 1 },
    });
  });

  test('back to audit mode starts a new record, with the requests from before the Lease moved', async () => {
    await deleteLeader(await restartIn('audit'));
    await restartIn('enforce');
    const ended = readTrial(guarded);
    const next = startReplica(guarded);
    next.recordDenial('a', 'QuorumLost');
    await advance(2_000);
    expect([readTrial(guarded), readState()]).toEqual([ended, 'NotRecorded']);
    await passLeaseTo(next);
    await advance(20_000);
    expect(readTrial(guarded)?.wouldDeny).toMatchObject([{ reason: 'QuorumLost' }]);
    expect(readTrial(guarded)?.startTime).not.toBe(ended?.startTime);
  });
});

async function stayDown(): Promise<void> {
  holder?.reconciler.stop();
  await advance(200_000);
}

async function runOlderVersion(): Promise<void> {
  holder?.reconciler.stop();
  guarded.api.merge('EtcdGuard', 'etcd', { status: { lastCheckTime: new Date().toISOString() } });
}

async function unlabelNamespace(): Promise<void> {
  guarded.api.merge('Namespace', 'default', { metadata: { labels: null } });
  await advance(5_000);
  guarded.api.put(namespaceObject('default'));
}

describe('a time without recording', () => {
  test.each([
    ['etcd-guard was down', 'audit', stayDown],
    ['etcd-guard was down', 'enforce', stayDown],
    ['an older version wrote the status', 'audit', runOlderVersion],
    ['the webhook was not called', 'audit', unlabelNamespace],
  ] as const)('is a gap if %s, and the next mode is %s', async (_, mode, interrupt) => {
    await deleteLeader(await restartIn('audit'));
    const { renewTime, wouldDeny } = readTrial(guarded) ?? {};
    await interrupt();
    expect(readState()).toBe('Interrupted');
    await restartIn(mode);
    const gaps = [{ startTime: renewTime, endTime: readTrial(guarded)?.renewTime }];
    expect(readTrial(guarded)).toMatchObject({ wouldDeny, gaps });
  });

  test('stays within a gap, however many follow', async () => {
    await restartIn('audit');
    const downTimes = [];
    for (let outage = 0; outage < 12; outage += 1) {
      await stayDown();
      downTimes.push(new Date().toISOString());
      await restartIn('audit');
    }
    const gaps = readTrial(guarded)?.gaps ?? [];
    expect(gaps).toHaveLength(TRIAL_LIMITS.gaps);
    expect(downTimes.filter((time) => !gaps.some((gap) => gap.startTime < time && time < gap.endTime))).toEqual([]);
  });
});
