import type { ConfigOverrides } from '../../kubernetes/api/config-overrides.ts';
import { quoteForShell } from '../../text/shell.ts';
import { defineOptions, markForConnection, type Arguments, type OptionDescriptions } from './arguments.ts';
import { OBJECT_NAME, parseObjects, parseOnlyObject, parsePodName } from './object-names.ts';

/** How to reach Kubernetes. If `kubeconfig` is null, the default locations are searched. */
export interface KubernetesConfig {
  readonly kind: 'cluster';
  readonly kubeconfig: string | null;
  /** Null means the current context. */
  readonly context: string | null;
  readonly impersonation?: { readonly user: string; readonly groups: readonly string[]; readonly uid?: string };
  readonly overrides?: ConfigOverrides;
  readonly requestTimeoutMs?: number;
  readonly logsRequests?: true;
}

/** Where guards come from: files, or the EtcdGuards in Kubernetes. */
export type GuardsConfig = { readonly kind: 'files'; readonly files: readonly string[] } | KubernetesConfig;

export const VIA_CHOICES = ['auto', 'direct', 'webhook'] as const;

/**
 * The value of `--via`: who evaluates a dry run. With `direct` the command queries etcd itself, and with `webhook` it
 * sends a server-side dry run. `auto` tries `direct` first, and falls back to `webhook` if the result is inconclusive.
 */
export type Via = (typeof VIA_CHOICES)[number];

/** `restore` takes only these: it shows the context's cluster before it asks, and its `--user` is etcd's. */
export const CONTEXT_OPTIONS = {
  '-n, --namespace NS': "the namespace of the etcd cluster (default: the context's namespace, or else default)",
  ...markForConnection({
    '--kubeconfig FILE':
      "the kubeconfig file (default: `KUBECONFIG`, then `~/.kube/config`, then the pod's service account)",
    '--context NAME': 'the kubeconfig context to use instead of the current one',
    '--as USER': 'impersonate this user',
    '--as-group GROUP': ['impersonate this group too; requires --as', { repeatable: true }],
    '--as-uid UID': 'impersonate this uid too; requires --as',
    '--request-timeout DURATION':
      "how long to wait for each response of the API server, within the command's own limits; 0 keeps the defaults",
    '--cache-dir DIR': 'passed on to kubectl; etcd-guard has no cache',
    '-v, --v LEVEL': 'at 6 or higher, print each request to the API server on stderr',
  }),
} satisfies OptionDescriptions;

/** kubectl's options that replace a part of the kubeconfig. */
const OVERRIDE_OPTIONS = markForConnection({
  '--cluster NAME': "the kubeconfig cluster to use instead of the context's",
  '--user NAME': "the kubeconfig user to use instead of the context's",
  '-s, --server URL': "the API server's address; requires no kubeconfig",
  '--certificate-authority FILE': "the CA of the API server's certificate",
  '--tls-server-name NAME': "the name to expect in the API server's certificate",
  '--insecure-skip-tls-verify': "do not verify the API server's certificate",
  '--token TOKEN': 'a bearer token for the API server; never sent to an http:// server',
  '--client-certificate FILE': 'a client certificate for the API server',
  '--client-key FILE': 'the private key of the client certificate',
});

export const CLUSTER_OPTIONS = { ...CONTEXT_OPTIONS, ...OVERRIDE_OPTIONS };

/** The level of `-v` from which kubectl prints its requests. */
const REQUEST_LOG_LEVEL = 6;

/** The options that say which cluster is meant, who asks, and how. kubectl has the same. */
const ACCESS_OPTIONS = ['kubeconfig', 'context', 'as', 'as-group', 'as-uid', 'request-timeout', 'cache-dir'];

/** Returns those options as they were given, for passing them on to kubectl. */
export function listAccessFlags(args: Arguments, quote = (value: string) => value): readonly string[] {
  return ACCESS_OPTIONS.flatMap((name) => args.getValues(name).map((value) => `--${name}=${quote(value)}`));
}

/** Returns the flags of a printed kubectl command. A token is never printed. */
export function formatAccessFlags(args: Arguments): readonly string[] {
  const overrides = listOverrides(args).map(
    ([name, value]) => `--${name}=${name === 'token' ? 'TOKEN' : quoteForShell(String(value))}`,
  );
  return [...listAccessFlags(args, quoteForShell), ...overrides];
}

export const GUARDS_OPTIONS = {
  '--guards FILE': ['read EtcdGuard documents from FILE instead of from Kubernetes', { repeatable: true }],
  ...CLUSTER_OPTIONS,
} satisfies OptionDescriptions;

export const ALL_NAMESPACES = { '-A, --all-namespaces': 'look in all namespaces' };

/** The shared settings of `--via MODE`. Each command supplies its own description. */
export const VIA_OPTION = { choices: VIA_CHOICES, default: 'auto' };

