import { truncateLine } from '../../text/sanitize.ts';
import type { BreakGlass, Situation } from '../situation.ts';
import { getTargetName } from '../messages/format.ts';
import { allow, type Rule, type RuleMessages } from './rule.ts';

/** The annotation that, with a non-blank value, allows deleting its pod whatever the state of etcd. */
export const BREAK_GLASS_ANNOTATION = 'etcd-guard.io/break-glass';

/** The annotation that holds the RFC 3339 time at which break-glass expires. */
export const BREAK_GLASS_UNTIL_ANNOTATION = 'etcd-guard.io/break-glass-until';

/** The maximum length of an annotation value quoted in a message. Values can be up to 256 KiB. */
const MAX_EXCERPT_LENGTH = 64;
/** How far in the future the suggested expiry is: long enough for one deletion. */
const SUGGESTED_DURATION_MS = 15 * 60_000;

export const rule: Rule = {
  id: 'break-glass',
  reason: 'BreakGlass',
  description: 'a person annotated the pod with a reason, and the annotation has not expired',
  applies: ({ situation: { target, nowMs } }) => isBreakGlassActive(target.breakGlass, nowMs),
  outcome: () => allow('BreakGlass', { reserve: 'ifPossible' }),
};

/** Returns the break-glass annotations of a pod or a claim, or null if there are none. */
export function getBreakGlass(annotations: Readonly<Record<string, string>>): BreakGlass | null {
  const reason = annotations[BREAK_GLASS_ANNOTATION] ?? null;
  const until = annotations[BREAK_GLASS_UNTIL_ANNOTATION] ?? null;
  return reason === null && until === null ? null : { reason, until };
}

/** True if the break-glass annotations are present, valid and not expired. */
export function isBreakGlassActive(breakGlass: BreakGlass | null, nowMs: number): boolean {
  return breakGlass !== null && findProblems(breakGlass, nowMs).length === 0;
}

export const messages: RuleMessages = {
  message: (context) =>
    `Break-glass on ${getTargetName(context)}: "${context.situation.target.breakGlass?.reason?.trim() ?? ''}". etcd was not asked.`,
  warnings: (context) => [
    `etcd-guard allows deleting ${getTargetName(context)} without a check: ${BREAK_GLASS_ANNOTATION} is set.`,
  ],
};

/**
 * Returns a sentence that explains why the break-glass annotations have no effect, or null
 * if they are absent or valid.
 */
export function describeInactiveBreakGlass({ target: { breakGlass }, nowMs }: Situation): string | null {
  const problems = breakGlass === null ? [] : findProblems(breakGlass, nowMs);
  return problems.length === 0 ? null : `Its break-glass is not active: ${problems.join('; ')}.`;
}

/** Returns the command that activates break-glass on the target, given its existing annotations. */
export function formatBreakGlassCommand({ target, request, nowMs }: Situation): string {
  const { name, namespace, breakGlass } = target;
  const { reason = null, until = null } = breakGlass ?? {};
  const isRestart = request.restart === true;
  // kubectl changes an existing annotation only with --overwrite.
  const overwrite = reason === null && !(isRestart && until !== null) ? '' : ' --overwrite';
  const removeExpiryArg = until === null ? '' : ` ${BREAK_GLASS_UNTIL_ANNOTATION}-`;
  // A container restart keeps the pod and its annotations. Without an expiry, the pod would stay unprotected.
  const expiryArg = isRestart ? ` ${BREAK_GLASS_UNTIL_ANNOTATION}=${formatSuggestedExpiry(nowMs)}` : removeExpiryArg;
  return `kubectl annotate${overwrite} pod ${name} -n ${namespace} ${BREAK_GLASS_ANNOTATION}="REASON"${expiryArg}`;
}

/** Truncates a value so that a message can quote it. */
export function formatExcerpt(text: string): string {
  return truncateLine(text, MAX_EXCERPT_LENGTH);
}

function findProblems({ reason, until }: BreakGlass, nowMs: number): readonly string[] {
  return [...findReasonProblems(reason), ...(until === null ? [] : findExpiryProblems(until, nowMs))];
}

function findReasonProblems(reason: string | null): readonly string[] {
  if (reason === null) return [`${BREAK_GLASS_ANNOTATION}, which gives the reason, is missing`];
  return reason.trim() === '' ? [`${BREAK_GLASS_ANNOTATION} is blank, but requires a reason`] : [];
}

function findExpiryProblems(until: string, nowMs: number): readonly string[] {
  const expiresAtMs = parseRfc3339(until);
  if (expiresAtMs > nowMs) return [];
  if (!Number.isNaN(expiresAtMs)) return [`it ended at ${formatExcerpt(until)} (${formatAge(nowMs - expiresAtMs)})`];
  return [
    `${BREAK_GLASS_UNTIL_ANNOTATION} is "${formatExcerpt(until)}", not an RFC 3339 time such as ${formatSuggestedExpiry(nowMs)}`,
  ];
}

function formatSuggestedExpiry(nowMs: number): string {
  return new Date(nowMs + SUGGESTED_DURATION_MS).toISOString().replace(/\.\d+Z$/, 'Z');
}

/** Parses an RFC 3339 time into milliseconds since the epoch. Returns NaN for any other input. */
function parseRfc3339(text: string): number {
  const pattern = /^(\d{4}-\d\d-\d\d)[Tt]\d\d:\d\d:\d\d(\.\d+)?([Zz]|[+-]\d\d:\d\d)$/;
  const [, day] = pattern.exec(text) ?? [];
  return day !== undefined && isValidDate(day) ? Date.parse(text.toUpperCase()) : Number.NaN;
}

/** True if the date exists. Date.parse alone would accept 30 February as 2 March. */
function isValidDate(day: string): boolean {
  const midnight = Date.parse(`${day}T00:00:00Z`);
  return !Number.isNaN(midnight) && new Date(midnight).toISOString().startsWith(day);
}

function formatAge(ms: number): string {
  const units = [
    { ms: 1_000, name: 's', upTo: 120 },
    { ms: 60_000, name: 'min', upTo: 120 },
    { ms: 3_600_000, name: 'h', upTo: 48 },
  ];
  const unit = units.find((candidate) => ms < candidate.upTo * candidate.ms) ?? {
    ms: 86_400_000,
    name: 'days',
  };
  return `${Math.floor(ms / unit.ms)} ${unit.name} ago`;
}
