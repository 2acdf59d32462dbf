import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { groupByNode } from '../../../src/addons/page/nodes.ts';
import { checkNode } from '../../../src/cli/check/check-nodes.ts';
import type { GuardAccess } from '../../../src/cli/guards/access.ts';
import type { Policy } from '../../../src/decision/situation.ts';
import type { PodSnapshot } from '../../../src/pods/pod.ts';
import { observe } from '../../../src/status/observation.ts';
import { FakeEtcd, type FakeMember } from '../../fakes/etcd.ts';
import { createSource, loadedGuard } from '../../fakes/guards.ts';

const STATE_NAMES = ['healthy', 'stopped', 'hanging', 'lagging', 'stalled', 'reserved'] as const;
type State = (typeof STATE_NAMES)[number];

/** What may be the matter with one member. */
const STATES = {
  healthy: {},
  stopped: { running: false },
  hanging: { reach: 'hangs' },
  lagging: { lagEntries: 50_000 },
  stalled: { reach: 'servesNoRead' },
  reserved: {},
} satisfies Record<State, Partial<FakeMember>>;

interface Cluster {
  readonly voters: number;
  readonly learners?: number;
  readonly expectedVoters?: number;
  readonly policy: Partial<Policy>;
}

/** Builds a cluster that etcd-0 leads, in which the member `affected` is in that state. */
async function setUp(cluster: Cluster, affected: string, state: State) {
  const pods = listPods(cluster);
  const etcd = new FakeEtcd(pods.slice(0, cluster.voters), pods.slice(cluster.voters));
  Object.assign(etcd.member(affected), STATES[state]);
  const loaded = loadedGuard({ pods, policy: cluster.policy });
  const guard = { ...loaded.guard, voters: cluster.expectedVoters ?? cluster.voters };
  const source = createSource(etcd, { ...loaded, guard });
  if (state === 'reserved') {
    await source.guards[0]
      ?.clusterFor(affected)
      .reserve({ reason: 'Spared', by: 'admin', handOffTo: null, gracePeriodSeconds: 30 });
  }
  const guards: GuardAccess = {
    namespace: 'default',
    source,
    api: null,
    find: async () => source.guards.map((one) => one.snapshot()),
    readPod: async () => null,
    recordEvent: async () => null,
    close: () => source.close(),
  };
  return guards;
}

function listPods({ voters, learners = 0 }: Cluster): readonly string[] {
  return Array.from({ length: voters + learners }, (_, at) => `etcd-${at}`);
}

/** Returns each set of pods that could share a node. */
function listPlacements(pods: readonly string[]): readonly (readonly string[])[] {
  return pods.flatMap((pod, at) => [[pod], ...listPlacements(pods.slice(at + 1)).map((rest) => [pod, ...rest])]);
}

/** Asks both whether the node that runs the pods in `placement` may be drained. */
async function askBoth(guards: GuardAccess, placement: readonly string[]) {
  const [snapshot] = await guards.find(null);
  if (snapshot === undefined) throw new Error('there is no guard');
  const pods = snapshot.pods
    .filter(({ name }) => placement.includes(name))
    .map((pod): PodSnapshot => ({ ...pod, nodeName: 'node' }));
  const etcdPods = pods.map((pod) => ({ pod, guard: 'etcd', standIn: false, isRecordedLeader: false }));
  const context = { guards, via: 'direct', printNote: () => undefined } as const;
  const [observation, checked] = await Promise.all([
    observe({ ...snapshot, pods }, guards),
    checkNode('node', { pods: etcdPods, hasMemberWithoutPod: false }, context),
    vi.advanceTimersByTimeAsync(60_000),
  ]);
  const [page] = groupByNode([observation]);
  if (page === undefined) throw new Error('the page lists no node');
  return { page, check: checked };
}

function listDenied(verdicts: readonly { readonly pod: string; readonly decision: string }[]): readonly string[] {
  return verdicts.flatMap(({ pod, decision }) => (decision === 'deny' ? [pod] : [])).toSorted();
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const HAND_OFF = { leader: 'HandOff' } as const;

describe.each<[string, Cluster]>([
  ['one voter', { voters: 1, policy: HAND_OFF }],
  ['three voters', { voters: 3, policy: HAND_OFF }],
  ['three voters and a learner', { voters: 3, learners: 1, policy: HAND_OFF }],
  ['three voters, with quorum: Warn', { voters: 3, policy: { ...HAND_OFF, quorum: 'Warn' } }],
  ['four of five expected voters', { voters: 4, expectedVoters: 5, policy: HAND_OFF }],
  ['five voters', { voters: 5, policy: HAND_OFF }],
  ['five voters, with leader: Deny', { voters: 5, policy: { leader: 'Deny' } }],
])('the status page and check node/NAME, for %s', (_, cluster) => {
  const pods = listPods(cluster);

  test.each(STATE_NAMES)('agree on each placement if a member is %s', async (state) => {
    for (const affected of new Set([...pods.slice(0, 2), ...pods.slice(-1)])) {
      for (const placement of listPlacements(pods)) {
        const { page, check } = await askBoth(await setUp(cluster, affected, state), placement);
        const where = `${affected} is ${state}, and the node runs ${placement.join(', ')}`;
        // The page has no third answer: where `check` can't tell, these policies deny.
        expect(page.decision, `when ${where}`).toBe(check.decision === 'allow' ? 'allow' : 'deny');
        const checked = check.pods.map(({ pod, dryRun }) => ({ pod: pod.name, decision: dryRun.decision }));
        expect(listDenied(page.pods), `when ${where}`).toEqual(listDenied(checked));
      }
    }
  });
});

test.each<[string, Cluster, State, string]>([
  ['three', { voters: 3, policy: HAND_OFF }, 'healthy', 'deny'],
  ['five', { voters: 5, policy: HAND_OFF }, 'healthy', 'allow'],
  ['five, of which another is down', { voters: 5, policy: HAND_OFF }, 'stopped', 'deny'],
  ['three, if the policy accepts downtime', { voters: 3, policy: { quorum: 'Warn' } }, 'healthy', 'allow'],
])('the page judges a node as a whole with two voters of %s', async (_, cluster, state, decision) => {
  const { page } = await askBoth(await setUp(cluster, `etcd-${cluster.voters - 1}`, state), ['etcd-1', 'etcd-2']);
  expect(page.decision).toBe(decision);
});

test('the page allows a node with two voters of five, one of them about to go', async () => {
  const { page } = await askBoth(await setUp({ voters: 5, policy: HAND_OFF }, 'etcd-1', 'reserved'), [
    'etcd-1',
    'etcd-2',
  ]);
  expect(page.decision).toBe('allow');
});

test('the page says which member the others on a node wait for', async () => {
  const { page } = await askBoth(await setUp({ voters: 3, policy: HAND_OFF }, 'etcd-0', 'healthy'), [
    'etcd-0',
    'etcd-1',
  ]);
  expect(page.pods).toMatchObject([
    { reason: 'QuorumAtRisk', message: 'etcd-0 would have to wait until etcd-1 is healthy on another node.' },
    { pod: 'etcd-1', reason: 'Spared' },
  ]);
});
