import type { Advice } from '../../text/denial.ts';
import { MIN_FAULT_TOLERANT_SIZE, type ClusterView } from '../cluster-view.ts';
import { usesClient } from '../etcd-access.ts';
import type { Guard, PodFacts } from '../situation.ts';
import { formatGuardCommand } from './guard-command.ts';
import { formatRepairLink, formatReplacementLink } from './repair-page.ts';

export interface ReplaceContext {
  readonly situation: {
    readonly guards: readonly Guard[];
    readonly pods: readonly Pick<PodFacts, 'name' | 'setup' | 'isExpectedBack'>[];
  };
  readonly view: ClusterView | null;
}

/** The command needs the user's permissions, which etcd-guard's pod does not have. */
export const ON_OWN_MACHINE = 'on your own machine (to install it, see docs/reference/command-line.md#install)';

export function formatReplaceCommand(pod: string, namespace: string): string {
  return `etcd-guard replace ${pod} -n ${namespace}`;
}

/** Returns `text` with the command that replaces the pod's member or, if that can't apply, with a pointer to the steps. */
export function buildReplaceAdvice(text: string, pod: string | undefined, context: ReplaceContext): Advice {
  return findReplaceAdvice(text, pod, context) ?? [`${text}: ${pointToReplacement(pod, context.situation)}`];
}

/** Returns `text` with the command that replaces the pod's member, or null if the command is known to refuse. */
export function findReplaceAdvice(
  text: string,
  pod: string | undefined,
  context: ReplaceContext,
): Required<Advice> | null {
  if (pod === undefined) return null;
  const members = (context.view?.members ?? []).filter(({ pods }) => pods.includes(pod));
  return members.length === 1 ? findReplaceCommand(text, pod, context) : null;
}

/** Like `findReplaceAdvice`, but also for a pod whose member was removed already. */
export function findReplaceCommand(
  text: string,
  pod: string,
  { situation, view }: ReplaceContext,
): Required<Advice> | null {
  const [guard] = situation.guards;
  if (guard === undefined || !supportsReplace(guard)) return null;
  if (!isInPlainStatefulSet(pod, situation) || view === null || !canSpareMember(pod, view)) return null;
  const isDataAtRisk = view.members.some(({ dataAtRisk }) => dataAtRisk !== null);
  const snapshot = isDataAtRisk ? `save a snapshot (${formatRepairLink('save-a-snapshot')}), then ` : '';
  return [`${text}: ${snapshot}run this command ${ON_OWN_MACHINE}`, formatReplaceCommand(pod, guard.namespace)];
}

/** The command needs pods of its own for the members, and a login to etcd. */
function supportsReplace({ podsFrom, membersRunOnNodes, access }: Guard): boolean {
  return podsFrom !== 'addresses' && membersRunOnNodes !== true && usesClient({ access });
}

/**
 * True if all other voters are healthy, which `replace` requires. A voter whose PVC is being deleted still works, so it
 * counts as healthy.
 */
function canSpareMember(pod: string, { leader, members }: ClusterView): boolean {
  if (leader.kind !== 'confirmed' || members.some(({ learner }) => learner)) return false;
  const others = members.filter(({ pods }) => !pods.includes(pod));
  return others.length + 1 >= MIN_FAULT_TOLERANT_SIZE && others.every(({ health }) => health === 'Healthy');
}

/** True if the pod belongs to a StatefulSet that no operator is known to own. */
function isInPlainStatefulSet(pod: string, situation: ReplaceContext['situation']): boolean {
  const hasStatefulSet = situation.pods.some(({ name, setup }) => name === pod && setup?.statefulSet);
  return hasStatefulSet && findOwner(pod, situation) === undefined;
}

/** Returns the object that owns the pod in place of a StatefulSet or, if that was read, the owner of its StatefulSet. */
function findOwner(pod: string | undefined, { guards: [guard], pods }: ReplaceContext['situation']) {
  const setup = pods.find(({ name }) => name === pod)?.setup;
  return setup?.customOwner ?? guard?.statefulSets?.find(({ name }) => name === setup?.statefulSet)?.owner;
}

/**
 * Returns the step for missing voters while a replacement is unfinished, and null otherwise. The usual steps would add
 * or remove a member by hand, or scale down.
 */
export function findFinishAdvice(guard: Guard | null | undefined): Advice | null {
  if (guard?.isReplacing !== true) return null;
  return [
    'a member is being replaced. Wait for that or, if it was interrupted, finish it. The status has the command',
    formatGuardCommand(`status ${guard.name} -n ${guard.namespace}`),
  ];
}

/** Says where the steps are that replace the pod's member. Ours are for the pods of a StatefulSet. */
export function pointToReplacement(pod: string | undefined, situation: ReplaceContext['situation']): string {
  const owner = findOwner(pod, situation);
  return owner === undefined
    ? `see ${formatReplacementLink()}`
    : `leave that to the operator of ${owner.kind} ${owner.name}, whose manual says how`;
}
