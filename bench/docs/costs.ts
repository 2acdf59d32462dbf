import { VERSIONS } from '../versions.ts';
import { formatDecimal, formatRatio, formatTable } from './markdown.ts';
import type { Figures, Results } from './results.ts';

type All = { readonly [Name in keyof Figures]-?: NonNullable<Figures[Name]> };

/** Returns the README's sentences. */
export function describeCost({ plainDelete, leader, follower }: All['requestMs']): string {
  const describe = (ms: number): string => `${formatMs(ms, 1)} (${formatRatio(ms, plainDelete, 1)} times as long)`;
  return [
    `Measured at the API server, deleting a pod takes ${formatMs(plainDelete, 1)} without a webhook.`,
    `With etcd-guard, a denied deletion of the leader takes ${describe(leader)},`,
    `and an allowed deletion of a follower takes ${describe(follower)}.`,
    'See [the command and the hardware](docs/reference/performance.md#what-it-costs).',
  ].join('\n');
}

export function formatRequests(ms: All['requestMs']): string {
  const lines = [
    ['Delete a pod that does not look like etcd', ms.noEtcd, ms.plainDelete],
    ['Delete the leader (denied), with auto-protect', ms.leader, ms.plainDelete],
    ['Delete a follower (allowed), with auto-protect', ms.follower, ms.plainDelete],
    ['Delete the leader (denied), with auto-protect, back to back', ms.leaderInARow, ms.plainDeleteInARow],
    ['Delete a follower (allowed), with auto-protect, back to back', ms.followerInARow, ms.plainDeleteInARow],
    ['Delete the leader (denied), with an EtcdGuard that you wrote', ms.ownLeader, ms.plainDelete],
    ['Delete a follower (allowed), with an EtcdGuard that you wrote', ms.ownFollower, ms.plainDelete],
    ['Evict a pod that is not etcd', ms.noEtcdEviction, ms.plainEviction],
    ['Evict a follower (allowed), with auto-protect', ms.followerEviction, ms.plainEviction],
    ['Label a ConfigMap in a namespace that has an ExclusiveLock', ms.labelWithLock, ms.plainLabel],
  ] as const;
  return formatTable(
    ['Request', 'With etcd-guard', 'Without a webhook', 'Ratio'],
    lines.map(([what, time, plain]) => [what, formatMs(time, 1), formatMs(plain, 1), formatRatio(time, plain, 1)]),
  );
}

export function formatEvictions({ other, member }: All['evictions']): string {
  const lines = [
    ['A pod that is not etcd', other],
    ['A follower', member],
  ] as const;
  return formatTable(
    ['Evicted pod', 'API calls', 'CPU time'],
    lines.map(([what, { calls, processorMs }]) => [what, formatDecimal(calls), formatMs(processorMs, 1)]),
  );
}

export function formatDrain({ pods, millicores, withLease, withoutLease }: All['evictions']): string {
  const lines = [
    ['Holds the Lease', withLease],
    ['Does not hold the Lease', withoutLease],
  ] as const;
  return formatTable(
    [`Replica, limited to ${millicores}m of CPU`, `Time for ${pods} evictions`, 'CPU time', 'Denied or not reviewed'],
    lines.map(([what, { seconds, processorMs, failed }]) => [
      what,
      formatSeconds(seconds * 1_000),
      formatMs(processorMs),
      formatDecimal(failed),
    ]),
  );
}

export function formatDeletions(bursts: All['deletions']): string {
  return formatTable(
    ['etcd clusters', 'Deleted at once', 'Passed unreviewed', 'No verdict after the retries', 'Time'],
    bursts.map(({ clusters, deleted, unreviewed, withoutVerdict, seconds }) => [
      formatDecimal(clusters),
      `all ${deleted}`,
      formatDecimal(unreviewed),
      formatDecimal(withoutVerdict),
      formatSeconds(seconds * 1_000),
    ]),
  );
}

export function formatOverload(fleets: All['overload']): string {
  return formatTable(
    ['etcd clusters', 'Pods evicted', 'Webhook timeouts', 'Time', 'Evictions per second'],
    fleets.map(({ clusters, evicted, timeouts, seconds }) => [
      formatDecimal(clusters),
      formatDecimal(evicted),
      formatDecimal(timeouts),
      formatSeconds(seconds * 1_000),
      formatRatio(evicted, seconds, 1),
    ]),
  );
}

