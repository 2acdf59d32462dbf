// oxlint-disable-next-line import/no-unassigned-import -- @peculiar/x509 needs it loaded first
import 'reflect-metadata';
import { webcrypto } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import {
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
  PemConverter,
  SubjectAlternativeNameExtension,
  X509CertificateGenerator,
  X509CrlGenerator,
} from '@peculiar/x509';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const HOUR_MS = 3_600_000;
const NETSCAPE_CLIENT = new Extension('2.16.840.1.113730.1.1', false, Uint8Array.of(0x03, 0x02, 0x07, 0x80));
export const CA_KEY_USAGES = new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.digitalSignature, true);
const CA_EXTENSIONS = [new BasicConstraintsExtension(true, undefined, true), CA_KEY_USAGES];

type X509Certificate = Awaited<ReturnType<typeof X509CertificateGenerator.create>>;
type KeyPair = webcrypto.CryptoKeyPair;

export interface CertificateRequest {
  readonly commonName: string;
  /** Kubernetes reads these as groups. */
  readonly organizations?: readonly string[];
  /** DNS names and IP addresses, mixed. */
  readonly names?: readonly string[];
  readonly notBefore?: Date;
  readonly notAfter?: Date;
  /** By default the certificate is valid for both servers and clients. */
  readonly serverOnly?: boolean;
  readonly clientOnly?: boolean;
  /** Adds the obsolete extension `nsCertType=client`, which Go ignores. */
  readonly netscapeClient?: boolean;
  /** The size of an RSA key. By default the key is ECDSA P-256. */
  readonly rsaBits?: number;
  /** The hash of the CA's signature. The default is SHA-256. */
  readonly hash?: string;
}

type Period = Pick<CertificateRequest, 'notBefore' | 'notAfter'>;

/** PEM texts. */
export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

/** A certificate authority for one test. */
export class CertificateAuthority {
  /** PEM */
  readonly cert: string;
  readonly #certificate: X509Certificate;
  readonly #keys: KeyPair;

  private constructor(certificate: X509Certificate, keys: KeyPair) {
    this.#certificate = certificate;
    this.#keys = keys;
    this.cert = certificate.toString('pem');
  }

  static async create(commonName = 'test authority'): Promise<CertificateAuthority> {
    const keys = await generateKeys();
    const certificate = await X509CertificateGenerator.createSelfSigned({
      serialNumber: serialNumber(),
      name: [{ CN: [commonName] }],
      ...validity({}),
      keys,
      signingAlgorithm: ALGORITHM,
      extensions: CA_EXTENSIONS,
    });
    return new CertificateAuthority(certificate, keys);
  }

  /** Creates a CA that this one has signed. */
  async createIntermediate(
    commonName: string,
    period: Period = {},
    extensions = CA_EXTENSIONS,
  ): Promise<CertificateAuthority> {
    const keys = await generateKeys();
    const certificate = await X509CertificateGenerator.create({
      serialNumber: serialNumber(),
      subject: [{ CN: [commonName] }],
      issuer: this.#certificate.subject,
      ...validity(period),
      publicKey: keys.publicKey,
      signingKey: this.#keys.privateKey,
      signingAlgorithm: ALGORITHM,
      extensions,
    });
    return new CertificateAuthority(certificate, keys);
  }

  async issue(request: CertificateRequest): Promise<Certificate> {
    const keys = await generateKeys(request.rsaBits);
    const { organizations = [], names = [], hash = ALGORITHM.hash } = request;
    const usages = [
      ...(request.clientOnly ? [] : [ExtendedKeyUsage.serverAuth]),
      ...(request.serverOnly ? [] : [ExtendedKeyUsage.clientAuth]),
    ];
    const certificate = await X509CertificateGenerator.create({
      serialNumber: serialNumber(),
      subject: [
        ...(request.commonName === '' ? [] : [{ CN: [request.commonName] }]),
        ...organizations.map((organization) => ({ O: [organization] })),
      ],
      issuer: this.#certificate.subject,
      ...validity(request),
      publicKey: keys.publicKey,
      signingKey: this.#keys.privateKey,
      signingAlgorithm: { ...ALGORITHM, hash },
      extensions: [
        new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
        new ExtendedKeyUsageExtension(usages),
        ...(request.netscapeClient ? [NETSCAPE_CLIENT] : []),
        ...buildNameExtensions(names),
      ],
    });
    const pkcs8 = await webcrypto.subtle.exportKey('pkcs8', keys.privateKey);
    return { cert: certificate.toString('pem'), key: PemConverter.encode(pkcs8, 'PRIVATE KEY') };
  }

