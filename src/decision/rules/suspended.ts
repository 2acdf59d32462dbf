import { formatClusterName, getTargetName } from '../messages/format.ts';
import { acceptsDowntime } from '../rule-context.ts';
import { allow, type Rule, type RuleMessages } from './rule.ts';

/** Allows the deletion of a pod if all its EtcdGuards set `spec.suspend`, which means that etcd is being shut down. */
export const rule: Rule = {
  id: 'suspended',
  reason: 'Suspended',
  description: 'each EtcdGuard that selects the pod has `spec.suspend`: its etcd cluster is being shut down',
  applies: ({ situation: { guards } }) => guards.every((guard) => guard.suspended === true),
  // The whole cluster is shutting down, so a reservation would only block other deletions.
  outcome: () => allow('Suspended', { reserve: 'no' }),
};

/** Allows the deletion of a pod whose whole StatefulSet is shutting down, if the policy permits that. */
export const statefulSetShutdown: Rule = {
  id: 'shut-down',
  reason: 'Suspended',
  description:
    'its StatefulSet is deleted, is scaled to 0 and its data is not known to be lost (or `quorum: Warn` accepts that, without deletion protection), or recreates it and its data outlives it; or it is collected after the operator’s object that owned its EtcdGuard; and each EtcdGuard that selects the pod has `shutdown: Allow`',
  applies: ({ situation, situation: { guards, target, request } }) =>
    target.shutDown === true &&
    // A restart is no part of the update, and keeps data that the pod's recreation would lose.
    (target.recreated !== true || (target.data.kind === 'retained' && request.restart !== true)) &&
    guards.every(({ policy }) => policy.shutdown === 'Allow') &&
    // The review of the StatefulSet denies such a loss, but it fails open.
    (target.scaledToZero === undefined ||
      target.data.kind !== 'lost' ||
      guards.every((guard) => acceptsDowntime({ guard, situation }))),
  // The StatefulSet may be scaled up again before this pod is removed. Try to write a reservation, so that later
  // reviews count the pod as deleted.
  outcome: () => allow('Suspended', { reserve: 'ifPossible' }),
};

export const messages: RuleMessages = {
  message: (context) => `${getTargetName(context)} can be deleted without a check: ${describeShutdown(context)}.`,
  warnings: (context) => [
    `etcd-guard allows deleting ${getTargetName(context)} without a check: ${describeShutdown(context)}.`,
  ],
};

function describeShutdown(context: Parameters<typeof formatClusterName>[0]): string {
  const { guards, target } = context.situation;
  if (!guards.every(({ suspended }) => suspended === true)) {
    if (target.customOwner !== undefined)
      return "the operator's object of its etcd is deleted (policy.shutdown: Allow)";
    return 'its StatefulSet is deleted, scaled to 0 or recreates its pods (policy.shutdown: Allow)';
  }
  return guards.length === 1
    ? `${formatClusterName(context)} is suspended (spec.suspend)`
    : 'every EtcdGuard that selects it is suspended (spec.suspend)';
}
