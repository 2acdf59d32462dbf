import { isIPv6 } from 'node:net';
import { delimiter, dirname, join, resolve } from 'node:path';
import { parse, YAMLParseError } from 'yaml';
import { z } from 'zod';
import { readText } from '../../text/decode.ts';
import { withCause } from '../../text/pasted.ts';
import { errorCode } from '../../text/error.ts';
import { ApiError } from './api.ts';
import { isProxyUrl, proxyFor } from './proxy.ts';

type Environment = Readonly<Record<string, string | undefined>>;

/** Where the address of the API server and the credentials for it come from. */
export type ClusterAccess = {
  /** Provides the proxy variables, which apply if the kubeconfig has no proxy-url. */
  readonly environment?: Environment;
} & (
  | {
      readonly kind: 'kubeconfig';
      /** Merged as kubectl does: the first entry of each name wins. */
      readonly files: readonly string[];
      /** Overrides current-context. */
      readonly context?: string;
    }
  | {
      readonly kind: 'service-account';
      readonly server: string;
      /** Holds `token`, `ca.crt` and `namespace`, as the kubelet mounts them. */
      readonly directory: string;
    }
);

const SERVICE_ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';

/**
 * Returns the first that is set of: the given file, KUBECONFIG, the pod's service account, ~/.kube/config. Returns
 * null if none is. Reads no file.
 */
export function findClusterAccess(
  kubeconfig: string | null,
  environment: Environment,
): ClusterAccess | null {
  if (kubeconfig !== null) return { kind: 'kubeconfig', files: [kubeconfig], environment };
  const of = (name: string): string => environment[name] ?? '';
  const named = of('KUBECONFIG')
    .split(delimiter)
    .filter((file) => file !== '');
  if (named.length > 0) return { kind: 'kubeconfig', files: named, environment };
  const host = of('KUBERNETES_SERVICE_HOST');
  const port = of('KUBERNETES_SERVICE_PORT');
  if (host !== '' && port !== '') {
    const server = `https://${isIPv6(host) ? `[${host}]` : host}:${port}`;
    return { kind: 'service-account', server, directory: SERVICE_ACCOUNT, environment };
  }
  const home = of('HOME');
  if (home === '') return null;
  return { kind: 'kubeconfig', files: [join(home, '.kube', 'config')], environment };
}

/** A configuration reduced to one cluster and one user, with absolute paths. */
export interface ResolvedConfig {
  readonly server: string;
  /** The namespace of the context or the service account, or null if there is none. */
  readonly namespace: string | null;
  /** A kubeconfig of one cluster, one user and one context, without the token file and the proxy. */
  readonly kubeconfig: Readonly<Record<string, unknown>>;
  /** The path of a bearer token that may rotate, or null if there is none. */
  readonly tokenFile: string | null;
  /** The URL of the proxy, or null for a direct connection. */
  readonly proxy: string | null;
}

/** Reads the configuration. Rejects with an ApiError that explains the problem without quoting file contents. */
export async function readClusterAccess(access: ClusterAccess): Promise<ResolvedConfig> {
  return access.kind === 'kubeconfig' ? readKubeconfig(access) : readServiceAccount(access);
}

/** Returns the schema of a kubeconfig. It resolves relative paths against the file's directory. */
function fileSchema(directory: string) {
  const text = z.string().nullish();
  const path = text.transform((given) => (given ? resolve(directory, given) : null));
  const cluster = z.looseObject({
    server: z.string(),
    'certificate-authority': path,
    'proxy-url': text,
  });
  const exec = z.looseObject({
    apiVersion: text,
    // A command without a slash is looked up in PATH.
    command: z.string().transform((one) => (one.includes('/') ? resolve(directory, one) : one)),
    env: z.array(z.object({ name: z.string(), value: z.string() })).nullish(),
  });
  const user = z.looseObject({
    'client-certificate': path,
    'client-key': path,
    tokenFile: path,
    exec: exec
      .transform((one) => ({ ...one, env: [askedOf(one.apiVersion), ...(one.env ?? [])] }))
      .nullish(),
  });
  const context = z.looseObject({ cluster: z.string(), user: text, namespace: text });
  return z.object({
    'current-context': text,
    clusters: z.array(z.object({ name: z.string(), cluster })).nullish(),
    users: z.array(z.object({ name: z.string(), user: user.nullish() })).nullish(),
    contexts: z.array(z.object({ name: z.string(), context })).nullish(),
  });
}

/** Builds the KUBERNETES_EXEC_INFO variable for a credential plugin, which client-node does not set. */
function askedOf(apiVersion: string | null | undefined) {
  const info = {
    apiVersion: apiVersion ?? 'client.authentication.k8s.io/v1',
    kind: 'ExecCredential',
    spec: { interactive: false },
  };
  return { name: 'KUBERNETES_EXEC_INFO', value: JSON.stringify(info) };
}

type Kubeconfig = z.infer<ReturnType<typeof fileSchema>>;
type Contexts = NonNullable<Kubeconfig['contexts']>;
type Cluster = NonNullable<Kubeconfig['clusters']>[number]['cluster'];

