import { matchesLabels, type LabelSelector } from '../../src/kubernetes/guards/label-selector.ts';
import { policy as policySchema } from '../../src/kubernetes/guards/schema.ts';
import { buildFactsFromName, getTargetFacts } from '../../src/kubernetes/members/pod-facts.ts';
import type { Guard, PodFacts, Policy } from '../../src/decision/situation.ts';
import type { EtcdCluster } from '../../src/etcd/types.ts';
import { buildClusterStatus } from '../../src/status/cluster-status.ts';
import { buildPodFromName } from '../../src/status/dry-run.ts';
import type { GuardSnapshot } from '../../src/status/observation.ts';
import { buildGuardingCondition } from '../../src/status/accepted-condition.ts';
import type { GuardedCluster, GuardSource, NewReservation } from '../../src/webhook/admission/guard-source.ts';
import type { TargetPod } from '../../src/webhook/admission/request.ts';
import { getAddress } from './etcd.ts';
import { FakeLedger } from './ledger.ts';

export interface GuardOptions {
  readonly namespace?: string;
  readonly name?: string;
  readonly pods?: readonly string[];
  /** Addresses by pod name, for members that don't belong to a FakeEtcd. */
  readonly addresses?: Readonly<Record<string, string>>;
  /** Selects pods besides those that are named. */
  readonly selector?: LabelSelector;
  readonly policy?: Partial<Policy>;
  readonly suspend?: boolean;
}

/** A guard with its pods, `default/etcd` unless told otherwise. */
export function loadedGuard(options: GuardOptions) {
  const { namespace = 'default', name = 'etcd', selector, policy = {}, suspend } = options;
  const { addresses = {}, pods = Object.keys(addresses) } = options;
  const guard: Guard = {
    namespace,
    name,
    policy: policySchema.parse(policy),
    access: { kind: 'client' },
    ...(suspend && { suspended: true }),
  };
  return { guard, selector, pods: pods.map((pod) => podAt(pod, addresses[pod] ?? getAddress(pod))) };
}

type GuardWithPods = ReturnType<typeof loadedGuard>;

function podAt(name: string, address: string): PodFacts {
  return { name, address, hosts: [name], terminating: false, cordoned: false };
}

/** A GuardSource in memory, all of whose guards ask the given cluster. */
export function createSource(etcd: EtcdCluster, ...loaded: readonly GuardWithPods[]) {
  const guards = loaded.map((one) => fakeGuard(one, etcd));
  return {
    guards,
    async read(subject: TargetPod) {
      const { namespace, name, pod } = subject;
      return {
        target: pod === null ? buildFactsFromName(namespace, name) : getTargetFacts(pod, 2379),
        clusters: guards.filter((one) => one.selects(subject)).map((one) => one.clusterFor(name)),
      };
    },
    close: () => etcd.close(),
  };
}

function fakeGuard({ guard, selector, pods }: GuardWithPods, etcd: EtcdCluster) {
  const { namespace } = guard;
  const ledger = new FakeLedger();
  const clusterFor = (target: string): GuardedCluster => ({
    guard,
    etcd,
    pods,
    endpoints: pods.map(({ name, address }) => ({ pod: name, address })),
    ...ledger.read(target),
  });
  return {
    ledger,
    clusterFor,
    selects({ name, pod, namespace: place }: TargetPod): boolean {
      const isLabelled = pod !== null && selector !== undefined && matchesLabels(selector, pod.labels);
      return place === namespace && (isLabelled || pods.some((one) => one.name === name));
    },
    snapshot: (): GuardSnapshot => ({
      object: { metadata: { namespace, name: guard.name }, spec: { selector } },
      cluster: clusterFor(''),
      pods: pods.map(({ name }) => buildPodFromName(namespace, name)),
      protectionGap: null,
      accepted: buildGuardingCondition(pods.length),
      buildStatus(answered, now) {
        const found = answered === null ? { failure: 'it was not asked' } : { ...answered, pods };
        return buildClusterStatus(found, buildGuardingCondition(pods.length), now);
      },
    }),
  };
}

/** Simulates a process that is killed right after it has written its entry. */
export function abortAfterReserve(source: GuardSource): GuardSource {
  return {
    async read(subject) {
      const found = await source.read(subject, 1_000);
      const clusters = found.clusters.map((cluster) => ({
        ...cluster,
        async reserve(entry: NewReservation) {
          await cluster.reserve(entry);
          return new Promise<never>(() => undefined);
        },
      }));
      return { ...found, clusters };
    },
  };
}
