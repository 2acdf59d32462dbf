import { defineOptions, type Command } from './arguments.ts';
import { DRY_RUN_OPTION, GUARDS_OPTIONS, formatAccessFlags, parseGuardsConfig, parseNamespace } from './kubernetes.ts';
import { parseGuardName, parseObjectOption, parseOnlyObject, parsePodName } from './object-names.ts';

/** The upper limit of --timeout. The webhook treats a hand-off as abandoned a few seconds after this limit. */
const TIMEOUT_LIMIT = {
  ms: 30_000,
  problem: '--timeout can be at most 30s: after that, the webhook may treat the leadership transfer as abandoned',
};

/** `etcd-guard handoff` */
export const HAND_OFF = {
  help: `Usage: etcd-guard handoff [POD] [options]

Transfers leadership away from POD, or from the current leader, to a healthy follower. It chooses
the follower that is likely to stay longest: first one whose node is not being drained, then one
whose pod is up to date, then the newest. Neither pod can be deleted during the transfer.
The command ends when a quorum confirms the new leader. If POD is not the leader, it does nothing.

It fails if the leader is unknown, no other member can lead, or another transfer is in progress.
If etcd is not reachable from here, it prints a command to run instead. In Kubernetes, it requires
the permission to update etcdguards/status, where it reserves both pods.

Examples:
  etcd-guard handoff etcd-2 && kubectl delete pod etcd-2
  etcd-guard handoff --guard etcd --to etcd-0 --yes

OPTIONS

Exit codes: 0 transferred, or nothing to do, 1 not possible or failed, 2 wrong usage, 3 the leader
is unknown, 4 no such EtcdGuard or pod, 130 on Ctrl-C.
`,
  options: defineOptions({
    '--guard NAME': ['the EtcdGuard to use, if the namespace has several', { completes: 'guards' }],
    '--to POD': ['the new leader (default: the best follower)', { completes: 'pods' }],
    '-y, --yes': 'do not ask for confirmation; required without a terminal',
    '--dry-run': ['only print the current leader and its successor', DRY_RUN_OPTION],
    '--timeout DURATION': ['time limit for the transfer and its confirmation, at most 30s', { default: '10s' }],
    ...GUARDS_OPTIONS,
  }),
  positional: { completes: 'pods', takesKind: true },
  parse(args) {
    /** Null means the current leader. */
    const pod = parsePodName(parseOnlyObject(args), args);
    /** Null means the successor that the webhook would choose. */
    const to = parsePodName(parseObjectOption('to', args), args);
    if (pod !== null && pod === to) {
      args.problems.push(`leadership can't be moved from ${pod} to itself`);
    }
    const timeoutMs = args.getDuration('timeout', TIMEOUT_LIMIT);
    return {
      command: 'handoff' as const,
      guards: parseGuardsConfig(args),
      /** How a printed command starts, so that it goes to the same cluster. */
      kubectl: ['kubectl', ...formatAccessFlags(args)].join(' '),
      pod,
      to,
      /** Null means the only EtcdGuard in the namespace. */
      guard: parseGuardName(parseObjectOption('guard', args), args),
      namespace: parseNamespace(args),
      yes: args.has('yes'),
      dryRun: args.has('dry-run'),
      timeoutMs,
    };
  },
} satisfies Command;
