import type { Advice } from '../../text/denial.ts';
import { quoteForShell } from '../../text/shell.ts';
import { isLeader, type ClusterView, type MemberView } from '../cluster-view.ts';
import type { Evidence, PodFacts } from '../situation.ts';
import { formatEtcdctl } from './etcdctl.ts';
import { formatGuardCommand } from './guard-command.ts';
import { formatRepairLink } from './repair-page.ts';

type Cluster = Pick<Evidence, 'guards' | 'pods'>;

/**
 * Returns `text` with the command that replaces the member and its volume. If the command might not work for this etcd,
 * returns it with a link to the steps instead.
 */
export function buildReplaceAdvice(
  text: string,
  member: MemberView | undefined,
  { situation, view }: { readonly situation: Cluster; readonly view: ClusterView | null },
): Advice {
  const command = member && view && formatReplacement(member, view, situation);
  return command
    ? [text, command]
    : [`${text}: see ${formatRepairLink('replace-a-member-and-its-volume')}`];
}

function formatReplacement(member: MemberView, view: ClusterView, cluster: Cluster): string | null {
  const [guard] = cluster.guards;
  const pod = cluster.pods.find(({ name }) => name === member.pods[0]);
  const healthyPod = findPodForEtcdctl(member, view);
  if (guard === undefined || pod === undefined || healthyPod === undefined) return null;
  const etcdctl = (args: string): string => formatEtcdctl(cluster, healthyPod, args);
  const steps = buildRejoinSteps(member, pod, { etcdctl, namespace: guard.namespace });
  if (steps === null || sharesClaim(pod, cluster)) return null;
  const handOff = formatGuardCommand(`handoff ${pod.name} -n ${guard.namespace} --yes`, guard);
  return [
    ...(isLeader(view, member.id) ? [handOff] : []),
    etcdctl(`member remove ${member.id}`),
    ...steps,
  ].join(' && ');
}

/**
 * Returns the pod of another voter. Returns undefined unless all others are healthy and keep their data: etcd adds no
 * member while one is down, and a rollout would empty those whose claims are being deleted.
 */
function findPodForEtcdctl(member: MemberView, view: ClusterView): string | undefined {
  const others = view.members.filter(({ id, learner }) => !learner && id !== member.id);
  const isSettled = others.every(
    ({ health, dataLossReason }) => health === 'Healthy' && dataLossReason === null,
  );
  // A leader that does not answer can't hand leadership over.
  const isStuck = isLeader(view, member.id) && member.lag === null;
  return isSettled && !isStuck ? others.flatMap(({ pods }) => pods)[0] : undefined;
}

/** Returns the commands that follow `member remove`, or null if the pod does not show what they are. */
function buildRejoinSteps(
  { name, peerUrls }: MemberView,
  { name: pod, setup }: PodFacts,
  { etcdctl, namespace }: { etcdctl: (args: string) => string; namespace: string },
): readonly string[] | null {
  const { statefulSet, rejoin, claims = [], container = '' } = setup ?? {};
  if (!statefulSet || !rejoin || claims.length === 0 || !isAddable(name, peerUrls)) return null;
  const kubectl = (...args: readonly string[]): string =>
    ['kubectl', '-n', namespace, ...args].map(quoteForShell).join(' ');
  const add = etcdctl(`member add ${name} --peer-urls=${quoteForShell(peerUrls.join(','))}`);
  const state = 'ETCD_INITIAL_CLUSTER_STATE=existing';
  const setState = kubectl('set', 'env', `statefulset/${statefulSet}`, '-c', container, state);
  // The template changes last, so its rollout can't restart a member that etcdctl needs. The pod goes after that, so
  // the new one has the state, and finds itself listed.
  return [
    kubectl('delete', 'pvc', ...claims, '--wait=false'),
    ...(rejoin.needsMemberAdd ? [add] : []),
    ...(rejoin.needsStateVariable ? [setState] : []),
    kubectl('delete', 'pod', pod, '--ignore-not-found'),
  ];
}

/** True if the name and the URLs can be passed to `member add`. */
function isAddable(name: string, peerUrls: readonly string[]): boolean {
  return /^\w[\w.-]{0,252}$/.test(name) && peerUrls.length > 0;
}

function sharesClaim(pod: PodFacts, { pods }: Cluster): boolean {
  const otherClaims = pods.flatMap((other) => (other === pod ? [] : (other.setup?.claims ?? [])));
  return otherClaims.some((claim) => pod.setup?.claims.includes(claim));
}
