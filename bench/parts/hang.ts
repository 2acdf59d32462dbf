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
    const measured = [
      ['leader', 2.5, await load.measureLatencies('refused', hangs)],
      ['follower', 2.5, await load.measureLatencies('spared', hangs)],
      ['among 32 callers', 2.5, [crowded.p99Ms]],
      ['with a hand-off', 5, await load.measureLatencies('hand-off', 1)],
    ] as const;
    etcd.resumeMember(victim);
    const rows = measured.map(([what, limit, times]) =>
      atMost(limit, {
        what: `${what}, one of five members hangs: slowest`,
        measured: formatMs(Math.max(...times)),
        against,
        figure: Math.max(...times) / 1_000,
      }),
    );
    const slowest = rows.map(({ figure }, at) => `${measured[at]?.[0]} ${figure.toFixed(1)} s`);
    const figure = {
      what: 'slowest review while one of five members hangs',
      value: slowest.join(', '),
    };
    return { rows, tables: [], figures: [figure], data: measured };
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
