import type { X509Certificate } from 'node:crypto';
import { ApiError, orApiError, type Stored, type Resource } from '../../cluster/api/api.ts';
import { checkCertificate, type ServingCertificate } from '../../webhook/server/certificate.ts';
import type { Secret } from '../../objects/kinds.ts';
import { messageOf } from '../../text/error.ts';
import { WITHIN_MS, type RotatorContext } from './context.ts';
import { certificatesIn, hasSigned, isSigningKey, pemOf } from './pem.ts';
import { WriteBackoff } from './write-backoff.ts';
import { secretsIn } from '../../cluster/api/resources.ts';

/** The serving certificate in the Secret, and the CA that signed it. */
export interface Serving extends ServingCertificate {
  readonly issuer: X509Certificate;
}

/** The content of the shared Secret. It has all the state needed to resume a rotation after a crash. */
export interface SecretContent {
  /** The CAs that the webhooks must trust. The first one signs, if its key is present. */
  readonly authorities: readonly X509Certificate[];
  /** The private key of the first CA in PEM, or null if a new CA is needed. */
  readonly key: string | null;
  readonly serving: Serving | null;
  /** When the last certificate signed by any CA but the first expires, if known. */
  readonly retireAfter: Date | null;
}

const LABEL = 'app.kubernetes.io/managed-by';
const OURS = 'etcd-guard';
/** The label of Secrets that etcd-guard may write, in the syntax of `kubectl label`. */
const MARK = `${LABEL}=${OURS}`;
const RETIRE_AFTER = 'etcd-guard.io/retire-after';

/**
 * Parses the Secret. Invalid parts are skipped and described in the array passed in. Missing parts are not a
 * problem, since the rotator creates them.
 */
function decodeSecret(secret: Stored<Secret> | null, faults: string[]): SecretContent {
  const authorities = authoritiesIn(textOf(secret, 'ca.crt'), faults);
  const retireAfter = new Date(secret?.metadata.annotations?.[RETIRE_AFTER] ?? '');
  return {
    authorities,
    key: keyOf(textOf(secret, 'ca.key'), authorities, faults),
    serving: servingOf(secret, authorities, faults),
    retireAfter: Number.isNaN(retireAfter.getTime()) ? null : retireAfter,
  };
}

/** Builds the Secret's labels, annotations and data for this content, preserving unrelated entries. */
function secretContent(
  { authorities, serving, key, retireAfter }: SecretContent,
  secret: Stored<Secret> | null,
) {
  const { 'tls.crt': _crt, 'tls.key': _key, 'ca.key': _ca, ...others } = secret?.data ?? {};
  const { [RETIRE_AFTER]: _retire, ...annotations } = secret?.metadata.annotations ?? {};
  return {
    metadata: {
      labels: { ...secret?.metadata.labels, [LABEL]: OURS },
      annotations: {
        ...annotations,
        ...(retireAfter !== null && { [RETIRE_AFTER]: retireAfter.toISOString() }),
      },
    },
    data: {
      ...others,
      'ca.crt': base64(pemOf(authorities)),
      ...(key !== null && { 'ca.key': base64(key) }),
      ...(serving !== null && { 'tls.crt': base64(serving.cert), 'tls.key': base64(serving.key) }),
    },
  };
}

function authoritiesIn(pem: string, faults: string[]): readonly X509Certificate[] {
  const { certificates, clean } = certificatesIn(pem);
  if (!clean) faults.push('ca.crt is not only PEM certificates');
  const authorities = certificates.filter(({ ca }) => ca);
  if (authorities.length < certificates.length) {
    faults.push('ca.crt holds a certificate that is not one of an authority');
  }
  return authorities;
}

function keyOf(pem: string, [first]: readonly X509Certificate[], faults: string[]): string | null {
  if (pem === '' || first === undefined) return null;
  if (isSigningKey(pem, first)) return pem;
  faults.push('ca.key is not the ECDSA P-256 key of the first in ca.crt');
  return null;
}

function servingOf(
  secret: Stored<Secret> | null,
  authorities: readonly X509Certificate[],
  faults: string[],
): Serving | null {
  const [cert, key] = [textOf(secret, 'tls.crt'), textOf(secret, 'tls.key')];
  if (cert === '' && key === '') return null;
  try {
    const certificate = checkCertificate(cert, key, { certFile: 'tls.crt', keyFile: 'tls.key' });
    const issuer = authorities.find((authority) => hasSigned(authority, certificate.leaf));
    if (issuer !== undefined) return { ...certificate, issuer };
    faults.push('no authority of ca.crt has signed tls.crt');
  } catch (error) {
    faults.push(messageOf(error));
  }
  return null;
}