export function formatCpuAtRest(fleets: All['overload']): string {
  return formatTable(
    ['etcd clusters', 'CPU at rest'],
    fleets.map(({ clusters, restMillicores }) => [formatDecimal(clusters), formatMillicores(restMillicores)]),
  );
}

export function formatBursts(bursts: All['overloadComparison']): string {
  return formatTable(
    ['Burst', 'CPU limit', 'Runs', 'Timeouts', 'Time'],
    bursts.map(({ title, millicores, runs, current }) => [
      title,
      `${millicores}m`,
      formatDecimal(runs),
      formatDecimal(current.timeouts),
      formatSeconds(current.seconds * 1_000),
    ]),
  );
}

export function formatOverloadComparison(bursts: All['overloadComparison'], versions: Results['versions']): string {
  const listColumns = (title: string) => VERSIONS.map((version) => `${title}, ${versions[version]}`);
  return formatTable(
    ['Burst', 'CPU limit', 'Runs', ...listColumns('Timeouts'), ...listColumns('Time'), 'Ratio'],
    bursts.map(({ title, millicores, runs, current, released }) => [
      title,
      `${millicores}m`,
      ...[runs, current.timeouts, released.timeouts].map((count) => formatDecimal(count)),
      ...[current, released].map(({ seconds }) => formatSeconds(seconds * 1_000)),
      formatRatio(current.seconds, released.seconds, 1),
    ]),
  );
}

export function formatClaimComparison(bursts: All['claimBursts'], versions: Results['versions']): string {
  return formatTable(
    [
      'Burst',
      'Version',
      'Runs',
      'Protected PVCs deleted',
      'Passed unreviewed',
      'Other PVCs not deleted',
      'Timeouts',
      'Time',
      "API server's CPU per PVC",
      "etcd-guard's CPU per PVC",
    ],
    bursts.flatMap((burst) =>
      VERSIONS.map((version) => {
        const { protectedDeleted, unreviewed, othersLeft, timeouts, seconds, apiServerMs, guardMs } = burst[version];
        return [
          version === 'current' ? burst.title : '',
          versions[version],
          ...[burst.runs, protectedDeleted, unreviewed, othersLeft, timeouts].map((count) => formatDecimal(count)),
          formatSeconds(seconds * 1_000),
          ...[apiServerMs, guardMs].map((ms) => `${formatDecimal(ms, 1)} ms`),
        ];
      }),
    ),
  );
}

export function formatSecured({ millicores, metrics, grpc }: All['secured']): string {
  type Access = typeof metrics;
  const compare = (what: string, get: (access: Access) => number, format: (value: number) => string, digits = 1) => [
    what,
    format(get(metrics)),
    format(get(grpc)),
    formatRatio(get(metrics), get(grpc), digits),
  ];
  const count = (what: string, get: (access: Access) => number) => [
    what,
    formatDecimal(get(metrics)),
    formatDecimal(get(grpc)),
    '',
  ];
  const atRest = `CPU at rest with ${metrics.evictions.requests} etcd clusters`;
  return formatTable(
    ['Measurement', 'By metrics', 'Over gRPC', 'Ratio'],
    [
      compare(
        'Delete the leader (denied)',
        ({ leader }) => leader.ms,
        (ms) => formatMs(ms, 1),
      ),
      compare(
        'Delete a follower (allowed)',
        ({ follower }) => follower.ms,
        (ms) => formatMs(ms, 1),
      ),
      compare(`etcd-guard's ${atRest}`, ({ restMillicores }) => restMillicores.guard, formatMillicores, 0),
      compare(
        `etcd's ${atRest}, for all members together`,
        ({ restMillicores }) => restMillicores.etcd,
        formatMillicores,
        0,
      ),
      ...(['evictions', 'deletions'] as const).flatMap((kind) => [
        compare(
          `Time for ${metrics[kind].requests} simultaneous ${kind}, at ${millicores}m of CPU`,
          (access) => access[kind].seconds,
          (seconds) => formatSeconds(seconds * 1_000),
        ),
        count(`Timeouts during those ${kind}`, (access) => access[kind].timeouts),
      ]),
      count('etcd clusters that lost their quorum to those deletions', ({ lostQuorums }) => lostQuorums),
    ],
  );
}

