import { readFile } from 'node:fs/promises';
import type { ConfigMap } from '../../objects/kinds.ts';
import { toUtf8 } from '../../text/decode.ts';
import { ApiError, isTransient, orApiError, type ApiGetter } from '../api/api.ts';
import { ExpectedError, getErrorCode } from '../../text/error.ts';
import { configMapsIn, secretsIn } from '../api/resources.ts';

/**
 * Where a certificate, private key or credential is stored: under one key of a Secret, a ConfigMap or `NodeFiles`.
 * `NodeFiles` are etcd's certificate files on the control-plane node that etcd-guard runs on.
 */
export interface Source {
  readonly kind: 'Secret' | 'ConfigMap' | 'NodeFiles';
  readonly name: string;
  readonly key: string;
  /** The object's name in messages, such as `Secret default/etcd-ca (spec.members.tls.ca)`. */
  readonly displayName: string;
}

/** The contents of the Secrets and ConfigMaps that an EtcdGuard references. */
export interface SourceContents {
  /**
   * Returns the content, or null if the key is missing or empty. Throws a `SettingsError` if the object is missing or
   * unreadable.
   */
  find(source: Source): Buffer | null;
  /**
   * Like `find`, but also throws if the key is missing or empty. `link` names the page that explains how to replace a
   * missing object or key.
   */
  require(source: Source, link?: string): Buffer;
}

/** The connection settings can't be built. The message is safe to show in a denial. */
export class SettingsError extends ExpectedError {
  override readonly name = 'SettingsError';
  /** True if the cause may go away by itself, such as a slow API server. */
  readonly isTransient: boolean;

  constructor(message: string, transient = false) {
    super(message);
    this.isTransient = transient;
  }
}

/** The data, by key, of a Secret, a ConfigMap or the node's files. */
type Contents = Pick<ConfigMap, 'data' | 'binaryData'>;

export interface SourceReaders {
  readonly api: ApiGetter;
  readonly readNodeFiles: ReadNodeFiles;
}

/** Reads each object once. A missing or unreadable object is reported only when its content is requested. */
export async function readSources(
  { api, readNodeFiles }: SourceReaders,
  namespace: string,
  sources: readonly Source[],
  timeoutMs: number,
): Promise<SourceContents> {
  const get = ({ kind, name }: Source): Promise<Contents | null> => {
    if (kind === 'NodeFiles') return readNodeFiles();
    if (kind === 'Secret') return api.get(secretsIn(namespace), name, timeoutMs);
    return api.get(configMapsIn(namespace), name, timeoutMs);
  };
  const distinct = new Map(sources.map((source) => [getObjectId(source), source]));
  const requests = [...distinct].map(async ([id, source]) => [id, await orApiError(get(source))] as const);
  const objects = new Map(await Promise.all(requests));
  const getObject = (source: Source, hint = ''): Contents => {
    const object = objects.get(getObjectId(source)) ?? null;
    if (object instanceof ApiError) {
      throw new SettingsError(`${source.displayName} can't be read: ${describeReadError(object)}`, isTransient(object));
    }
    if (object !== null) return object;
    const keys = sources.filter((other) => getObjectId(other) === getObjectId(source)).map(({ key }) => key);
    throw new SettingsError(`${source.displayName} does not exist; it must have ${formatKeys(keys)}${hint}`);
  };
  return {
    find: (source) => getContent(getObject(source), source),
    require: (source, link) => {
      const hint = link === undefined ? '' : `; see ${link}`;
      const object = getObject(source, hint);
      const data = getContent(object, source);
      if (data !== null) return data;
      throw new SettingsError(`${source.displayName} lacks ${source.key}${describeExistingKeys(object)}${hint}`);
    },
  };
}

function getObjectId({ kind, name }: Source): string {
  return `${kind}/${name}`;
}

function formatKeys(keys: readonly string[]): string {
  const [last = '', ...others] = [...new Set(keys)].toReversed();
  if (others.length === 0) return `the key ${last}`;
  return `the keys ${others.toReversed().join(', ')} and ${last}`;
}

