import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { parseMemberId } from '../../../src/decision/member-id.ts';
import type { MemberMetrics } from '../../../src/decision/metrics/member-metrics.ts';
import { PAGE_OF_3_5, PAGE_OF_3_6, parsePage } from './pages.ts';

test('a page of etcd 3.5 has no member list, and shows the peers that are connected and those that are not', () => {
  expect(parsePage(PAGE_OF_3_5)).toEqual({
    id: 'f00d00000000000a',
    isLeader: true,
    hasLeader: true,
    isLearner: false,
    raftIndex: 1_234_567n,
    appliedIndex: 1_234_566n,
    members: null,
    connectedPeers: ['b0b'],
    disconnectedPeers: ['dead', 'ab5e'],
  });
});

test('a page of etcd 3.6 has the member list, without a removed member', () => {
  expect(parsePage(PAGE_OF_3_6)).toEqual({
    id: 'c3',
    isLeader: false,
    hasLeader: true,
    isLearner: true,
    raftIndex: 42n,
    appliedIndex: 40n,
    members: ['a1', 'b2', 'c3'],
    connectedPeers: ['a1'],
    disconnectedPeers: ['1d'],
  });
});

test('the applied index stands for the committed one, which is 0 after a restart', () => {
  expect(parsePage(PAGE_OF_3_6.replace('committed_total 42', 'committed_total 0'))?.raftIndex).toBe(40n);
});

test.each(['1.5', '1e+300', '1.2.3'])('the index %s counts as 0', (value) => {
  expect(parsePage(PAGE_OF_3_6.replace('applied_total 40', `applied_total ${value}`))?.appliedIndex).toBe(0n);
});

const removeLine = (name: string) => PAGE_OF_3_6.replace(new RegExp(`^${name}.*\n`, 'm'), '');
const listPeers = (count: number) =>
  Array.from({ length: count }, (_, at) => `etcd_network_active_peers{Local="c3",Remote="${1_000 + at}"} 1\n`).join('');

test.each([
  ['that is empty', ''],
  ['of a proxy', '<html><body>503 Service Unavailable</body></html>\n'],
  ['of an exporter in a sidecar', 'go_goroutines 12\nprocess_open_fds 9\n'],
  ['without an id', removeLine('etcd_server_id')],
  ['without is_leader', removeLine('etcd_server_is_leader')],
  ['without has_leader', removeLine('etcd_server_has_leader')],
  ['whose id is text', PAGE_OF_3_6.replace('server_id="c3"', 'server_id="run_this"')],
  ['whose id has more than 64 bits', PAGE_OF_3_6.replace('server_id="c3"', `server_id="${'f'.repeat(17)}"`)],
  ['whose id is in a comment', PAGE_OF_3_6.replace('etcd_server_id{', '# etcd_server_id{')],
  ['that joins those of two members', PAGE_OF_3_5 + PAGE_OF_3_6],
  ['with thousands of peers', PAGE_OF_3_6 + listPeers(5_000)],
  ['with thousands of members', PAGE_OF_3_6 + listPeers(1_000).replaceAll('active_peers', 'known_peers')],
])("a page %s is not etcd's", (_, page) => {
  expect(parsePage(page)).toBeNull();
});

const listRemoved = (count: number, metric: string, value: number) =>
  Array.from({ length: count }, (_, at) => {
    const labels = metric.endsWith('_total') ? `To="${100_000 + at}"` : `Local="c3",Remote="${100_000 + at}"`;
    return `etcd_network_${metric}{${labels}} ${value}\n`;
  }).join('');

describe('the samples of removed members', () => {
  test.each([310, 20_000])('change nothing on etcd 3.6, which keeps a 0 for each of %i', (count) => {
    expect(parsePage(listRemoved(count, 'known_peers', 0) + PAGE_OF_3_6)).toEqual(parsePage(PAGE_OF_3_6));
  });

  test('hide no peer of etcd 3.5 after a learner was added and removed 180 times', () => {
    const removed = listRemoved(180, 'active_peers', 0) + listRemoved(180, 'peer_sent_failures_total', 7);
    const member = parsePage(removed + PAGE_OF_3_5);
    expect(member).toMatchObject({ isLeader: true, connectedPeers: ['b0b'] });
    expect(member?.disconnectedPeers.slice(180)).toEqual(['dead', 'ab5e']);
  });

  test('hide no peer if etcd still counts 310 of them as connected', () => {
    const member = parsePage(listRemoved(310, 'active_peers', 1) + PAGE_OF_3_5);
    expect([member?.connectedPeers.slice(310), member?.disconnectedPeers]).toEqual([['b0b'], ['dead', 'ab5e']]);
  });

  test.each([
    ['active_peers', 0],
    ['peer_sent_failures_total', 7],
  ])('take bounded memory in %s, and leave a disconnected peer for each voter that may be dead', (metric, value) => {
    const member = parsePage(listRemoved(20_000, metric, value) + PAGE_OF_3_5);
    expect(member).toMatchObject({ isLeader: true, connectedPeers: ['b0b'] });
    expect(member?.disconnectedPeers).toHaveLength(2_000);
  });
});

test('the rest of a line that is too long is not taken for a sample', () => {
  const start = `# ${'x'.repeat(10_000)}`;
  expect(parsePage(start, 'etcd_server_is_leader 1\n', PAGE_OF_3_6)).toEqual(parsePage(PAGE_OF_3_6));
});