export function formatSecuredReviews({ metrics, grpc }: All['secured']): string {
  const lines = [
    ['Delete the leader (denied)', 'by metrics', metrics.leader],
    ['', 'over gRPC', grpc.leader],
    ['Delete a follower (allowed)', 'by metrics', metrics.follower],
    ['', 'over gRPC', grpc.follower],
  ] as const;
  return formatTable(
    ['Request', 'etcd is asked', "etcd-guard's CPU time", "etcd's CPU time, for all members together"],
    lines.map(([what, how, { guardMs, etcdMs }]) => [what, how, formatMs(guardMs, 1), formatMs(etcdMs, 1)]),
  );
}

export function formatReviews({ leader, follower, unguarded, etcdAlone }: All['reviewMs']): string {
  return formatTable(
    ['Request', 'Time, excluding the API server'],
    [
      ['Review that denies deleting the leader', formatMs(leader, 2)],
      ["Baseline: that review's requests to etcd, sent without etcd-guard", formatMs(etcdAlone, 2)],
      ['Review that allows deleting a follower (dry run)', formatMs(follower, 2)],
      ['Review of a pod that has no EtcdGuard', formatMs(unguarded, 2)],
    ],
  );
}

export function formatThroughput({ callers, denialsPerSecond, barePerSecond }: All['throughput']): string {
  return formatTable(
    ['Concurrent callers', 'etcd-guard, denials per second', 'Baseline, responses per second', 'Ratio'],
    [
      [
        ...[callers, denialsPerSecond, barePerSecond].map((value) => formatDecimal(value)),
        formatRatio(denialsPerSecond, barePerSecond, 0),
      ],
    ],
  );
}

export function formatHang({ leader, follower, crowded, transfer }: All['hangMs']): string {
  return formatTable(
    ['Review', 'Longest time'],
    [
      ['Deleting the leader (denied)', formatSeconds(leader)],
      ['Deleting a follower (allowed)', formatSeconds(follower)],
      ['Both kinds, from 32 concurrent callers (99th percentile)', formatSeconds(crowded)],
      ['Deleting the leader, with a leadership transfer', formatSeconds(transfer)],
    ],
  );
}

export function formatCrowd({ clusters, ms, denied }: All['crowd']): string {
  return formatTable(
    ['Simultaneous reviews', 'Time until all are answered', 'Denied, although the member is healthy'],
    [[formatDecimal(clusters), formatSeconds(ms), formatDecimal(denied)]],
  );
}

export function formatStartup({ readyMs, bareNodeMs }: All['startup']): string {
  return formatTable(
    ['etcd-guard starts listening', 'Baseline: Node.js runs an empty script', 'Ratio'],
    [[formatMs(readyMs), formatMs(bareNodeMs), formatRatio(readyMs, bareNodeMs, 0)]],
  );
}

export function formatGrowth(measured: All['growthFromFile']): string {
  return formatTable(
    ['EtcdGuards', 'Memory when idle', 'Memory after load', 'CPU when idle'],
    measured.map(({ guards, idleMiB, afterLoadMiB, idlePercent }) => [
      formatDecimal(guards),
      formatMiB(idleMiB),
      formatMiB(afterLoadMiB),
      `${formatDecimal(idlePercent)}% of one CPU`,
    ]),
  );
}

export function formatAutoProtect(figures: All['autoProtect']): string {
  const { allEtcds, crowdedEtcds, otherPods, peakMiB, crowdedMiB, stallMs, claimCalls } = figures;
  const crowded = `${crowdedEtcds} etcd clusters and ${formatDecimal(otherPods)} other pods in one namespace`;
  return formatTable(
    ['Setup', 'Measurement', 'Result'],
    [
      [`${allEtcds} etcd clusters in total`, 'peak memory', formatMiB(peakMiB)],
      [crowded, 'peak memory', formatMiB(crowdedMiB)],
      ['', 'longest wait for a health check while the EtcdGuards are created', formatMs(stallMs)],
      ['', "API calls to review the deletion of another database's PVC", formatDecimal(claimCalls)],
    ],
  );
}

function formatMs(ms: number, digits = 0): string {
  return `${formatDecimal(ms, digits)} ms`;
}

function formatSeconds(ms: number): string {
  return `${formatDecimal(ms / 1_000, 1)} s`;
}

function formatMillicores(millicores: number): string {
  return Number.isNaN(millicores) ? 'not measured' : `${formatDecimal(millicores)}m`;
}

function formatMiB(mib: number): string {
  return `${formatDecimal(mib)} MiB`;
}
