import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { checkServerIdentity, type PeerCertificate, createSecureContext } from 'node:tls';

const IP_PREFIX = 'IP Address:';

/**
 * Like Node's `checkServerIdentity`, but lets OpenSSL match IP addresses: some releases of Node 22,
 * 24 and 26 fail to find IPv6 addresses in a certificate.
 */
export function checkIdentity(name: string, certificate: PeerCertificate): Error | undefined {
  if (isIP(name) === 0) return checkServerIdentity(name, certificate);
  if (new X509Certificate(certificate.raw).checkIP(name) !== undefined) return undefined;
  const names = certificate.subjectaltname?.split(', ') ?? [];
  const ips = names.filter((altName) => altName.startsWith(IP_PREFIX)).map((ip) => ip.slice(IP_PREFIX.length));
  const message = `Hostname/IP does not match certificate's altnames: IP: ${name} is not in the cert's list: ${ips.join(', ')}`;
  return Object.assign(new Error(message), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
}

/**
 * Returns undefined if the certificate is valid for any of the names, otherwise the error for the
 * last name.
 */
export function checkIdentities(names: readonly string[], certificate: PeerCertificate): Error | undefined {
  const errors = names.map((name) => checkIdentity(name, certificate));
  return errors.includes(undefined) ? undefined : errors.at(-1);
}

/**
 * Throws unless every certificate in the PEM bundle parses. Without this check, OpenSSL would silently ignore a broken
 * certificate, and might be left with no authority to trust.
 */
export function validateCaBundle(ca: string): void {
  const blocks = ca.match(/-----BEGIN (?:(?:TRUSTED|X509) )?CERTIFICATE-----.*?-----END [^-]*-----/gs);
  if (blocks === null) throw new Error('it holds no certificate');
  for (const block of blocks) void new X509Certificate(block);
  createSecureContext({ ca });
}