/** Describes a failed read. For a 403 it says how to grant the permission, which the API server's message does not. */
function describeReadError({ code, message }: ApiError): string {
  if (code !== 'forbidden') return message;
  return 'no permission "get" on it (docs/reference/etcdguard.md#members has the Role for etcd-guard)';
}

function getContent({ data, binaryData }: Contents, { kind, key }: Source): Buffer | null {
  const text = getValue(data, key);
  if (text !== '') return toUtf8(Buffer.from(text, kind === 'Secret' ? 'base64' : 'utf8'));
  const binary = kind === 'ConfigMap' ? getValue(binaryData, key) : '';
  return binary === '' ? null : toUtf8(Buffer.from(binary, 'base64'));
}

/** Returns the value of a key, or an empty string. A key such as `constructor` must not match an inherited property. */
function getValue(data: Contents['data'], key: string): string {
  return data !== undefined && Object.hasOwn(data, key) ? (data[key] ?? '') : '';
}

const MAX_LISTED_KEYS = 8;

/**
 * Lists the object's non-empty keys for the error about a missing key. Usually the EtcdGuard names the wrong key, and
 * the list shows the right one.
 */
function describeExistingKeys(object: Contents): string {
  const data = { ...object.data, ...object.binaryData };
  const keys = Object.keys(data).filter((key) => data[key] !== '');
  if (keys.length === 0) return ' (it is empty)';
  const more = keys.length > MAX_LISTED_KEYS ? ', …' : '';
  return ` (it has ${keys.slice(0, MAX_LISTED_KEYS).join(', ')}${more})`;
}

/** The paths of the node's etcd certificates. They come from command-line flags, never from an EtcdGuard. */
interface NodeFiles {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/** Reads the node's certificates into the shape of a ConfigMap with the standard keys. Rejects with an ApiError. */
export type ReadNodeFiles = () => Promise<Contents>;

/** Returns a reader that reads the files on every call, so that renewed certificates take effect at once. */
export function createNodeFilesReader({ caFile, certFile, keyFile }: NodeFiles): ReadNodeFiles {
  return async () => {
    const [ca, cert, key] = await Promise.all([readNodeFile(caFile), readNodeFile(certFile), readNodeFile(keyFile)]);
    return { data: { 'ca.crt': ca, 'tls.crt': cert, 'tls.key': key } };
  };
}

/** The reader for CLI commands, and for a webhook that has no access to the node's files. Always rejects. */
export function rejectNodeFiles(): Promise<never> {
  const message =
    'etcd-guard has them only when it runs on the control plane (the component control-plane); use --via=webhook to ask it there';
  return Promise.reject(new ApiError('invalid', message));
}

/**
 * The most likely cause of each error code. The message also suggests `etcd-guard init`, which knows where each
 * Kubernetes distribution keeps the certificates.
 */
const LIKELY_CAUSES: Readonly<Record<string, string>> = {
  ENOENT: "etcd's certificates are not in the node directory that etcd-guard's Deployment mounts",
  EACCES: 'the file is not owned by root, or SELinux denies etcd-guard access (its pod needs the type spc_t)',
};

/**
 * The error codes that are permanent until the mount or the file changes. They are reported as the ApiError `invalid`.
 * Others, such as EMFILE and EIO, are reported as `refused`, which counts as transient.
 */
const PERMANENT_FILE_ERRORS: ReadonlySet<string> = new Set(['ENOENT', 'EACCES', 'EPERM', 'EISDIR', 'ENOTDIR', 'ELOOP']);

async function readNodeFile(path: string): Promise<string> {
  try {
    return (await readFile(path)).toString('latin1');
  } catch (error) {
    const code = getErrorCode(error);
    const likelyCause = LIKELY_CAUSES[code];
    const advice =
      likelyCause === undefined
        ? ''
        : `: ${likelyCause}; apply what etcd-guard init control-plane -n kube-system prints`;
    throw new ApiError(PERMANENT_FILE_ERRORS.has(code) ? 'invalid' : 'refused', `${path}: ${code}${advice}`);
  }
}
