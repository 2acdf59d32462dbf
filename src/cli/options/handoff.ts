import { defineOptions, type Command } from './arguments.ts';
import { DRY_RUN_OPTION, GUARDS_OPTIONS, formatAccessFlags, parseGuardsConfig, parseNamespace } from './kubernetes.ts';
import { parseGuardName, parseObjectOption, parseOnlyObject, parsePodName } from './object-names.ts';

/** The upper limit of --timeout. The webhook treats a hand-off as abandoned a few seconds after this limit. */
const TIMEOUT_LIMIT = {
  ms: 30_000,
  problem: '--timeout of a hand-off can be at most 30s: after that the webhook may treat the hand-off as abandoned',
};

/** `etcd-guard handoff` */
export const HAND_OFF = {
  help: `Usage: etcd-guard handoff [POD] [options]

Moves leadership off POD, or off the current leader, to the healthy follower that will stay longest:
preferably one whose node is not being drained, then one whose pod is up to date, then the newest.
Meanwhile neither pod may be deleted.
Ends once a quorum of voters confirms the new leader. Does nothing if POD does not lead.

Refused while the leader is not known, no other member can lead, or another hand-off is in progress.
If etcd can't be reached from here, it prints the command to run instead. In a cluster it needs the
permission to update etcdguards/status, to reserve both pods.

OPTIONS

Examples:
  etcd-guard handoff etcd-2 && kubectl delete pod etcd-2
  etcd-guard handoff --guard etcd --to etcd-0 --yes

Exit codes: 0 moved, or nothing to do, 1 refused or failed, 2 wrong usage, 3 the leader is not
known, 4 no such EtcdGuard or pod, 130 on Ctrl-C.
`,
  options: defineOptions({
    '--guard NAME': ['the EtcdGuard to use, if the namespace has several', { completes: 'guards' }],
    '--to POD': ['the new leader (default: the best follower)', { completes: 'pods' }],
    '-y, --yes': 'do not ask for confirmation; required without a terminal',
    '--dry-run': ['print what would be moved, and where', DRY_RUN_OPTION],
    '--timeout DURATION': ['time limit for the move and its confirmation, at most 30s', { default: '10s' }],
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
