import { byName } from '../../text/by-name.ts';
import { REASONS } from '../../decision/situation.ts';
import { guardKey } from '../../cluster/guards/guard-name.ts';
import type { Standing } from '../../status/weaknesses.ts';
import type { ListedGuard } from '../../status/observation.ts';
import { DECISIONS } from '../../telemetry/metric-definitions.ts';

/** The filters of a page request. An empty string means no filter. */
export interface PageQuery {
  /** Part of a guard's namespace or name. */
  readonly search: string;
  /** Selects exactly one guard, such as `default/etcd`. */
  readonly guard: string;
  /** Starts at 1. A number past the end selects the last page. */
  readonly page: number;
  readonly decision: string;
  readonly reason: string;
  readonly dryRun: string;
}

export const DECISION_REASONS: readonly string[] = [...REASONS, 'InternalError'];

export const GUARDS_A_PAGE = 20;

/** Longer than any NAMESPACE/NAME of a guard. */
const LONGEST = 400;

/** Parses any query string. Invalid values are treated as absent. */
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

/** The pattern and description of each parameter's valid values. */
const RULES = {
  decision: oneOf(DECISIONS),
  reason: oneOf(DECISION_REASONS),
  dryRun: oneOf(['yes', 'no']),
  page: [/^[1-9]\d{0,14}$/, 'a number from 1'],
  guard: [/^[^/]+\/[^/]+$/, 'NAMESPACE/NAME'],
} as const;

/**
 * Returns the first problem in the query, or null. Only the JSON API is strict; the HTML page
 * ignores invalid values.
 */
export function wrongIn(given: URLSearchParams): string | null {
  for (const [name, [pattern, what]] of Object.entries(RULES)) {
    const value = given.get(name)?.trim() ?? '';
    if (value !== '' && !pattern.test(value)) return `${name} is ${what}`;
  }
  return null;
}

/** Formats a query as `?q=etcd&page=2`, or as an empty string if it has no filters. */
export function writeQuery(query: PageQuery): string {
  const { search: q, guard, page, decision, reason, dryRun } = query;
  const all = { q, guard, page: page === 1 ? '' : `${page}`, decision, reason, dryRun };
  const given = Object.entries(all).filter(([, value]) => value !== '');
  return given.length === 0 ? '' : `?${new URLSearchParams(given).toString()}`;
}

/** Returns the query string that selects only this guard. */
export function onlyGuard(guard: string): string {
  return `?${new URLSearchParams({ guard }).toString()}`;
}

/** One page of guards, with totals. */
export interface GuardPage {
  readonly guards: readonly ListedGuard[];
  /** Counts all guards, including those that don't match the query. */
  readonly counts: Readonly<Record<Standing, number>>;
  /** The number of guards that match the query. */
  readonly matching: number;
  readonly page: number;
  readonly pages: number;
}

const ORDER: Readonly<Record<Standing, number>> = { trouble: 0, unknown: 1, fine: 2 };

/** Sorts guards that need attention first, then by namespace and name. */
export function inOrder(guards: readonly ListedGuard[]): readonly ListedGuard[] {
  return guards.toSorted(
    (a, b) =>
      ORDER[a.standing] - ORDER[b.standing] ||
      byName(a.namespace, b.namespace) ||
      byName(a.name, b.name),
  );
}

/** Returns the requested page of the guards that match. `guards` must already be sorted. */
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

/** True if the guard matches the query. */
export function isChosen(guard: string, { search, guard: only }: PageQuery): boolean {
  return (only === '' || guard === only) && guard.includes(search.toLowerCase());
}
