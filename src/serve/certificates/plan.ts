import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { CaBundles } from './ca-bundles.ts';
import type { CertificateLog } from './context.ts';
import { issueServingCertificate, createAuthority } from './issue.ts';
import { includesCertificate, isSameCertificate, formatAuthority } from './pem.ts';
import type { SignedCertificate, SecretContent } from './secret-store.ts';
import { CA_LIFETIME_MS, findRenewalReason, hasExpired, SERVING_LIFETIME_MS, buildNextValidity } from './validity.ts';

/** The input for planning the rotation of the webhook's CA and serving certificate. */
interface RotationState {
  /** The current content of the Secret. */
  readonly stored: SecretContent;
  /** The certificate that this replica serves, or null if it has none yet. */
  readonly served: SignedCertificate | null;
  /** The last complete content of the Secret that this replica saw, if any. */
  readonly lastSecretWithKey: SecretContent | null;
  /** The DNS names and IP addresses that the certificate must cover. */
  readonly names: readonly string[];
  readonly nowMs: number;
  /** Which CAs the webhooks trust. A CA is settled once all of them have trusted it for a while. */
  readonly trust: Pick<CaBundles, 'isSettled' | 'trusted' | 'hasNoWritableBundle'>;
}

/** One update of the Secret. After each update, any replica can continue the rotation. */
interface SecretChange {
  /** The new content of the Secret. */
  readonly next: SecretContent;
  /** Logs the update after it is written. `fields` name the Secret and the signing CA. */
  readonly logChange: (log: CertificateLog, fields: { readonly secret: string }) => void;
  /** If set, the caBundles must not change until this update is written. */
  readonly freezesCaBundles?: true;
}

/** Margin for clock skew: a certificate that has expired here may still be valid on a replica that serves it. */
const CLOCK_SKEW_MS = 3_600_000;

/**
 * Returns the next update of the Secret, or null if none is due. A new CA signs only after the webhooks trust it, and
 * an old CA is removed only after its last certificate has expired.
 */
export async function planNextChange(state: RotationState): Promise<SecretChange | null> {
  const { stored, nowMs } = state;
  const { authorities, key } = stored;
  const [signer] = authorities;
  if (signer === undefined) return planInitialContent(state);
  const missingAuthoritiesChange = planMissingAuthorities(state);
  if (missingAuthoritiesChange !== null) return missingAuthoritiesChange;
  if (key === null) return planNewAuthority('its key is missing', state);
  const renewalReason = findRenewalReason(signer, CA_LIFETIME_MS, nowMs);
  if (renewalReason !== null) return planNewAuthority(renewalReason, state);
  const reissueReason = findReissueReason(state, signer);
  if (reissueReason === null) return planRetirement(state, signer);
  // The next certificate can't be issued before the webhooks trust its CA.
  return canIssueFrom(state, signer) ? planNewCertificate(reissueReason, { certificate: signer, key }, state) : null;
}

/**
 * Fills a Secret that has no CA. Restores the previous content if possible, since the webhooks already trust
 * its CAs. Also keeps any other etcd-guard CA that the webhooks trust, since another replica may be using that CA.
 */
async function planInitialContent(state: RotationState): Promise<SecretChange> {
  const { trust, nowMs, lastSecretWithKey } = state;
  const { next, logChange }: SecretChange =
    lastSecretWithKey === null
      ? await planNewAuthority('there is none', state)
      : {
          next: lastSecretWithKey,
          logChange: (log, fields) => log.warn(fields, 'put the certificate that is served back into the Secret'),
        };
  const otherAuthorities = trust.trusted.filter(
    (candidate) =>
      !hasExpired(candidate, nowMs) && !includesCertificate(lastSecretWithKey?.authorities ?? [], candidate),
  );
  // It is unknown when the last certificate from these CAs expires, but that is at most SERVING_LIFETIME_MS away.
  const until = new Date(nowMs + SERVING_LIFETIME_MS);
  return {
    next: otherAuthorities.length === 0 ? next : appendAuthorities(next, otherAuthorities, until),
    logChange,
  };
}

/**
 * Returns an update that adds CAs that are in use but missing from the Secret, so that the next caBundle keeps them.
 * The issuer of this replica's certificate counts as in use. While the Secret has no serving certificate, every
 * etcd-guard CA that the webhooks trust also counts as in use, because another replica may serve a certificate from it.
 */
function planMissingAuthorities({ stored, served, trust, nowMs }: RotationState): SecretChange | null {
  const isMissing = (candidate: X509Certificate): boolean => !includesCertificate(stored.authorities, candidate);
  if (served !== null && !hasExpired(served.leaf, nowMs) && isMissing(served.issuer)) {
    return buildMissingAuthoritiesChange([served.issuer], served.leaf.validToDate, stored);
  }
  if (stored.serving !== null) return null;
  const missing = trust.trusted.filter((candidate) => isMissing(candidate) && !hasExpired(candidate, nowMs));
  const until = new Date(nowMs + SERVING_LIFETIME_MS);
  return missing.length === 0 ? null : buildMissingAuthoritiesChange(missing, until, stored);
}

