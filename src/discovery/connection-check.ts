import { randomUUID } from 'node:crypto';
import type { MemberEndpoint } from '../etcd/types.ts';
import type { ClusterView, MemberView } from '../decision/cluster-view.ts';
import { findCause, type Answer, type StatusAnswer } from '../decision/situation.ts';
import type { ClusterReader } from '../kubernetes/guards/cluster-reader.ts';
import { askMembers, describeNoAnswers } from '../status/observation.ts';
import type { DiscoveredCluster } from './clusters.ts';
import { isSameHost } from './peers.ts';
import type { MembersSpec } from './spec-fragment.ts';
import { findRejectedSetting, type Cause } from '../decision/cause.ts';
import { hasVotersWithoutPod } from '../decision/messages/out-of-reach.ts';
import { splitPeerHost } from '../decision/messages/surplus-members.ts';
import { describeCause } from '../decision/messages/causes.ts';

/** The result of a test connection to the members, with the settings of a proposed EtcdGuard. */
export type ConnectionTestResult =
  | {
      readonly kind: 'reached';
      readonly voters: number;
      /**
       * The host names of voters that are in the member list but don't seem to be running. Such a voter may still run
       * in a pod that was discovered as part of another etcd.
       */
      readonly absentVoters?: readonly string[];
      /** The number of pods that the test queried. Pods may have been added since the caller listed them. */
      readonly podCount?: number;
      readonly message: string;
    }
  /**
   * `separate-clusters`: the pods belong to different clusters. `settings-rejected`: the members permanently reject
   * these connection settings. `inconclusive`: too few members answered to tell.
   */
  | {
      readonly kind: 'separate-clusters' | 'settings-rejected' | 'inconclusive';
      readonly hasVotersWithoutPod?: true;
      /** Why the members gave no status. */
      readonly causes?: readonly Cause[];
      readonly message: string;
    };

export const NOT_TESTED: ConnectionTestResult = { kind: 'inconclusive', message: '' };

/** Tries to connect to a cluster in the same way as an EtcdGuard with these `spec.members` would. */
export type ConnectionTest = (etcd: DiscoveredCluster, members: MembersSpec) => Promise<ConnectionTestResult>;

const READ_TIMEOUT_MS = 5_000;

/**
 * Returns a connection test for an EtcdGuard with these labels. Each member has as long to answer as it would in a
 * review whose overall timeout is `timeoutMs`.
 */
export function createConnectionTest(reader: ClusterReader, timeoutMs: number, labels = {}): ConnectionTest {
  return async ({ name, namespace, selector }, members) => {
    // Connections are cached by the guard's uid. With a random uid, no test closes the connection of another test.
    const metadata = { name, namespace, labels, uid: randomUUID(), resourceVersion: '0' };
    const guard = { metadata, spec: { selector, members } };
    const { cluster } = await reader.resolve(guard, () => READ_TIMEOUT_MS);
    if (cluster.failure !== undefined) {
      return {
        kind: 'inconclusive',
        message: `the connection can't be tested from here: ${cluster.failure}`,
      };
    }
    const { view, answers } = await askMembers(cluster, timeoutMs).finally(() => cluster.etcd.close());
    return classifyAnswers(view, answers, cluster.endpoints);
  };
}

export function classifyAnswers(
  view: Pick<ClusterView, 'memberListState' | 'voters' | 'healthyVoters' | 'members'>,
  answers: ReadonlyMap<string, Answer>,
  endpoints: readonly MemberEndpoint[],
): ConnectionTestResult {
  if (view.memberListState === 'conflicting' || areSeparateClusters(answers, endpoints)) {
    return { kind: 'separate-clusters', message: 'its pods belong to several etcd clusters' };
  }
  if (view.memberListState === 'agreed') {
    const message = `tried from here: ${view.healthyVoters}/${view.voters} healthy`;
    const absentVoters = findAbsentVoters(view.members);
    return {
      kind: 'reached',
      voters: view.voters,
      absentVoters,
      podCount: endpoints.length,
      message,
    };
  }
  for (const [pod, answer] of answers) {
    if (answer.kind !== 'error' || findRejectedSetting(answer.cause) === null) continue;
    return {
      kind: 'settings-rejected',
      causes: [answer.cause],
      message: `${pod} can't be queried: ${describeCause(answer.cause)}`,
    };
  }
  if (hasVotersWithoutPod({ answers, pods: endpoints }))
    return { kind: 'inconclusive', hasVotersWithoutPod: true, message: 'tried from here: its pods are no quorum' };
  const message = `${describeNoAnswers(answers)}; kubectl get etcdguards shows whether etcd-guard reaches them`;
  const causes = [...answers.values()].flatMap((answer) => findCause(answer) ?? []);
  return { kind: 'inconclusive', causes, message };
}

/**
 * Returns the host names of the voters that don't seem to be running. A voter without a pod counts as absent if:
 * - it has never started (its name is empty), or
 * - its address is under the same Service as the address of a member with a pod.
 * Any other voter without a pod may be running elsewhere.
 */
function findAbsentVoters(members: readonly MemberView[]): readonly string[] {
  const domains = members.flatMap((member) => (member.pods.length > 0 ? splitPeerHost(member)[1] : []));
  return members
    .filter(({ learner, pods }) => !learner && pods.length === 0)
    .flatMap((member) => {
      const [hostname, domain] = splitPeerHost(member);
      const sharesService = domain !== '' && domains.some((other) => isSameHost(domain, other));
      return member.name === '' || sharesService ? [hostname] : [];
    });
}

/**
 * True if each pod is the only member of its own cluster. Cluster and member ids can't show this, because all etcds
 * started without peers get the same ids.
 */
function areSeparateClusters(answers: ReadonlyMap<string, Answer>, endpoints: readonly MemberEndpoint[]) {
  const byAddress = new Map<string | null, StatusAnswer>();
  for (const { pod, address } of endpoints) {
    const answer = answers.get(pod);
    if (answer?.kind === 'status') byAddress.set(address, answer);
  }
  return byAddress.size > 1 && [...byAddress.values()].every(({ memberList }) => memberList?.length === 1);
}
