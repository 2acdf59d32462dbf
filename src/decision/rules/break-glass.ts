import { shortLine } from '../../text/plain.ts';
import type { BreakGlass, Situation } from '../situation.ts';
import { pod } from '../words/wording.ts';
import { allow, type Rule, type Words } from './rule.ts';

/** The annotation that, with a non-blank value, allows deleting its pod whatever the state of etcd. */
export const BREAK_GLASS_ANNOTATION = 'etcd-guard.io/break-glass';

/** The annotation that holds the RFC 3339 time at which break-glass expires. */
export const BREAK_GLASS_UNTIL_ANNOTATION = 'etcd-guard.io/break-glass-until';

/** The maximum length of an annotation value quoted in a message. Values can be up to 256 KiB. */
const SHOWN = 64;
/** How far in the future the suggested expiry is: long enough for one deletion. */
const EXAMPLE_MS = 15 * 60_000;

export const rule: Rule = {
  id: 'break-glass',
  reason: 'BreakGlass',
  why: 'an operator annotated the pod with a reason, and that has not expired',
  applies: ({ situation: { target, nowMs } }) => isInForce(target.breakGlass, nowMs),
  outcome: () => allow('BreakGlass', 'ifPossible'),
};

/** True if the break-glass annotations are present, valid and not expired. */
export function isInForce(glass: BreakGlass | null, nowMs: number): boolean {
  return glass !== null && faultsOf(glass, nowMs).length === 0;
}

export const words: Words = {
  message: (c) =>
    `Break-glass on ${pod(c)}: "${c.situation.target.breakGlass?.reason?.trim() ?? ''}". Etcd was not asked.`,
  warnings: (c) => [`etcd-guard lets ${pod(c)} go unchecked: ${BREAK_GLASS_ANNOTATION} is set.`],
};

/**
 * Returns a sentence that explains why the break-glass annotations have no effect, or an empty
 * string if they are absent or valid.
 */
export function whyBreakGlassIsInactive({ target: { breakGlass }, nowMs }: Situation): string {
  const faults = breakGlass === null ? [] : faultsOf(breakGlass, nowMs);
  return faults.length === 0 ? '' : `Its break-glass is not in force: ${faults.join('; ')}.`;
}

/** Returns the command that activates break-glass on the target, given its existing annotations. */
export function breakGlassCommand({ target, request, nowMs }: Situation): string {
  const { name, namespace, breakGlass } = target;
  const { reason = null, until = null } = breakGlass ?? {};
  const isKept = request.restart === true;
  // kubectl changes an existing annotation only with --overwrite.
  const overwrite = reason === null && !(isKept && until !== null) ? '' : ' --overwrite';
  const endless = until === null ? '' : ` ${BREAK_GLASS_UNTIL_ANNOTATION}-`;
  // A restarted pod keeps its annotations, so without an expiry it would stay unprotected.
  const end = isKept ? ` ${BREAK_GLASS_UNTIL_ANNOTATION}=${inAWhile(nowMs)}` : endless;
  return `kubectl annotate${overwrite} pod ${name} -n ${namespace} ${BREAK_GLASS_ANNOTATION}="REASON"${end}`;
}

/** Truncates a value so that a message can quote it. */
export function excerpt(text: string): string {
  return shortLine(text, SHOWN);
}

function faultsOf({ reason, until }: BreakGlass, nowMs: number): readonly string[] {
  return [...faultsOfReason(reason), ...(until === null ? [] : faultsOfEnd(until, nowMs))];
}

function faultsOfReason(reason: string | null): readonly string[] {
  if (reason === null) return [`${BREAK_GLASS_ANNOTATION}, which gives the reason, is missing`];
  return reason.trim() === '' ? [`${BREAK_GLASS_ANNOTATION} is blank, but takes a reason`] : [];
}

function faultsOfEnd(until: string, nowMs: number): readonly string[] {
  const endsAtMs = rfc3339(until);
  if (endsAtMs > nowMs) return [];
  if (!Number.isNaN(endsAtMs)) return [`it ended at ${excerpt(until)} (${ago(nowMs - endsAtMs)})`];
  return [
    `${BREAK_GLASS_UNTIL_ANNOTATION} is "${excerpt(until)}", not an RFC 3339 time such as ${inAWhile(nowMs)}`,
  ];
}

function inAWhile(nowMs: number): string {
  return new Date(nowMs + EXAMPLE_MS).toISOString().replace(/\.\d+Z$/, 'Z');
}

/** Parses an RFC 3339 time into milliseconds since the epoch. Returns NaN for any other input. */
function rfc3339(text: string): number {
  const form = /^(\d{4}-\d\d-\d\d)[Tt]\d\d:\d\d:\d\d(\.\d+)?([Zz]|[+-]\d\d:\d\d)$/;
  const [, day] = form.exec(text) ?? [];
  return day !== undefined && isOnCalendar(day) ? Date.parse(text.toUpperCase()) : Number.NaN;
}

/** True if the date exists. Date.parse alone would accept 30 February as 2 March. */
function isOnCalendar(day: string): boolean {
  const midnight = Date.parse(`${day}T00:00:00Z`);
  return !Number.isNaN(midnight) && new Date(midnight).toISOString().startsWith(day);
}

function ago(ms: number): string {
  const units = [
    { ms: 1_000, name: 's', upTo: 120 },
    { ms: 60_000, name: 'min', upTo: 120 },
    { ms: 3_600_000, name: 'h', upTo: 48 },
  ];
  const unit = units.find((one) => ms < one.upTo * one.ms) ?? { ms: 86_400_000, name: 'days' };
  return `${Math.floor(ms / unit.ms)} ${unit.name} ago`;
}
