import { quoteForShell } from '../../text/shell.ts';
import { defineOptions, type Arguments, type Command } from './arguments.ts';
import {
  parseKubernetesConfig,
  GUARDS_OPTIONS,
  formatAccessFlags,
  parseNamespaceScope,
  POD_ARGUMENT,
  parsePodConfig,
  VIA_OPTION,
  VIA_CHOICES,
} from './kubernetes.ts';
import { OBJECT_NAME, parseNodeName, parseObjects, type ObjectArgument } from './object-names.ts';

const OUTPUTS = ['text', 'json', 'yaml'] as const;

/** `etcd-guard check` */
export const CHECK = {
  help: `Usage: etcd-guard check POD [options]
       etcd-guard check node/NAME [node/NAME]... [options]

Checks whether POD can be deleted now, and says why. It deletes nothing, reserves nothing, and does
not transfer leadership. If etcd is reachable from here, it also prints the quorum calculation.

With node/NAME, it checks whether each node can be drained now, which member would become the
leader, and in which order to drain the nodes.

Examples:
  etcd-guard check etcd-0
  etcd-guard check etcd-0 --eviction -n shop
  etcd-guard check etcd-0 && kubectl delete pod etcd-0
  etcd-guard check node/worker-1 node/worker-2

OPTIONS

Exit codes: 0 allowed, 1 denied, 2 wrong usage, 3 the state of etcd can't be determined, or the pod
is not protected (the API server does not call etcd-guard for it), 4 no such pod or node.
For nodes, the exit code is the highest of any pod.
`,
  options: defineOptions({
    '-A, --all-namespaces':
      'with node/NAME, check the etcd pods of all namespaces, which is also the default without -n',
    '--eviction': 'check an eviction, as kubectl drain sends it, instead of a deletion',
    '-o, --output FORMAT': ['text, json or yaml', { choices: OUTPUTS, default: 'text' }],
    '--via MODE': [
      `auto: try direct, and use webhook if that is inconclusive
direct: query etcd, and decide here as the webhook would
webhook: send the deletion or eviction to the API server as a dry run; requires permission to delete POD`,
      VIA_OPTION,
    ],
    ...GUARDS_OPTIONS,
  }),
  positional: { ...POD_ARGUMENT, repeatable: true },
  parse(args) {
    const objects = parseObjects(args.positionals);
    const hasNodes = objects.some(({ kind }) => kind?.name === 'node');
    const config = hasNodes ? parseNodeCheck(objects, args) : parsePodCheck(args);
    args.problems.push(...objects.flatMap((object) => suggestDryRun(object, args) ?? []));
    return config;
  },
} satisfies Command;

/** For an object that only the webhook judges, names the kubectl command that asks it. */
function suggestDryRun({ kind, name }: ObjectArgument, args: Arguments): string | null {
  if (kind === null || kind.name === 'pod' || kind.name === 'node' || !OBJECT_NAME.test(name)) return null;
  const namespace = args.getValues('namespace').map((value) => `--namespace=${quoteForShell(value)}`);
  const flags = [...namespace, ...formatAccessFlags(args)];
  // The dry run comes before the name, so that a line that is copied in part deletes nothing.
  const command = ['kubectl delete --dry-run=server', `${kind.shortName}/${name}`, ...flags].join(' ');
  return `this command checks whether ${name} can be deleted, and deletes nothing:\n  ${command}`;
}

function parsePodCheck(args: Arguments) {
  if (args.has('all-namespaces')) args.problems.push("--all-namespaces is for nodes: give the pod's namespace with -n");
  return {
    command: 'check' as const,
    ...parsePodConfig(args),
    eviction: args.has('eviction'),
    output: args.getChoice('output', OUTPUTS),
  };
}

function parseNodeCheck(nodes: readonly ObjectArgument[], args: Arguments) {
  if (args.has('guards')) {
    args.problems.push('checking nodes needs a Kubernetes cluster: leave out --guards, or name a pod');
  }
  return {
    command: 'check-nodes' as const,
    cluster: parseKubernetesConfig(args),
    nodes: [...new Set(nodes.map((node) => parseNodeName(node, args)))],
    /** Null means all namespaces. */
    namespace: parseNamespaceScope(args).namespace,
    via: args.getChoice('via', VIA_CHOICES),
    output: args.getChoice('output', OUTPUTS),
  };
}
