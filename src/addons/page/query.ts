import { byName } from '../../text/by-name.ts';
import { REASONS } from '../../decision/situation.ts';
import { guardKey } from '../../cluster/guards/guard-name.ts';
import type { Standing } from '../../status/weaknesses.ts';
import type { ListedGuard } from '../../status/observation.ts';
import { DECISIONS } from '../../telemetry/metric-definitions.ts';

/** What a page is asked to show; empty or null: everything. */
export interface PageQuery {
  /** Part of a guard's namespace or name. */
  readonly search: string;
  /** `default/etcd`: this one only. */
  readonly guard: string;
  /** From 1; the last there is, if that is less. */
  readonly page: number;
  readonly decision: string;
  readonly reason: string;
  readonly dryRun: string;
}

export const DECISION_REASONS: readonly string[] = [...REASONS, 'InternalError'];

export const GUARDS_A_PAGE = 20;

/** Longer than any name of a guard with its namespace. */
const LONGEST = 400;

/** Reads a query string of any content; what makes no sense counts as not given. */
export function readQuery(given: URLSearchParams): PageQuery {
  const text = (name: string): string => (given.get(name) ?? '').trim().slice(0, LONGEST);
  const fitting = (name: keyof typeof RULES): string =>
    RULES[name][0].test(text(name)) ? text(name) : '';
  return {
    search: text('q'),
    guard: text('guard'),
    page: Number(fitting('page') || 1),
    decision: fitting('decision'),
    reason: fitting('reason'),
    dryRun: fitting('dryRun'),
  };
}

function oneOf(values: readonly string[]): readonly [RegExp, string] {
  return [new RegExp(`^(?:${values.join('|')})$`), `one of ${values.join(', ')}`];
}

/** What each parameter has to be, if it is given. */
const RULES = {
  decision: oneOf(DECISIONS),
  reason: oneOf(DECISION_REASONS),
  dryRun: oneOf(['yes', 'no']),
  page: [/^[1-9]\d{0,14}$/, 'a number from 1'],
  guard: [/^[^/]+\/[^/]+$/, 'NAMESPACE/NAME'],
} as const;

/** What a program should not have asked; null: nothing. A person's address is taken as far as it makes sense. */
export function wrongIn(given: URLSearchParams): string | null {
  for (const [name, [pattern, what]] of Object.entries(RULES)) {
    const value = given.get(name)?.trim() ?? '';
    if (value !== '' && !pattern.test(value)) return `${name} is ${what}`;
  }
  return null;
}

/** The same, to be read again: `?q=etcd&page=2`, or empty. */
export function writeQuery(query: PageQuery): string {
  const { search: q, guard, page, decision, reason, dryRun } = query;
  const all = { q, guard, page: page === 1 ? '' : `${page}`, decision, reason, dryRun };
  const given = Object.entries(all).filter(([, value]) => value !== '');
  return given.length === 0 ? '' : `?${new URLSearchParams(given).toString()}`;
}

/** The query for this guard alone. */
export function onlyGuard(guard: string): string {
  return `?${new URLSearchParams({ guard }).toString()}`;
}

/** Those guards that a page shows, and how many there are besides. */
export interface GuardPage {
  readonly guards: readonly ListedGuard[];
  /** Of all guards, whether they match or not. */
  readonly counts: Readonly<Record<Standing, number>>;
  /** That match. */
  readonly matching: number;
  readonly page: number;
  readonly pages: number;
}

const ORDER: Readonly<Record<Standing, number>> = { trouble: 0, unknown: 1, fine: 2 };

/** Trouble first, then by name. */
export function inOrder(guards: readonly ListedGuard[]): readonly ListedGuard[] {
  return guards.toSorted(
    (a, b) =>
      ORDER[a.standing] - ORDER[b.standing] ||
      byName(a.namespace, b.namespace) ||
      byName(a.name, b.name),
  );
}

/** `guards` in their order. */
export function guardPage(guards: readonly ListedGuard[], query: PageQuery): GuardPage {
  const chosen = guards.filter((guard) => isChosen(guardKey(guard), query));
  const pages = Math.max(1, Math.ceil(chosen.length / GUARDS_A_PAGE));
  const page = Math.min(query.page, pages);
  const counts = { trouble: 0, unknown: 0, fine: 0 };
  for (const { standing } of guards) counts[standing] += 1;
  return {
    guards: chosen.slice((page - 1) * GUARDS_A_PAGE, page * GUARDS_A_PAGE),
    counts,
    matching: chosen.length,
    page,
    pages,
  };
}

/** Whether the query asks for this guard. */
export function isChosen(guard: string, { search, guard: only }: PageQuery): boolean {
  return (only === '' || guard === only) && guard.includes(search.toLowerCase());
}
