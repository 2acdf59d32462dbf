import { defineOptions, type Arguments, type Command } from './arguments.ts';
import {
  ALL_NAMESPACES,
  GUARDS_OPTIONS,
  parseGuardsConfig,
  parseNamespaceScope,
  VIA_OPTION,
  VIA_CHOICES,
} from './kubernetes.ts';
import { parseGuardName, parseOnlyObject } from './object-names.ts';

const OUTPUTS = ['table', 'json', 'yaml', 'name'] as const;

/** `etcd-guard status` */
export const STATUS = {
  help: `Usage: etcd-guard status [NAME] [options]

Queries etcd, and prints the leader, the health of each member, and whether its pod can be deleted
now. NAME is an EtcdGuard. Without NAME, it shows the namespace's EtcdGuards and ExclusiveLocks.

Examples:
  # All clusters, redrawn every second
  etcd-guard status -A --watch

  # Print the leader's pod
  etcd-guard status etcd -n shop -o json | jq -r '.items[].status.leader'

OPTIONS

Exit codes: 0 success, 2 wrong usage, 3 the state of a cluster can't be determined, 4 no such
EtcdGuard. --watch exits with 130 on Ctrl-C, and with 143 on SIGTERM.
`,
  options: defineOptions({
    ...ALL_NAMESPACES,
    '-l, --selector LABELS': "show only EtcdGuards with these labels (their own, not their pods')",
    '-o, --output FORMAT': [
      'table, json, yaml or name',
      { choices: OUTPUTS, default: 'table', synonyms: { wide: 'table' } },
    ],
    '-w, --watch':
      'refresh every second until interrupted. On a terminal, the table is redrawn in place, and a new leader is highlighted. Otherwise the table is printed once, followed by a line for each change. With json or yaml, each change prints a new document',
    '--via MODE': [
      `auto: query etcd; if no member is reachable from here, show the stored status of the EtcdGuard
direct: only query etcd
webhook: show the stored status, and check each pod with a server-side dry run, which deletes nothing`,
      VIA_OPTION,
    ],
    ...GUARDS_OPTIONS,
  }),
  positional: { completes: 'guards', takesKind: true },
  parse: (args) => ({
    command: 'status' as const,
    guards: parseGuardsConfig(args),
    /** The EtcdGuard to show. Null means all guards in the namespace. */
    name: parseGuardName(parseOnlyObject(args), args),
    ...parseSelector(args),
    ...parseNamespaceScope(args),
    via: args.getChoice('via', VIA_CHOICES),
    output: args.getChoice('output', OUTPUTS),
    watch: args.has('watch'),
  }),
} satisfies Command;

function parseSelector(args: Arguments): { readonly selector?: string } {
  const selector = args.getValue('selector');
  if (selector === null) return {};
  if (args.positionals.length > 0) args.problems.push("NAME and --selector can't be used together");
  return { selector };
}
