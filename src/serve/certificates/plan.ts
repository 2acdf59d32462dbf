import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { CallerTrust } from './caller-trust.ts';
import type { CertificateLog } from './context.ts';
import { issueServing, newAuthority } from './issue.ts';
import { has, isSame, nameOf } from './pem.ts';
import type { Serving, Stored } from './secret-store.ts';
import { AUTHORITY_MS, dueBecause, hasExpired, SERVING_MS, succeeding } from './validity.ts';

interface RotationState {
  /** What the Secret holds. */
  readonly stored: Stored;
  /** What this replica serves; null: nothing yet. */
  readonly served: Serving | null;
  /** The last whole content of the Secret that this replica has seen; null: none. */
  readonly remembered: Stored | null;
  /** Names under which callers ask for us. */
  readonly names: readonly string[];
  readonly nowMs: number;
  readonly trust: Pick<CallerTrust, 'isSettled' | 'trusted' | 'isPowerless'>;
}

/** One change of the Secret. Each leaves it such that any replica can go on from there. */
interface SecretChange {
  /** What the Secret is to hold. */
  readonly next: Stored;
  /** Says that it is written; `fields` name the Secret and the authority that signs. */
  readonly tell: (log: CertificateLog, fields: { readonly secret: string }) => void;
  /** Until it is written the webhooks must go on trusting what they trust. */
  readonly keepsTrust?: true;
}

/** What is over by this clock may be valid by that of a replica that still serves it. */
const HAND_OVER_MS = 3_600_000;

/**
 * What is to be done to the Secret next; null: nothing. The order keeps callers' trust ahead of what is
 * served: an authority is added first and signs only once callers trust it; one is dropped only after the
 * last certificate that it signed has expired.
 */
export async function nextChange(situation: RotationState): Promise<SecretChange | null> {
  const { stored, nowMs } = situation;
  const { authorities, key } = stored;
  const [signer] = authorities;
  if (signer === undefined) return beginAnew(situation);
  const adoption = adoptionOf(situation);
  if (adoption !== null) return adoption;
  if (key === null) return addAuthority('its key is missing', situation);
  const fault = dueBecause(signer, AUTHORITY_MS, nowMs);
  if (fault !== null) return addAuthority(fault, situation);
  const why = servingFault(situation, signer);
  if (why === null) return retirement(situation, signer);
  // The next certificate can't be issued before callers trust its authority.
  return maySign(situation, signer) ? issue(why, { certificate: signer, key }, situation) : null;
}

/**
 * What a replica serves is better than anything new: callers trust it already. Whatever else they
 * trust now, another replica may serve from.
 */
async function beginAnew(situation: RotationState): Promise<SecretChange> {
  const { trust, nowMs, remembered } = situation;
  const { next, tell }: SecretChange =
    remembered === null
      ? await addAuthority('there is none', situation)
      : {
          next: remembered,
          tell: (log, fields) =>
            log.warn(fields, 'put the certificate that is served back into the Secret'),
        };
  const others = trust.trusted.filter(
    (one) => !hasExpired(one, nowMs) && !has(remembered?.authorities ?? [], one),
  );
  // What they have signed last is not known, but no guard signs for longer than that.
  const until = new Date(nowMs + SERVING_MS);
  return { next: others.length === 0 ? next : trusting(next, others, until), tell };
}

/**
 * What this replica serves from, and, before the first certificate, what others may serve from: the
 * Secret has to know it, or the next caBundle would leave it out.
 */
function adoptionOf({ stored, served, trust, nowMs }: RotationState): SecretChange | null {
  const isLost = (one: X509Certificate): boolean => !has(stored.authorities, one);
  if (served !== null && !hasExpired(served.leaf, nowMs) && isLost(served.issuer)) {
    return adopt([served.issuer], served.leaf.validToDate, stored);
  }
  if (stored.serving !== null) return null;
  const missing = trust.trusted.filter((one) => isLost(one) && !hasExpired(one, nowMs));
  const until = new Date(nowMs + SERVING_MS);
  return missing.length === 0 ? null : adopt(missing, until, stored);
}

function adopt(authorities: readonly X509Certificate[], until: Date, stored: Stored): SecretChange {
  return {
    next: trusting(stored, authorities, until),
    tell: (log, { secret }) =>
      log.warn(
        { secret, authorities: authorities.map(nameOf) },
        'the Secret had lost an authority that is in use: it stays trusted',
      ),
    keepsTrust: true,
  };
}

