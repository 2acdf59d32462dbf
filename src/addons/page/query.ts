import { compareNames } from '../../text/compare-names.ts';
import { REASONS } from '../../decision/situation.ts';
import { toObjectKey } from '../../kubernetes/guards/names.ts';
import type { OverallHealth } from '../../status/weaknesses.ts';
import type { ListedGuard } from '../../status/observation.ts';
import { DECISIONS } from '../../telemetry/metric-definitions.ts';

/** The filters in the query string of a request for the status page. An empty string means no filter. */
export interface PageQuery {
  /** Part of a guard's namespace or name. */
  readonly search: string;
  /** Selects exactly one guard, such as `default/etcd`. */
  readonly guard: string;
  /** Starts at 1. A number past the end selects the last page. */
  readonly page: number;
  /** `decision`, `reason` and `dryRun` (`yes` or `no`) filter the list of recent decisions, not the guards. */
  readonly decision: string;
  readonly reason: string;
  readonly dryRun: string;
}

export const DECISION_REASONS: readonly string[] = [...REASONS, 'InternalError'];

export const GUARDS_PER_PAGE = 20;

/** Longer than any NAMESPACE/NAME of a guard. */
const MAX_PARAMETER_LENGTH = 400;

/** Parses any query string. Invalid values are treated as absent. */
export function parseQuery(parameters: URLSearchParams): PageQuery {
  const getText = (name: string): string => (parameters.get(name) ?? '').trim().slice(0, MAX_PARAMETER_LENGTH);
  const getValid = (name: keyof typeof PARAMETER_FORMATS): string =>
    PARAMETER_FORMATS[name].pattern.test(getText(name)) ? getText(name) : '';
  return {
    search: getText('q'),
    guard: getText('guard'),
    page: Number(getValid('page') || 1),
    decision: getValid('decision'),
    reason: getValid('reason'),
    dryRun: getValid('dryRun'),
  };
}

function oneOf(values: readonly string[]): { readonly pattern: RegExp; readonly expected: string } {
  return {
    pattern: new RegExp(`^(?:${values.join('|')})$`),
    expected: `one of ${values.join(', ')}`,
  };
}

/** The pattern and description of each parameter's valid values. */
const PARAMETER_FORMATS = {
  decision: oneOf(DECISIONS),
  reason: oneOf(DECISION_REASONS),
  dryRun: oneOf(['yes', 'no']),
  page: { pattern: /^[1-9]\d{0,14}$/, expected: 'a number from 1' },
  guard: { pattern: /^[^/]+\/[^/]+$/, expected: 'NAMESPACE/NAME' },
} as const;

/**
 * Returns the first problem in the query, or null. Only the JSON API is strict; the HTML page
 * ignores invalid values.
 */
export function validateQuery(parameters: URLSearchParams): string | null {
  for (const [name, { pattern, expected }] of Object.entries(PARAMETER_FORMATS)) {
    const value = parameters.get(name)?.trim() ?? '';
    if (value !== '' && !pattern.test(value)) return `${name} must be ${expected}`;
  }
  return null;
}

/** Formats a query as `?q=etcd&page=2`, or as an empty string if it has no filters. */
export function formatQuery(query: PageQuery): string {
  const { search: q, guard, page, decision, reason, dryRun } = query;
  const fields = { q, guard, page: page === 1 ? '' : `${page}`, decision, reason, dryRun };
  const nonEmpty = Object.entries(fields).filter(([, value]) => value !== '');
  return nonEmpty.length === 0 ? '' : `?${new URLSearchParams(nonEmpty).toString()}`;
}

/** Returns the query string that selects only this guard. */
export function formatGuardQuery(guard: string): string {
  return `?${new URLSearchParams({ guard }).toString()}`;
}

/** One page of guards, with totals. */
export interface GuardPage {
  readonly guards: readonly ListedGuard[];
  /** Counts all guards, including those that don't match the query. The keys appear in the JSON API. */
  readonly counts: Readonly<Record<OverallHealth, number>>;
  /** The number of guards that match the query. */
  readonly matching: number;
  readonly page: number;
  readonly pages: number;
}

const HEALTH_SORT_ORDER: Readonly<Record<OverallHealth, number>> = {
  trouble: 0,
  unknown: 1,
  fine: 2,
};

/** Sorts guards that need attention first, then by namespace and name. */
export function sortGuards(guards: readonly ListedGuard[]): readonly ListedGuard[] {
  return guards.toSorted(
    (a, b) =>
      HEALTH_SORT_ORDER[a.overallHealth] - HEALTH_SORT_ORDER[b.overallHealth] ||
      compareNames(a.namespace, b.namespace) ||
      compareNames(a.name, b.name),
  );
}

/** Returns the requested page of the guards that match. `guards` must already be sorted. */
export function paginateGuards(guards: readonly ListedGuard[], query: PageQuery): GuardPage {
  const matches = guards.filter((guard) => matchesQuery(toObjectKey(guard), query));
  const pages = Math.max(1, Math.ceil(matches.length / GUARDS_PER_PAGE));
  const page = Math.min(query.page, pages);
  const counts = { trouble: 0, unknown: 0, fine: 0 };
  for (const { overallHealth } of guards) counts[overallHealth] += 1;
  return {
    guards: matches.slice((page - 1) * GUARDS_PER_PAGE, page * GUARDS_PER_PAGE),
    counts,
    matching: matches.length,
    page,
    pages,
  };
}

/** True if the guard matches the query. */
export function matchesQuery(guard: string, { search, guard: exactGuard }: PageQuery): boolean {
  return (exactGuard === '' || guard === exactGuard) && guard.includes(search.toLowerCase());
}
