import type { GuardName } from '../../../cluster/guards/guard-name.ts';
import { guardCommand } from '../../../decision/words/guard-command.ts';
import type { NewEvent } from '../../../webhook/admission/events.ts';
import type { ObjectReference } from '../../../webhook/admission/guard-source.ts';

/** The label by which namespaces are protected, and by which they and StatefulSets say no. */
export const PROTECT = 'etcd-guard.io/protect';

const init = ({ namespace, name }: GuardName): string =>
  `${guardCommand(`init ${name} -n ${namespace}`)} | kubectl apply -f -`;
const optOut = ({ namespace, name }: GuardName): string =>
  `kubectl label statefulset ${name} -n ${namespace} ${PROTECT}=disabled`;

/** Why an etcd is not protected, and the next step; null: that is no news, and gets no Event. */
export const UNPROTECTED = {
  OptedOut: null,
  NotReady: null,
  NotReached: (etcd) =>
    `no quorum of its members has answered yet. See why: kubectl describe etcdguard ${etcd.name} -n ${etcd.namespace}`,
  NeedsSecrets: (etcd) =>
    `reaching it takes a Secret that etcd-guard may not read. Turn on autoProtect.secrets, or run: ${init(etcd)}`,
  UnknownConnection: (_, why) => why,
  HostNetwork: (etcd) =>
    `its pods are on the host network, where etcd-guard asks only when told to: ${init(etcd)}`,
  NoStatefulSet: (etcd) => `its pods belong to no StatefulSet. Protect it with: ${init(etcd)}`,
  SeveralStatefulSets: (etcd) =>
    `it has members outside of this StatefulSet. Protect it with: ${init(etcd)}`,
  SharedLabels: () =>
    'other pods of the namespace have the same labels. Give its pods a label of their own.',
  NameTaken: ({ name }) =>
    `EtcdGuard ${name} selects other pods. Correct its selector, or write one of another name.`,
  SystemNamespace: ({ namespace }) =>
    `namespace ${namespace} is never protected. Run it in a namespace of its own.`,
  LabelRemoved: ({ namespace }) =>
    `the label of its namespace was taken away. To protect it again: kubectl label namespace ${namespace} ${PROTECT}=auto`,
  TooManyGuards: (etcd) =>
    `its namespace has as many EtcdGuards as --auto-protect-limit allows. Raise that, or run: ${init(etcd)}`,
  GuardDeleted: (etcd) =>
    `its EtcdGuard was deleted, and comes back after a pause. To do without: ${optOut(etcd)}`,
  GuardRefused: (_, why) => `the API server refuses, and is asked again later: ${why}`,
} satisfies Record<string, null | ((etcd: GuardName, why: string) => string)>;

/** How an etcd stands. `Asleep`: it is scaled to 0; `Pending`: its guard has not looked at it yet. */
export interface ReconcileResult {
  readonly reason: keyof typeof UNPROTECTED | 'AutoProtected' | 'Asleep' | 'Pending';
  readonly why?: string;
}

export interface Finding extends ReconcileResult {
  /** Its StatefulSet, or one of its pods. */
  readonly about: ObjectReference;
  readonly pods: number;
}

export function isUnprotected(
  reason: ReconcileResult['reason'],
): reason is keyof typeof UNPROTECTED {
  return reason in UNPROTECTED;
}

/** null: there is nothing to tell. */
export function eventFor({ about, reason, why = '' }: Finding): NewEvent | null {
  const event = { about: [about], reason, action: 'Discovered' } as const;
  if (reason === 'AutoProtected') {
    const message = `EtcdGuard ${about.name} protects this etcd. To do without: ${optOut(about)}`;
    return { ...event, type: 'Normal', message };
  }
  const words = isUnprotected(reason) ? UNPROTECTED[reason]?.(about, why) : undefined;
  if (words === undefined) return null;
  return { ...event, type: 'Warning', message: `This etcd is not protected: ${words}` };
}
