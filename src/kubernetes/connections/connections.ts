import { isDeepStrictEqual } from 'node:util';
import { PASSWORD_LINK } from '../../decision/messages/rejected-credentials.ts';
import type { ConnectionSettings, EtcdCluster, TlsSettings } from '../../etcd/types.ts';
import { CONTROL_PLANE_NAMESPACE } from '../guards/names.ts';
import { findCredentialProblem, findTlsProblem, decodeCredential } from './credentials.ts';
import type { ApiGetter } from '../api/api.ts';
import {
  readSources,
  SettingsError,
  type SourceReaders,
  type Source,
  type SourceContents,
  rejectNodeFiles,
  type ReadNodeFiles,
} from './connection-sources.ts';
import type { EtcdGuard, GuardSpec } from '../guards/guard-resource.ts';

/** A client for a guard's cluster, or a message that says why there is none. */
type EtcdConnection<Client> =
  | { readonly etcd: Client; readonly failure?: never }
  | { readonly failure: string; readonly isTransient: boolean; readonly etcd?: never };

interface PooledConnection<Client> {
  readonly settings: ConnectionSettings;
  readonly etcd: Client;
  readonly timer: NodeJS.Timeout;
}

/** Returns why the EtcdGuard may not use the node's certificates (`tls.fromNode`). Null if it may, or does not try. */
export function findNodeCertificateProblem({ namespace, spec }: Pick<EtcdGuard, 'namespace' | 'spec'>): string | null {
  return spec.members.tls?.fromNode === true && namespace !== CONTROL_PLANE_NAMESPACE
    ? `spec.members.tls.fromNode is only for EtcdGuards in the namespace ${CONTROL_PLANE_NAMESPACE}`
    : null;
}

/**
 * While etcd-guard may read all Secrets, it sends no password to `spec.members.addresses`. Otherwise anyone who can
 * write an EtcdGuard could have any Secret of its namespace sent to any address.
 */
const PASSWORD_NOT_ALLOWED =
  'no password is sent to spec.members.addresses while etcd-guard may read all Secrets (autoProtect.secrets): leave out the addresses, or use a client certificate';

/** How long idle connections to a guard's etcd stay open. */
const IDLE_TIMEOUT_MS = 15 * 60_000;

/**
 * Caches one etcd client for each guard, by uid. The referenced Secrets and ConfigMaps are read on every call, so that
 * a rotation takes effect with the next request. The client is reused while their contents stay the same.
 */
export class Connections<Client extends EtcdCluster = EtcdCluster> {
  readonly #readers: SourceReaders;
  readonly #connect: (settings: ConnectionSettings) => Client;
  readonly #canReadAllSecrets: boolean;
  readonly #pool = new Map<string, PooledConnection<Client>>();

  constructor(
    api: ApiGetter,
    connect: (settings: ConnectionSettings) => Client,
    readNodeFiles: ReadNodeFiles = rejectNodeFiles,
    canReadAllSecrets = false,
  ) {
    this.#canReadAllSecrets = canReadAllSecrets;
    this.#readers = { api, readNodeFiles };
    this.#connect = connect;
  }

