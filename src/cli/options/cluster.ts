import type { Arguments, OptionDescriptions } from './arguments.ts';

/** A null kubeconfig is looked for. */
export interface ClusterConfig {
  readonly kind: 'cluster';
  readonly kubeconfig: string | null;
  /** null: the current one. */
  readonly context: string | null;
}

/** Guards from files, or from the EtcdGuards of a cluster. */
export type GuardsConfig =
  { readonly kind: 'files'; readonly files: readonly string[] } | ClusterConfig;

export const VIAS = ['auto', 'direct', 'webhook'] as const;

/** Who answers in a dry run; auto: etcd, and where it can't be judged from here, the API server. */
export type Via = (typeof VIAS)[number];

export const CLUSTER_OPTIONS = {
  '--kubeconfig FILE':
    "which cluster; without it `KUBECONFIG`, `~/.kube/config`, or the pod's own service account",
  '--context NAME': "instead of the kubeconfig's current one",
  '-n, --namespace NS': '(default: that of the context, or else default)',
};

export const GUARDS_OPTIONS = {
  '--guards FILE': ['no cluster, but the EtcdGuard documents in FILE', { repeatable: true }],
  ...CLUSTER_OPTIONS,
} satisfies OptionDescriptions;

export const ALL_NAMESPACES = { '-A, --all-namespaces': 'all namespaces' };

/** Of `--via WHO`; each command says itself what it does with the answers. */
export const VIA = { choices: VIAS, default: 'auto' };

/** The word of the commands that answer for one pod. */
export const POD = { completes: 'pods', missing: 'the name of a pod is missing' } as const;

/** What these commands have in common. */
export function podConfig(args: Arguments) {
  return {
    guards: guardsConfig(args),
    pod: podName(args.words[0], args) ?? '',
    namespace: namespaceName(args),
    via: args.choice('via', VIAS),
  };
}

/** Reads where guards are from; files and options of a cluster exclude each other. */
export function guardsConfig(args: Arguments): GuardsConfig {
  const files = args.all('guards');
  if (files.length === 0) return clusterConfig(args);
  for (const name of ['kubeconfig', 'context', 'via']) {
    if (args.all(name).length > 0) {
      args.problems.push(`--guards and --${name} exclude each other`);
    }
  }
  return { kind: 'files', files };
}

export function clusterConfig(args: Arguments): ClusterConfig {
  return { kind: 'cluster', kubeconfig: args.value('kubeconfig'), context: args.value('context') };
}

/** What Kubernetes takes for the name of a pod. */
export const OBJECT_NAME = /^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$/;

/** Reads `--namespace`; null: the kubeconfig's, or else `default`. */
export function namespaceName(args: Arguments): string | null {
  const namespace = args.value('namespace');
  if (namespace !== null && !OBJECT_NAME.test(namespace)) {
    args.problems.push(`'${namespace}' is not the name of a namespace`);
  }
  return namespace;
}

/** One namespace, or all of them. */
export function namespaces(args: Arguments) {
  const namespace = namespaceName(args);
  const allNamespaces = args.has('all-namespaces');
  if (allNamespaces && namespace !== null) {
    args.problems.push('--namespace and --all-namespaces exclude each other');
  }
  return { namespace, allNamespaces };
}

/** The pod of that name; null: none is named. */
export function podName(name: string | null = null, { problems }: Arguments): string | null {
  if (name !== null && !OBJECT_NAME.test(name)) {
    problems.push(`'${name}' is not the name of a pod: ${nameHint(name, POD_KINDS)}`);
  }
  return name;
}

/** `node/NAME`, as kubectl prints it. */
export const NODES = /^(nodes?|no)\//;

/** The name in `node/NAME`. */
export function nodeName(word: string, { problems }: Arguments): string {
  const name = word.replace(NODES, '');
  if (name === word) problems.push(`'${word}' is no node: write node/${word}, or check it alone`);
  else if (!OBJECT_NAME.test(name)) problems.push(`'${name}' is not the name of a node`);
  return name;
}

/** The EtcdGuard of that name; null: none is named. One that no object can have is merely not found. */
export function guardName(name: string | null = null, { problems }: Arguments): string | null {
  if (name === '' || name?.includes('/') === true) {
    problems.push(`'${name}' is not the name of an EtcdGuard: ${nameHint(name, GUARD_KINDS)}`);
  }
  return name;
}

const POD_KINDS = /^(pods?|po)$/;
/** Also takes a name as `status -o name` and kubectl print it. */
const GUARD_KINDS = /^(etcdguards?(\.etcd-guard\.io)?|eg)$/;

/** Tables and refusals say NAMESPACE/NAME, kubectl KIND/NAME. */
function nameHint(name: string, kinds: RegExp): string {
  const [, before = '', after = ''] = /^([^/]+)\/([^/]+)$/.exec(name) ?? [];
  if (OBJECT_NAME.test(after)) {
    if (kinds.test(before)) return `write ${after}, not ${name}`;
    if (OBJECT_NAME.test(before)) return `write ${after} -n ${before}`;
  }
  return 'it takes lower-case letters, digits, - and .';
}
