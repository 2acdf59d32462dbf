import { isIPv6 } from 'node:net';
import { delimiter, dirname, join, resolve } from 'node:path';
import { YAMLParseError } from 'yaml';
import { z } from 'zod';
import { readText } from '../../text/decode.ts';
import { appendLikelyCause } from '../../text/paste-artifacts.ts';
import { getErrorCode } from '../../text/error.ts';
import { ApiError } from './api.ts';
import { overrideCluster, overrideUser, type ConfigOverrides } from './config-overrides.ts';
import { parseKubectlYaml } from './kubectl-yaml.ts';
import { isProxyUrl, findProxy } from './proxy.ts';

type Environment = Readonly<Record<string, string | undefined>>;

interface Impersonation {
  readonly user: string;
  readonly groups: readonly string[];
  readonly uid?: string | null | undefined;
  readonly extra?: Readonly<Record<string, readonly string[]>> | null | undefined;
}

/** How a credential plugin reaches the user of a command. */
export interface LoginStreams {
  /** Which of this process's streams are a terminal. A plugin inherits only those. */
  readonly isTerminal: { readonly stdin: boolean; readonly stderr: boolean };
  readonly err: (text: string) => void;
  readonly stop: AbortSignal;
}

/** Where the address of the API server and the credentials for it come from. */
export type ClusterAccess = {
  /** A credential plugin inherits it. Its proxy variables apply if the kubeconfig has no proxy-url. */
  readonly environment?: Environment;
  /** Absent if nobody can answer a prompt, as in `serve` and in Tab completion. */
  readonly loginStreams?: LoginStreams | undefined;
  /** Each part that is given replaces that part of the kubeconfig's impersonation. */
  readonly impersonation?: Impersonation | undefined;
  readonly overrides?: ConfigOverrides;
  /** Tells the user of this command what to do if the kubeconfig has no cluster. */
  readonly hint?: string;
} & (
  | {
      readonly kind: 'kubeconfig';
      /** Merged as kubectl does: the first entry of each name wins. */
      readonly files: readonly string[];
      /** Set for `--kubeconfig`. Otherwise missing files are skipped, as kubectl does. */
      readonly mustExist?: boolean;
      /** Overrides current-context. Absent if the command has no `--context`. */
      readonly context?: string | null;
    }
  | {
      readonly kind: 'service-account';
      readonly server: string;
      /** Holds `token`, `ca.crt` and `namespace`, as the kubelet mounts them. */
      readonly directory: string;
    }
);

export const SERVICE_ACCOUNT_DIRECTORY = '/var/run/secrets/kubernetes.io/serviceaccount';
export const KUBECONFIG_HINT = 'give --kubeconfig FILE or set KUBECONFIG';

/**
 * Chooses the first available source, in this order: the given file, KUBECONFIG, the pod's service account,
 * ~/.kube/config. Returns null if there is none. Does not read any file.
 */
export function findClusterAccess(kubeconfig: string | null, environment: Environment): ClusterAccess | null {
  if (kubeconfig !== null) return { kind: 'kubeconfig', files: [kubeconfig], mustExist: true, environment };
  const getVariable = (name: string): string => environment[name] ?? '';
  const files = getVariable('KUBECONFIG')
    .split(delimiter)
    .filter((file) => file !== '');
  if (files.length > 0) return { kind: 'kubeconfig', files, environment };
  const host = getVariable('KUBERNETES_SERVICE_HOST');
  const port = getVariable('KUBERNETES_SERVICE_PORT');
  if (host !== '' && port !== '') {
    const server = `https://${isIPv6(host) ? `[${host}]` : host}:${port}`;
    return { kind: 'service-account', server, directory: SERVICE_ACCOUNT_DIRECTORY, environment };
  }
  const home = getVariable('HOME');
  if (home === '') return null;
  return { kind: 'kubeconfig', files: [join(home, '.kube', 'config')], environment };
}

/** The kubeconfig's entries for a credential plugin, and for the cluster to which it logs in. */
export interface PluginConfig {
  readonly exec: NonNullable<User['exec']>;
  readonly cluster: Readonly<Record<string, unknown>>;
}

/** A configuration reduced to one cluster and one user, with absolute paths. */
export interface ResolvedConfig {
  readonly server: string;
  /** The namespace of the context or the service account, or null if there is none. */
  readonly namespace: string | null;
  /** A kubeconfig of one cluster, one user and one context, without the token file, the plugin and the proxy. */
  readonly kubeconfig: Readonly<Record<string, unknown>>;
  /** The path of a bearer token that may rotate, or null if there is none. */
  readonly tokenFile: string | null;
  /** The URL of the proxy, or null for a direct connection. */
  readonly proxy: string | null;
  readonly plugin?: PluginConfig | undefined;
  readonly disablesCompression?: boolean;
  readonly impersonation?: Impersonation | undefined;
}

