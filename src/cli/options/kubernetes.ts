import type { Arguments, OptionDescriptions } from './arguments.ts';

/** How to reach Kubernetes. If `kubeconfig` is null, the default locations are searched. */
export interface KubernetesConfig {
  readonly kind: 'cluster';
  readonly kubeconfig: string | null;
  /** Null means the current context. */
  readonly context: string | null;
}

/** Where guards come from: files, or the EtcdGuards in Kubernetes. */
export type GuardsConfig = { readonly kind: 'files'; readonly files: readonly string[] } | KubernetesConfig;

export const VIA_CHOICES = ['auto', 'direct', 'webhook'] as const;

/**
 * The value of `--via`: who evaluates a dry run. With `direct` the command queries etcd itself, and with `webhook` it
 * sends a server-side dry run. `auto` tries `direct` first, and falls back to `webhook` if the result is inconclusive.
 */
export type Via = (typeof VIA_CHOICES)[number];

export const CLUSTER_OPTIONS = {
  '--kubeconfig FILE': "which cluster; without it `KUBECONFIG`, `~/.kube/config`, or the pod's own service account",
  '--context NAME': 'the kubeconfig context to use instead of the current one',
  '-n, --namespace NS': "(default: the context's namespace, else default)",
};

export const GUARDS_OPTIONS = {
  '--guards FILE': ['read EtcdGuard documents from FILE instead of a cluster', { repeatable: true }],
  ...CLUSTER_OPTIONS,
} satisfies OptionDescriptions;

export const ALL_NAMESPACES = { '-A, --all-namespaces': 'all namespaces' };

/** The shared settings of `--via MODE`. Each command supplies its own description. */
export const VIA_OPTION = { choices: VIA_CHOICES, default: 'auto' };

/** The positional argument of commands that take one pod. */
export const POD_ARGUMENT = {
  completes: 'pods',
  missingMessage: 'the name of a pod is missing',
} as const;

/** Parses the arguments shared by commands that take one pod. */
export function parsePodConfig(args: Arguments) {
  return {
    guards: parseGuardsConfig(args),
    pod: parsePodName(args.positionals[0], args) ?? '',
    namespace: parseNamespace(args),
    via: args.getChoice('via', VIA_CHOICES),
  };
}

/** Parses where guards come from. `--guards` and the Kubernetes options are mutually exclusive. */
export function parseGuardsConfig(args: Arguments): GuardsConfig {
  const files = args.getValues('guards');
  if (files.length === 0) return parseKubernetesConfig(args);
  for (const name of ['kubeconfig', 'context', 'via']) {
    if (args.getValues(name).length > 0) {
      args.problems.push(`--guards and --${name} can't be used together`);
    }
  }
  return { kind: 'files', files };
}

export function parseKubernetesConfig(args: Arguments): KubernetesConfig {
  return {
    kind: 'cluster',
    kubeconfig: args.getValue('kubeconfig'),
    context: args.getValue('context'),
  };
}

/** Matches a valid name of a Kubernetes object. */
export const OBJECT_NAME = /^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$/;

/** Parses `--namespace`. Returns null if it is not given. */
export function parseNamespace(args: Arguments): string | null {
  const namespace = args.getValue('namespace');
  if (namespace !== null && !OBJECT_NAME.test(namespace)) {
    args.problems.push(`'${namespace}' is not the name of a namespace`);
  }
  return namespace;
}

/** Parses `--namespace` and `--all-namespaces`, which are mutually exclusive. */
export function parseNamespaceScope(args: Arguments) {
  const namespace = parseNamespace(args);
  const allNamespaces = args.has('all-namespaces');
  if (allNamespaces && namespace !== null) {
    args.problems.push("--namespace and --all-namespaces can't be used together");
  }
  return { namespace, allNamespaces };
}

/** Validates a pod name. Returns null if none was given. */
export function parsePodName(name: string | null = null, { problems }: Arguments): string | null {
  if (name !== null && !OBJECT_NAME.test(name)) {
    problems.push(`'${name}' is not the name of a pod: ${suggestName(name, POD_KINDS)}`);
  }
  return name;
}

/** Matches the prefix of `node/NAME`, as kubectl prints it. */
export const NODE_PREFIX = /^(nodes?|no)\//;

/** Validates an argument of the form `node/NAME`, and returns NAME. */
export function parseNodeName(argument: string, { problems }: Arguments): string {
  const name = argument.replace(NODE_PREFIX, '');
  if (name === argument)
    problems.push(`'${argument}' is not a node: write node/${argument}, or check the pod in a separate command`);
  else if (!OBJECT_NAME.test(name)) problems.push(`'${name}' is not the name of a node`);
  return name;
}

/**
 * Validates an EtcdGuard name. Returns null if none was given. Only an empty name or a slash is a
 * usage error; other invalid names are later reported as not found.
 */
export function parseGuardName(name: string | null = null, { problems }: Arguments): string | null {
  if (name === '' || name?.includes('/') === true) {
    problems.push(`'${name}' is not the name of an EtcdGuard: ${suggestName(name, GUARD_KINDS)}`);
  }
  return name;
}

const POD_KINDS = /^(pods?|po)$/;
/** Matches the names of the EtcdGuard resource, including the full name that `status -o name` and kubectl print. */
const GUARD_KINDS = /^(etcdguards?(\.etcd-guard\.io)?|eg)$/;

/**
 * Suggests a correction for an invalid name. Users may have typed NAMESPACE/NAME (as in tables and denials) or
 * KIND/NAME (as in kubectl).
 */
function suggestName(name: string, kinds: RegExp): string {
  const [, prefix = '', bareName = ''] = /^([^/]+)\/([^/]+)$/.exec(name) ?? [];
  if (OBJECT_NAME.test(bareName)) {
    if (kinds.test(prefix)) return `write ${bareName}, not ${name}`;
    if (OBJECT_NAME.test(prefix)) return `write ${bareName} -n ${prefix}`;
  }
  return 'it takes lower-case letters, digits, - and .';
}
