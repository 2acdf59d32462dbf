import { isDeepStrictEqual } from 'node:util';
import type { ConnectionSettings, EtcdCluster, TlsSettings } from '../../etcd/port.ts';
import { CONTROL_PLANE_NAMESPACE } from '../guards/guard-name.ts';
import { faultOfLine, faultOfTls, lineIn } from './credentials.ts';
import type { ApiGetter } from '../api/api.ts';
import {
  readSources,
  Unusable,
  type SourceReaders,
  type Source,
  type Sources,
  noNodeFiles,
  type ReadNodeFiles,
} from './connection-sources.ts';
import type { EtcdGuard, GuardSpec } from '../guards/guard-resource.ts';

/** A client for a guard's cluster, or a message that says why there is none. */
type EtcdConnection =
  | { readonly etcd: EtcdCluster; readonly fault?: never }
  | { readonly fault: string; readonly isTransient: boolean; readonly etcd?: never };

interface PooledConnection {
  readonly settings: ConnectionSettings;
  readonly etcd: EtcdCluster;
  readonly timer: NodeJS.Timeout;
}

const NOT_THERE = `spec.members.tls.fromNode is for EtcdGuards of the namespace ${CONTROL_PLANE_NAMESPACE} alone`;

/** Otherwise anyone who can write an EtcdGuard could have any Secret of its namespace sent to any address. */
const NO_PASSWORD =
  'no password is sent to spec.members.addresses while etcd-guard may read all Secrets (autoProtect.secrets): leave out the addresses, or use a client certificate';

/** How long idle connections to a guard are kept. */
const FORGET_AFTER_MS = 15 * 60_000;

/**
 * Caches one etcd client for each guard, by uid. The referenced Secrets and ConfigMaps are read on every call, so that
 * a rotation takes effect with the next request. The client is reused while their contents stay the same.
 */
export class Connections {
  readonly #readers: SourceReaders;
  readonly #connect: (settings: ConnectionSettings) => EtcdCluster;
  readonly #readsAllSecrets: boolean;
  readonly #kept = new Map<string, PooledConnection>();

  constructor(
    api: ApiGetter,
    connect: (settings: ConnectionSettings) => EtcdCluster,
    nodeFiles: ReadNodeFiles = noNodeFiles,
    readsAllSecrets = false,
  ) {
    this.#readsAllSecrets = readsAllSecrets;
    this.#readers = { api, nodeFiles };
    this.#connect = connect;
  }