/** Reads the configuration. Rejects with an ApiError that explains the problem without quoting file contents. */
export async function readClusterAccess(access: ClusterAccess): Promise<ResolvedConfig> {
  return access.kind === 'kubeconfig' ? readKubeconfig(access) : readServiceAccount(access);
}

/** Reads a missing or null value as an object without fields. */
function orEmpty<Schema extends z.ZodType>(schema: Schema) {
  return z.preprocess((value) => value ?? {}, schema);
}

/**
 * Returns the schema of a kubeconfig. It resolves relative paths against the file's directory. As in kubectl, any value
 * may be missing, and an incomplete entry matters only if it is used.
 */
function buildFileSchema(directory: string) {
  const text = z.string().nullish();
  const textOrEmpty = text.transform((value) => value ?? '');
  const texts = z.array(textOrEmpty).nullish();
  // kubectl reads YAML 1.1, which has more words for true.
  const flag = z.union([z.boolean(), z.stringbool()]).nullish();
  const path = text.transform((value) => (value ? resolve(directory, value) : null));
  const cluster = z.looseObject({
    server: textOrEmpty,
    'insecure-skip-tls-verify': flag,
    'certificate-authority': path,
    'proxy-url': text,
    'disable-compression': flag,
  });
  const exec = z.looseObject({
    apiVersion: text,
    // A command without a slash is looked up in PATH.
    command: textOrEmpty.transform((item) => (item.includes('/') ? resolve(directory, item) : item)),
    args: z
      .array(
        z
          .unknown()
          .transform((value) => value ?? '')
          .pipe(z.coerce.string()),
      )
      .nullish(),
    env: z.array(orEmpty(z.object({ name: textOrEmpty, value: textOrEmpty }))).nullish(),
    interactiveMode: text,
    provideClusterInfo: flag,
    installHint: text,
  });
  // client-node gets only the token. Other settings would make it run a command, or renew the token. Only kubectl may
  // do that, because a refresh token is often valid once, and we would not save its successor.
  const provider = z.object({ name: textOrEmpty, config: z.object({ 'id-token': text }).nullish() });
  const user = z.looseObject({
    'client-certificate': path,
    'client-key': path,
    tokenFile: path,
    as: text,
    'as-uid': text,
    'as-groups': texts,
    'as-user-extra': z
      .record(
        z.string(),
        texts.transform((values) => values ?? []),
      )
      .nullish(),
    exec: exec.nullish(),
    'auth-provider': provider.nullish(),
  });
  const context = z.looseObject({ cluster: text, user: text, namespace: text });
  return z.object({
    'current-context': text,
    clusters: z.array(orEmpty(z.object({ name: textOrEmpty, cluster: orEmpty(cluster) }))).nullish(),
    users: z.array(orEmpty(z.object({ name: textOrEmpty, user: user.nullish() }))).nullish(),
    contexts: z.array(orEmpty(z.object({ name: textOrEmpty, context: orEmpty(context) }))).nullish(),
  });
}

type Kubeconfig = z.infer<ReturnType<typeof buildFileSchema>>;
type Contexts = NonNullable<Kubeconfig['contexts']>;
type Cluster = NonNullable<Kubeconfig['clusters']>[number]['cluster'];
type User = Partial<NonNullable<NonNullable<Kubeconfig['users']>[number]['user']>>;
type KubeconfigAccess = Extract<ClusterAccess, { kind: 'kubeconfig' }>;

/** Reads the files that exist. With `--server`, none has to, unless `--kubeconfig` names it. */
async function readFiles(access: KubeconfigAccess): Promise<readonly Kubeconfig[]> {
  const { files, mustExist, overrides, hint = KUBECONFIG_HINT } = access;
  const parsed = (await Promise.all(files.map(readFile))).filter((item) => item !== null);
  if (parsed.length > 0 || (overrides?.server !== undefined && !mustExist)) return parsed;
  const why = files.length > 1 ? 'none of these files exists' : 'there is no such file';
  throw buildKubeconfigError(files.join(delimiter), `${why}; ${hint}`);
}

