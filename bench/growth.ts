import { setTimeout as delay } from 'node:timers/promises';
import type { Bench } from './bench.ts';
import type { Figures } from './docs/results.ts';
import type { Guard } from './guard.ts';
import { getNamespace } from './guard-documents.ts';
import { until } from '../test/harness/processes/until.ts';
import { readProcessorMs, readResidentMiB } from './process-figures.ts';
import { atMost, formatMiB, formatMicroseconds, formatMs, type Row, type Table } from './result.ts';
import { deletionReview } from './reviews.ts';
import { ALLOWED, REFUSED, type Stage } from './stage.ts';
import { median } from './statistics.ts';

/** The figures of a process that has this many EtcdGuards. */
export interface Growth {
  readonly guards: number;
  readonly readyMs: number;
  /** Without any review, in percent of a processor. */
  readonly idlePercent: number;
  readonly etcdCallsPerMinute: number;
  readonly idleMiB: number;
  readonly afterLoadMiB: number;
  readonly refusedMs: number;
  readonly refusedProcessorMs: number;
  readonly unguardedMs: number;
  readonly unguardedProcessorMs: number;
  readonly scrapeMs: number;
  readonly scrapeKiB: number;
}

const START_MS = 60_000;
const READY_MS = 60_000;
/** Status and MemberList for each of three members. */
const CALLS_PER_CHECK = 6;
/** A replica aims at five, and spreads them at random. */
const MAX_CHECKS_PER_SECOND = 7;

interface GrowthOptions {
  readonly guards: number;
  /** The arguments that say where the EtcdGuards come from. */
  readonly source: readonly string[];
  /** How long to wait until the process is idle, and how long to measure it then. */
  readonly settleMs: number;
  readonly steadyMs: number;
  /** Anything else to be measured during `steadyMs`. */
  readonly measureAtRest?: () => Promise<void>;
}

/** Returns what it takes to have that many guards, with the image's heap. */
export async function grow(bench: Bench, stage: Stage, options: GrowthOptions): Promise<Growth> {
  const begin = performance.now();
  const guard = await stage.startGuard({ source: options.source, startWithinMs: START_MS });
  try {
    await until('the guard is ready', () => guard.isReady(), { timeoutMs: READY_MS });
    const readyMs = performance.now() - begin;
    return { readyMs, ...(await measureGrown(bench, stage, { ...options, guard })) };
  } catch (error) {
    if (await guard.waitForExit()) throw new Error('the guard has ended', { cause: error });
    throw error;
  } finally {
    await guard.stop();
  }
}

/** Figures before and after reviews of the last guard. */
async function measureGrown(
  bench: Bench,
  stage: Stage,
  { guard, guards, settleMs, steadyMs, measureAtRest }: GrowthOptions & { readonly guard: Guard },
): Promise<Omit<Growth, 'readyMs'>> {
  await delay(settleMs);
  const calls = await countEtcdCalls(guard);
  const before = await readProcessorMs(guard.pid);
  const start = performance.now();
  await Promise.all([delay(steadyMs), measureAtRest?.()]);
  const elapsedMs = performance.now() - start;
  const idlePercent = (((await readProcessorMs(guard.pid)) - before) / elapsedMs) * 100;
  const etcdCallsPerMinute = (((await countEtcdCalls(guard)) - calls) / elapsedMs) * 60_000;
  const idleMiB = await readResidentMiB(guard.pid);
  const reviews = await measureReviews(bench, stage, { guard, guards });
  const scrapeStart = performance.now();
  const scrapeKiB = (await guard.readMetrics()).length / 1024;
  const scrapeMs = performance.now() - scrapeStart;
  const idle = { guards, idlePercent, etcdCallsPerMinute, idleMiB };
  return { ...idle, ...reviews, scrapeMs, scrapeKiB };
}

async function countEtcdCalls(guard: Guard): Promise<number> {
  return guard.readMetric('etcdguard_etcd_request_duration_seconds_count');
}