/** Adds authorities behind the others; something that they signed may be valid until then. */
function trusting(stored: Stored, others: readonly X509Certificate[], until: Date): Stored {
  return {
    ...stored,
    authorities: [...stored.authorities, ...others],
    retireAfter: later(stored.retireAfter, until),
  };
}

function servingFault(
  { stored, names, nowMs }: RotationState,
  signer: X509Certificate,
): string | null {
  const { serving } = stored;
  if (serving === null) return 'there is none';
  if (!isSame(serving.issuer, signer)) return 'its authority is being replaced';
  const lacking = names.find((name) => !isFor(serving.leaf, name));
  if (lacking !== undefined) return `it is not for ${lacking}`;
  return dueBecause(serving.leaf, SERVING_MS, nowMs);
}

function isFor(leaf: X509Certificate, name: string): boolean {
  const found = isIP(name) === 0 ? leaf.checkHost(name) : leaf.checkIP(name);
  return found !== undefined;
}

function maySign({ stored, trust, nowMs }: RotationState, signer: X509Certificate): boolean {
  const { serving } = stored;
  if (serving !== null && isSame(serving.issuer, signer)) return true;
  if (trust.isSettled(signer)) return true;
  if (serving !== null) return trust.isPowerless && hasExpired(serving.leaf, nowMs);
  // With another authority about, some replica may serve from it.
  const about = [...stored.authorities, ...trust.trusted];
  return trust.isPowerless || about.every((one) => isSame(one, signer));
}

function retirement(
  { stored, nowMs }: RotationState,
  signer: X509Certificate,
): SecretChange | null {
  const { serving, retireAfter } = stored;
  const isOver = (one: X509Certificate): boolean =>
    retireAfter === null ? hasExpired(one, nowMs) : retireAfter.getTime() < nowMs;
  const retired = stored.authorities.filter(
    (one) => serving !== null && !has([signer, serving.issuer], one) && isOver(one),
  );
  if (retired.length === 0) return null;
  const authorities = stored.authorities.filter((one) => !retired.includes(one));
  return {
    next: { ...stored, authorities, retireAfter: authorities.length > 1 ? retireAfter : null },
    tell: (log, fields) =>
      log.info({ ...fields, retired: retired.map(nameOf) }, 'dropped old authorities'),
  };
}

/** Puts a new authority in front of the others. */
async function addAuthority(why: string, { stored, nowMs }: RotationState): Promise<SecretChange> {
  const [previous] = stored.authorities;
  const made = await newAuthority(succeeding(previous, AUTHORITY_MS, nowMs));
  const certificate = new X509Certificate(made.cert);
  const notAfter = certificate.validToDate;
  return {
    next: {
      authorities: [certificate, ...stored.authorities],
      key: made.key,
      serving: stored.serving,
      // Without authorities it means nothing.
      retireAfter: previous === undefined ? null : stored.retireAfter,
    },
    tell: (log, fields) => log.info({ ...fields, why, notAfter }, 'made a new authority'),
  };
}

async function issue(
  why: string,
  signer: Parameters<typeof issueServing>[0],
  { stored, names, nowMs }: RotationState,
): Promise<SecretChange> {
  const { serving, retireAfter, authorities } = stored;
  const previous = serving?.leaf;
  const validity = succeeding(previous, SERVING_MS, nowMs);
  const issued = await issueServing(signer, names, validity);
  const isReplaced = new Date(nowMs + HAND_OVER_MS);
  const left = later(previous?.validToDate ?? new Date(nowMs + SERVING_MS), isReplaced);
  const isOfAnother = serving === null || !isSame(serving.issuer, signer.certificate);
  const notAfter = issued.leaf.validToDate;
  return {
    next: {
      ...stored,
      serving: { ...issued, issuer: signer.certificate },
      retireAfter: isOfAnother && authorities.length > 1 ? later(retireAfter, left) : retireAfter,
    },
    tell: (log, fields) => log.info({ ...fields, why, notAfter }, 'issued a new certificate'),
  };
}

function later(one: Date | null, other: Date): Date {
  return one !== null && one > other ? one : other;
}
