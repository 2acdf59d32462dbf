import { truncateLine } from '../../text/sanitize.ts';
import type { BreakGlass } from '../situation.ts';
import { getTargetName } from '../messages/format.ts';
import { allow, type Rule, type RuleMessages } from './rule.ts';

/** The annotation that, with a non-blank value, allows deleting its pod whatever the state of etcd. */
export const BREAK_GLASS_ANNOTATION = 'etcd-guard.io/break-glass';

/** The annotation that holds the RFC 3339 time at which break-glass expires. */
export const BREAK_GLASS_UNTIL_ANNOTATION = 'etcd-guard.io/break-glass-until';

/** The maximum length of an annotation value quoted in a message. Values can be up to 256 KiB. */
const MAX_EXCERPT_LENGTH = 64;
/** The longest that a printed override lasts: long enough for one deletion. */
const OVERRIDE_MINUTES = 15;
/** A denial's expiry moves in steps, because controllers write a new Event or status for each new text of an error. */
const EXPIRY_STEP_MS = 5 * 60_000;

/**
 * An expiry that the shell computes when the command runs. The options of `date` for adding time differ between systems,
 * so this reads the clock in a POSIX time zone that is that many minutes ahead of UTC.
 */
export const SHELL_EXPIRY = `"$(TZ=UTC-0:${OVERRIDE_MINUTES} date +%FT%TZ)"`;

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

/** The message for those who may not read the pod, and so must not learn the reason in its annotation. */
export function formatMessageWithoutReason(pod: string): string {
  return `Break-glass on ${pod}. etcd was not asked.`;
}

/**
 * Returns a sentence that explains why the break-glass annotations have no effect, or null
 * if they are absent or valid.
 */
export function describeInactiveBreakGlass(breakGlass: BreakGlass | null, nowMs: number): string | null {
  const problems = breakGlass === null ? [] : findProblems(breakGlass, nowMs);
  return problems.length === 0 ? null : `Its break-glass is not active: ${problems.join('; ')}.`;
}

/** Returns the command that activates break-glass on a pod or a PVC for the next few minutes. */
export function formatBreakGlassCommand(
  kind: 'pod' | 'pvc',
  { name, namespace }: { readonly name: string; readonly namespace: string },
  nowMs: number,
): string {
  return `kubectl annotate ${kind} ${name} -n ${namespace} ${formatBreakGlassArguments(formatSuggestedExpiry(nowMs))}`;
}

/** Returns the arguments of `kubectl annotate` for an override. Without an expiry, one that is not used would stay. */
export function formatBreakGlassArguments(expiry: string, reason = 'REASON'): string {
  return `--overwrite ${BREAK_GLASS_ANNOTATION}="${reason}" ${BREAK_GLASS_UNTIL_ANNOTATION}=${expiry}`;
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
  if (!Number.isNaN(expiresAtMs)) return [`it ended at ${formatExcerpt(until)}`];
  return [
    `${BREAK_GLASS_UNTIL_ANNOTATION} is "${formatExcerpt(until)}", not an RFC 3339 time such as ${formatSuggestedExpiry(nowMs)}`,
  ];
}

function formatSuggestedExpiry(nowMs: number): string {
  const stepStartMs = nowMs - (nowMs % EXPIRY_STEP_MS);
  return new Date(stepStartMs + OVERRIDE_MINUTES * 60_000).toISOString().replace(/\.\d+Z$/, 'Z');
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