test('a last line without a line break is ignored, because its number may be cut off', () => {
  const page = `${removeLine('etcd_server_proposals_applied_total')}etcd_server_proposals_applied_total 4`;
  expect(parsePage(page)?.appliedIndex).toBe(0n);
});

const anyId = fc.bigInt(1n, 2n ** 64n - 1n).map((id) => parseMemberId(id.toString(16)));
const anyIndex = fc.bigInt(0n, BigInt(Number.MAX_SAFE_INTEGER));
const anyMember = fc
  .record({
    id: anyId,
    flags: fc.record({ isLeader: fc.boolean(), hasLeader: fc.boolean(), isLearner: fc.boolean() }),
    indexes: fc.tuple(anyIndex, anyIndex),
    peers: fc.uniqueArray(anyId, { maxLength: 9 }),
    connectedCount: fc.nat(9),
    hasList: fc.boolean(),
  })
  .filter(({ id, peers }) => !peers.includes(id))
  .map(({ id, flags, indexes: [one, other], peers, connectedCount, hasList }): MemberMetrics => ({
    id,
    ...flags,
    raftIndex: one > other ? one : other,
    appliedIndex: one > other ? other : one,
    members: hasList ? [id, ...peers] : null,
    connectedPeers: peers.slice(0, connectedCount),
    disconnectedPeers: peers.slice(connectedCount),
  }));

/** From a million on, Go writes a number with an exponent of two digits. */
function formatNumber(value: bigint): string {
  const number = Number(value);
  return number < 1e6 ? String(number) : number.toExponential().replace(/\+(?=\d$)/, '+0');
}

function renderPage(member: MemberMetrics): string {
  const formatPeer = (metric: string, value: number) => (peer: string) =>
    `etcd_network_${metric}{Local="${member.id}",Remote="${peer}"} ${value}`;
  const lines = [
    ...member.connectedPeers.map(formatPeer('active_peers', 1)),
    ...member.disconnectedPeers.map(formatPeer('active_peers', 0)),
    ...(member.members ?? []).map(formatPeer('known_peers', 1)),
    `etcd_server_has_leader ${Number(member.hasLeader)}`,
    `etcd_server_id{server_id="${member.id}"} 1`,
    `etcd_server_is_leader ${Number(member.isLeader)}`,
    `etcd_server_is_learner ${Number(member.isLearner)}`,
    `etcd_server_proposals_applied_total ${formatNumber(member.appliedIndex)}`,
    `etcd_server_proposals_committed_total ${formatNumber(member.raftIndex)}`,
  ];
  return `${lines.join('\n')}\n`;
}

const anyValidPage = fc.oneof(fc.constantFrom(PAGE_OF_3_5, PAGE_OF_3_6), anyMember.map(renderPage));
const anyFragment = fc.oneof(
  fc.string({ unit: 'binary' }),
  fc.constantFrom('\n', '\r\n', '"', '{', '}', ',', ' ', 'e+', '.', 'NaN', '-1', 'etcd_server_id{server_id="'),
  fc.tuple(fc.constantFrom('x', '9', 'f'), fc.nat(1_500)).map(([unit, count]) => unit.repeat(count)),
);
const anyEdit = fc.record({ at: fc.nat(), length: fc.nat(20), text: anyFragment });
const anyDamagedPage = fc.tuple(anyValidPage, fc.array(anyEdit, { maxLength: 6 })).map(([page, edits]) =>
  edits.reduce((text, edit) => {
    const at = edit.at % (text.length + 1);
    return text.slice(0, at) + edit.text + text.slice(at + edit.length);
  }, page),
);
const anyPage = fc.oneof(
  { arbitrary: anyDamagedPage, weight: 4 },
  { arbitrary: fc.array(anyFragment).map((fragments) => fragments.join('')), weight: 1 },
);

function isPlainValue(value: unknown): boolean {
  if (typeof value === 'string') return /^[1-9a-f][0-9a-f]{0,15}$/.test(value);
  return value === null || typeof value === 'boolean' || (typeof value === 'bigint' && value >= 0n);
}

describe('for random pages', () => {
  test('a rendered member is parsed back', () => {
    fc.assert(
      fc.property(anyMember, (member) => {
        expect(parsePage(renderPage(member))).toEqual(member);
      }),
    );
  });

  test('any split into chunks gives the same result', () => {
    fc.assert(
      fc.property(anyPage, fc.array(fc.nat(), { maxLength: 40, size: 'max' }), (page, numbers) => {
        const cuts = numbers.map((number) => number % (page.length + 1)).toSorted((a, b) => a - b);
        const whole = parsePage(page);
        expect(parsePage(...[0, ...cuts].map((start, at) => page.slice(start, cuts[at])))).toEqual(whole);
        expect(parsePage(...page.split(''))).toEqual(whole);
      }),
    );
  });

  test('the parser never throws, and returns only ids, flags and whole numbers', () => {
    let parsedCount = 0;
    fc.assert(
      fc.property(anyPage, (page) => {
        const member = parsePage(page);
        if (member === null) return;
        parsedCount += 1;
        const values: readonly unknown[] = Object.values(member).flat();
        expect(values.filter((value) => !isPlainValue(value))).toEqual([]);
      }),
    );
    expect(parsedCount).toBeGreaterThan(0);
  });
});