async function measureReviews(
  { options: { lengths } }: Bench,
  stage: Stage,
  { guard, guards }: { readonly guard: Guard; readonly guards: number },
) {
  const { leader } = await stage.readRoles();
  const target = stage.buildTarget(guard);
  const namespace = getNamespace(guards - 1);
  const refused = { name: leader, app: 'etcd', namespace, dryRun: false };
  const unguarded = { name: 'shop-0', app: 'shop', namespace, dryRun: false };
  const names = { refused: `refused ${guard.pid}`, unguarded: `unguarded ${guard.pid}` };
  await stage.load.prepare(
    { name: names.refused, target, body: deletionReview(refused), expected: REFUSED },
    { name: names.unguarded, target, body: deletionReview(unguarded), expected: ALLOWED },
  );
  const count = lengths.turns * lengths.perTurn;
  const measureLatencies = async (name: string) => {
    await stage.load.measureLatencies(name, lengths.turns);
    const before = await readProcessorMs(guard.pid);
    const ms = median(await stage.load.measureLatencies(name, count));
    return { ms, processorMs: ((await readProcessorMs(guard.pid)) - before) / count };
  };
  const deny = await measureLatencies(names.refused);
  const allow = await measureLatencies(names.unguarded);
  const how = { connections: 32, ms: lengths.fullLoadMs };
  await stage.load.measureRate([names.refused, names.unguarded], how);
  return {
    refusedMs: deny.ms,
    refusedProcessorMs: deny.processorMs,
    unguardedMs: allow.ms,
    unguardedProcessorMs: allow.processorMs,
    afterLoadMiB: await readResidentMiB(guard.pid),
  };
}

/** The targets: memory with a thousand guards, and the work with none of them asked about. */
export function buildGrowthRows(measured: readonly Growth[], where: string): readonly Row[] {
  const thousand = measured.filter(({ guards }) => guards === 1_000);
  return thousand.flatMap(({ idlePercent, etcdCallsPerMinute, afterLoadMiB }) => [
    atMost(MAX_CHECKS_PER_SECOND, {
      what: `Checks of etcd per second when idle, with 1,000 EtcdGuards ${where}`,
      measured: `${etcdCallsPerMinute.toFixed(0)} calls/min`,
      against: `${idlePercent.toFixed(2)} % of one CPU`,
      figure: etcdCallsPerMinute / 60 / CALLS_PER_CHECK,
    }),
    atMost(250, {
      what: `Memory in MiB after load, with 1,000 EtcdGuards ${where}`,
      measured: formatMiB(afterLoadMiB),
      against: 'after load',
      figure: afterLoadMiB,
    }),
  ]);
}

export function buildGrowthFigures(measured: readonly Growth[]): Figures['growthFromFile'] {
  if (measured.length === 0) return undefined;
  return measured.map(({ guards, idlePercent, idleMiB, afterLoadMiB }) => ({
    guards,
    idlePercent,
    idleMiB,
    afterLoadMiB,
  }));
}

export function buildGrowthTables(measured: readonly Growth[], where: string): readonly Table[] {
  const withGuardCounts = (cells: (one: Growth) => readonly string[]): string[][] =>
    measured.map((one) => [String(one.guards), ...cells(one)]);
  return [
    {
      title: `Guards ${where}: at rest`,
      columns: ['guards', 'ready after', 'CPU', 'etcd calls/min', 'resident'],
      lines: withGuardCounts((one) => [
        `${one.readyMs.toFixed(0)} ms`,
        `${one.idlePercent.toFixed(2)} %`,
        one.etcdCallsPerMinute.toFixed(0),
        formatMiB(one.idleMiB),
      ]),
    },
    {
      title: `Guards ${where}: reviewed`,
      columns: ['guards', 'refused', 'CPU time', 'unguarded', 'CPU time', 'resident after', 'scrape', 'of'],
      lines: withGuardCounts((one) => [
        formatMs(one.refusedMs),
        formatMicroseconds(one.refusedProcessorMs),
        formatMs(one.unguardedMs),
        formatMicroseconds(one.unguardedProcessorMs),
        formatMiB(one.afterLoadMiB),
        formatMs(one.scrapeMs),
        `${one.scrapeKiB.toFixed(0)} KiB`,
      ]),
    },
  ];
}
