import type { Bench } from '../bench.ts';
import { atMost, formatMs, type PartResult } from '../result.ts';
import { deletionReview } from '../reviews.ts';
import { SPARED, type Stage } from '../stage.ts';
import { median } from '../statistics.ts';

const CONTROLLER = 'system:serviceaccount:kube-system:statefulset-controller';

/**
 * One of five members is stopped by SIGSTOP: the kernel goes on accepting connections for it, and nobody answers. The
 * others can still be spared. The figures are seconds.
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
    // The limits follow from the 2 s for which a review waits for a member, and from the API server's timeout.
    const targets = [
      ['of the leader', 2.5, hangMs.leader],
      ['of a follower', 2.5, hangMs.follower],
      ['with 32 callers', 2.5, hangMs.crowded],
      ['with a leadership transfer', 5, hangMs.transfer],
    ] as const;
    const rows = targets.map(([what, limit, ms]) =>
      atMost(limit, {
        what: `Seconds for a review ${what} while one of five members hangs`,
        measured: formatMs(ms),
        against,
        figure: ms / 1_000,
      }),
    );
    return { rows, tables: [], figures: { hangMs }, data: null };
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