async function readKubeconfig({
  files,
  context: wanted = '',
  environment = {},
}: Extract<ClusterAccess, { kind: 'kubeconfig' }>): Promise<ResolvedConfig> {
  const where = files.join(delimiter);
  const read = await Promise.all(files.map((file) => readFile(file, files.length > 1)));
  const parsed = read.filter((one) => one !== null);
  if (parsed.length === 0) throw unusable(where, `none of these files is there; ${ANOTHER}`);
  const { context } = contextOf(parsed, wanted, where);
  const clusters = parsed.flatMap((one) => one.clusters ?? []);
  const users = parsed.flatMap((one) => one.users ?? []);
  const { cluster } = namedBy('cluster', context.cluster, clusters, where);
  const user = context.user ? namedBy('user', context.user, users, where).user : null;
  checkUrls(cluster, where);
  return resolved({ cluster, user: user ?? {}, namespace: context.namespace ?? null, environment });
}

/** Returns the first entry with this name across all files. Throws an ApiError if there is none. */
function namedBy<E extends { readonly name: string }>(
  kind: string,
  name: string,
  entries: readonly E[],
  where: string,
): E {
  const found = entries.find((entry) => entry.name === name);
  if (found !== undefined) return found;
  throw unusable(where, `it has no ${kind} '${name}', which its context names`);
}

function checkUrls({ server, 'proxy-url': proxy }: Cluster, where: string): void {
  if (!URL.canParse(server)) throw unusable(where, 'its server is not a URL');
  if (!proxy || isProxyUrl(proxy)) return;
  const why = 'its proxy-url is no URL that begins with http://, https:// or socks5://';
  throw unusable(where, why);
}

function contextOf(parsed: readonly Kubeconfig[], wanted: string, where: string): Contexts[number] {
  const contexts = parsed.flatMap((one) => one.contexts ?? []);
  const name = wanted || parsed.map((one) => one['current-context']).find(Boolean);
  if (!name) {
    throw unusable(
      where,
      `it has no current-context; ${namesOf(contexts)}. kubectl config use-context NAME sets one, and status and check take --context NAME`,
    );
  }
  const context = contexts.find((entry) => entry.name === name);
  if (context !== undefined) return context;
  const whence = wanted === '' ? ', which its current-context names' : '';
  throw unusable(where, `it has no context '${name}'${whence}; ${namesOf(contexts)}`);
}

const MOST_NAMES = 20;

function namesOf(contexts: Contexts): string {
  const names = [...new Set(contexts.map(({ name }) => name))].toSorted();
  if (names.length === 0) return 'it has no contexts at all';
  const rest = names.length - MOST_NAMES;
  const more = rest > 0 ? ` and ${rest} more` : '';
  return `its contexts are ${names.slice(0, MOST_NAMES).join(', ')}${more}`;
}

async function readServiceAccount({
  server,
  directory,
  environment = {},
}: Extract<ClusterAccess, { kind: 'service-account' }>): Promise<ResolvedConfig> {
  const namespace = await readText(join(directory, 'namespace')).catch(() => '');
  return resolved({
    cluster: { server, 'certificate-authority': join(directory, 'ca.crt') },
    user: { tokenFile: join(directory, 'token') },
    namespace: namespace.trim(),
    environment,
  });
}

function resolved(parts: {
  readonly cluster: Cluster;
  readonly user: { readonly tokenFile?: string | null };
  readonly namespace: string | null;
  readonly environment: Environment;
}): ResolvedConfig {
  const { tokenFile, ...user } = parts.user;
  const { 'proxy-url': proxy, ...cluster } = parts.cluster;
  const { server } = cluster;
  // client-node refuses plain HTTP (`kubectl proxy`) unless there is no TLS to verify.
  const plain = server.startsWith('http:') ? { 'insecure-skip-tls-verify': true } : {};
  return {
    server: server.replace(/\/+$/, ''),
    namespace: parts.namespace || null,
    tokenFile: tokenFile || null,
    // The kubeconfig's proxy-url takes precedence over the environment.
    proxy: proxy || proxyFor(new URL(server), parts.environment),
    kubeconfig: {
      clusters: [{ name: 'cluster', cluster: { ...cluster, ...plain } }],
      users: [{ name: 'user', user }],
      contexts: [{ name: 'context', context: { cluster: 'cluster', user: 'user' } }],
      'current-context': 'context',
    },
  };
}

const ANOTHER = 'give --kubeconfig FILE, set KUBECONFIG, or use --guards FILE';

/** Reads one kubeconfig. Returns null if the file does not exist and `mayBeMissing` is set. */
async function readFile(file: string, mayBeMissing: boolean): Promise<Kubeconfig | null> {
  const text = await readText(file).catch((error: unknown) => {
    const code = errorCode(error);
    if (code !== 'ENOENT') throw unusable(file, `it can't be read (${code})`);
    if (mayBeMissing) return null;
    throw unusable(file, `there is no such file; ${ANOTHER}`);
  });
  if (text === null) return null;
  const found = fileSchema(dirname(resolve(file))).safeParse(parseYaml(file, text));
  if (found.success) return found.data;
  const path = found.error.issues[0]?.path.join('.') ?? '';
  const why = path === '' ? 'it is no kubeconfig' : `${path} is missing or malformed`;
  throw unusable(file, withCause(why, text));
}

function parseYaml(file: string, text: string): unknown {
  try {
    return parse(text, { prettyErrors: false, logLevel: 'error' });
  } catch (error) {
    // The parser's message may quote the line, which may contain a private key.
    const at = error instanceof YAMLParseError ? error.pos[0] : 0;
    const why = `it is not YAML from line ${text.slice(0, at).split('\n').length} on`;
    throw unusable(file, withCause(why, text, error));
  }
}

function unusable(file: string, why: string): ApiError {
  return new ApiError('unreachable', `can't use the kubeconfig ${file}: ${why}`);
}
