import type { MemberId } from './member-id.ts';
import type { AnswerForRules, ListedMember, PodForRules } from './situation.ts';

/** Maps pods to members and back. */
export interface Identities {
  /** Returns the ids of all members that the pod might be running, plus null if the pod might run no member at all. */
  candidateMemberIds(pod: string): readonly (MemberId | null)[];
  /** Returns the pods that report this member id, and the silent pods whose address or name matches the member. */
  getPods(id: MemberId): readonly string[];
}

interface PodIdentity {
  /**
   * For a pod that answered: the id it reports, if that id is in the member list. For a silent pod: the ids of the
   * members that match the pod's address or name.
   */
  readonly ids: readonly MemberId[];
  /** True if the pod answered Status, whether or not its id is in the member list. */
  readonly answered: boolean;
}

/**
 * Matches pods to members. A pod that answers is identified by the id it reports. A silent pod is
 * matched by the addresses in the member list and by member name. If the match is ambiguous, the
 * pod's candidates are every member it could be, plus null for "not a member".
 */
export function identifyPods(
  memberList: readonly ListedMember[],
  pods: readonly PodForRules[],
  answers: ReadonlyMap<string, AnswerForRules>,
  clusterId: string,
): Identities {
  const identities = new Map(
    pods.map((pod): [string, PodIdentity] => {
      const answer = answers.get(pod.name);
      if (answer?.kind !== 'status') return [pod.name, { ids: matchSilentPod(pod, memberList, pods), answered: false }];
      const isListed = answer.clusterId === clusterId && memberList.some(({ id }) => id === answer.id);
      return [pod.name, { ids: isListed ? [answer.id] : [], answered: true }];
    }),
  );
  const getPods = (id: MemberId): readonly string[] =>
    [...identities].flatMap(([pod, { ids }]) => (ids.includes(id) ? [pod] : []));
  const unmatchedIds = memberList.map(({ id }) => id).filter((id) => getPods(id).length === 0);
  return {
    getPods,
    candidateMemberIds(pod) {
      const { ids = [], answered = false } = identities.get(pod) ?? {};
      const [first, second] = ids;
      if (first === undefined) return answered ? [null] : [...unmatchedIds, null];
      const isUnambiguous = second === undefined && getPods(first).length === 1;
      return isUnambiguous ? [first] : [...ids, ...unmatchedIds, null];
    },
  };
}

/** Returns the members that match a silent pod by URL or by name. */
function matchSilentPod(
  pod: PodForRules,
  memberList: readonly ListedMember[],
  pods: readonly PodForRules[],
): readonly MemberId[] {
  const byUrl = matchByUrl(pod, memberList, pods);
  const byName = memberList.filter(({ name }) => name === pod.name);
  return [...new Set([...byUrl, ...byName].map(({ id }) => id))];
}

/**
 * Matches by exact client address, or else by host. A match by host counts only if it is one-to-one: the pod matches no
 * other member, and the member matches no other pod.
 */
function matchByUrl(
  pod: PodForRules,
  memberList: readonly ListedMember[],
  pods: readonly PodForRules[],
): readonly ListedMember[] {
  const { address } = pod;
  const exact = memberList.filter(({ clientAddresses }) => address !== null && clientAddresses.includes(address));
  if (exact.length === 1) return exact;
  const byHost = memberList.filter((member) => sharesHost(pod, member));
  const [first, second] = byHost;
  if (first === undefined || second !== undefined) return [];
  return pods.filter((other) => sharesHost(other, first)).length > 1 ? [] : byHost;
}

function sharesHost(pod: PodForRules, member: ListedMember): boolean {
  return pod.hosts.some((host) => member.hosts.some((listed) => matchesHost(listed, host)));
}

/**
 * True if `listed`, a host from the member list, equals `host` or is a longer DNS name for it, such as
 * `etcd-0.etcd.default.svc` for `etcd-0`. IP addresses must match exactly.
 */
function matchesHost(listed: string, host: string): boolean {
  return listed === host || (listed.startsWith(`${host}.`) && !/^[\d.]+$/.test(listed));
}
