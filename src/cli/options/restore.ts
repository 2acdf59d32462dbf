import { defineOptions, type Arguments, type Command } from './arguments.ts';
import { CONTEXT_OPTIONS, listAccessFlags, parseKubernetesConfig, parseNamespace } from './kubernetes.ts';
import { parseObjectOption, parseOnlyObject, parsePodName, parseStatefulSetName } from './object-names.ts';

/** `etcd-guard restore` */
export const RESTORE = {
  help: `Usage: etcd-guard restore STATEFULSET [options] [-- FLAG...]

Restores all members of an etcd from one member's data or from a snapshot, and proves the result
against that source. It asks first, and moves the old data aside. If it is interrupted, the same
command goes on. Without --from, --snapshot or --undo it only shows what the volumes hold.

Run it on your machine. It calls kubectl, or the command in the variable KUBECTL.
Permissions and limits: docs/repair.md

OPTIONS

FLAG... are flags of etcd that the pods don't show. Their variables are filled in, as in
  -- '--initial-advertise-peer-urls=http://$HOSTNAME.etcd:2380'

Examples:
  etcd-guard restore etcd -n shop
  etcd-guard restore etcd -n shop --from etcd-0
  etcd-guard restore etcd -n shop --from etcd-0 --save etcd.db

Exit codes: 0 done, 1 etcd's data was not changed, 2 wrong usage, 3 unfinished or unverified.
`,
  options: defineOptions({
    '--from POD': ["restore from this member's data", { completes: 'pods' }],
    '--snapshot FILE': 'restore from a file on this machine',
    '--undo': 'bring back what the latest restore has moved aside',
    '--save FILE': "with --from: only save that member's data as a snapshot",
    '--password-file FILE': 'the password, if etcd asks for a login',
    '--user NAME': ['a user of etcd with the role root', { default: 'root' }],
    '-c, --container NAME': "etcd's container, if that is not clear",
    '--force': "accept a source that is behind another, can't be compared, or may be damaged",
    '-y, --yes': 'do not ask for confirmation',
    '--tools-image IMAGE': "has etcd, etcdctl and etcdutl, if the members' image lacks one",
    '--busybox-image IMAGE': ['has a statically linked /bin/busybox', { default: 'busybox:1.37-musl' }],
    '--timeout DURATION': ['how long each step waits for the pods', { default: '7m' }],
    ...CONTEXT_OPTIONS,
  }),
  positional: {
    completes: 'etcds',
    takesKind: true,
    endsAtDashes: true,
    missingMessage: 'the name of a StatefulSet is missing',
  },
  parse(args) {
    checkCombination(args);
    const { logsRequests = false } = parseKubernetesConfig(args);
    const timeoutMs = args.getDuration('timeout');
    if (timeoutMs === 0 && args.problems.length === 0) args.problems.push('--timeout must be more than 0');
    return {
      command: 'restore' as const,
      name: parseStatefulSetName(parseOnlyObject(args), args) ?? '',
      namespace: parseNamespace(args),
      kubectlFlags: listAccessFlags(args),
      logsRequests,
      from: parsePodName(parseObjectOption('from', args), args),
      snapshot: args.getValue('snapshot'),
      undo: args.has('undo'),
      save: args.getValue('save'),
      passwordFile: args.getValue('password-file'),
      user: args.getValue('user') ?? '',
      container: args.getValue('container'),
      force: args.has('force'),
      yes: args.has('yes'),
      images: { busybox: args.getValue('busybox-image') ?? '', tools: args.getValue('tools-image') },
      timeoutMs,
      etcdFlags: args.afterDashes,
    };
  },
} satisfies Command;

function checkCombination(args: Arguments): void {
  if (['from', 'snapshot', 'undo'].filter((name) => args.has(name)).length > 1) {
    args.problems.push('give only one of --from, --snapshot and --undo');
  }
  if (args.getValues('save').length > 0 && !args.has('from')) args.problems.push('--save needs --from');
  if (args.getValues('user').length > 0 && !args.has('password-file'))
    args.problems.push('--user needs --password-file');
}
