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

Says whether POD may be deleted now, and why. Nothing is deleted, reserved or moved. If etcd can
be reached from here, it also prints the numbers behind the verdict.

With node/NAME: whether each node could be drained now, who would take over leadership, and in
which order to drain them.

OPTIONS

Examples:
  etcd-guard check etcd-0
  etcd-guard check etcd-0 --eviction -n shop
  etcd-guard check etcd-0 && kubectl delete pod etcd-0
  etcd-guard check node/worker-1 node/worker-2

Exit codes: 0 allowed, 1 denied, 2 wrong usage, 3 etcd can't be judged or reached, or the pod is not
protected (the API server does not ask etcd-guard), 4 no such pod or node. The most severe wins.
`,
  options: defineOptions({
    '-A, --all-namespaces': 'for nodes: the etcd pods of all namespaces, as without -n',
    '--eviction': 'judge an eviction, as by kubectl drain, instead of a delete',
    '-o, --output FORMAT': ['text, json or yaml', { choices: OUTPUTS, default: 'text' }],
    '--via MODE': [
      `auto: ask etcd, and decide here as the webhook would; if etcd can't be judged from here, ask the API server
direct: ask etcd only
webhook: send the API server a delete or an eviction with dryRun=All, which it passes to the webhook; needs permission to delete POD`,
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
  return `this asks whether ${name} may be deleted, and deletes nothing:\n  ${command}`;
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
