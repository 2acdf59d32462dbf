import { isOutOfRange } from '../ordinals.ts';
import type { Advice } from '../../text/denial.ts';
import { getMemberName, isLeader, type ClusterView, type MemberView } from '../cluster-view.ts';
import type { Evidence } from '../situation.ts';
import { formatEtcdctl, formatShellNote } from './etcdctl.ts';
import { formatNames, MAX_NAMES_SHOWN } from './format.ts';
import { formatRepairLink } from './repair-page.ts';

type GuardsAndPods = Pick<Evidence, 'guards' | 'pods'>;

/** Voters that etcd still lists, although their StatefulSet will make no pod for them. */
export interface SurplusMembers {
  readonly members: readonly MemberView[];
  readonly cause: string;
  readonly next: readonly Advice[];
}

/**
 * Describes the members among `candidates` that have no pod and whose ordinal is outside their StatefulSet's range.
 * Returns null if there are none.
 */
export function describeSurplusMembers(
  candidates: readonly MemberView[],
  { situation, view }: { readonly situation: GuardsAndPods; readonly view: ClusterView | null },
): SurplusMembers | null {
  if (view === null) return null;
  // At 0 replicas etcd is shut down, and needs all its members when it starts again.
  const sets = (situation.guards[0]?.statefulSets ?? []).filter(({ replicas }) => replicas > 0);
  const withoutPod = candidates.filter((member) => hasNoPod(member, view, situation));
  for (const set of sets) {
    const members = withoutPod.filter((member) => isOutOfRange(guessPodName(member, view), set));
    if (members.length === 0) continue;
    const names = formatNames(members.map((member) => guessPodName(member, view)));
    const [verb, pronoun] = members.length === 1 ? ['has', 'it'] : ['have', 'them'];
    return {
      members,
      cause: `${names} ${verb} no pod, and StatefulSet ${set.name} (replicas: ${set.replicas}) will make none`,
      next: [
        buildRemoveAdvice(`remove ${names} from etcd`, members, view, situation),
        [`to keep ${pronoun} instead, scale up. See ${formatRepairLink('a-member-will-never-come-back')}`],
      ],
    };
  }
  return null;
}

/** True if the member has no pod, or only a terminating one. False for the leader, which must be running somewhere. */
function hasNoPod({ id }: MemberView, view: ClusterView, { pods }: GuardsAndPods): boolean {
  const mayHavePod = pods.some(({ name, terminating }) => !terminating && view.candidateMemberIds(name).includes(id));
  return !mayHavePod && !isLeader(view, id);
}

/**
 * Returns the name that the member's pod would have. Prefers the peer URL, since a member that never started has no
 * name. Returns an empty string if the URL's domain differs from the domains of all members that have a pod. This
 * member may then run in another namespace.
 */
function guessPodName(member: MemberView, view: ClusterView): string {
  const [label, domain] = splitPeerHost(member);
  if (!/-\d+$/.test(label)) return getMemberName(member);
  const domains = view.members.filter(({ pods }) => pods.length > 0).map((other) => splitPeerHost(other)[1]);
  // `etcd` and `etcd.default.svc` are the same domain.
  const isSameDomain = domains.some(
    (other) => `${other}.`.startsWith(`${domain}.`) || `${domain}.`.startsWith(`${other}.`),
  );
  return isSameDomain ? label : '';
}

/** Splits the host of the member's first peer URL at its first dot. An IP has no domain. */
export function splitPeerHost({ peerUrls: [url = ''] }: MemberView): readonly [label: string, domain: string] {
  const host = URL.parse(url)?.hostname ?? '';
  const [label = '', ...domain] = /^[\d.]+$/.test(host) ? [host] : host.split('.');
  return [label, domain.join('.')];
}

function buildRemoveAdvice(
  text: string,
  members: readonly MemberView[],
  view: ClusterView,
  situation: GuardsAndPods,
): Advice {
  const pod = view.members.find(({ learner, health }) => !learner && health === 'Healthy')?.pods[0];
  const commands = members
    .slice(0, MAX_NAMES_SHOWN)
    .map(({ id }) => formatEtcdctl(situation, pod, `member remove ${id}`));
  return [`${text}${formatShellNote(situation, pod)}`, commands.join(' && ')];
}
