import type { Advice } from '../../text/denial.ts';
import { findRejectedSetting } from '../cause.ts';
import { getMemberName, type MemberView, isLeader } from '../cluster-view.ts';
import type { MessageContext } from '../rule-context.ts';
import { findCause, type PodFacts, type StatefulSetState } from '../situation.ts';
import { formatGuardName, formatRetrySuffix } from './format.ts';
import { listProxyAdvice } from './proxy.ts';
import { buildCertificateAdvice, buildCredentialsAdvice } from './rejected-credentials.ts';
import { formatRepairLink } from './repair-page.ts';
import { buildReplaceAdvice } from './replace-command.ts';

/** Advises on a member that answers, but is not healthy. Returns null if waiting is enough. */
export function buildUnhealthyAdvice(member: MemberView, context: MessageContext): Advice | null {
  const name = getMemberName(member);
  switch (member.problem?.kind) {
    case 'Behind':
      return null;
    // The review was nearly out of time, and did not wait for the member as long as usual.
    case 'Timeout':
    case 'NameTimeout':
      return null;
    case 'OtherMemberList':
      // A member that is cut off or lags has only missed a change of the list.
      if (!hasCaughtUp(member, context)) return buildCheckAdvice(name, context);
      return buildReplaceAdvice(
        `unless a member is being added or removed right now, waiting does not help. Replace ${name}`,
        name,
        context,
      );
    case 'CorruptAlarm':
      return [`replace ${name}, and disarm the alarm: see ${formatRepairLink('an-alarm-is-raised')}`];
    default:
      return buildSettingsAdvice(name, context) ?? buildCheckAdvice(name, context);
  }
}

function hasCaughtUp(member: MemberView, { guard, view, situation }: MessageContext): boolean {
  const answer = situation.answers?.get(getMemberName(member));
  const followsLeader = answer?.kind === 'status' && isLeader(view, answer.leader);
  return followsLeader && Number(member.lag) < (guard?.policy.maxRaftLag ?? 0);
}

function buildCheckAdvice(pod: string, context: MessageContext): Advice {
  const text = `retry in a few seconds; if that lasts, check the network and the log of ${pod}`;
  return buildLogAdvice(text, pod, context);
}

/** Advises on a member that rejects the EtcdGuard's connection settings. Returns null for any other member. */
export function buildSettingsAdvice(pod: string, context: MessageContext): Advice | null {
  const setting = findRejectedSetting(findCause(context.situation.answers?.get(pod)));
  if (setting === null) return null;
  return (
    listProxyAdvice(context.situation, pod)[0] ??
    buildCertificateAdvice(pod, context) ??
    buildCredentialsAdvice(pod, context) ?? [
      `make ${pod} and spec.members of EtcdGuard ${formatGuardName(context)} agree${formatRetrySuffix(context)}`,
    ]
  );
}

/** Returns `text` with the command that prints the member's log, if the member runs in its pod. */
export function buildLogAdvice(text: string, pod: string, { guard, situation }: MessageContext): Advice {
  return guard?.podsFrom === 'addresses' || guard?.membersRunOnNodes === true
    ? [text]
    : [text, `kubectl logs ${pod} -n ${situation.target.namespace} --all-containers --tail=50`];
}

/** Advises reading the log of a container that has exited. */
export function buildEndedLogAdvice(pod: string, container: string, namespace: string): Advice {
  return [`see why ${pod} has ended`, `kubectl logs ${pod} -c ${container} -n ${namespace}`];
}

/** Advises deleting a pod that has an outdated template. Returns null for any other pod, or if its data would be lost. */
export function buildOutdatedPodAdvice(pod: string, { guard, situation }: MessageContext): Advice | null {
  const set = guard?.statefulSets?.find(({ outdatedPods }) => outdatedPods?.includes(pod));
  if (guard === null || set?.templateUpdate === undefined || wouldLoseData(pod, set, situation.pods)) return null;
  const partition = `'{"spec":{"updateStrategy":{"rollingUpdate":{"partition":0}}}}'`;
  const needsPartition = set.templateUpdate === 'NeedsPartition';
  const caveat = ` (this sets partition to 0: see ${formatRepairLink('update-the-chart-or-the-manifests')})`;
  // No wait: kubectl might mistake the new pod for the old one, and wait forever.
  const deletePod = `delete pod ${pod} --wait=false`;
  const commands = [...(needsPartition ? [`patch statefulset ${set.name} -p ${partition}`] : []), deletePod];
  return [
    `if the new template fixes ${pod}, delete that pod: it has the old one, and the rollout does not get to it${needsPartition ? caveat : ''}`,
    commands.map((args) => `kubectl ${args} -n ${guard.namespace}`).join(' && '),
  ];
}

function wouldLoseData(pod: string, { podsLosingData = [] }: StatefulSetState, pods: readonly PodFacts[]): boolean {
  return podsLosingData.includes(pod) || pods.some(({ name, dataAtRisk }) => name === pod && dataAtRisk !== undefined);
}
