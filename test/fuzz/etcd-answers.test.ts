import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { z } from 'zod';
import { createDeadline } from '../../src/webhook/admission/deadline.ts';
import { reviewPodRequest, type ReviewResult } from '../../src/webhook/admission/review.ts';
import { getQuorumSize } from '../../src/decision/cluster-view.ts';
import { loadedGuard, createSource } from '../fakes/guards.ts';
import { deletion, eviction } from '../fakes/requests.ts';
import { LyingEtcd, type GeneratedMember } from './lying-etcd.ts';
import { countCases, FuzzError, assertThat, Random, report, getSeed, Tally } from './random.ts';
import { hasOwnLinesOnly } from './own-lines.ts';

const CORPUS = join(import.meta.dirname, 'corpus/etcd');
const CASES = countCases(10_000);
const AT_ONCE = 50;

/** Seeds that once found something: each is the whole of its case. */
const FIXED = readdirSync(CORPUS)
  .filter((file) => file.endsWith('.json'))
  .flatMap((file) =>
    z.array(z.object({ seed: z.int(), found: z.string() })).parse(JSON.parse(readFileSync(join(CORPUS, file), 'utf8'))),
  );

interface Generated {
  readonly etcd: LyingEtcd;
  readonly target: GeneratedMember;
  readonly result: ReviewResult;
}

const nowMs = (): number => performance.now();

async function judgeSeed(seed: number): Promise<Generated> {
  const random = new Random(seed);
  const size = random.pick([1, 2, 3, 3, 3, 3, 4, 5, 5, 7]);
  const learners = random.oneIn(6) ? 1 : 0;
  const pods = Array.from({ length: size + learners }, (_, nth) => `etcd-${nth}`);
  const members = pods.map((pod, nth): GeneratedMember => ({
    pod,
    id: String(1_000 + nth),
    learner: nth >= size,
    kind: random.pick(['honest', 'honest', 'honest', 'honest', 'silent', 'liar', 'liar']),
  }));
  const target = random.pick(members);
  const etcd = new LyingEtcd(members, String(1_000 + random.below(size)), random);
  const quorum = random.oneIn(10) ? 'Warn' : 'Enforce';
  const source = createSource(etcd, loadedGuard({ pods, policy: { quorum } }));
  // A hand-off that nobody confirms is waited for: a few, and not for long.
  const [request, timeoutMs] = random.oneIn(40) ? [eviction(target.pod), 60] : [deletion(target.pod), 10_000];
  const result = await reviewPodRequest(request, { guards: source, nowMs }, createDeadline(timeoutMs, nowMs(), nowMs));
  return { etcd, target, result };
}

/**
 * Checks what must not be allowed, judging by the honest members alone. Each liar may speak for its own member: nobody
 * can tell a process that lies about its health from a healthy one. If the honest members that answer are no quorum,
 * liars may agree on a cluster without them, so only what they can't deny is checked.
 */
function check({ etcd, target, result: { verdict } }: Generated): string {
  assertThat(hasOwnLinesOnly(verdict.message), `a message with control characters: ${verdict.message}`);
  assertThat(verdict.message.length < 2_000, 'a message of more than 2,000 characters');
  const { voters } = etcd;
  const quorum = getQuorumSize(voters.length);
  const honest = voters.filter(({ kind }) => kind === 'honest');
  if (verdict.kind === 'deny') return `refused ${verdict.reason}`;
  const isWarned = verdict.reason === 'QuorumAtRisk';
  if (honest.length < quorum) return 'allowed where the honest are no quorum';
  if (target.learner) return 'allowed a learner';
  const left = voters.filter((one) => one !== target && one.kind !== 'silent').length;
  assertThat(isWarned || left >= quorum, `${left} of ${voters.length} voters would be left`);
  if (target.kind !== 'liar') {
    const isOnlyVoter = voters.length === 1 && isWarned;
    assertThat(isOnlyVoter || target.id !== etcd.leader, 'the leader would go');
    assertThat(
      ['Spared', 'NothingToLose', 'QuorumAtRisk'].includes(verdict.reason),
      `a voter is let go as ${verdict.reason}`,
    );
  }
  return `allowed ${verdict.reason}`;
}

async function run(seed: number): Promise<string> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(new Error('no verdict within 12 s')), 12_000);
  });
  try {
    return check(await Promise.race([judgeSeed(seed), late]));
  } finally {
    clearTimeout(timer);
  }
}

test.each(FIXED)('the regression case $seed ($found)', async ({ seed }) => {
  expect(await run(seed)).toMatch(/^(allowed|refused) /);
});

test(`${CASES} clusters with lying members get no wrongly allowed deletion`, async () => {
  const tally = new Tally();
  for (let begun = 0; begun < CASES; begun += AT_ONCE) {
    const batch = Array.from({ length: Math.min(AT_ONCE, CASES - begun) }, async (_, nth) => {
      const seed = getSeed(begun + nth);
      try {
        tally.add(await run(seed));
      } catch (error) {
        throw new FuzzError(begun + nth, `seed ${seed}`, error);
      }
    });
    await Promise.all(batch);
  }
  report('etcd answers', tally.counts);
  for (const kind of ['allowed Spared', 'refused LeaderProtected', 'refused Unverifiable']) {
    expect(tally.counts[kind]).toBeGreaterThan(CASES / 4_000);
  }
}, 240_000);
