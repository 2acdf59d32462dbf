import { expect, test } from 'vitest';
import { createDeadline } from '../../../src/webhook/admission/deadline.ts';
import type { GuardAccess } from '../../../src/cli/guards/access.ts';
import { readStatusReport } from '../../../src/cli/status/read-report.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard, createSource } from '../../fakes/guards.ts';
import { shownLock } from './shown-lock.ts';

const ALL = { name: null, namespace: null, via: 'direct' } as const;

/** Creates one EtcdGuard. `locks` is what listing locks returns; absent if there is no API server. */
function createGuardsWith(locks?: GuardAccess['listAddOnObjects']) {
  const etcd = new FakeEtcd(['etcd-0']);
  const askedMs = new Set<number>();
  const ask = etcd.ask.bind(etcd);
  etcd.ask = (endpoints, withinMs, ...rest) => {
    askedMs.add(withinMs);
    return ask(endpoints, withinMs, ...rest);
  };
  const source = createSource(etcd, loadedGuard({ pods: ['etcd-0'] }));
  const guards: GuardAccess = {
    namespace: 'default',
    source,
    api: null,
    ...(locks && { listAddOnObjects: locks }),
    find: async () => source.guards.map((one) => one.snapshot()),
    readPod: async () => null,
    recordEvent: async () => null,
    close: () => source.close(),
  };
  return { guards, askedMs };
}

test('reads the locks again for each report', async () => {
  const found = [[], [shownLock()]];
  const { guards } = createGuardsWith(async () => found.shift() ?? []);
  const listTitles = async () => (await readStatusReport(guards, ALL)).addOnObjects.map(({ title }) => title);
  expect(await listTitles()).toEqual([]);
  expect(await listTitles()).toEqual(['default/lockred']);
});

test('gives members the same timeout as a review with that deadline', async () => {
  const { guards, askedMs } = createGuardsWith();
  await readStatusReport(guards, ALL);
  expect(askedMs).toContain(createDeadline(10_000, 0, () => 0).memberTimeoutMs);
  askedMs.clear();
  await readStatusReport(guards, ALL, 2_500);
  expect(Math.max(...askedMs)).toBe(createDeadline(2_500, 0, () => 0).memberTimeoutMs);
});

test('gives the cause in a note when the quorum check of a pod fails', async () => {
  const pods = ['etcd-0', 'etcd-1', 'etcd-2'];
  const etcd = new FakeEtcd(pods);
  etcd.member('etcd-2').reach = 'servesNoRead';
  const source = createSource(etcd, loadedGuard({ pods }));
  const guards = { ...createGuardsWith().guards, source, find: async () => source.guards.map((one) => one.snapshot()) };
  const [report] = (await readStatusReport(guards, ALL)).guards;
  expect(report).toMatchObject({
    isConclusive: false,
    notes: [expect.stringMatching(/^etcd-1: Can't tell .* etcd-2 did not serve a linearizable read/)],
  });
});

test('reports no locks with EtcdGuards from files', async () => {
  expect(await readStatusReport(createGuardsWith().guards, ALL)).toMatchObject({ addOnObjects: [] });
});

test('reads no locks when one EtcdGuard is named', async () => {
  const { guards } = createGuardsWith(() => Promise.reject(new Error('asked for locks')));
  expect(await readStatusReport(guards, { ...ALL, name: 'etcd' })).toMatchObject({
    addOnObjects: [],
  });
});

test('fails when the locks can’t be read', async () => {
  const { guards } = createGuardsWith(() => Promise.reject(new ApiError('timeout', 'no answer')));
  await expect(readStatusReport(guards, ALL)).rejects.toThrow('no answer');
});
