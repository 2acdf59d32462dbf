import { z } from 'zod';
import { SETTINGS } from '../clients/manifests.ts';
import { PART_NAMES } from '../part-names.ts';

/** JSON has null for a figure that could not be measured. */
const figure = z.union([z.number(), z.nan(), z.null().transform(() => Number.NaN)]);

function buildFigures<const Name extends string>(...names: readonly [Name, ...Name[]]) {
  return z.record(z.enum(names), figure);
}

const run = z.object({
  scenario: z.string(),
  setting: z.enum(SETTINGS),
  seconds: figure,
  isDiscarded: z.boolean(),
  leaderChanges: figure,
  hurtWrites: figure,
  secondsWithoutWrites: figure,
  lostWrites: figure,
  membersLeftDown: figure,
});
const evictionCost = buildFigures('calls', 'processorMs');
const burst = buildFigures('seconds', 'processorMs', 'failed');
const comparedRuns = buildFigures('timeouts', 'seconds');
const claimBurstRuns = buildFigures(
  'protectedDeleted',
  'unreviewed',
  'othersLeft',
  'timeouts',
  'seconds',
  'apiServerMs',
  'guardMs',
);
const growth = z.array(buildFigures('guards', 'idlePercent', 'idleMiB', 'afterLoadMiB'));
const securedReview = buildFigures('ms', 'guardMs', 'etcdMs');
const securedBurst = buildFigures('requests', 'seconds', 'timeouts');
const securedAccess = z.object({
  leader: securedReview,
  follower: securedReview,
  restMillicores: buildFigures('guard', 'etcd'),
  evictions: securedBurst,
  deletions: securedBurst,
  lostQuorums: figure,
});

const figuresSchema = z
  .object({
    clients: z.object({ runs: z.array(run), etcdVersion: z.string(), kubernetesVersion: z.string() }),
    startup: buildFigures('readyMs', 'bareNodeMs'),
    reviewMs: buildFigures('leader', 'follower', 'unguarded', 'etcdAlone'),
    throughput: buildFigures('callers', 'denialsPerSecond', 'barePerSecond'),
    requestMs: buildFigures(
      'plainDelete',
      'noEtcd',
      'leader',
      'follower',
      'ownLeader',
      'ownFollower',
      'plainEviction',
      'noEtcdEviction',
      'followerEviction',
      'plainLabel',
      'labelWithLock',
      'plainDeleteInARow',
      'leaderInARow',
      'followerInARow',
    ),
    evictions: z.object({
      other: evictionCost,
      member: evictionCost,
      pods: figure,
      millicores: figure,
      withLease: burst,
      withoutLease: burst,
    }),
    overload: z.array(buildFigures('clusters', 'restMillicores', 'seconds', 'evicted', 'timeouts')),
    deletions: z.array(
      z.object({ clusters: figure, deleted: z.string(), unreviewed: figure, withoutVerdict: figure, seconds: figure }),
    ),
    overloadComparison: z.array(
      z.object({ title: z.string(), millicores: figure, runs: figure, current: comparedRuns, released: comparedRuns }),
    ),
    claimBursts: z.array(
      z.object({
        title: z.string(),
        millicores: figure,
        runs: figure,
        current: claimBurstRuns,
        released: claimBurstRuns,
      }),
    ),
    secured: z.object({ millicores: figure, metrics: securedAccess, grpc: securedAccess }),
    hangMs: buildFigures('leader', 'follower', 'crowded', 'transfer'),
    crowd: buildFigures('clusters', 'ms', 'denied'),
    growthFromFile: growth,
    growthInCluster: growth,
    autoProtect: buildFigures(
      'allEtcds',
      'crowdedEtcds',
      'otherPods',
      'peakMiB',
      'crowdedMiB',
      'stallMs',
      'claimCalls',
    ),
  })
  .partial();

/** The numbers that the docs show, without any wording. Those of a part that failed or did not run are missing. */
export type Figures = z.infer<typeof figuresSchema>;

export const resultsSchema = z.object({
  isQuick: z.boolean(),
  /** The parts that ran, including those that failed. */
  parts: z.array(z.enum(PART_NAMES)),
  machine: z.object({ cpus: z.int(), model: z.string(), nodeVersion: z.string(), etcdVersion: z.string() }),
  /** The versions that were measured. They are saved, because a later release must not relabel these figures. */
  versions: z.object({ current: z.string(), released: z.string() }),
  targets: z.array(
    z.object({ part: z.enum(PART_NAMES), what: z.string(), figure, target: z.string(), met: z.boolean() }),
  ),
  figures: figuresSchema,
});

/** All that the docs are generated from. It is saved as JSON, so that their wording can change without a new run. */
export type Results = z.infer<typeof resultsSchema>;
