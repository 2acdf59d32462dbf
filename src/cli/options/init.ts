import { defineOptions, type Command } from './arguments.ts';
import {
  ALL_NAMESPACES,
  CLUSTER_OPTIONS,
  parseKubernetesConfig,
  parseNamespaceScope,
} from './kubernetes.ts';

/** `etcd-guard init` */
export const INIT = {
  help: `Usage: etcd-guard init [NAME]... [options]

Finds the etcd clusters that run in a namespace, whatever installed them, and prints what protects
them: an EtcdGuard each, the right to read the Secrets that it names, and the namespace's label.
What was found stands on stderr, and why an etcd gets none. Nothing is changed until you apply it.

NAME is that of an etcd, of what owns its pods, or of a pod; without one all are printed.
That of the control plane is control-plane; it is looked for with -A and -n kube-system.

OPTIONS

Examples:
  # Protect every etcd of the cluster
  etcd-guard init -A | kubectl apply -f -

  # Look first at what that would change
  etcd-guard init -n shop | kubectl diff -f -

Exit codes: 0, 2 wrong usage, 3 the API server can't be asked, 4 no etcd that can be protected.
`,
  options: defineOptions({ ...CLUSTER_OPTIONS, ...ALL_NAMESPACES }),
  positional: { completes: 'etcds', repeatable: true },
  parse: (args) => ({
    command: 'init' as const,
    cluster: parseKubernetesConfig(args),
    /**
     * Names of etcd clusters, of their pods' owners, or of pods. Empty means all clusters found.
     */
    names: args.positionals,
    ...parseNamespaceScope(args),
  }),
} satisfies Command;
