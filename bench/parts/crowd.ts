import type { Bench } from '../bench.ts';
import { Connection, buildPost } from '../connection.ts';
import { getNamespace, writeGuards } from '../guard-documents.ts';
import { formatMs, none, type PartResult } from '../result.ts';
import { deletionReview } from '../reviews.ts';
import { SPARED } from '../stage.ts';

/** Twice as many as an API server works on at a time. */
const ETCDS = 400;
/** The longest that Kubernetes allows, so that a slow machine causes no denials. A member still gets two seconds. */
const TIMEOUT_SECONDS = 30;

/** A follower of each of many etcds at one moment, before any connection is open: none may be taken for silent. */
export async function measureCrowd(bench: Bench): Promise<PartResult> {
  const stage = await bench.getStage();
  const file = await writeGuards(stage.directory, stage.etcd, ETCDS);
  const guard = await stage.startGuard({ source: ['--guards', file] });
  try {
    const pod = { name: (await stage.readRoles()).follower ?? '', app: 'etcd', dryRun: true };
    const reviews: (() => Promise<string>)[] = [];
    for (let index = 0; index < ETCDS; index += 1) {
      const connection = await Connection.open(stage.buildTarget(guard));
      const request = buildPost(deletionReview({ ...pod, namespace: getNamespace(index) }), TIMEOUT_SECONDS);
      reviews.push(() => connection.post(request));
    }
    const startMs = performance.now();
    const answers = await Promise.all(reviews.map((send) => send()));
    const ms = performance.now() - startMs;
    const refused = answers.filter((answer) => !SPARED.every((part) => answer.includes(part)));
    const row = none({
      what: `Denials among ${ETCDS} simultaneous reviews of healthy followers`,
      measured: `${refused.length} denied`,
      against: `all answered in ${formatMs(ms)}`,
      figure: refused.length,
    });
    const crowd = { clusters: ETCDS, ms, denied: refused.length };
    return { rows: [row], tables: [], figures: { crowd }, data: { ms, refused } };
  } finally {
    await guard.stop();
  }
}
