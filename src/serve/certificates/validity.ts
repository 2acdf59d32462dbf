import type { X509Certificate } from 'node:crypto';

/** The validity period of a certificate. */
export type Validity = Pick<X509Certificate, 'validFromDate' | 'validToDate'>;

const DAY_MS = 86_400_000;

/** The lifetimes of a CA and of a serving certificate. Each is renewed when a third of its lifetime remains. */
export const CA_LIFETIME_MS = 3_652 * DAY_MS;
export const SERVING_LIFETIME_MS = 90 * DAY_MS;

/** Certificates are backdated by this much, for clients whose clock is behind. */
const BACKDATE_MS = 3_600_000;

/**
 * Returns why the certificate must be renewed, or null. Renewal depends on the remaining time, not
 * on the certificate's age.
 */
export function findRenewalReason(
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
 * Returns the validity period of a new certificate. The period covers the whole period of the previous certificate. So
 * even if this replica's clock is wrong, the new certificate is valid whenever the previous one was. Also, two replicas
 * whose clocks disagree don't keep renewing each other's certificates.
 */
export function buildNextValidity(previous: Validity | undefined, lifetimeMs: number, nowMs: number): Validity {
  const from = nowMs - BACKDATE_MS;
  const to = nowMs + lifetimeMs;
  return {
    validFromDate: new Date(Math.min(from, previous?.validFromDate.getTime() ?? from)),
    validToDate: new Date(Math.max(to, previous?.validToDate.getTime() ?? to)),
  };
}

export function hasExpired({ validToDate }: Validity, nowMs: number): boolean {
  return validToDate.getTime() <= nowMs;
}
