import type { Advice } from '../../text/denial.ts';
import { quoteForShell } from '../../text/shell.ts';
import { findRemainingVoters, isLeader, type ClusterView, type MemberView } from '../cluster-view.ts';
import type { MemberSetup, TemplateUpdate } from '../member-setup.ts';
import type { Evidence, Guard, PodFacts } from '../situation.ts';
import { formatEtcdctl } from './etcdctl.ts';
import { formatGuardCommand } from './guard-command.ts';
import { formatRepairLink, formatReplacementLink } from './repair-page.ts';

interface ReplaceContext {
  readonly situation: Pick<Evidence, 'guards' | 'pods'>;
  readonly view: ClusterView | null;
  /**
   * When an edit of the StatefulSet's template would apply to the member's next pod. Absent if the edit can't be
   * applied to that pod alone, if an owner would revert it, or if the StatefulSet was not read.
   */
  readonly templateUpdate?: TemplateUpdate | undefined;
}

/** The arguments of kubectl, without the namespace. */
type KubectlArgs = readonly string[];

type ReplacementPlan = NonNullable<ReturnType<typeof planReplacement>>;

/** Keeps an edit of the template from restarting healthy members. In audit mode, no denial would stop that rollout. */
export const ON_DELETE_PATCH = '{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}';

/**
 * Returns `text` with the command that replaces the member and its volume. If the command might not work for this etcd,
 * returns `text` with a pointer to the steps instead.
 */
export function buildReplaceAdvice(text: string, member: MemberView | undefined, context: ReplaceContext): Advice {
  const [guard] = context.situation.guards;
  const plan = member && planReplacement(member, context);
  if (guard && plan) return [`${text}${formatCaveats(plan)}`, formatReplacement(plan, guard, context)];
  return [`${text}: ${pointToReplacement(member?.pods ?? [], context.situation)}`];
}

/** Says where the steps are that replace the members of these pods. Ours are for the pods of a StatefulSet. */
export function pointToReplacement(names: readonly string[], { pods }: Pick<Evidence, 'pods'>): string {
  const owner = pods.find(({ name }) => names.includes(name))?.setup?.customOwner;
  return owner === undefined
    ? `see ${formatReplacementLink()}`
    : `leave that to the operator of ${owner.kind} ${owner.name}, whose manual says how`;
}

function formatCaveats({ needsMemberAdd, needsStateVariable }: ReplacementPlan): string {
  const strategy = `this sets updateStrategy to OnDelete; to set it back, see ${formatReplacementLink('resume-rolling-updates')}`;
  const chart = `then see ${formatRepairLink('update-the-chart-or-the-manifests')}`;
  const haste = "don't split the line, or the image adds the member again on the old volume";
  const caveats = [...(needsMemberAdd ? [] : [haste]), ...(needsStateVariable ? [strategy, chart] : [])];
  return caveats.length === 0 ? '' : ` (${caveats.join('; ')})`;
}

function formatReplacement(plan: ReplacementPlan, guard: Guard, { situation, view }: ReplaceContext): string {
  const { member, pod, claims, healthyPod, needsMemberAdd, templateChanges } = plan;
  const etcdctl = (args: string): string => formatEtcdctl(situation, healthyPod, args);
  const kubectl = (args: KubectlArgs): string =>
    ['kubectl', '-n', guard.namespace, ...args].map(quoteForShell).join(' ');
  const handOff = formatGuardCommand(`handoff ${pod} -n ${guard.namespace} --yes`, guard);
  const add = `member add ${member.name} --peer-urls=${quoteForShell(member.peerUrls.join(','))}`;
  // No grace period: a restarted container's start script could add the member again, on the old volume.
  // No wait: kubectl might mistake the new pod for the old one, and wait forever.
  const deletePod = kubectl(['delete', 'pod', pod, '--now', '--ignore-not-found', '--wait=false']);
  return [
    ...templateChanges.map(kubectl),
    ...(isLeader(view, member.id) ? [handOff] : []),
    etcdctl(`member remove ${member.id}`),
    // The pod may be Pending by now. It would not hold its PVC, and would start on the new one with the old template.
    // An image that adds the member by itself must not get a new pod on the old volume.
    ...(needsMemberAdd && templateChanges.length > 0 ? [deletePod] : []),
    kubectl(['delete', 'pvc', ...claims, '--wait=false']),
    deletePod,
    // Last, or a restarting container could join on the volume that is being deleted.
    ...(needsMemberAdd ? [etcdctl(add)] : []),
  ].join(' && ');
}

/** Returns the values that the replacement command is built from, or null if any of them is unknown. */
function planReplacement(member: MemberView, { situation, view, templateUpdate }: ReplaceContext) {
  const pod = situation.pods.find(({ name }) => name === member.pods[0]);
  const healthyPod = view && findPodForEtcdctl(member, view);
  if (!pod?.setup?.rejoin || !healthyPod) return null;
  if (!isAddable(member) || !areClaimsRecreated(pod, situation.pods)) return null;
  const { claims, rejoin } = pod.setup;
  const templateChanges = rejoin.needsStateVariable ? planInitialClusterStateChange(pod.setup, templateUpdate) : [];
  return templateChanges && { ...rejoin, member, pod: pod.name, claims, healthyPod, templateChanges };
}

/**
 * Returns the pod of another voter. Returns undefined if any other voter is unhealthy, because etcd adds no member
 * while a voter is down. Also returns undefined if another voter's data is at risk, because that repair begins with a
 * snapshot.
 */
function findPodForEtcdctl(member: MemberView, view: ClusterView): string | undefined {
  const others = view.members.filter(({ id, learner }) => !learner && id !== member.id);
  const areOthersHealthy = findRemainingVoters(view, [member.id]).healthy.length === others.length;
  // A null lag means that the member did not answer. A leader that does not answer can't hand leadership over.
  const isSilentLeader = isLeader(view, member.id) && member.lag === null;
  return areOthersHealthy && !isSilentLeader ? others.flatMap(({ pods }) => pods)[0] : undefined;
}

/** True if the member's name and URLs can be passed to `member add`. */
function isAddable({ name, peerUrls }: MemberView): boolean {
  return /^\w[\w.-]{0,252}$/.test(name) && peerUrls.length > 0;
}

/** True if the pod's StatefulSet would recreate the pod's claims, and no other member uses those claims. */
function areClaimsRecreated({ name, setup }: PodFacts, pods: readonly PodFacts[]): boolean {
  if (!setup?.statefulSet || setup.claims.length === 0) return false;
  // Claims from a volumeClaimTemplate are named TEMPLATE-POD. Nothing recreates other claims, so the pod would stay
  // Pending.
  if (!setup.claims.every((claim) => claim.endsWith(`-${name}`))) return false;
  const otherClaims = pods.flatMap((pod) => (pod.name === name ? [] : (pod.setup?.claims ?? [])));
  return !otherClaims.some((claim) => setup.claims.includes(claim));
}

/** Returns the kubectl calls that give the next pod ETCD_INITIAL_CLUSTER_STATE=existing, or null if none would work. */
function planInitialClusterStateChange(
  { statefulSet, container }: MemberSetup,
  templateUpdate: TemplateUpdate | undefined,
): readonly KubectlArgs[] | null {
  if (templateUpdate === undefined) return null;
  const target = `statefulset/${statefulSet}`;
  return [
    ['patch', target, '-p', ON_DELETE_PATCH],
    ['set', 'env', target, '-c', container, 'ETCD_INITIAL_CLUSTER_STATE=existing'],
  ];
}