/** The settings of a `--dry-run` switch, which also takes kubectl's values. */
export const DRY_RUN_OPTION = { synonyms: { client: 'true', server: 'true', none: 'false' } };

/** The positional argument of commands that take one pod. */
export const POD_ARGUMENT = {
  completes: 'pods',
  takesKind: true,
  missingMessage: 'the name of a pod is missing',
} as const;

/** Parses the arguments shared by commands that take one pod. */
export function parsePodConfig(args: Arguments) {
  return {
    guards: parseGuardsConfig(args),
    pod: parseOnlyPod(args),
    namespace: parseNamespace(args),
    via: args.getChoice('via', VIA_CHOICES),
  };
}

function parseOnlyPod(args: Arguments): string {
  const pod = parsePodName(parseOnlyObject(args), args);
  if (parseObjects(args.positionals).filter(({ name }) => OBJECT_NAME.test(name)).length > 1) {
    args.problems.push(
      'name only one pod: deleting two can break the quorum, even if each is allowed alone. etcd-guard status shows all pods',
    );
  }
  return pod ?? '';
}

/** Parses where guards come from. `--guards` and the Kubernetes options are mutually exclusive. */
export function parseGuardsConfig(args: Arguments): GuardsConfig {
  const files = args.getValues('guards');
  if (files.length === 0) return parseKubernetesConfig(args);
  const given = [...ACCESS_OPTIONS, 'via', 'selector'].filter((name) => args.getValues(name).length > 0);
  for (const name of [...given, ...listOverrides(args).map(([override]) => override)]) {
    args.problems.push(`--guards and --${name} can't be used together`);
  }
  return { kind: 'files', files };
}

export function parseKubernetesConfig(args: Arguments): KubernetesConfig {
  const overrides = parseOverrides(args);
  const [user, groups, uid] = [args.getValue('as'), args.getValues('as-group'), args.getValue('as-uid')];
  checkImpersonation(args);
  const requestTimeoutMs = parseRequestTimeout(args);
  return {
    kind: 'cluster',
    kubeconfig: args.getValue('kubeconfig'),
    context: args.getValue('context'),
    ...(user !== null && { impersonation: { user, groups, ...(uid !== null && { uid }) } }),
    ...(overrides !== null && { overrides }),
    ...(requestTimeoutMs > 0 && { requestTimeoutMs }),
    ...(parseLogLevel(args) >= REQUEST_LOG_LEVEL && { logsRequests: true }),
  };
}

/** Returns the name and value of each override that was given. */
function listOverrides(args: Arguments): readonly (readonly [string, string | true])[] {
  // `restore` takes no overrides, but has a --user of its own.
  if (args.find('--server') === undefined) return [];
  return defineOptions(OVERRIDE_OPTIONS).flatMap(({ name, takesValue }) => {
    const value = takesValue ? args.getValue(name) : args.has(name);
    return value ? [[name, value] as const] : [];
  });
}

/** Returns null if no override was given. */
function parseOverrides(args: Arguments): ConfigOverrides | null {
  const server = args.getValue('server');
  if (server !== null && !(/^https?:\/\//.test(server) && URL.canParse(server))) {
    args.problems.push('--server must be a URL that begins with https:// or http://');
  }
  if (args.has('certificate-authority') && args.has('insecure-skip-tls-verify')) {
    args.problems.push("--certificate-authority and --insecure-skip-tls-verify can't be used together");
  }
  const overrides = listOverrides(args);
  return overrides.length === 0 ? null : Object.fromEntries(overrides);
}

function checkImpersonation(args: Arguments): void {
  for (const name of ['as-group', 'as-uid']) {
    if (args.getValues(name).length > 0 && !args.has('as')) args.problems.push(`--${name} needs --as`);
  }
}

/** Returns milliseconds. As in kubectl, a bare number means seconds. */
function parseRequestTimeout(args: Arguments): number {
  const value = args.getValue('request-timeout') ?? '0';
  return /^\d{1,6}$/.test(value) ? Number(value) * 1_000 : args.getDuration('request-timeout');
}

function parseLogLevel(args: Arguments): number {
  const level = args.getValue('v') ?? '0';
  if (!/^\d+$/.test(level)) args.problems.push(`-v must be a number (found '${level}')`);
  return Number(level);
}

/** Parses `--namespace`. Returns null if it is not given. */
export function parseNamespace(args: Arguments): string | null {
  const namespace = args.getValue('namespace');
  if (namespace !== null && !OBJECT_NAME.test(namespace)) {
    args.problems.push(`'${namespace}' is not the name of a namespace`);
  }
  return namespace;
}

/** Parses `--namespace` and `--all-namespaces`. As in kubectl, the second wins. */
export function parseNamespaceScope(args: Arguments) {
  const namespace = parseNamespace(args);
  const allNamespaces = args.has('all-namespaces');
  return { namespace: allNamespaces ? null : namespace, allNamespaces };
}
