import { defineOptions, type Arguments, type Command } from './arguments.ts';
import { CONTEXT_OPTIONS, listAccessFlags, parseKubernetesConfig, parseNamespace } from './kubernetes.ts';
import { parseObjectOption, parseOnlyObject, parsePodName, parseStatefulSetName } from './object-names.ts';

/** The options that every run on the same etcd cluster needs, and that a printed command therefore repeats. */
const SETUP_OPTIONS = ['password-file', 'user', 'container', 'tools-image', 'busybox-image'];

/** `etcd-guard restore` */
export const RESTORE = {
  help: `Usage: etcd-guard restore STATEFULSET [options] [-- FLAG...]

Restores all members of an etcd cluster from one member's data or from a snapshot, and verifies
the result against that source. A restore STOPS ETCD until the data has been replaced, and so does
--undo. It asks for confirmation first, and moves the old data aside. If it is interrupted, run the
same command again to resume it.

Without --from, --snapshot or --undo, it only lists what each volume holds, and prints the steps to
recover from lost nodes. The listing and --save don't stop etcd.

Run it on your own machine. It calls kubectl, or the command in the variable KUBECTL.
Steps: docs/repair/lost-quorum.md
Permissions and limits: docs/reference/restore.md

FLAG... are flags of etcd that the pods don't show. Their variables are filled in, as in
  -- '--initial-advertise-peer-urls=http://$HOSTNAME.etcd:2380'

Examples:
  etcd-guard restore etcd -n shop
  etcd-guard restore etcd -n shop --from etcd-0
  etcd-guard restore etcd -n shop --from etcd-0 --save etcd.db

OPTIONS

Exit codes: 0 done, 1 etcd's data was not changed, 2 wrong usage, 3 unfinished or unverified.
`,
  options: defineOptions({
    '--from POD': ["restore from this member's data", { completes: 'pods' }],
    '--snapshot FILE': 'restore from a file on this machine',
    '--undo': 'bring back the data that the latest restore has moved aside',
    '--save FILE': "with --from: only save that member's data as a snapshot",
    '--password-file FILE': 'read the password from this file, if etcd requires authentication',
    '--user NAME': ['a user of etcd with the role root', { default: 'root' }],
    '-c, --container NAME': "etcd's container, if the pod has several",
    '--force': 'accept the risks that the command lists, such as a source that is behind another member',
    '-y, --yes': 'do not ask for confirmation',
    '--tools-image IMAGE': "an image with etcd, etcdctl and etcdutl, if the members' image lacks one of them",
    '--busybox-image IMAGE': ['an image with a statically linked /bin/busybox', { default: 'busybox:1.37-musl' }],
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
      setupFlags: SETUP_OPTIONS.flatMap((name) => args.getValues(name).map((value) => `--${name}=${value}`)),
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