  /** Returns the guard's client. A missing, invalid or unreadable object is reported in the result, not thrown. */
  async connectTo(guard: EtcdGuard, timeoutMs: number): Promise<EtcdConnection<Client>> {
    const { namespace, spec } = guard;
    const failure = findNodeCertificateProblem({ namespace, spec });
    if (failure !== null) return { failure, isTransient: false };
    if (this.#canReadAllSecrets && spec.members.auth && spec.members.addresses) {
      return { failure: PASSWORD_NOT_ALLOWED, isTransient: false };
    }
    const references = getSourceReferences(namespace, spec.members);
    const usedReferences = Object.values(references).filter((source) => source !== null);
    const sources = await readSources(this.#readers, namespace, usedReferences, timeoutMs);
    try {
      const settings = buildSettings(spec.members, references, sources, this.#canReadAllSecrets);
      return { etcd: this.#getOrConnect(guard.uid, settings, references) };
    } catch (error) {
      if (error instanceof SettingsError) return { failure: error.message, isTransient: error.isTransient };
      throw error;
    }
  }

  close(): void {
    for (const uid of this.#pool.keys()) this.#evict(uid);
  }

  #getOrConnect(uid: string, settings: ConnectionSettings, references: SourceReferences): Client {
    const pooled = this.#pool.get(uid);
    if (pooled !== undefined && isDeepStrictEqual(pooled.settings, settings)) {
      pooled.timer.refresh();
      return pooled.etcd;
    }
    if (settings.tls !== null) checkTls(settings.tls, references);
    this.#evict(uid);
    const etcd = this.#connect(settings);
    const timer = setTimeout(() => this.#evict(uid), IDLE_TIMEOUT_MS).unref();
    this.#pool.set(uid, { settings, etcd, timer });
    return etcd;
  }

  #evict(uid: string): void {
    const pooled = this.#pool.get(uid);
    this.#pool.delete(uid);
    clearTimeout(pooled?.timer);
    pooled?.etcd.close();
  }
}

type MembersSpec = GuardSpec['members'];
type Tls = NonNullable<MembersSpec['tls']>;
type ObjectKeyReference = Pick<Source, 'name' | 'key'>;

const DEFAULT_USER = 'root';

/** References to a guard's certificates and credentials. Each is null if the guard does not configure it. */
type SourceReferences = Readonly<Record<'ca' | 'cert' | 'key' | 'username' | 'password', Source | null>>;

/** Collects the references in `spec.members.tls` and `spec.members.auth`. */
function getSourceReferences(namespace: string, { tls = {}, auth = {} }: MembersSpec): SourceReferences {
  const toSource = (kind: 'Secret' | 'ConfigMap', reference: ObjectKeyReference | undefined, field: string) =>
    reference === undefined
      ? null
      : {
          ...reference,
          kind,
          displayName: `${kind} ${namespace}/${reference.name} (spec.members.${field})`,
        };
  const toCertificateSource = (reference: Tls['ca'], field: string): Source | null =>
    toSource('Secret', reference?.secret, field) ?? toSource('ConfigMap', reference?.configMap, field);
  // A guard references either one Secret with the standard keys (`tls.crt`, `password` and so on), or each key
  // separately.
  const toStandardKeySource = (name: string | undefined, key: string, field: string): Source | null =>
    name === undefined ? null : toSource('Secret', { name, key }, field);
  const findTlsSource = (key: string): Source | null =>
    tls.fromNode === true ? toNodeFileSource(key) : toStandardKeySource(tls.secretName, key, 'tls');
  return {
    ca: findTlsSource('ca.crt') ?? toCertificateSource(tls.ca, 'tls.ca'),
    cert: findTlsSource('tls.crt') ?? toCertificateSource(tls.cert, 'tls.cert'),
    key: findTlsSource('tls.key') ?? toSource('Secret', tls.keySecret, 'tls.keySecret'),
    username:
      toStandardKeySource(auth.secretName, 'username', 'auth') ?? toSource('Secret', auth.username, 'auth.username'),
    password:
      toStandardKeySource(auth.secretName, 'password', 'auth') ?? toSource('Secret', auth.password, 'auth.password'),
  };
}

function toNodeFileSource(key: string): Source {
  const displayName = "the node's etcd certificate set (spec.members.tls.fromNode)";
  return { kind: 'NodeFiles', name: 'node', key, displayName };
}

/** Builds the connection settings. Throws a `SettingsError` that names the object and key with the problem. */
function buildSettings(
  members: MembersSpec,
  references: SourceReferences,
  sources: SourceContents,
  canReadAllSecrets: boolean,
): ConnectionSettings {
  const { tls, auth } = members;
  const { username, password } = references;
  return {
    tls: tls === undefined ? null : buildTlsSettings(tls, references, sources),
    auth: password && {
      username: username === null ? (auth?.user ?? DEFAULT_USER) : requireCredential(username, sources),
      password: requireCredential(password, sources),
      // Keep the user name out of messages. Otherwise anyone who can write an EtcdGuard could point `auth.username` at
      // any Secret of the namespace, and read the value in the EtcdGuard's status.
      ...(canReadAllSecrets && username && { shownAs: `(${username.key} of Secret ${username.name})` }),
    },
  };
}

function requireCredential(source: Source, sources: SourceContents): string {
  const content = sources.require(source, PASSWORD_LINK);
  const problem = findCredentialProblem(content);
  if (problem === null) return decodeCredential(content);
  throw new SettingsError(`${source.displayName} has a ${source.key} that ${problem}`);
}

function buildTlsSettings(tls: Tls, references: SourceReferences, sources: SourceContents): TlsSettings {
  const requireIfConfigured = (source: Source | null): Buffer | null => source && sources.require(source);
  const ca = requireIfConfigured(references.ca);
  // The Secret named by `tls.secretName` may omit the client certificate and its key, but not just one of them.
  const hasNoClientCert =
    tls.secretName !== undefined &&
    [references.cert, references.key].every((source) => source === null || sources.find(source) === null);
  const cert = requireIfConfigured(hasNoClientCert ? null : references.cert);
  const key = requireIfConfigured(hasNoClientCert ? null : references.key);
  const { serverName = null, insecureSkipVerify = false } = tls;
  return { ca, cert, key, serverName, ...(insecureSkipVerify && { insecureSkipVerify }) };
}

/** Throws a `SettingsError` if OpenSSL rejects the certificates or the key. Too slow to call for every request. */
function checkTls(tls: TlsSettings, references: SourceReferences): void {
  const problem = findTlsProblem(tls);
  if (problem === null) return;
  const source = references[problem.part];
  const reason = OPENSSL_EXPLANATIONS.find(([pattern]) => pattern.test(problem.message))?.[1] ?? problem.message;
  throw new SettingsError(`${source?.displayName} has an unusable ${source?.key}: ${reason}`);
}

/** Plain explanations of OpenSSL's error messages. */
const OPENSSL_EXPLANATIONS: readonly (readonly [pattern: RegExp, explanation: string])[] = [
  [/no start line|DECODER routines::unsupported/i, 'it contains no PEM block of the expected type (-----BEGIN …)'],
  [/key values mismatch|key type mismatch/i, 'it is not the key of the client certificate: store a matching pair'],
];