  /** Returns the guard's client. A missing, invalid or unreadable object is returned as `fault` and not thrown. */
  async to(guard: EtcdGuard, withinMs: number): Promise<EtcdConnection> {
    const { namespace, spec } = guard;
    if (spec.members.tls?.fromNode === true && namespace !== CONTROL_PLANE_NAMESPACE) {
      return { fault: NOT_THERE, isTransient: false };
    }
    if (this.#readsAllSecrets && spec.members.auth && spec.members.addresses) {
      return { fault: NO_PASSWORD, isTransient: false };
    }
    const named = sourcesNamed(namespace, spec.members);
    const all = Object.values(named).filter((source) => source !== null);
    const sources = await readSources(this.#readers, namespace, all, withinMs);
    try {
      const settings = settingsFrom(spec.members, named, sources, this.#readsAllSecrets);
      return { etcd: this.#connection(guard.uid, settings, named) };
    } catch (error) {
      if (error instanceof Unusable)
        return { fault: error.message, isTransient: error.isTransient };
      throw error;
    }
  }

  close(): void {
    for (const uid of this.#kept.keys()) this.#forget(uid);
  }

  #connection(uid: string, settings: ConnectionSettings, named: NamedSources): EtcdCluster {
    const kept = this.#kept.get(uid);
    if (kept !== undefined && isDeepStrictEqual(kept.settings, settings)) {
      kept.timer.refresh();
      return kept.etcd;
    }
    if (settings.tls !== null) checkTls(settings.tls, named);
    this.#forget(uid);
    const etcd = this.#connect(settings);
    const timer = setTimeout(() => this.#forget(uid), FORGET_AFTER_MS).unref();
    this.#kept.set(uid, { settings, etcd, timer });
    return etcd;
  }

  #forget(uid: string): void {
    const kept = this.#kept.get(uid);
    this.#kept.delete(uid);
    clearTimeout(kept?.timer);
    kept?.etcd.close();
  }
}

type MembersSpec = GuardSpec['members'];
type Tls = NonNullable<MembersSpec['tls']>;
type KeyOfObject = Pick<Source, 'name' | 'key'>;

const DEFAULT_USER = 'root';

/** References to a guard's certificates and credentials. Each is null if the guard does not configure it. */
type NamedSources = Readonly<
  Record<'ca' | 'cert' | 'key' | 'username' | 'password', Source | null>
>;

/** Collects the references in `spec.members.tls` and `spec.members.auth`. */
function sourcesNamed(namespace: string, { tls = {}, auth = {} }: MembersSpec): NamedSources {
  const at = (kind: 'Secret' | 'ConfigMap', of: KeyOfObject | undefined, field: string) =>
    of === undefined
      ? null
      : { ...of, kind, title: `${kind} ${namespace}/${of.name} (spec.members.${field})` };
  const certificate = (of: Tls['ca'], field: string): Source | null =>
    at('Secret', of?.secret, field) ?? at('ConfigMap', of?.configMap, field);
  // A guard references either one Secret with the standard keys, or each key separately.
  const usual = (name: string | undefined, key: string, field: string): Source | null =>
    name === undefined ? null : at('Secret', { name, key }, field);
  const inTls = (key: string): Source | null =>
    tls.fromNode === true ? nodeFile(key) : usual(tls.secretName, key, 'tls');
  return {
    ca: inTls('ca.crt') ?? certificate(tls.ca, 'tls.ca'),
    cert: inTls('tls.crt') ?? certificate(tls.cert, 'tls.cert'),
    key: inTls('tls.key') ?? at('Secret', tls.keySecret, 'tls.keySecret'),
    username:
      usual(auth.secretName, 'username', 'auth') ?? at('Secret', auth.username, 'auth.username'),
    password:
      usual(auth.secretName, 'password', 'auth') ?? at('Secret', auth.password, 'auth.password'),
  };
}

function nodeFile(key: string): Source {
  const title = 'what the node has for its etcd (spec.members.tls.fromNode)';
  return { kind: 'NodeFiles', name: 'node', key, title };
}

/** Builds the connection settings. Throws an `Unusable` that names the object and key with the problem. */
function settingsFrom(
  members: MembersSpec,
  named: NamedSources,
  sources: Sources,
  readsAllSecrets: boolean,
): ConnectionSettings {
  const { tls, auth } = members;
  const { username, password } = named;
  const line = (source: Source): string => {
    const content = sources.require(source);
    const fault = faultOfLine(content);
    if (fault === null) return lineIn(content);
    throw new Unusable(`${source.title} has a ${source.key} that ${fault}`);
  };
  return {
    tls: tls === undefined ? null : tlsSettings(tls, named, sources),
    auth: password && {
      username: username === null ? (auth?.user ?? DEFAULT_USER) : line(username),
      password: line(password),
      // Otherwise anyone who can write an EtcdGuard could read any Secret of its namespace from the status.
      ...(readsAllSecrets &&
        username && { shownAs: `(${username.key} of Secret ${username.name})` }),
    },
  };
}

function tlsSettings(tls: Tls, named: NamedSources, sources: Sources): TlsSettings {
  const given = (source: Source | null): Buffer | null => source && sources.require(source);
  const ca = given(named.ca);
  // The Secret with the standard keys may omit the client certificate and its key, but not just one of them.
  const isMissing =
    tls.secretName !== undefined &&
    [named.cert, named.key].every((source) => source === null || sources.find(source) === null);
  const cert = given(isMissing ? null : named.cert);
  const key = given(isMissing ? null : named.key);
  const { serverName = null, insecureSkipVerify = false } = tls;
  return { ca, cert, key, serverName, ...(insecureSkipVerify && { insecureSkipVerify }) };
}

/** Throws an `Unusable` if OpenSSL rejects the certificates or the key. Too slow to call for every request. */
function checkTls(tls: TlsSettings, named: NamedSources): void {
  const fault = faultOfTls(tls);
  if (fault === null) return;
  const source = named[fault.part];
  const why = REASONS.find(([pattern]) => pattern.test(fault.message))?.[1] ?? fault.message;
  throw new Unusable(`${source?.title} has an unusable ${source?.key}: ${why}`);
}

const REASONS: readonly (readonly [RegExp, string])[] = [
  [/no start line|DECODER routines::unsupported/i, 'it holds none in PEM (-----BEGIN …)'],
  [
    /key values mismatch|key type mismatch/i,
    'it is not the key of the client certificate: put a pair there',
  ],
];