async function readKubeconfig(access: KubeconfigAccess): Promise<ResolvedConfig> {
  const { files, overrides = {} } = access;
  const location = files.join(delimiter);
  const parsed = await readFiles(access);
  const context = { ...selectContext(parsed, access, location), ...overrides };
  const clusters = parsed.flatMap((item) => item.clusters ?? []);
  const cluster = context.cluster
    ? getEntry('cluster', context.cluster, clusters, access).cluster
    : { server: '', 'certificate-authority': null };
  const server = overrides.server ?? cluster.server;
  if (server === '') {
    const why = context.cluster ? `its cluster '${context.cluster}' has no server` : 'its context names no cluster';
    throw buildKubeconfigError(location, `${why}; ${access.hint ?? KUBECONFIG_HINT}`);
  }
  const user = context.user ? getUser(context.user, parsed, access) : {};
  checkUrls({ ...cluster, server }, location);
  return buildResolvedConfig({ cluster, user, namespace: context.namespace ?? null }, access);
}

function getUser(name: string, parsed: readonly Kubeconfig[], access: KubeconfigAccess): User {
  const users = parsed.flatMap((item) => item.users ?? []);
  const user: User = getEntry('user', name, users, access).user ?? {};
  if (user.exec?.command !== '') return user;
  throw buildKubeconfigError(
    access.files.join(delimiter),
    `the credential plugin of its user '${name}' has no command`,
  );
}

function mergeImpersonation(user: User, options: Impersonation | undefined): Impersonation | undefined {
  const name = options?.user ?? user.as;
  if (!name) return undefined;
  return {
    user: name,
    groups: options?.groups.length ? options.groups : (user['as-groups'] ?? []),
    uid: options?.uid ?? user['as-uid'],
    extra: user['as-user-extra'],
  };
}

/** Returns the first entry with this name across all files. Throws an ApiError if there is none. */
function getEntry<E extends { readonly name: string }>(
  kind: 'cluster' | 'user',
  name: string,
  entries: readonly E[],
  { files, overrides }: KubeconfigAccess,
): E {
  const match = entries.find((entry) => entry.name === name);
  if (match !== undefined) return match;
  const origin = overrides?.[kind] === undefined ? ', which its context names' : '';
  throw buildKubeconfigError(files.join(delimiter), `it has no ${kind} '${name}'${origin}`);
}

function checkUrls({ server, 'proxy-url': proxy }: Cluster, location: string): void {
  if (!URL.canParse(server)) throw buildKubeconfigError(location, 'its server is not a URL');
  if (!proxy || isProxyUrl(proxy)) return;
  const why = 'its proxy-url is not a URL that begins with http://, https:// or socks5://';
  throw buildKubeconfigError(location, why);
}

/** Returns null if there is no context, and the overrides name the cluster. */
function selectContext(
  parsed: readonly Kubeconfig[],
  { context: requestedName, overrides = {}, hint }: KubeconfigAccess,
  location: string,
): Contexts[number]['context'] | null {
  const contexts = parsed.flatMap((item) => item.contexts ?? []);
  const names = contexts.map((entry) => entry.name).filter(Boolean);
  const name = requestedName || parsed.map((item) => item['current-context']).find(Boolean);
  if (!name) {
    if ((overrides.server ?? overrides.cluster) !== undefined) return null;
    const hasContextOption = requestedName !== undefined;
    throw buildKubeconfigError(location, describeNoCurrentContext(names, { hasContextOption, hint }));
  }
  const context = contexts.find((entry) => entry.name === name)?.context;
  if (context !== undefined) return context;
  const origin = requestedName ? '' : ', which its current-context names';
  throw buildKubeconfigError(location, `it has no context '${name}'${origin}; ${describeContexts(names)}`);
}

/** Says what to do about a kubeconfig that has these contexts, but no current one. */
export function describeNoCurrentContext(
  names: readonly string[],
  {
    hasContextOption,
    hint = KUBECONFIG_HINT,
  }: { readonly hasContextOption: boolean; readonly hint?: string | undefined },
): string {
  if (names.length === 0) return `${describeContexts(names)}; ${hint}`;
  const option = hasContextOption ? ', or pass --context NAME' : '';
  return `it has no current-context; ${describeContexts(names)}. Run kubectl config use-context NAME${option}`;
}

const MAX_NAMES_SHOWN = 20;

function describeContexts(contextNames: readonly string[]): string {
  const names = [...new Set(contextNames)].toSorted();
  if (names.length === 0) return 'it has no contexts at all';
  const rest = names.length - MAX_NAMES_SHOWN;
  const more = rest > 0 ? ` and ${rest} more` : '';
  return `its contexts are ${names.slice(0, MAX_NAMES_SHOWN).join(', ')}${more}`;
}

