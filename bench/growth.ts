import { setTimeout as delay } from 'node:timers/promises';
import type { Bench } from './bench.ts';
import type { Guard } from './guard.ts';
import { namespaceOf } from './guard-documents.ts';
import { until } from '../test/harness/until.ts';
import { processorMs, residentMiB } from './process-figures.ts';
import { atMost, inMiB, inMicroseconds, inMs, type Figure, type Row, type Table } from './result.ts';
import { deletionReview } from './reviews.ts';
import { ALLOWED, REFUSED, type Stage } from './stage.ts';
import { median } from './statistics.ts';

/** A process with so many guards. */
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

interface GrowthOptions {
  readonly guards: number;
  /** The arguments that say where they come from. */
  readonly source: readonly string[];
  /** How long it takes to come to rest, and how long it is then watched. */
  readonly settleMs: number;
  readonly steadyMs: number;
  /** Anything else to be measured during `steadyMs`. */
  readonly atRest?: () => Promise<void>;
}

/** Returns what it takes to have that many guards, with the image's heap. */
export async function grow(bench: Bench, stage: Stage, options: GrowthOptions): Promise<Growth> {
  const begin = performance.now();
  const guard = await stage.startGuard({ source: options.source, startWithinMs: START_MS });
  try {
    await until('the guard is ready', () => guard.ready(), { timeoutMs: READY_MS });
    const readyMs = performance.now() - begin;
    return { readyMs, ...(await grown(bench, stage, { ...options, guard })) };
  } catch (error) {
    if (await guard.ends()) throw new Error('the guard has ended', { cause: error });
    throw error;
  } finally {
    await guard.stop();
  }
}

/** Figures before and after reviews of the last guard. */
async function grown(
  bench: Bench,
  stage: Stage,
  { guard, guards, settleMs, steadyMs, atRest }: GrowthOptions & { readonly guard: Guard },
): Promise<Omit<Growth, 'readyMs'>> {
  await delay(settleMs);
  const calls = await etcdCalls(guard);
  const before = await processorMs(guard.pid);
  const start = performance.now();
  await Promise.all([delay(steadyMs), atRest?.()]);
  const elapsedMs = performance.now() - start;
  const idlePercent = (((await processorMs(guard.pid)) - before) / elapsedMs) * 100;
  const etcdCallsPerMinute = (((await etcdCalls(guard)) - calls) / elapsedMs) * 60_000;
  const idleMiB = await residentMiB(guard.pid);
  const reviews = await reviewed(bench, stage, { guard, guards });
  const scrapeStart = performance.now();
  const scrapeKiB = (await guard.metrics()).length / 1024;
  const scrapeMs = performance.now() - scrapeStart;
  const idle = { guards, idlePercent, etcdCallsPerMinute, idleMiB };
  return { ...idle, ...reviews, scrapeMs, scrapeKiB };
}

async function etcdCalls(guard: Guard): Promise<number> {
  return guard.metric('etcdguard_etcd_request_duration_seconds_count');
}

async function reviewed(
  { options: { lengths } }: Bench,
  stage: Stage,
  { guard, guards }: { readonly guard: Guard; readonly guards: number },
) {
  const { leader } = await stage.roles();
  const target = stage.targetOf(guard);
  const namespace = namespaceOf(guards - 1);
  const refused = { name: leader, app: 'etcd', namespace, dryRun: false };
  const unguarded = { name: 'shop-0', app: 'shop', namespace, dryRun: false };
  const names = { refused: `refused ${guard.pid}`, unguarded: `unguarded ${guard.pid}` };
  await stage.load.prepare(
    { name: names.refused, target, body: deletionReview(refused), expected: REFUSED },
    { name: names.unguarded, target, body: deletionReview(unguarded), expected: ALLOWED },
  );
  const count = lengths.turns * lengths.perTurn;
  const timed = async (name: string) => {
    await stage.load.latencies(name, lengths.turns);
    const before = await processorMs(guard.pid);
    const ms = median(await stage.load.latencies(name, count));
    return { ms, processorMs: ((await processorMs(guard.pid)) - before) / count };
  };
  const deny = await timed(names.refused);
  const allow = await timed(names.unguarded);
  const how = { connections: 32, ms: lengths.fullLoadMs };
  await stage.load.rate([names.refused, names.unguarded], how);
  return {
    refusedMs: deny.ms,
    refusedProcessorMs: deny.processorMs,
    unguardedMs: allow.ms,
    unguardedProcessorMs: allow.processorMs,
    afterLoadMiB: await residentMiB(guard.pid),
  };
}

/** The aims: memory with a thousand guards, and processor time with none of them asked about. */
export function growthRows(measured: readonly Growth[], where: string): readonly Row[] {
  const thousand = measured.filter(({ guards }) => guards === 1_000);
  return thousand.flatMap(({ idlePercent, afterLoadMiB }) => [
    atMost(10, {
      what: `at rest, 1000 guards ${where}`,
      measured: `${idlePercent.toFixed(2)} %`,
      against: 'percent of a processor',
      figure: idlePercent,
    }),
    atMost(250, {
      what: `resident, 1000 guards ${where}`,
      measured: inMiB(afterLoadMiB),
      against: 'after load',
      figure: afterLoadMiB,
    }),
  ]);
}

export function growthFigures(measured: readonly Growth[], where: string): readonly Figure[] {
  return measured.map(({ guards, idlePercent, idleMiB, afterLoadMiB }) => ({
    what: `${guards.toLocaleString('en')} EtcdGuard${guards === 1 ? '' : 's'} ${where}`,
    value: `${inMiB(idleMiB)} and ${idlePercent.toFixed(0)} % of a processor at rest, ${inMiB(afterLoadMiB)} after load`,
  }));
}

export function growthTables(measured: readonly Growth[], where: string): readonly Table[] {
  const per = (cells: (one: Growth) => readonly string[]): string[][] =>
    measured.map((one) => [String(one.guards), ...cells(one)]);
  return [
    {
      title: `Guards ${where}: at rest`,
      columns: ['guards', 'ready after', 'processor', 'etcd calls/min', 'resident'],
      lines: per((one) => [
        `${one.readyMs.toFixed(0)} ms`,
        `${one.idlePercent.toFixed(2)} %`,
        one.etcdCallsPerMinute.toFixed(0),
        inMiB(one.idleMiB),
      ]),
    },
    {
      title: `Guards ${where}: reviewed`,
      columns: ['guards', 'refused', 'processor time', 'unguarded', 'processor time', 'resident after', 'scrape', 'of'],
      lines: per((one) => [
        inMs(one.refusedMs),
        inMicroseconds(one.refusedProcessorMs),
        inMs(one.unguardedMs),
        inMicroseconds(one.unguardedProcessorMs),
        inMiB(one.afterLoadMiB),
        inMs(one.scrapeMs),
        `${one.scrapeKiB.toFixed(0)} KiB`,
      ]),
    },
  ];
}
