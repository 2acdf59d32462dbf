import type { Bench } from '../bench.ts';
import { atMost, formatMs, type PartResult } from '../result.ts';
import { deletionReview } from '../reviews.ts';
import { SPARED, type Stage } from '../stage.ts';
import { median } from '../statistics.ts';

const MEMBER_TIMEOUT_MS = 2_000;
const CONTROLLER = 'system:serviceaccount:kube-system:statefulset-controller';

/**
 * One of five members is stopped by SIGSTOP: the kernel goes on accepting connections for it, and nobody answers. The
 * others can still be spared.
 */
export async function measureHang(bench: Bench): Promise<PartResult> {
  const stage = await bench.createStage(5);
  const { etcd, load } = stage;
  const { hangs } = bench.options.lengths;
  try {
    await prepareHandOff(stage);
    const against = `${formatMs(median(await load.measureLatencies('spared', 200)))} while all answer`;
    const victim = (await etcd.listFollowers()).at(-1)?.name ?? '';
    etcd.pauseMember(victim);
    const crowded = await load.measureRate(['refused', 'spared'], { connections: 32, ms: hangs * 2_000 });
    const hangMs = {
      leader: Math.max(...(await load.measureLatencies('refused', hangs))),
      follower: Math.max(...(await load.measureLatencies('spared', hangs))),
      crowded: crowded.p99Ms,
      transfer: Math.max(...(await load.measureLatencies('hand-off', 1))),
    };
    etcd.resumeMember(victim);
    const waits = atMost(1, {
      what: 'Waits for the member that hangs, in a review of the leader',
      measured: formatMs(hangMs.leader),
      against,
      figure: Math.floor(hangMs.leader / MEMBER_TIMEOUT_MS),
    });
    // A second wait for that member would double the time. A transfer also waits for the new leader.
    const targets = [
      ['of a follower', 1.5, hangMs.follower],
      ['with 32 callers', 1.5, hangMs.crowded],
      ['with a leadership transfer', 2.5, hangMs.transfer],
    ] as const;
    const rows = targets.map(([what, limit, ms]) =>
      atMost(limit, {
        what: `Review ${what} while a member hangs, relative to one of the leader`,
        measured: formatMs(ms),
        against: formatMs(hangMs.leader),
        figure: ms / hangMs.leader,
      }),
    );
    return { rows: [waits, ...rows], tables: [], figures: { hangMs }, data: null };
  } finally {
    await stage.stop();
  }
}

async function prepareHandOff(stage: Stage): Promise<void> {
  const { leader } = await stage.readRoles();
  const body = deletionReview({ name: leader, app: 'etcd', dryRun: false, user: CONTROLLER });
  const target = stage.buildTarget(stage.guard);
  await stage.load.prepare({ name: 'hand-off', target, body, expected: SPARED });
}
