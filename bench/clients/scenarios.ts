import { setTimeout as sleep } from 'node:timers/promises';
import type { Counts } from './counts.ts';
import { PODS } from './manifests.ts';
import type { Etcd } from './bench-cluster.ts';

/** Something that is done to a healthy etcd while its clients write. */
export interface Scenario {
  /** Markdown. */
  readonly title: string;
  /** Who leads at the start. */
  readonly leader: string;
  readonly getsSigterm: boolean;
  /** The target with the guard: the fewest leader changes there can be. Null if there is no target. */
  readonly leaderChanges: number | null;
  /** The count that the README shows, if it shows this scenario. */
  readonly headline?: keyof Counts;
  /** Runs before the clients begin to write. */
  readonly prepare?: (etcd: Etcd) => Promise<void>;
  /** Resolves once each pod that it took is back. */
  readonly play: (etcd: Etcd) => Promise<unknown>;
}

const [FIRST, SECOND, LAST] = PODS;
const DEFAULTS = { leader: FIRST, getsSigterm: true };

function replaceAtOnce(pods: readonly string[], how: 'delete' | 'evict'): Scenario['play'] {
  return ({ namespace }) => Promise.all(pods.map((pod) => namespace.replace(pod, how)));
}

function buildRollouts(getsSigterm: boolean): Scenario[] {
  return PODS.map((leader) => ({
    title: `Rolling update while ${leader} is the leader${getsSigterm ? '' : ', and etcd gets no SIGTERM'}`,
    leader,
    getsSigterm,
    // The last pod goes first, when there is no updated member to hand over to.
    leaderChanges: leader === LAST ? 2 : 1,
    play: ({ namespace }) => namespace.rollOut(),
  }));
}

/** In the order in which one etcd goes through them. */
export const SCENARIOS: readonly Scenario[] = [
  // Shows what the etcds beside it do to the counts.
  { ...DEFAULTS, title: 'No pod is deleted (baseline)', leaderChanges: 0, play: () => sleep(2_000) },
  {
    ...DEFAULTS,
    title: "The leader's pod is deleted",
    leaderChanges: 1,
    headline: 'hurtWrites',
    play: replaceAtOnce([FIRST], 'delete'),
  },
  {
    ...DEFAULTS,
    title: "The leader's pod is deleted, and etcd gets no SIGTERM",
    getsSigterm: false,
    leaderChanges: 1,
    headline: 'hurtWrites',
    play: replaceAtOnce([FIRST], 'delete'),
  },
  {
    ...DEFAULTS,
    title: 'Both followers are deleted at once',
    leaderChanges: 0,
    headline: 'secondsWithoutWrites',
    play: replaceAtOnce([SECOND, LAST], 'delete'),
  },
  {
    ...DEFAULTS,
    title: 'Both followers are evicted at once',
    leaderChanges: 0,
    play: replaceAtOnce([SECOND, LAST], 'evict'),
  },
  {
    ...DEFAULTS,
    title: `All pods are evicted one by one while ${SECOND} is the leader`,
    leader: SECOND,
    leaderChanges: 1,
    async play({ namespace }) {
      for (const pod of PODS) await namespace.replace(pod, 'evict');
    },
  },
  ...buildRollouts(true),
  ...buildRollouts(false),
  // Last, as it may leave another etcd than there was.
  {
    ...DEFAULTS,
    title: 'All PVCs are deleted, then all pods',
    leaderChanges: null,
    headline: 'lostWrites',
    async play(etcd) {
      await etcd.namespace.deleteClaims();
      await replaceAtOnce(PODS, 'delete')(etcd);
    },
  },
];
