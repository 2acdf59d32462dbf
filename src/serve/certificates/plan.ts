import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { CallerTrust } from './caller-trust.ts';
import type { CertificateLog } from './context.ts';
import { issueServing, newAuthority } from './issue.ts';
import { has, isSame, nameOf } from './pem.ts';
import type { Serving, SecretContent } from './secret-store.ts';
import { AUTHORITY_MS, dueBecause, hasExpired, SERVING_MS, succeeding } from './validity.ts';

interface RotationState {
  /** The current content of the Secret. */
  readonly stored: SecretContent;
  /** The certificate that this replica serves, or null if it has none yet. */
  readonly served: Serving | null;
  /** The last complete content of the Secret that this replica saw, if any. */
  readonly remembered: SecretContent | null;
  /** The DNS names and IP addresses that the certificate must cover. */
  readonly names: readonly string[];
  readonly nowMs: number;
  readonly trust: Pick<CallerTrust, 'isSettled' | 'trusted' | 'isPowerless'>;
}

/** One update of the Secret. After each update, any replica can continue the rotation. */
interface SecretChange {
  /** The new content of the Secret. */
  readonly next: SecretContent;
  /** Logs the update after it is written. `fields` name the Secret and the signing CA. */
  readonly tell: (log: CertificateLog, fields: { readonly secret: string }) => void;
  /** If set, the caBundles must not change until this update is written. */
  readonly keepsTrust?: true;
}

/** Margin for clock skew: a certificate that has expired here may still be valid on a replica that serves it. */
const HAND_OVER_MS = 3_600_000;

/**
 * Returns the next update of the Secret, or null if none is due. Trust always precedes use: a new CA signs
 * only after the webhooks trust it, and an old CA is removed only after its last certificate has expired.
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
 * Fills a Secret that has no CA. Restores the previous content if possible, since the webhooks already trust
 * it. Keeps our other CAs that they trust, since another replica may be using them.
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
  // The expiry of their last certificate is unknown, but it is at most SERVING_MS away.
  const until = new Date(nowMs + SERVING_MS);
  return { next: others.length === 0 ? next : trusting(next, others, until), tell };
}

/**
 * Returns an update that adds CAs missing from the Secret, or the next caBundle would drop them: the issuer of
 * this replica's certificate and, while the Secret has no certificate, CAs that other replicas may be using.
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

function adopt(
  authorities: readonly X509Certificate[],
  until: Date,
  stored: SecretContent,
): SecretChange {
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

/** Appends CAs, and keeps them at least until `until`, when their last certificate may expire. */
function trusting(
  stored: SecretContent,
  others: readonly X509Certificate[],
  until: Date,
): SecretContent {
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
  // If there is another CA, some replica may be serving a certificate from it.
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

/** Creates a CA and puts it first, which makes it the signer. */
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
      // The date has no meaning if there were no CAs before.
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