function buildMissingAuthoritiesChange(
  authorities: readonly X509Certificate[],
  until: Date,
  stored: SecretContent,
): SecretChange {
  return {
    next: appendAuthorities(stored, authorities, until),
    logChange: (log, { secret }) =>
      log.warn(
        { secret, authorities: authorities.map(formatAuthority) },
        'the Secret had lost an authority that is in use: it stays trusted',
      ),
    freezesCaBundles: true,
  };
}

/** Appends CAs and keeps them at least until `until`, the time by which the certificates they issued have expired. */
function appendAuthorities(stored: SecretContent, others: readonly X509Certificate[], until: Date): SecretContent {
  return {
    ...stored,
    authorities: [...stored.authorities, ...others],
    retireAfter: getLaterDate(stored.retireAfter, until),
  };
}

/** Returns why a new serving certificate is needed, or null if none is. */
function findReissueReason({ stored, names, nowMs }: RotationState, signer: X509Certificate): string | null {
  const { serving } = stored;
  if (serving === null) return 'there is none';
  if (!isSameCertificate(serving.issuer, signer)) return 'its CA is being replaced';
  const missingName = names.find((name) => !coversName(serving.leaf, name));
  if (missingName !== undefined) return `it is not for ${missingName}`;
  return findRenewalReason(serving.leaf, SERVING_LIFETIME_MS, nowMs);
}

function coversName(leaf: X509Certificate, name: string): boolean {
  const match = isIP(name) === 0 ? leaf.checkHost(name) : leaf.checkIP(name);
  return match !== undefined;
}

/** True if a serving certificate from `signer` may be issued now. Usually the webhooks must trust it first. */
function canIssueFrom({ stored, trust, nowMs }: RotationState, signer: X509Certificate): boolean {
  const { serving } = stored;
  if (serving !== null && isSameCertificate(serving.issuer, signer)) return true;
  if (trust.isSettled(signer)) return true;
  // Keep the current certificate until `signer` is settled. If no caBundle is writable, `signer` may never settle, so
  // stop waiting when the current certificate expires.
  if (serving !== null) return trust.hasNoWritableBundle && hasExpired(serving.leaf, nowMs);
  // If there is another CA, some replica may be serving a certificate from it, so wait until `signer` is settled.
  const knownAuthorities = [...stored.authorities, ...trust.trusted];
  return trust.hasNoWritableBundle || knownAuthorities.every((candidate) => isSameCertificate(candidate, signer));
}

/** Returns an update that removes old CAs whose certificates have all expired, or null if there are none. */
function planRetirement({ stored, nowMs }: RotationState, signer: X509Certificate): SecretChange | null {
  const { serving, retireAfter } = stored;
  const canRetire = (candidate: X509Certificate): boolean =>
    retireAfter === null ? hasExpired(candidate, nowMs) : retireAfter.getTime() < nowMs;
  const retired = stored.authorities.filter(
    (candidate) =>
      serving !== null && !includesCertificate([signer, serving.issuer], candidate) && canRetire(candidate),
  );
  if (retired.length === 0) return null;
  const authorities = stored.authorities.filter((candidate) => !retired.includes(candidate));
  return {
    next: { ...stored, authorities, retireAfter: authorities.length > 1 ? retireAfter : null },
    logChange: (log, fields) =>
      log.info({ ...fields, retired: retired.map(formatAuthority) }, 'dropped old authorities'),
  };
}

/** Creates a CA and puts it first, which makes it the signer. */
async function planNewAuthority(why: string, { stored, nowMs }: RotationState): Promise<SecretChange> {
  const [previous] = stored.authorities;
  const keyPair = await createAuthority(buildNextValidity(previous, CA_LIFETIME_MS, nowMs));
  const certificate = new X509Certificate(keyPair.cert);
  const notAfter = certificate.validToDate;
  return {
    next: {
      authorities: [certificate, ...stored.authorities],
      key: keyPair.key,
      serving: stored.serving,
      // `retireAfter` applies to older CAs, so it has no meaning if there are none.
      retireAfter: previous === undefined ? null : stored.retireAfter,
    },
    logChange: (log, fields) => log.info({ ...fields, why, notAfter }, 'made a new authority'),
  };
}

async function planNewCertificate(
  why: string,
  signer: Parameters<typeof issueServingCertificate>[0],
  { stored, names, nowMs }: RotationState,
): Promise<SecretChange> {
  const { serving, retireAfter, authorities } = stored;
  const previous = serving?.leaf;
  const validity = buildNextValidity(previous, SERVING_LIFETIME_MS, nowMs);
  const issued = await issueServingCertificate(signer, names, validity);
  const earliestRetirement = new Date(nowMs + CLOCK_SKEW_MS);
  const previousExpiry = getLaterDate(
    previous?.validToDate ?? new Date(nowMs + SERVING_LIFETIME_MS),
    earliestRetirement,
  );
  const hasNewIssuer = serving === null || !isSameCertificate(serving.issuer, signer.certificate);
  const notAfter = issued.leaf.validToDate;
  return {
    next: {
      ...stored,
      serving: { ...issued, issuer: signer.certificate },
      retireAfter: hasNewIssuer && authorities.length > 1 ? getLaterDate(retireAfter, previousExpiry) : retireAfter,
    },
    logChange: (log, fields) => log.info({ ...fields, why, notAfter }, 'issued a new certificate'),
  };
}

function getLaterDate(date: Date | null, other: Date): Date {
  return date !== null && date > other ? date : other;
}