async function readServiceAccount(
  access: Extract<ClusterAccess, { kind: 'service-account' }>,
): Promise<ResolvedConfig> {
  const { server, directory } = access;
  const namespace = await readText(join(directory, 'namespace')).catch(() => '');
  return buildResolvedConfig(
    {
      cluster: { server, 'certificate-authority': join(directory, 'ca.crt') },
      user: { tokenFile: join(directory, 'token') },
      namespace: namespace.trim(),
    },
    access,
  );
}

function buildResolvedConfig(
  parts: { readonly cluster: Cluster; readonly user: User; readonly namespace: string | null },
  { environment = {}, overrides = {}, impersonation }: ClusterAccess,
): ResolvedConfig {
  const { 'proxy-url': proxy, ...cluster } = overrideCluster(parts.cluster, overrides);
  const { server } = cluster;
  const hasTls = new URL(server).protocol === 'https:';
  // Like kubectl, send no credentials in clear text. `kubectl proxy` needs none, and passes impersonation on.
  const credentials: User = hasTls ? overrideUser(parts.user, overrides) : {};
  checkAuthProvider(credentials);
  const { tokenFile, exec: _exec, ...user } = credentials;
  // @kubernetes/client-node refuses plain HTTP unless insecure-skip-tls-verify is set.
  const plainHttpSettings = hasTls ? {} : { 'insecure-skip-tls-verify': true };
  return {
    server: server.replace(/\/+$/, ''),
    impersonation: mergeImpersonation(parts.user, impersonation),
    namespace: parts.namespace || null,
    tokenFile: tokenFile || null,
    // The kubeconfig's proxy-url takes precedence over the environment.
    proxy: proxy || findProxy(new URL(server), environment),
    plugin: selectPlugin(credentials, { ...cluster, 'proxy-url': proxy }),
    ...(cluster['disable-compression'] && { disablesCompression: true }),
    kubeconfig: {
      clusters: [{ name: 'cluster', cluster: { ...cluster, ...plainHttpSettings } }],
      users: [{ name: 'user', user }],
      contexts: [{ name: 'context', context: { cluster: 'cluster', user: 'user' } }],
      'current-context': 'context',
    },
  };
}

const PROVIDER_PLUGINS = new Map([
  ['gcp', 'the credential plugin gke-gcloud-auth-plugin'],
  ['azure', 'the credential plugin kubelogin'],
]);

/** kubectl has only `oidc` too. client-node would run the command of another provider without a time limit. */
function checkAuthProvider({ 'auth-provider': provider }: User): void {
  if (!provider || provider.name === 'oidc') return;
  const plugin = PROVIDER_PLUGINS.get(provider.name) ?? "your provider's credential plugin";
  const why = `the kubeconfig's user has the auth-provider '${provider.name}', which is not supported`;
  throw new ApiError('login', `can't log in to the cluster: ${why}. Replace it with an exec entry for ${plugin}`);
}

/** As in client-go, a user's other credentials take precedence over the plugin. */
function selectPlugin(user: User, cluster: Cluster): PluginConfig | undefined {
  const hasAny = (...fields: readonly string[]): boolean => fields.some((field) => user[field]);
  const hasCertificate =
    hasAny('client-certificate', 'client-certificate-data') && hasAny('client-key', 'client-key-data');
  if (!user.exec || hasCertificate || hasAny('token', 'tokenFile', 'username')) return undefined;
  return { exec: user.exec, cluster };
}

/** Reads one kubeconfig. Returns null if the file does not exist. */
async function readFile(file: string): Promise<Kubeconfig | null> {
  const text = await readText(file).catch((error: unknown) => {
    const code = getErrorCode(error);
    if (code === 'ENOENT') return null;
    throw buildKubeconfigError(file, `it can't be read (${code})`);
  });
  if (text === null) return null;
  // An empty file, such as /dev/null, is a kubeconfig without entries.
  const result = buildFileSchema(dirname(resolve(file))).safeParse(parseYaml(file, text) ?? {});
  if (result.success) return result.data;
  const path = result.error.issues[0]?.path.join('.') ?? '';
  const why = path === '' ? 'it is not a kubeconfig' : `${path} is missing or malformed`;
  throw buildKubeconfigError(file, appendLikelyCause(why, text));
}

function parseYaml(file: string, text: string): unknown {
  try {
    return parseKubectlYaml(text);
  } catch (error) {
    // The parser's message may quote the line, which may contain a private key.
    const offset = error instanceof YAMLParseError ? error.pos[0] : 0;
    const why = `it is not YAML from line ${text.slice(0, offset).split('\n').length} on`;
    throw buildKubeconfigError(file, appendLikelyCause(why, text, error));
  }
}

function buildKubeconfigError(file: string, why: string): ApiError {
  return new ApiError('unreachable', `can't use the kubeconfig ${file}: ${why}`);
}