  /** Returns a revocation list, in DER, of the certificates with these serial numbers. */
  async listRevoked(serialNumbers: readonly string[]): Promise<Buffer> {
    const list = await X509CrlGenerator.create({
      issuer: this.#certificate.subject,
      signingKey: this.#keys.privateKey,
      signingAlgorithm: ALGORITHM,
      entries: serialNumbers.map((number) => ({ serialNumber: number })),
    });
    return Buffer.from(list.rawData);
  }

  /** Issues into DIRECTORY/NAME.crt and NAME.key. */
  async issueFiles(directory: string, name: string, request: CertificateRequest): Promise<CertificateFiles> {
    return writeCertificate(directory, name, await this.issue(request));
  }

  /** Writes its own certificate, and returns the file's path. */
  async writeTo(directory: string, name = 'ca.crt'): Promise<string> {
    const path = join(directory, name);
    await writeFile(path, `${this.cert}\n`);
    return path;
  }

  /** PEM of its private key: kube-controller-manager signs with it. */
  async exportKey(): Promise<string> {
    const pkcs8 = await webcrypto.subtle.exportKey('pkcs8', this.#keys.privateKey);
    return PemConverter.encode(pkcs8, 'PRIVATE KEY');
  }
}

/**
 * Creates a self-signed certificate. By default it can't sign others, like one from cert-manager's SelfSigned issuer.
 * With `isCa` it can, like one from `openssl req -x509`.
 */
export async function createSelfSigned(names: readonly string[], isCa = false): Promise<Certificate> {
  const keys = await generateKeys();
  const usages = KeyUsageFlags.digitalSignature | KeyUsageFlags.keyEncipherment;
  const certificate = await X509CertificateGenerator.createSelfSigned({
    serialNumber: serialNumber(),
    name: [{ CN: ['etcd'] }],
    ...validity({}),
    keys,
    signingAlgorithm: ALGORITHM,
    extensions: [
      new BasicConstraintsExtension(isCa, undefined, true),
      ...(isCa ? [] : [new KeyUsagesExtension(usages, true)]),
      ...buildNameExtensions(names),
    ],
  });
  const pkcs8 = await webcrypto.subtle.exportKey('pkcs8', keys.privateKey);
  return { cert: certificate.toString('pem'), key: PemConverter.encode(pkcs8, 'PRIVATE KEY') };
}

function buildNameExtensions(names: readonly string[]) {
  const entries = names.map((value) => ({ type: isIP(value) ? 'ip' : 'dns', value }) as const);
  return names.length === 0 ? [] : [new SubjectAlternativeNameExtension(entries)];
}

export async function writeCertificate(
  directory: string,
  name: string,
  { cert, key }: Certificate,
): Promise<CertificateFiles> {
  const files = {
    certFile: join(directory, `${name}.crt`),
    keyFile: join(directory, `${name}.key`),
  };
  await writeFile(files.certFile, `${cert}\n`);
  await writeFile(files.keyFile, `${key}\n`, { mode: 0o600 });
  return files;
}

async function generateKeys(rsaBits?: number): Promise<KeyPair> {
  if (rsaBits === undefined) return webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const rsa = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256', publicExponent: Uint8Array.of(1, 0, 1) };
  return webcrypto.subtle.generateKey({ ...rsa, modulusLength: rsaBits }, true, ['sign', 'verify']);
}

function serialNumber(): string {
  return Buffer.from(webcrypto.getRandomValues(new Uint8Array(8)))
    .toString('hex')
    .replace(/^./, '1');
}

function validity({ notBefore, notAfter }: Period): {
  notBefore: Date;
  notAfter: Date;
} {
  const now = Date.now();
  return {
    notBefore: notBefore ?? new Date(now - HOUR_MS),
    notAfter: notAfter ?? new Date(now + 24 * HOUR_MS),
  };
}
