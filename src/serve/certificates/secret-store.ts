import type { X509Certificate } from 'node:crypto';
import { ApiError, orApiError, type Stored, type Resource } from '../../kubernetes/api/api.ts';
import { checkCertificate, type ServingCertificate } from '../../webhook/server/certificate.ts';
import type { Secret } from '../../objects/kinds.ts';
import { getErrorMessage } from '../../text/error.ts';
import { REQUEST_TIMEOUT_MS, type RotatorContext } from './context.ts';
import { parseCertificates, hasSigned, isSigningKey, formatPem } from './pem.ts';
import { WriteBackoff } from './write-backoff.ts';
import { secretsIn } from '../../kubernetes/api/resources.ts';

/** The serving certificate in the Secret, and the CA that signed it. */
export interface SignedCertificate extends ServingCertificate {
  readonly issuer: X509Certificate;
}

/**
 * The content of the Secret in which the replicas share the webhook's certificates. It has all the state needed to
 * resume a certificate rotation after a crash.
 */
export interface SecretContent {
  /** The CAs that the webhooks must trust. The first CA signs new certificates, if its key is present. */
  readonly authorities: readonly X509Certificate[];
  /** The private key of the first CA in PEM, or null if a new CA is needed. */
  readonly key: string | null;
  readonly serving: SignedCertificate | null;
  /** When the older CAs can be dropped, because the certificates that they signed have expired. Null if unknown. */
  readonly retireAfter: Date | null;
}

const MANAGED_BY_LABEL = 'app.kubernetes.io/managed-by';
const MANAGER_NAME = 'etcd-guard';
/** The label of Secrets that etcd-guard may write, in the syntax of `kubectl label`. */
const MANAGED_LABEL = `${MANAGED_BY_LABEL}=${MANAGER_NAME}`;
const RETIRE_AFTER_ANNOTATION = 'etcd-guard.io/retire-after';
/** How many times the Secret may be updated in quick succession before the backoff begins. */
const WRITE_BURST = 8;

/**
 * Parses the Secret. Invalid parts are skipped and described in `problems`. Missing parts are not a
 * problem, since the rotator creates them.
 */
function parseSecretContent(secret: Stored<Secret> | null, problems: string[]): SecretContent {
  const authorities = parseAuthorities(getText(secret, 'ca.crt'), problems);
  const retireAfter = new Date(secret?.metadata.annotations?.[RETIRE_AFTER_ANNOTATION] ?? '');
  return {
    authorities,
    key: parseSigningKey(getText(secret, 'ca.key'), authorities, problems),
    serving: parseServingCertificate(secret, authorities, problems),
    retireAfter: Number.isNaN(retireAfter.getTime()) ? null : retireAfter,
  };
}

/** Builds the Secret's labels, annotations and data for this content, preserving unrelated entries. */
function buildSecretFields({ authorities, serving, key, retireAfter }: SecretContent, secret: Stored<Secret> | null) {
  const { 'tls.crt': _crt, 'tls.key': _key, 'ca.key': _ca, ...others } = secret?.data ?? {};
  const { [RETIRE_AFTER_ANNOTATION]: _retire, ...annotations } = secret?.metadata.annotations ?? {};
  return {
    metadata: {
      labels: { ...secret?.metadata.labels, [MANAGED_BY_LABEL]: MANAGER_NAME },
      annotations: {
        ...annotations,
        ...(retireAfter !== null && { [RETIRE_AFTER_ANNOTATION]: retireAfter.toISOString() }),
      },
    },
    data: {
      ...others,
      'ca.crt': toBase64(formatPem(authorities)),
      ...(key !== null && { 'ca.key': toBase64(key) }),
      ...(serving !== null && {
        'tls.crt': toBase64(serving.cert),
        'tls.key': toBase64(serving.key),
      }),
    },
  };
}

function parseAuthorities(pem: string, problems: string[]): readonly X509Certificate[] {
  const { certificates, hasOnlyCertificates } = parseCertificates(pem);
  if (!hasOnlyCertificates) problems.push('ca.crt contains something other than PEM certificates');
  const authorities = certificates.filter(({ ca }) => ca);
  if (authorities.length < certificates.length) {
    problems.push('ca.crt holds a certificate that is not a CA certificate');
  }
  return authorities;
}

function parseSigningKey(pem: string, [first]: readonly X509Certificate[], problems: string[]): string | null {
  if (pem === '' || first === undefined) return null;
  if (isSigningKey(pem, first)) return pem;
  problems.push('ca.key is not the ECDSA P-256 key of the first certificate in ca.crt');
  return null;
}

