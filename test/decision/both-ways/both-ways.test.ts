// Compares the verdicts by metrics with those by the etcd client, on random states of one etcd cluster:
// - The metrics allow no deletion that costs the quorum or the last copy, and that the client denies.
// - A denial that only the metrics give ends by itself, or prints a way out.

import { describe, expect, test } from 'vitest';
import { countCases, getSeed, Random, report, Tally } from '../../fuzz/random.ts';
import { readPage } from '../../harness/docs/pages.ts';
import { compare, type Difference } from './compare.ts';
import { EXCEPTIONS, findException } from './exceptions.ts';
import { describeHistory, generateHistory, listSimpler, replay, type History } from './history.ts';
import {
  areConnected,
  claimsToLead,
  findLeader,
  FIRST_CLUSTER_ID,
  isLearner,
  isReserved,
  type Pod,
  type TrueState,
} from './true-state.ts';

/** Fewer histories might lack one of the kinds of state. */
const HISTORIES = Math.max(600, countCases(1_200));
const MAX_COUNTEREXAMPLES = 40;

const KINDS_OF_STATE: Readonly<Record<string, (pod: Pod, state: TrueState) => boolean>> = {
  'a stray': ({ clusterId }) => clusterId !== FIRST_CLUSTER_ID,
  'a partition that is not transitive': (pod, state) => {
    const peers = state.pods.filter((peer) => areConnected(state, pod, peer));
    return peers.some((a) => peers.some((b) => !areConnected(state, a, b)));
  },
  'a stalled disk': ({ process }) => process === 'stalled',
  'a deposed leader': (pod, state) => claimsToLead(pod) && (findLeader(state, pod.clusterId) ?? pod) !== pod,
  'a learner': (pod) => isLearner(pod),
  'a removed member': ({ removedIds }) => removedIds.length > 0,
  'a reservation': (pod, state) => isReserved(state, pod),
  'a crashed member': ({ process, presence }) => process === 'crashed' && presence === 'present',
  'blocked metrics': ({ blocked }) => blocked === 'metrics',
};

function listTraits(history: History): readonly string[] {
  const { setup, steps, operation } = history;
  const state = replay(history)?.state;
  const kinds = Object.entries(KINDS_OF_STATE).filter(([, has]) => state?.pods.some((pod) => has(pod, state)));
  return [
    ...kinds.map(([kind]) => kind),
    `size ${setup.size}`,
    `etcd ${setup.version}`,
    setup.storage,
    setup.quorum,
    operation,
    steps.at(-1)?.isRecorded ? 'a current status' : 'an outdated status',
  ];
}

const SETTINGS = ['PVC', 'emptyDir', 'Enforce', 'Warn', 'delete', 'eviction', 'a current status', 'an outdated status'];
const VERDICTS = ['metrics allow', 'metrics deny', 'client allow', 'client deny'];
const REQUIRED_COUNTS = [
  ...Object.keys(KINDS_OF_STATE),
  ...[1, 2, 3, 4, 5, 7].map((size) => `size ${size}`),
  ...['3.5', '3.6', 'upgrading'].map((version) => `etcd ${version}`),
  ...SETTINGS,
  ...VERDICTS,
];

/** Describes the simplest history that still breaks the same property with the same reason. */
async function shrink(history: History, difference: Difference): Promise<string> {
  const { target, loss, verdicts } = difference;
  const isAlike = (other: Difference) =>
    other.verdicts.metrics.kind === verdicts.metrics.kind && other.verdicts.metrics.reason === verdicts.metrics.reason;
  for (const simpler of listSimpler(history)) {
    const alike = (await compare(simpler)).find((other) => isAlike(other) && findException(other) === undefined);
    if (alike !== undefined) return shrink(simpler, alike);
  }
  const fault = loss === null ? 'is denied without a way out' : `is allowed, which costs ${loss}`;
  const client = `The client says ${verdicts.client.kind} ${verdicts.client.reason}`;
  return `${describeHistory(history)}\n${target.name} ${fault}. ${client}, and the metrics say:\n${verdicts.metrics.message}`;
}

test('the metrics allow no loss that the client denies, and their own denials end or print a way out', async () => {
  const tally = new Tally();
  const counterexamples = new Set<string>();
  for (let index = 0; index < HISTORIES && counterexamples.size < MAX_COUNTEREXAMPLES; index += 1) {
    const history = generateHistory(new Random(getSeed(index)));
    for (const trait of listTraits(history)) tally.add(trait);
    const differences = await compare(history, (event) => tally.add(event));
    const unexplained = differences.find((difference) => findException(difference) === undefined);
    if (unexplained !== undefined) counterexamples.add(await shrink(history, unexplained));
    else if (differences.length > 0) tally.add('an exception');
  }
  report('both ways', tally.counts);
  expect([...counterexamples].join('\n\n')).toBe('');
  expect(Object.keys(tally.counts)).toEqual(expect.arrayContaining(REQUIRED_COUNTS));
});

describe.each(EXCEPTIONS)('the exception that $name', (exception) => {
  test('is needed for its example', async () => {
    const differences = await compare(exception.example);
    const applying = differences.map((difference) => EXCEPTIONS.filter(({ applies }) => applies(difference)));
    expect(applying).toContainEqual([exception]);
  });

  test('cites a limit of the manual', () => {
    const sections = readPage('docs/limits.md').split(/^## /m);
    const section = sections.find((text) => text.startsWith('Without credentials'));
    expect(section?.replaceAll(/\s+/g, ' ')).toContain(exception.limit);
  });
});
