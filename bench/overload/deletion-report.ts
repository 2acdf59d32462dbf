import { none, type PartResult, type Row, type Table } from '../result.ts';
import { median } from '../statistics.ts';
import type { DeletionBurst } from './deletions.ts';

const OUTCOMES = {
  unreviewed: 'Deletions that passed unreviewed',
  harmedClusters: 'Clusters that lost two pods or a PVC',
  withoutVerdict: 'Deletions without a verdict after their retries',
  falseDenials: 'Denials of deletions that blame a healthy etcd cluster',
} as const;

/** The targets apply to the smallest number of clusters. Larger fleets are only reported. */
export function reportDeletions(bursts: readonly DeletionBurst[]): PartResult {
  const current = bursts.filter(({ version }) => version === 'current');
  const groups = Map.groupBy(current, ({ clusters, deleted }) => `${clusters} ${deleted}`);
  const deletions = [...groups.values()].flatMap(([first, ...others]) =>
    first === undefined ? [] : [summarize([first, ...others])],
  );
  const smallest = Math.min(...bursts.map(({ clusters }) => clusters));
  const rows = (['pods', 'PVCs'] as const).flatMap((deleted) =>
    buildRows(
      `${deleted} of ${smallest} etcd clusters`,
      bursts.filter((burst) => burst.clusters === smallest && burst.deleted === deleted),
    ),
  );
  return { rows, tables: [buildTable(bursts)], figures: { deletions }, data: bursts };
}

function summarize(runs: readonly [DeletionBurst, ...DeletionBurst[]]) {
  const [{ clusters, deleted }] = runs;
  return {
    clusters,
    deleted,
    unreviewed: findWorst(runs, 'unreviewed'),
    withoutVerdict: findWorst(runs, 'withoutVerdict'),
    seconds: median(runs.map(({ seconds }) => seconds)),
  };
}

function findWorst(runs: readonly DeletionBurst[], outcome: keyof typeof OUTCOMES): number {
  return Math.max(...runs.map((run) => run[outcome]));
}

function buildRows(subject: string, bursts: readonly DeletionBurst[]): Row[] {
  const { current = [], released = [] } = Object.groupBy(bursts, ({ version }) => version);
  return (['unreviewed', 'harmedClusters', 'withoutVerdict', 'falseDenials'] as const).map((outcome) => {
    const figure = findWorst(current, outcome);
    const against = `${findWorst(released, outcome)} with the latest release`;
    return none({ what: `${OUTCOMES[outcome]} (${subject})`, measured: String(figure), against, figure });
  });
}

function buildTable(bursts: readonly DeletionBurst[]): Table {
  const counts = [
    'clusters',
    'allowed',
    'unreviewed',
    'harmedClusters',
    'withoutVerdict',
    'falseDenials',
    'retries',
  ] as const;
  const lines = bursts.map((burst) => [
    burst.version,
    burst.deleted,
    ...counts.map((count) => String(burst[count])),
    `${burst.seconds.toFixed(1)} s`,
    `${(burst.longestAnswerMs / 1_000).toFixed(1)} s`,
  ]);
  const countTitles = ['clusters', 'allowed', 'unreviewed', 'harmed', 'no verdict', 'Unverifiable', 'retries'];
  const columns = ['version', 'deleted', ...countTitles, 'time', 'longest answer'];
  return { title: 'Simultaneous deletions at one replica, with the failure policy Ignore', columns, lines };
}
