import { describe, expect, test } from 'vitest';
import { formatTable, wrap, type Column } from '../../src/cli/table.ts';

const COLUMNS: readonly Column[] = [
  { title: 'GUARD', wraps: true },
  { title: 'HEALTHY' },
  { title: 'DISRUPTIONS ALLOWED', shortTitle: 'DISRUPTIONS' },
];

function measureWidestLine(text: string): number {
  return Math.max(...text.split('\n').map(({ length }) => length));
}

describe('a table', () => {
  test('is as wide as its cells', () => {
    expect(formatTable(COLUMNS, [['default/etcd', '3/3', '1']])).toBe(
      'GUARD         HEALTHY  DISRUPTIONS ALLOWED\ndefault/etcd  3/3      1\n',
    );
  });

  test('shortens its titles first when it is too wide', () => {
    expect(formatTable(COLUMNS, [['default/etcd', '3/3', '1']], 40)).toBe(
      'GUARD         HEALTHY  DISRUPTIONS\ndefault/etcd  3/3      1\n',
    );
  });

  test('wraps names after hyphens and slashes when that is not enough', () => {
    const rows = [['observability/etcd-of-the-metrics', '3/3', '1']];
    expect(formatTable(COLUMNS, rows, 44)).toBe(
      ['GUARD                   HEALTHY  DISRUPTIONS', 'observability/etcd-of-  3/3      1', 'the-metrics', ''].join(
        '\n',
      ),
    );
  });

  test('prints each cell on its own line as a last resort', () => {
    const rows = [
      ['default/etcd', '3/3', '1'],
      ['default/other', '1/3', '0'],
    ];
    expect(formatTable(COLUMNS, rows, 34)).toBe(
      [
        'GUARD                default/etcd',
        'HEALTHY              3/3',
        'DISRUPTIONS ALLOWED  1',
        '',
        'GUARD                default/other',
        'HEALTHY              1/3',
        'DISRUPTIONS ALLOWED  0',
        '',
      ].join('\n'),
    );
  });

  test.each([20, 40, 80, 120])('with the longest names fits in %i columns without losing a character', (width) => {
    const name = Array.from({ length: 253 }, (_, at) => (at % 13 === 12 ? '-' : 'abcdefghi'[at % 9])).join('');
    const wide: readonly Column[] = [
      { title: 'POD', wraps: true },
      { title: 'ROLE' },
      { title: 'LEADER', wraps: true },
    ];
    const text = formatTable(wide, [[name, 'Follower', name]], width);
    expect(measureWidestLine(text)).toBeLessThanOrEqual(width);
    // One more is the e of Follower.
    expect(text.replaceAll(/[^a-i-]/g, '').length).toBe(2 * name.length + 1);
  });
});

describe('a text', () => {
  test('wraps at spaces, otherwise after a hyphen, otherwise anywhere', () => {
    expect(wrap('no member answers from here', 12)).toEqual(['no member', 'answers from', 'here']);
    expect(wrap('etcd-production-0', 16)).toEqual(['etcd-production-', '0']);
    expect(wrap('abcdefgh', 3)).toEqual(['abc', 'def', 'gh']);
    expect(wrap('', 3)).toEqual(['']);
  });
});

describe('wrapping text', () => {
  test('breaks at spaces, and after a hyphen when a word is too long', () => {
    expect(wrap('delete a follower', 8)).toEqual(['delete a', 'follower']);
    expect(wrap('etcd-cluster-0', 8)).toEqual(['etcd-', 'cluster-', '0']);
  });

  test.each([1, 0, -4])('terminates with a width of %d', (width) => {
    expect(wrap('a bc', width)).toEqual(['a', 'b', 'c']);
  });
});