/** Returns the decoded value of a key, or '' if it is missing. */
function textOf(secret: Stored<Secret> | null, key: string): string {
  return Buffer.from(secret?.data?.[key] ?? '', 'base64').toString();
}

function base64(text: string): string {
  return Buffer.from(text).toString('base64');
}

/** The Secret as it was read. `stored` is null if another program owns the Secret. */
export interface SecretReading {
  /** Null if the Secret does not exist. */
  readonly object: Stored<Secret> | null;
  readonly stored: SecretContent | null;
}

/**
 * Reads and writes the Secret that replicas share. A replica that loses a write conflict reads the winner's
 * content.
 */
export class SecretStore {
  /** The name for messages, such as `Secret etcd-guard/etcd-guard-tls`. */
  readonly named: string;
  readonly #context: RotatorContext;
  readonly #resource: Resource<Stored<Secret>>;
  readonly #backoff: WriteBackoff;

  constructor(context: RotatorContext) {
    const { namespace, secret } = context.place;
    this.named = `Secret ${namespace}/${secret}`;
    this.#context = context;
    this.#resource = secretsIn(namespace);
    this.#backoff = new WriteBackoff(8, context.monotonicMs);
  }

  /** Reads the Secret. Logs the error and returns null if the request fails. */
  async read(): Promise<SecretReading | null> {
    const { api, place, problems } = this.#context;
    const object = await orApiError(api.get(this.#resource, place.secret, WITHIN_MS));
    if (!(object instanceof ApiError)) return { object, stored: this.#decode(object) };
    problems.report('secret', object.message);
    return null;
  }

  /**
   * Writes the Secret. Returns 'lost' if another client changed it first, or 'failed' after logging the error
   * followed by `consequence`.
   */
  async write(
    { object }: SecretReading,
    stored: SecretContent,
    consequence: string,
  ): Promise<'written' | 'lost' | 'failed'> {
    try {
      await this.#put(object, stored);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (error.code === 'conflict' || error.code === 'exists') return 'lost';
      // On update, 404 means that the Secret was just deleted. On create, it means that the namespace is
      // missing.
      if (error.code === 'not-found' && object !== null) return 'lost';
      this.#context.problems.report('secret-writes', `${error.message} (${consequence})`);
      return 'failed';
    }
    if (object !== null) this.#backoff.written();
    return 'written';
  }

  /** False while backing off from a client that keeps undoing our writes. A missing Secret is always recreated. */
  mayWrite({ object }: SecretReading): boolean {
    if (object === null || this.#backoff.mayWrite) return true;
    this.#context.problems.report(
      'secret-writes',
      `another client keeps changing ${this.named}: writing it less and less often`,
    );
    return false;
  }

  /** Records that no write is needed, which resolves an earlier write problem. */
  settled(): void {
    if (this.#backoff.mayWrite) this.#context.problems.resolve('secret-writes');
  }

  async #put(object: Stored<Secret> | null, stored: SecretContent): Promise<void> {
    const { api, place } = this.#context;
    const { metadata, data } = secretContent(stored, object);
    if (object === null) {
      const named = { name: place.secret, namespace: place.namespace, ...metadata };
      const made = { apiVersion: 'v1', kind: 'Secret', type: 'Opaque', metadata: named, data };
      await api.create(this.#resource, made, WITHIN_MS);
    } else {
      const changed = { ...object, metadata: { ...object.metadata, ...metadata }, data };
      await api.replace(this.#resource, changed, { withinMs: WITHIN_MS });
    }
  }

  #decode(object: Stored<Secret> | null): SecretContent | null {
    if (object !== null && object.metadata.labels?.[LABEL] !== OURS) {
      this.#unusable(
        `${this.named} is not etcd-guard's: delete it, or label it ${MARK} to have it replaced, or name another with --certificate-secret`,
      );
      return null;
    }
    const faults: string[] = [];
    const stored = decodeSecret(object, faults);
    if (faults.length === 0) this.#context.problems.resolve('secret');
    else this.#unusable(`${this.named}: ${faults.join('; ')}`);
    return stored;
  }

  #unusable(why: string): void {
    if (this.#context.problems.report('secret', why)) this.#context.onUnusable();
  }
}
