import type { DenialParts } from '../../text/denial.ts';
import { getMemberName } from '../cluster-view.ts';
import { getOrdinal, isNamedAfter } from '../ordinals.ts';
import type { MessageContext } from '../rule-context.ts';
import { formatClusterName } from './format.ts';
import { formatRetryCommand, formatSuspendCommand } from './guard-command.ts';

/**
 * Describes a scale-down to 0 that has stopped halfway, because the target's data would be lost. No member comes back by
 * itself then, so the usual advice to wait would be wrong. Returns null in any other case.
 */
export function describeHeldShutdown(context: MessageContext): DenialParts | null {
  const { guard, situation, view } = context;
  const { target, pods } = situation;
  const set = target.scaledToZero;
  if (guard === null || set === undefined || target.data.kind !== 'lost') return null;
  // If etcd has other StatefulSets, this one may be meant to stay at 0 while etcd runs on.
  if (!pods.every(({ name }) => isNamedAfter(name, set.name))) return null;
  const names = [target.name, ...pods.map(({ name }) => name), ...(view?.members ?? []).map(getMemberName)];
  const ordinals = names.filter((name) => isNamedAfter(name, set.name)).map((name) => getOrdinal(name, set.name));
  const replicas = Math.max(view?.voters ?? 0, Math.max(...ordinals) - set.firstOrdinal + 1);
  return {
    why: [
      `StatefulSet ${set.name} is scaled to 0, but the data of ${target.name} would be lost with its pod: it is ${target.data.where}.`,
      `So etcd-guard keeps the leader and a quorum of ${formatClusterName(context)}.`,
    ],
    next: [
      [
        'to keep the data, scale up again. A member whose pod was deleted comes back empty, and may have to be replaced',
        `kubectl scale statefulset ${set.name} -n ${target.namespace} --current-replicas=0 --replicas=${replicas}`,
      ],
      [
        'if you mean to stop etcd and lose its data, suspend the EtcdGuard and make the controller retry',
        `${formatSuspendCommand(guard)} && ${formatRetryCommand(target)}`,
      ],
    ],
  };
}
