import type { X509Certificate } from 'node:crypto';

/** When a certificate is valid, as it says so itself. */
export type Validity = Pick<X509Certificate, 'validFromDate' | 'validToDate'>;

const DAY_MS = 86_400_000;

/** How long an authority is valid, and what it signs; a third of it before the end each is made anew. */
export const AUTHORITY_MS = 3_652 * DAY_MS;
export const SERVING_MS = 90 * DAY_MS;

/** The validity begins this much earlier, for callers whose clock is behind ours. */
const SKEW_MS = 3_600_000;

/** Whether it is to be made anew; null: no, else why. What is left counts, not what is past. */
export function dueBecause(
  { validFromDate: from, validToDate: to }: Validity,
  lifetimeMs: number,
  nowMs: number,
): string | null {
  if (from.getTime() > nowMs) return `it is not valid before ${from.toISOString()}`;
  if (to.getTime() <= nowMs) return `it expired at ${to.toISOString()}`;
  if (to.getTime() - nowMs < lifetimeMs / 3) return `it expires at ${to.toISOString()}`;
  return null;
}

/**
 * The validity of a successor: valid wherever its predecessor was. So a replica whose clock is wrong
 * takes nothing from those whose clock is right, and two that disagree don't renew against each other.
 */
export function succeeding(
  previous: Validity | undefined,
  lifetimeMs: number,
  nowMs: number,
): Validity {
  const from = nowMs - SKEW_MS;
  const to = nowMs + lifetimeMs;
  return {
    validFromDate: new Date(Math.min(from, previous?.validFromDate.getTime() ?? from)),
    validToDate: new Date(Math.max(to, previous?.validToDate.getTime() ?? to)),
  };
}

export function hasExpired({ validToDate }: Validity, nowMs: number): boolean {
  return validToDate.getTime() <= nowMs;
}
