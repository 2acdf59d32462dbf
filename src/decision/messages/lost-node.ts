import type { DenialParts } from '../../text/denial.ts';
import { quoteForShell } from '../../text/shell.ts';
import { findReasonToStay, isSilentOnLostNode, type ReasonToStay } from '../lost-node.ts';
import type { RuleContext } from '../rule-context.ts';

const OUT_OF_SERVICE_TAINT = 'node.kubernetes.io/out-of-service=nodeshutdown:NoExecute';

/** Returns what a denial says about the target's lost node, and the ways on. Both are empty for any other target. */
export function describeLostNode(context: RuleContext): Pick<DenialParts, 'why' | 'next'> {
  const { node } = context.situation.target;
  const reason = isSilentOnLostNode(context) ? findReasonToStay(context) : null;
  if (reason === null || node === undefined) return { why: [], next: [] };
  const why = [`Its node ${node} is not Ready, but ${describeReasonToStay(reason)}.`];
  const bringBack = [
    `bring node ${node} back`,
    `kubectl describe node ${quoteForShell(node)}`,
  ] as const;
  // The taint does not free a pod whose data would go with it.
  if (reason.kind === 'DataGoesWithPod') return { why, next: [bringBack] };
  const declareOff = [
    'only once that machine is off for good, declare it out of service, which lets its pods go',
    `kubectl taint node ${quoteForShell(node)} ${OUT_OF_SERVICE_TAINT}`,
  ] as const;
  return { why, next: [bringBack, declareOff] };
}

function describeReasonToStay(reason: ReasonToStay): string {
  switch (reason.kind) {
    case 'StandIn':
      return 'that machine holds the member and its data';
    case 'DataGoesWithPod':
      return 'the data of this pod may exist only there';
    case 'DataOnHostPath':
      return 'the data is on a hostPath there, so a new pod would start empty';
    case 'LeaderNamed':
      return `${reason.pod} still names a leader, so the member may be running`;
    case 'ReadyPodUnheard':
      return `${reason.pod} is Ready and gives etcd-guard no status, so etcd may be running`;
  }
}
