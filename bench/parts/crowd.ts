import type { Bench } from '../bench.ts';
import { Connection, postOf } from '../connection.ts';
import { namespaceOf, writeGuards } from '../guard-documents.ts';
import { inMs, none, type PartResult } from '../result.ts';
import { deletionReview } from '../reviews.ts';
import { SPARED } from '../stage.ts';

/** Twice as many as an API server works on at a time. */
const ETCDS = 400;

/** A follower of each of many etcds at one moment, before any connection is open: none may be taken for silent. */
export async function crowd(bench: Bench): Promise<PartResult> {
  const stage = await bench.stage();
  const file = await writeGuards(stage.directory, stage.etcd, ETCDS);
  const guard = await stage.startGuard({ source: ['--guards', file] });
  try {
    const pod = { name: (await stage.roles()).follower ?? '', app: 'etcd', dryRun: true };
    const reviews: (() => Promise<string>)[] = [];
    for (let index = 0; index < ETCDS; index += 1) {
      const connection = await Connection.open(stage.targetOf(guard));
      const request = postOf(deletionReview({ ...pod, namespace: namespaceOf(index) }));
      reviews.push(() => connection.post(request));
    }
    const startMs = performance.now();
    const answers = await Promise.all(reviews.map((send) => send()));
    const ms = performance.now() - startMs;
    const refused = answers.filter((answer) => !SPARED.every((part) => answer.includes(part)));
    const row = none({
      what: `followers of ${ETCDS} etcds at once`,
      measured: `${refused.length} refused`,
      against: `all answered in ${inMs(ms)}`,
      figure: refused.length,
    });
    const figure = {
      what: `reviews of ${ETCDS} etcds at once, without open connections`,
      value: `answered within ${(ms / 1_000).toFixed(1)} s; ${refused.length} refused for lack of time`,
    };
    return { rows: [row], tables: [], figures: [figure], data: { ms, refused } };
  } finally {
    await guard.stop();
  }
}
