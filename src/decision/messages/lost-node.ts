import type { Advice, DenialParts } from '../../text/denial.ts';
import { quoteForShell } from '../../text/shell.ts';
import { findReasonToStay, isSilentOnLostNode, type ReasonToStay } from '../lost-node.ts';
import type { MessageContext } from '../rule-context.ts';
import type { TargetFacts } from '../situation.ts';

const OUT_OF_SERVICE_TAINT = 'node.kubernetes.io/out-of-service=nodeshutdown:NoExecute';

/** Returns what a denial says about the target's lost node, and the ways on. Both are empty for any other target. */
export function describeLostNode(context: MessageContext): Pick<DenialParts, 'why' | 'next'> {
  const { target } = context.situation;
  const { node, isNodeUnread } = target;
  if (node === undefined) return { why: [], next: [] };
  if (isNodeUnread === true && context.answer?.kind === 'silent') {
    const why = `Its node ${node} could not be read, so etcd-guard can't tell whether the pod is down.`;
    // An obstacle has its own advice to retry, and may be why the read failed.
    if (context.situation.obstacle !== null) return { why: [why], next: [] };
    return { why: [why], next: [["retry; if this lasts, check etcd-guard's permission to get nodes"]] };
  }
  const reason = isSilentOnLostNode(context) ? findReasonToStay(context) : null;
  if (reason === null) return { why: [], next: [] };
  return {
    why: [`Its node ${node} is not Ready, but ${describeReasonToStay(reason)}.`],
    next: [
      [`bring node ${node} back`, `kubectl describe node ${quoteForShell(node)}`],
      ...buildOutOfServiceAdvice(node, reason, target),
    ],
  };
}

function buildOutOfServiceAdvice(node: string, reason: ReasonToStay, target: TargetFacts): readonly Advice[] {
  // The taint does not free a pod whose data may go with it.
  if (reason.kind === 'DataGoesWithPod' && !doMountsOutlivePod(target)) return [];
  const effect = "Kubernetes then force-deletes all pods on that node, not only etcd's, and detaches their volumes";
  const command = `kubectl taint node ${quoteForShell(node)} ${OUT_OF_SERVICE_TAINT}`;
  return [
    [
      `only once that machine is permanently off, declare it out of service. ${effect}${describeOutcome(reason)}`,
      command,
    ],
  ];
}

function doMountsOutlivePod({ data, keepsMountsOnceOff }: TargetFacts): boolean {
  return data.kind === 'unknown' && data.viaClaimDeletion !== true && keepsMountsOnceOff === true;
}

function describeOutcome({ kind }: ReasonToStay): string {
  if (kind === 'LeaderNamed') return '';
  return kind === 'DataGoesWithPod'
    ? '. This pod can then be deleted, and any data outside its volumes is lost'
    : '. Its members have to be replaced or restored';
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
  }
}
