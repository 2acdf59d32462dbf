import { describe, expect, test } from 'vitest';
import type { OverallHealth } from '../../../src/status/weaknesses.ts';
import {
  GUARDS_PER_PAGE,
  paginateGuards,
  sortGuards,
  parseQuery,
  formatQuery,
} from '../../../src/addons/page/query.ts';
import type { ListedGuard } from '../../../src/status/observation.ts';

const query = (text: string) => parseQuery(new URLSearchParams(text));
const guard = (name: string, standing: OverallHealth = 'fine', namespace = 'default'): ListedGuard => ({
  namespace,
  name,
  overallHealth: standing,
});

describe('a query', () => {
  test('is formatted as it was parsed', () => {
    const text = '?q=etcd&guard=a%2Fb&page=3&decision=deny&reason=Spared&dryRun=no';
    expect(formatQuery(query(text))).toBe(text);
    expect(formatQuery(query(''))).toBe('');
  });

  test.each([
    'page=0',
    'page=-1',
    'page=1.5',
    'page=1e99',
    'page=x',
    'page=',
    'decision=<b>',
    'reason=x',
    'dryRun=maybe',
  ])('ignores %s', (text) => expect(query(text)).toEqual(query('')));

  test('truncates a search that is longer than any name', () => {
    expect(query(`q=${'x'.repeat(100_000)}`).search).toHaveLength(400);
  });
});

describe('a page of EtcdGuards', () => {
  const many = sortGuards(
    Array.from({ length: 3_000 }, (_, n) => guard(`etcd-${n}`, n % 1_000 === 7 ? 'trouble' : 'fine')),
  );

  test('lists those in trouble first, then the unknown ones, then by name in numeric order', () => {
    const ordered = sortGuards([
      guard('etcd-10'),
      guard('etcd-9'),
      guard('z', 'unknown'),
      guard('y', 'trouble', 'b'),
      guard('y', 'trouble', 'a'),
    ]);
    expect(ordered.map(({ namespace, name }) => `${namespace}/${name}`)).toEqual([
      'a/y',
      'b/y',
      'default/z',
      'default/etcd-9',
      'default/etcd-10',
    ]);
  });

  test('has a fixed size, and says how many pages there are', () => {
    const first = paginateGuards(many, query(''));
    expect(first).toMatchObject({ page: 1, pages: 150, matching: 3_000 });
    expect(first.counts).toEqual({ trouble: 3, unknown: 0, fine: 2_997 });
    expect(first.guards).toHaveLength(GUARDS_PER_PAGE);
    expect(first.guards.slice(0, 4).map(({ name }) => name)).toEqual(['etcd-7', 'etcd-1007', 'etcd-2007', 'etcd-0']);
  });

  test('is the last one when the requested page does not exist', () => {
    expect(paginateGuards(many, query('page=9999'))).toMatchObject({ page: 150 });
    expect(paginateGuards([], query('page=2'))).toMatchObject({ page: 1, pages: 1, guards: [] });
  });

  test('filters by part of the namespace or name, or by the exact name', () => {
    expect(paginateGuards(many, query('q=ETCD-299')).matching).toBe(11);
    expect(paginateGuards(many, query('q=default%2Fetcd-2999')).matching).toBe(1);
    expect(paginateGuards(many, query('guard=default/etcd-29')).guards.map(({ name }) => name)).toEqual(['etcd-29']);
  });
});
