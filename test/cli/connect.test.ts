import { describe, expect, test } from 'vitest';
import { withRetryWhenBusy } from '../../src/cli/connect.ts';
import type { MemberEndpoint } from '../../src/etcd/types.ts';
import { getAddress, FakeEtcd, type FakeCall } from '../fakes/etcd.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const ENDPOINTS = PODS.map((pod): MemberEndpoint => ({ pod, address: getAddress(pod) }));
const WITHIN_MS = 20;

/** A cluster whose member is silent to the first call of a kind, in which this process is busy for so long. */
function createInitiallySlowEtcd(kind: 'ask' | 'prove', busyMs: number) {
  const etcd = new FakeEtcd(PODS);
  let activeMs = 1_000;
  etcd.member('etcd-1').reach = 'hangs';
  etcd.hold = (call: FakeCall, at) => {
    if (call !== kind || at !== 'end') return;
    if (etcd.calls.length === 1) activeMs += busyMs;
    etcd.member('etcd-1').reach = 'answers';
  };
  return { etcd, asked: withRetryWhenBusy(etcd, () => activeMs) };
}

describe('a member that is silent', () => {
  test('is asked again when this process was busy', async () => {
    const { etcd, asked } = createInitiallySlowEtcd('ask', WITHIN_MS / 2);
    const answers = await asked.ask(ENDPOINTS, WITHIN_MS);
    expect([...answers.values()].map(({ kind }) => kind)).toEqual(['status', 'status', 'status']);
    expect(etcd.calls).toEqual(['ask', 'ask']);
  });

  test('is not asked again when this process was idle', async () => {
    const { etcd, asked } = createInitiallySlowEtcd('ask', WITHIN_MS / 2 - 1);
    const answers = await asked.ask(ENDPOINTS, WITHIN_MS);
    expect([...answers.values()].map(({ kind }) => kind)).toEqual(['status', 'silent', 'status']);
    expect(etcd.calls).toEqual(['ask']);
  });

  test('only on the retry keeps its first answer', async () => {
    const etcd = new FakeEtcd(PODS);
    etcd.member('etcd-1').reach = 'hangs';
    etcd.hold = (_call, at) => {
      if (at !== 'end') return;
      etcd.member('etcd-1').reach = 'answers';
      etcd.member('etcd-2').reach = 'hangs';
    };
    let activeMs = 0;
    const asked = withRetryWhenBusy(etcd, () => (activeMs += WITHIN_MS));
    const answers = await asked.ask(ENDPOINTS, WITHIN_MS);
    expect([...answers.values()].map(({ kind }) => kind)).toEqual(['status', 'status', 'status']);
    expect(etcd.calls).toEqual(['ask', 'ask']);
  });

  test('is not asked a third time', async () => {
    const etcd = new FakeEtcd(PODS);
    etcd.member('etcd-1').reach = 'hangs';
    let activeMs = 0;
    const asked = withRetryWhenBusy(etcd, () => (activeMs += WITHIN_MS));
    expect((await asked.ask(ENDPOINTS, WITHIN_MS)).get('etcd-1')?.kind).toBe('silent');
    expect(etcd.calls).toEqual(['ask', 'ask']);
  });

  test('is asked again for a proof, too', async () => {
    const { etcd, asked } = createInitiallySlowEtcd('prove', WITHIN_MS);
    const proof = await asked.prove(ENDPOINTS, WITHIN_MS);
    expect([...proof.values()].map(({ served }) => served)).toEqual([true, true, true]);
    expect(etcd.calls).toEqual(['prove', 'prove']);
  });
});

test('asks no member again when all answer, however busy this process was', async () => {
  const etcd = new FakeEtcd(PODS);
  let activeMs = 0;
  const asked = withRetryWhenBusy(etcd, () => (activeMs += WITHIN_MS));
  await asked.ask(ENDPOINTS, WITHIN_MS);
  await asked.prove(ENDPOINTS, WITHIN_MS);
  expect(etcd.calls).toEqual(['ask', 'prove']);
});
