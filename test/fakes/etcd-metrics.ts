import type { MemberId } from '../../src/decision/member-id.ts';
import { buildErrorFailure, TIMED_OUT, type Failure, type Outcome } from '../../src/etcd/failure.ts';
import type { MetricsClient } from '../../src/etcd/metrics/cluster.ts';
import type { MemberMetrics } from '../../src/decision/metrics/member-metrics.ts';
import type { MemberEndpoint } from '../../src/etcd/types.ts';
import type { FakeEtcd, FakeMember } from './etcd.ts';

/** Only 3.6 has the member list in its metrics. */
export type MetricsVersion = '3.5' | '3.6';
export const METRICS_VERSIONS: readonly MetricsVersion[] = ['3.5', '3.6'];

const FAILURES = {
  refuses: { kind: 'unreachable', cause: { kind: 'ConnectionRefused' }, connection: 'lost' },
  hangs: TIMED_OUT,
  proxyFails: { kind: 'unreachable', cause: { kind: 'NothingBehindProxy' }, connection: 'lost' },
  servesOtherPage: buildErrorFailure({ kind: 'NotEtcdMetrics' }),
  /** As when this process has run out of file descriptors. */
  isNotAsked: buildErrorFailure({ kind: 'NotSent' }),
} satisfies Readonly<Record<string, Failure>>;
const NO_ADDRESS: Failure = { kind: 'unreachable', cause: { kind: 'NoAddress' }, connection: 'not-tried' };

/** How a pod responds. With `failsHealth` and `stalls`, only /health fails or hangs. */
export type MetricsReach = 'answers' | 'failsHealth' | 'stalls' | keyof typeof FAILURES;

const RAFT_INDEX = 1_000_000n;

/** An in-memory implementation of MetricsClient, which shows the state of a FakeEtcd. It needs no login. */
export class FakeMetrics implements MetricsClient {
  version: MetricsVersion = '3.6';
  /** Any other port refuses connections. */
  port = 2379;
  /** How the pods respond that are not in `reachByPod`. A member that does not run refuses instead of answering. */
  reach: MetricsReach = 'answers';
  readonly reachByPod = new Map<string, MetricsReach>();
  /** What a member reports, by pod, if that differs from the truth. */
  readonly reports = new Map<string, Partial<MemberMetrics>>();
  /** All addresses that were asked. */
  readonly addresses = new Set<string>();
  /** Called before each round. */
  onRound: (page: 'metrics' | 'health') => void = () => undefined;
  readonly #getEtcd: () => FakeEtcd;
  /** A member that was removed stays a disconnected peer. */
  readonly #everListed = new Set<MemberId>();

  constructor(getEtcd: () => FakeEtcd) {
    this.#getEtcd = getEtcd;
  }

  readonly read: MetricsClient['read'] = (endpoints, timeoutMs) => this.#runRound('metrics', endpoints, timeoutMs);

  readonly readIfHealthy: MetricsClient['read'] = (endpoints, timeoutMs) =>
    this.#runRound('health', endpoints, timeoutMs);

  async #runRound(page: 'metrics' | 'health', endpoints: readonly MemberEndpoint[], timeoutMs: number) {
    this.onRound(page);
    for (const { id } of this.#getEtcd().members) this.#everListed.add(id);
    const answers = new Map(endpoints.map((endpoint) => [endpoint.pod, this.#answer(page, endpoint)]));
    if ([...answers.values()].some((one) => !one.ok && one.failure === TIMED_OUT))
      await new Promise((resolve) => setTimeout(resolve, timeoutMs));
    return answers;
  }

  #answer(page: 'metrics' | 'health', endpoint: MemberEndpoint): Outcome<MemberMetrics> {
    const { pod } = endpoint;
    const address = this.#chooseAddress(endpoint);
    if (address === null) return { ok: false, failure: NO_ADDRESS };
    this.addresses.add(address);
    const reach = this.reachByPod.get(pod) ?? this.reach;
    if (isFailure(reach)) return { ok: false, failure: FAILURES[reach] };
    const member = this.#getEtcd().members.find((one) => one.pod === pod && one.running);
    if (member === undefined || !address.endsWith(`:${this.port}`)) return { ok: false, failure: FAILURES.refuses };
    const actual = this.#describe(member);
    const failure = page === 'health' ? this.#checkHealth(actual, reach) : null;
    return failure === null ? { ok: true, value: { ...actual, ...this.reports.get(pod) } } : { ok: false, failure };
  }

  #chooseAddress({ address, otherAddresses = [] }: MemberEndpoint): string | null {
    return otherAddresses.find((other) => other.endsWith(`:${this.port}`)) ?? address;
  }

  #checkHealth({ hasLeader }: MemberMetrics, reach: MetricsReach): Failure | null {
    if (reach === 'stalls') return TIMED_OUT;
    const isHealthy = reach === 'answers' && hasLeader && !this.#getEtcd().alarms.corrupt?.length;
    return isHealthy ? null : buildErrorFailure({ kind: 'HealthCheckFailed' });
  }

  #describe({ pod, id, learner, lagEntries, isAlone }: FakeMember): MemberMetrics {
    const etcd = this.#getEtcd();
    const members = etcd.members.filter((other) => !isAlone || other.id === id);
    const connectedPeers = members.flatMap((other) =>
      other.running && !other.isAlone && other.id !== id ? other.id : [],
    );
    const peers = isAlone ? [] : [...this.#everListed].filter((other) => other !== id);
    return {
      id,
      isLeader: isAlone ?? etcd.leader === pod,
      hasLeader: isAlone ?? etcd.leader !== null,
      isLearner: learner,
      raftIndex: RAFT_INDEX,
      appliedIndex: RAFT_INDEX - BigInt(lagEntries),
      members: this.version === '3.6' ? members.map((other) => other.id) : null,
      connectedPeers,
      disconnectedPeers: peers.filter((other) => !connectedPeers.includes(other)),
    };
  }
}

function isFailure(reach: MetricsReach): reach is keyof typeof FAILURES {
  return reach in FAILURES;
}
