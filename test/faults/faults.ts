import { ApiError } from '../../src/kubernetes/api/api.ts';
import { sleep } from '../../src/webhook/admission/deadline.ts';
import type { FakeMember, MoveBehaviour } from '../fakes/etcd.ts';
import type { MetricsReach } from '../fakes/etcd-metrics.ts';
import type { FakeApiFault } from '../fakes/fake-kubernetes.ts';
import { REVIEW_TIMEOUT_MS, type GuardedStatefulSet } from './guarded-stateful-set.ts';

interface Fault {
  readonly name: string;
  /** The calls that it can strike, such as `get pods` or `ask etcd`. */
  readonly of: RegExp;
  /** If set, it also strikes all later calls for the same resource. */
  readonly lasts?: true;
  /** If set, it is tried only from the first call of its kind. */
  readonly fromStart?: true;
  readonly strike: (guarded: GuardedStatefulSet) => FakeApiFault | void;
}

/** A fault of the call with that index. */
export interface Injection {
  readonly index: number;
  readonly call: string;
  readonly fault: Fault;
}

const API = / (?!(etcd|metrics)$)/;
const METRICS = / metrics$/;
const ROUND = /^(ask|prove) /;
const UNAVAILABLE = new ApiError('refused', 'answered 503');
/** The writer that wins a conflict reserves this PVC, which changes no verdict. */
export const RIVAL_CLAIM = 'data-etcd-9';

/** Changes how the member at that index responds, or all members. */
function reach(how: FakeMember['reach'], index?: number): Fault['strike'] {
  return ({ etcd }) => {
    for (const [at, member] of etcd.members.entries()) if (at === (index ?? at)) member.reach = how;
  };
}

/** Like `reach`, for the metrics. */
function reachMetrics(how: MetricsReach, index?: number): Fault['strike'] {
  return ({ etcd, metrics }) => {
    for (const [at, { pod }] of etcd.members.entries()) if (at === (index ?? at)) metrics.reachByPod.set(pod, how);
  };
}

const FAULTS: readonly Fault[] = [
  { name: 'fails', of: API, strike: () => UNAVAILABLE },
  { name: 'times out from then on', of: API, lasts: true, strike: () => 'hangs' },
  { name: 'is forbidden', of: API, lasts: true, fromStart: true, strike: () => new ApiError('forbidden', 'no') },
  { name: 'is too large', of: /^list (pods|services)/, strike: () => new ApiError('too-large', 'too many') },
  { name: 'loses its answer', of: /^(create|replace|patch|delete) /, strike: () => 'loses its answer' },
  {
    name: 'conflicts',
    of: /^(replace|patch|delete) etcdguards/,
    strike: (guarded) => guarded.reserve('etcd-9', { claim: RIVAL_CLAIM }),
  },
  {
    name: 'conflicts from then on',
    of: /^replace etcdguards/,
    lasts: true,
    strike(guarded) {
      guarded.reserve('etcd-9', { claim: RIVAL_CLAIM });
      // Calls take time, or the deadline would never come.
      guarded.api.hold = (_, at) => (at === 'start' ? sleep(700) : undefined);
    },
  },
  {
    name: 'ends after the deadline',
    of: /^replace /,
    strike: ({ api }) => void (api.hold = (_, at) => (at === 'start' ? sleep(REVIEW_TIMEOUT_MS) : undefined)),
  },
  { name: 'fails at all members', of: ROUND, strike: reach('forbids') },
  { name: 'times out at all members from then on', of: ROUND, lasts: true, strike: reach('hangs') },
  ...[0, 1, 2].flatMap((index) => [
    { name: `fails at member ${index}`, of: ROUND, strike: reach('forbids', index) },
    { name: `times out at member ${index}`, of: ROUND, strike: reach('hangs', index) },
  ]),
  { name: 'fails at all members', of: METRICS, strike: reachMetrics('servesOtherPage') },
  { name: 'is not sent', of: METRICS, strike: reachMetrics('isNotAsked') },
  { name: 'times out at all members from then on', of: METRICS, lasts: true, strike: reachMetrics('hangs') },
  ...[0, 1, 2].flatMap((index) => [
    { name: `fails at member ${index}`, of: METRICS, strike: reachMetrics('proxyFails', index) },
    { name: `times out at member ${index}`, of: METRICS, strike: reachMetrics('hangs', index) },
  ]),
  ...(['fails', 'hangs', 'losesItsAnswer', 'ignores'] satisfies MoveBehaviour[]).map((name): Fault => ({
    name,
    of: /^moveLeader /,
    strike: ({ etcd }) => void (etcd.whenMoved = name),
  })),
];

/** Returns each fault of each call. */
export function listInjections(calls: readonly string[]): readonly Injection[] {
  return calls.flatMap((call, index) =>
    FAULTS.filter(({ of, fromStart }) => of.test(call) && (!fromStart || calls.indexOf(call) === index)).map(
      (fault) => ({ index, call, fault }),
    ),
  );
}

/** Does the work with the fault, if one is given, and returns the calls that it made. */
export async function inject(guarded: GuardedStatefulSet, injection: Injection | null, work: () => Promise<unknown>) {
  const calls: string[] = [];
  let active = injection;
  const onCall = (verb: string, resource: string) => {
    const index = calls.push(`${verb} ${resource}`) - 1;
    guarded.api.hold = () => undefined;
    if (active === null || index < active.index || !active.call.endsWith(` ${resource}`)) return null;
    return index === active.index || active.fault.lasts ? (active.fault.strike(guarded) ?? null) : null;
  };
  guarded.api.fault = ({ verb, plural }) => onCall(verb, plural);
  guarded.etcd.hold = (call, at) => {
    reach('answers')(guarded);
    if (at === 'start') onCall(call, 'etcd');
  };
  guarded.metrics.onRound = (page) => {
    guarded.metrics.reachByPod.clear();
    onCall(page === 'health' ? 'check' : 'read', 'metrics');
  };
  await work();
  active = null;
  if (injection !== null && calls[injection.index] !== injection.call) throw new Error('the scene is not repeatable');
  return [...calls];
}
