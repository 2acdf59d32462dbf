import { defineOptions, type Command } from './arguments.ts';
import { ALL_NAMESPACES, CLUSTER_OPTIONS, parseKubernetesConfig, parseNamespaceScope } from './kubernetes.ts';
import { parseObject } from './object-names.ts';

/** Matches the KIND.GROUP/ that kubectl prints before the name of any owner, such as an operator's resource. */
const QUALIFIED_KIND = /^[^/.]+\.[^/]+\//;

/** `etcd-guard init` */
export const INIT = {
  help: `Usage: etcd-guard init [NAME]... [options]

Finds the etcd clusters in a namespace, however they were installed, and prints manifests to protect
them: an EtcdGuard for each cluster, RBAC rules that let etcd-guard read its Secrets, and a label
for the namespace. Nothing changes until you apply the manifests. On stderr, it reports which
clusters it found, and why it skipped any.

NAME is the name of an etcd cluster, of its pods' owner, or of a pod. Without NAME, all clusters are
printed. The control plane's etcd is named control-plane, and is found with -A or -n kube-system.

Examples:
  # Look for etcd clusters in all namespaces
  etcd-guard init -A

  # Preview the changes for one namespace, and then apply them
  etcd-guard init -n shop | kubectl diff -f -
  etcd-guard init -n shop | kubectl apply -f -

OPTIONS

Exit codes: 0 success, 2 wrong usage, 3 the API server can't be reached,
4 no etcd cluster that can be protected.
`,
  options: defineOptions({ ...ALL_NAMESPACES, ...CLUSTER_OPTIONS }),
  positional: { completes: 'etcds', repeatable: true },
  parse: (args) => ({
    command: 'init' as const,
    cluster: parseKubernetesConfig(args),
    /**
     * Names of etcd clusters, of their pods' owners, or of pods. Empty means all clusters found.
     */
    names: stripKinds(args.positionals),
    ...parseNamespaceScope(args),
  }),
} satisfies Command;

/** Turns `sts/etcd` into `etcd`. In `init service db` both words are names: an etcd may be called `service`. */
function stripKinds(words: readonly string[]): readonly string[] {
  return words.map((word) => parseObject(word).name.replace(QUALIFIED_KIND, ''));
}
