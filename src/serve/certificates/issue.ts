import { createPrivateKey, KeyObject, randomBytes, type webcrypto, type X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import type * as X509 from '@peculiar/x509';
import { checkCertificate, type ServingCertificate } from '../../webhook/server/certificate.ts';
import { CA_NAME_PREFIX } from './pem.ts';
import { buildNextValidity, type Validity } from './validity.ts';

/** A certificate and its private key, in PEM. */
interface PemKeyPair {
  readonly cert: string;
  readonly key: string;
}

const SERVING_NAME = 'CN=etcd-guard';
const YEAR_MS = 365 * 86_400_000;
const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };

/** Creates a CA. Its name has a random suffix, so that an old and a new CA can be told apart. */
export function createAuthority(validity: Validity): Promise<PemKeyPair> {
  const name = `CN=${CA_NAME_PREFIX} ${randomBytes(4).toString('hex')}`;
  return createCertificate(name, validity, async (x509, publicKey) => [
    new x509.BasicConstraintsExtension(true, 0, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
    await x509.SubjectKeyIdentifierExtension.create(publicKey),
  ]);
}

/**
 * Creates a self-signed certificate for localhost, the loopback addresses, `etcd-guard` and `host`, valid for a year.
 * Clients must trust its `cert` as their CA.
 */
export async function createSelfSignedCertificate(now: Date, host: string = hostname()): Promise<ServingCertificate> {
  const names = [...new Set(['localhost', 'etcd-guard', host, '127.0.0.1', '::1'])];
  const validity = buildNextValidity(undefined, YEAR_MS, now.getTime());
  const { cert, key } = await createCertificate(SERVING_NAME, validity, async (x509) => [
    new x509.BasicConstraintsExtension(true, 0, true),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature | x509.KeyUsageFlags.keyCertSign, true),
    ...buildServingExtensions(x509, names),
  ]);
  return checkCertificate(cert, key);
}

/** Issues a serving certificate for `names`. The CA's key is in PEM. */
export async function issueServingCertificate(
  authority: { readonly certificate: X509Certificate; readonly key: string },
  names: readonly string[],
  validity: Validity,
): Promise<ServingCertificate> {
  const x509 = await loadX509();
  const certificate = new x509.X509Certificate(Uint8Array.from(authority.certificate.raw));
  const signingKey = createPrivateKey(authority.key).toCryptoKey(ALGORITHM, false, ['sign']);
  const extensions = async (): Promise<Extensions> => [
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
    ...buildServingExtensions(x509, names),
    await x509.AuthorityKeyIdentifierExtension.create(certificate),
  ];
  const signer = { issuer: certificate.subjectName, signingKey };
  const { cert, key } = await createCertificate(SERVING_NAME, validity, extensions, signer);
  return checkCertificate(cert, key);
}

type Extensions = X509.Extension[];

/** Generates a key and its certificate, which is self-signed if there is no signer. */
async function createCertificate(
  subject: string,
  { validFromDate: notBefore, validToDate: notAfter }: Validity,
  buildExtensions: (x509: X509Library, publicKey: webcrypto.CryptoKey) => Promise<Extensions>,
  signer?: { readonly issuer: X509.Name; readonly signingKey: webcrypto.CryptoKey },
): Promise<PemKeyPair> {
  const x509 = await loadX509();
  const keys = await crypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const certificate = await x509.X509CertificateGenerator.create({
    subject,
    issuer: subject,
    publicKey: keys.publicKey,
    signingKey: keys.privateKey,
    ...signer,
    signingAlgorithm: ALGORITHM,
    notBefore,
    notAfter,
    extensions: await buildExtensions(x509, keys.publicKey),
  });
  const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' });
  return { cert: `${certificate.toString('pem')}\n`, key: key.toString() };
}

/** Builds the extensions of a server certificate for these DNS names and IP addresses. */
function buildServingExtensions(x509: X509Library, names: readonly string[]): Extensions {
  return [
    new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
    new x509.SubjectAlternativeNameExtension(
      names.map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }) as const),
    ),
  ];
}

type X509Library = typeof X509;

/** Imports the X.509 library lazily: it takes 0.1 s to load, and most starts don't need it. */
async function loadX509(): Promise<X509Library> {
  await import('reflect-metadata');
  return import('@peculiar/x509');
}
