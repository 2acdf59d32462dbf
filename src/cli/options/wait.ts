import { defineOptions, type Command } from './arguments.ts';
import { GUARDS_OPTIONS, POD_ARGUMENT, parsePodConfig, VIA_OPTION } from './kubernetes.ts';

const CONDITIONS = ['deletable', 'healthy'] as const;

/** `etcd-guard wait` */
export const WAIT = {
  help: `Usage: etcd-guard wait POD --for=CONDITION [options]

Waits until POD can be deleted, or is healthy, and reports on stderr why it is waiting. It keeps
waiting if the pod does not exist yet, or if the API server is unreachable.

Examples:
  # Restart one pod after another. The leader can be deleted only after a leadership transfer,
  # for which etcd-guard must be able to log in. Otherwise use kubectl rollout restart.
  for pod in etcd-0 etcd-1 etcd-2; do
    etcd-guard handoff $pod --yes &&
      etcd-guard wait $pod --for=deletable --timeout=5m &&
      kubectl delete pod $pod --wait=false &&
      etcd-guard wait $pod --for=healthy --timeout=5m || break
  done

OPTIONS

Exit codes: 0 the condition holds, 1 timeout, 2 wrong usage, 130 on Ctrl-C.
`,
  options: defineOptions({
    '--for CONDITION': [
      `deletable: a deletion would be allowed, and etcd's state is known
healthy: the pod's member is a healthy voter; etcd must be reachable from here`,
      { choices: CONDITIONS, synonyms: { 'condition=deletable': 'deletable', 'condition=healthy': 'healthy' } },
    ],
    '--timeout DURATION': ['how long to wait; 0 checks once', { default: '30s' }],
    '--via MODE': ['auto, direct or webhook (see etcd-guard check); only with --for=deletable', VIA_OPTION],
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
