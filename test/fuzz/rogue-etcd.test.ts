import { expect, test } from 'vitest';
import { createDeadline } from '../../src/webhook/admission/deadline.ts';
import { reviewPodRequest } from '../../src/webhook/admission/review.ts';
import { connectEtcd } from '../../src/etcd/connect.ts';
import { Observations } from '../etcd/asking.ts';
import { deletion } from '../fakes/requests.ts';
import { until } from '../harness/processes/until.ts';
import { countCases, FuzzError, assertThat, Random, report, getSeed, Tally } from './random.ts';
import { RogueMember } from './rogue-member.ts';
import { hasOwnLinesOnly } from './own-lines.ts';
import { loadedGuard, createSource } from '../fakes/guards.ts';

const CASES = countCases(480);
const AT_ONCE = 12;
/** A third of it is what a member gets. */
const TIMEOUT_MS = 900;
/** Truthful members never hang. They get the usual time, so that a busy machine doesn't make them look silent. */
const TRUTHFUL_TIMEOUT_MS = 10_000;

const nowMs = (): number => performance.now();

interface Place {
  readonly rogues: readonly RogueMember[];
  readonly source: ReturnType<typeof createSource>;
}

async function startMembers(): Promise<Place> {
  const rogues = await Promise.all([0, 1, 2].map(() => RogueMember.start()));
  const addresses = Object.fromEntries(rogues.map(({ address }, nth) => [`etcd-${nth}`, address]));
  const settings = { tls: null, auth: { username: 'root', password: 'secret' } };
  const source = createSource(connectEtcd(settings, new Observations()), loadedGuard({ addresses }));
  return { rogues, source };
}

/** etcd-0 leads; how many of the three tell the truth is drawn. */
async function play({ rogues, source }: Place, seed: number): Promise<string> {
  const random = new Random(seed);
  const truthful = random.pick([0, 1, 1, 2, 2, 3]);
  const members = rogues.map(({ address }, nth) => ({
    id: BigInt(nth + 1),
    name: `etcd-${nth}`,
    address,
  }));
  rogues.forEach((rogue, nth) => {
    const knowledge = { id: BigInt(nth + 1), leader: 1n, members, since36: random.oneIn(2) };
    rogue.play(knowledge, random, nth < truthful ? 1 : random.pick([2, 4, 1_000]));
  });
  const target = random.below(3);
  const begunMs = nowMs();
  const { verdict } = await reviewPodRequest(
    deletion(`etcd-${target}`),
    { guards: source, nowMs },
    createDeadline(truthful === 3 ? TRUTHFUL_TIMEOUT_MS : TIMEOUT_MS, begunMs, nowMs),
  );
  assertThat(hasOwnLinesOnly(verdict.message), `a message with control characters`);
  if (verdict.kind === 'allow') {
    assertThat(target !== 0, 'the leader would go');
    // Liars that happen to tell the truth, two of three and to every question, are right as well.
    const believed = rogues.filter((rogue) => rogue.toldTheTruth).length;
    assertThat(truthful >= 1 || believed >= 2, 'let go on the word of nobody who is to be believed');
  }
  // They are the members that they seem to be: nothing forbids the first deletion but the faults.
  if (truthful === 3 && target !== 0) {
    return verdict.kind === 'allow' ? 'allowed, all truthful' : `refused ${verdict.reason}, all truthful`;
  }
  return verdict.kind === 'allow' ? `allowed ${verdict.reason}` : `refused ${verdict.reason}`;
}

async function playAll(place: Place, indexes: readonly number[], tally: Tally): Promise<void> {
  for (const index of indexes) {
    // Reservations of one case are not the next one's.
    for (const { ledger } of place.source.guards) ledger.clear();
    try {
      tally.add(await play(place, getSeed(index)));
    } catch (error) {
      throw new FuzzError(index, `seed ${getSeed(index)}`, error);
    }
  }
}

test(`${CASES} rounds with rogue members finish, never allow the leader, and leak no connection`, async () => {
  const tally = new Tally();
  const places = await Promise.all(Array.from({ length: AT_ONCE }, startMembers));
  const indexes = Array.from({ length: CASES }, (_, index) => index);
  await Promise.all(
    places.map((place, nth) =>
      playAll(
        place,
        indexes.filter((index) => index % AT_ONCE === nth),
        tally,
      ),
    ),
  );
  for (const { source } of places) source.close();
  const open = (): number =>
    places.flatMap(({ rogues }) => rogues.map(({ connections }) => connections)).reduce((a, b) => a + b);
  await until('every connection closed', () => open() === 0, { timeoutMs: 20_000 });
  await Promise.all(places.flatMap(({ rogues }) => rogues.map((rogue) => rogue.close())));
  report('rogue members', tally.counts);
  expect(tally.counts['allowed, all truthful']).toBeGreaterThan(CASES / 60);
}, 240_000);

test.each([false, true])('a Status is read whatever fields later versions add (3.6: %j)', async (since36) => {
  const random = new Random(1);
  const member = await RogueMember.start();
  const members = [{ id: 1n, name: 'etcd-0', address: member.address }];
  member.play({ id: 1n, leader: 1n, members, since36 }, random, 1);
  const etcd = connectEtcd({ tls: null, auth: null }, new Observations());
  const endpoint = { pod: 'etcd-0', address: member.address };
  expect(Object.fromEntries(await etcd.ask([endpoint], 10_000))).toEqual({
    'etcd-0': {
      kind: 'status',
      id: '1',
      clusterId: '63',
      leader: '1',
      term: 2n,
      raftIndex: 5_000n,
      appliedIndex: 5_000n,
      corrupt: [],
      noSpace: [],
      memberList: [
        {
          id: '1',
          name: 'etcd-0',
          learner: false,
          peerUrls: ['http://etcd-0.etcd:2380'],
          clientAddresses: [member.address],
          hosts: ['etcd-0.etcd', '127.0.0.1'],
        },
      ],
    },
  });
  etcd.close();
  await member.close();
});