function parseServingCertificate(
  secret: Stored<Secret> | null,
  authorities: readonly X509Certificate[],
  problems: string[],
): SignedCertificate | null {
  const [cert, key] = [getText(secret, 'tls.crt'), getText(secret, 'tls.key')];
  if (cert === '' && key === '') return null;
  try {
    const certificate = checkCertificate(cert, key, { certFile: 'tls.crt', keyFile: 'tls.key' });
    const issuer = authorities.find((authority) => hasSigned(authority, certificate.leaf));
    if (issuer !== undefined) return { ...certificate, issuer };
    problems.push('no CA of ca.crt has signed tls.crt');
  } catch (error) {
    problems.push(getErrorMessage(error));
  }
  return null;
}

/** Returns the decoded value of a key, or '' if it is missing. */
function getText(secret: Stored<Secret> | null, key: string): string {
  return Buffer.from(secret?.data?.[key] ?? '', 'base64').toString();
}

function toBase64(text: string): string {
  return Buffer.from(text).toString('base64');
}

/** The Secret as it was read. */
export interface SecretSnapshot {
  /** The Secret from the API server. Null if it does not exist. */
  readonly object: Stored<Secret> | null;
  /** The parsed content. Null if another program owns the Secret. */
  readonly content: SecretContent | null;
}

/**
 * Reads and writes the Secret that replicas share. After a write conflict, a replica reads what the other replica
 * wrote.
 */
export class SecretStore {
  /** The name for messages, such as `Secret etcd-guard/etcd-guard-tls`. */
  readonly displayName: string;
  readonly #context: RotatorContext;
  readonly #resource: Resource<Stored<Secret>>;
  readonly #backoff: WriteBackoff;

  constructor(context: RotatorContext) {
    const { namespace, secret } = context.location;
    this.displayName = `Secret ${namespace}/${secret}`;
    this.#context = context;
    this.#resource = secretsIn(namespace);
    this.#backoff = new WriteBackoff(WRITE_BURST, context.monotonicMs);
  }

  /** Reads the Secret. Logs the error and returns null if the request fails. */
  async read(): Promise<SecretSnapshot | null> {
    const { api, location, problems } = this.#context;
    const object = await orApiError(api.get(this.#resource, location.secret, REQUEST_TIMEOUT_MS));
    if (!(object instanceof ApiError)) return { object, content: this.#parse(object) };
    problems.report('secret', object.message);
    return null;
  }

  /**
   * Writes the Secret. Returns 'conflict' if another client changed it first. On other API errors, logs the error with
   * `consequence` appended, and returns 'failed'.
   */
  async write(
    { object }: SecretSnapshot,
    content: SecretContent,
    consequence: string,
  ): Promise<'written' | 'conflict' | 'failed'> {
    try {
      await this.#put(object, content);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.code === 'conflict' || error.code === 'exists') return 'conflict';
      // On update, 404 means that the Secret was just deleted. On create, it means that the namespace is
      // missing.
      if (error.code === 'not-found' && object !== null) return 'conflict';
      this.#context.problems.report('secret-writes', `${error.message} (${consequence})`);
      return 'failed';
    }
    if (object !== null) this.#backoff.recordWrite();
    return 'written';
  }

  /** False while backing off from a client that keeps undoing our writes. A missing Secret is always recreated. */
  mayWrite({ object }: SecretSnapshot): boolean {
    if (object === null || this.#backoff.mayWrite) return true;
    this.#context.problems.report(
      'secret-writes',
      `another client keeps changing ${this.displayName}: writing it less and less often`,
    );
    return false;
  }

  /** Records that no write is needed, which resolves an earlier write problem. */
  markUpToDate(): void {
    if (this.#backoff.mayWrite) this.#context.problems.resolve('secret-writes');
  }

  async #put(object: Stored<Secret> | null, content: SecretContent): Promise<void> {
    const { api, location } = this.#context;
    const { metadata, data } = buildSecretFields(content, object);
    if (object === null) {
      const newMetadata = { name: location.secret, namespace: location.namespace, ...metadata };
      const newSecret = {
        apiVersion: 'v1',
        kind: 'Secret',
        type: 'Opaque',
        metadata: newMetadata,
        data,
      };
      await api.create(this.#resource, newSecret, REQUEST_TIMEOUT_MS);
    } else {
      const updatedSecret = { ...object, metadata: { ...object.metadata, ...metadata }, data };
      await api.replace(this.#resource, updatedSecret, { timeoutMs: REQUEST_TIMEOUT_MS });
    }
  }

  #parse(object: Stored<Secret> | null): SecretContent | null {
    if (object !== null && object.metadata.labels?.[MANAGED_BY_LABEL] !== MANAGER_NAME) {
      this.#reportUnusable(
        `${this.displayName} is not etcd-guard's: delete it, or label it ${MANAGED_LABEL} to have it replaced, or name another with --certificate-secret`,
      );
      return null;
    }
    const problems: string[] = [];
    const content = parseSecretContent(object, problems);
    if (problems.length === 0) this.#context.problems.resolve('secret');
    else this.#reportUnusable(`${this.displayName}: ${problems.join('; ')}`);
    return content;
  }

  #reportUnusable(message: string): void {
    if (this.#context.problems.report('secret', message)) this.#context.onUnusableSecret();
  }
}
