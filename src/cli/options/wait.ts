import { defineOptions, type Command } from './arguments.ts';
import { GUARDS_OPTIONS, POD_ARGUMENT, parsePodConfig, VIA_OPTION } from './kubernetes.ts';

const CONDITIONS = ['deletable', 'healthy'] as const;

/** `etcd-guard wait` */
export const WAIT = {
  help: `Usage: etcd-guard wait POD --for=CONDITION [options]

Waits until POD may be deleted, or is healthy, and reports on stderr why it is waiting. It also
waits for a pod that does not exist yet, and for an API server that does not answer.

OPTIONS

Examples:
  # Restart one pod after another. The leader is deletable only after a hand-off.
  for pod in etcd-0 etcd-1 etcd-2; do
    etcd-guard handoff $pod --yes &&
      etcd-guard wait $pod --for=deletable --timeout=5m && kubectl delete pod $pod &&
      etcd-guard wait $pod --for=healthy --timeout=5m || break
  done

Exit codes: 0 the condition holds, 1 timeout, 2 wrong usage, 130 on Ctrl-C.
`,
  options: defineOptions({
    '--for CONDITION': [
      `deletable: a delete would be allowed, and etcd's state is known
healthy: its member is a healthy voter; this command asks etcd directly`,
      { choices: CONDITIONS, synonyms: { 'condition=deletable': 'deletable', 'condition=healthy': 'healthy' } },
    ],
    '--timeout DURATION': ['how long to wait; 0 checks once', { default: '30s' }],
    '--via MODE': ['auto, direct or webhook (see etcd-guard check); only for deletable', VIA_OPTION],
    ...GUARDS_OPTIONS,
  }),
  positional: POD_ARGUMENT,
  parse(args) {
    const condition = args.getChoice('for', CONDITIONS);
    if (!args.has('for')) args.problems.push(`--for is missing: ${CONDITIONS.join(' or ')}`);
    return {
      command: 'wait' as const,
      ...parsePodConfig(args),
      condition,
      timeoutMs: args.getDuration('timeout'),
    };
  },
} satisfies Command;
