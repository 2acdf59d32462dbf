import type { Bench } from '../bench.ts';
import type { Rate } from '../load.ts';
import { readProcessorMs } from '../process-figures.ts';
import {
  atLeast,
  formatMicroseconds,
  formatMs,
  noTarget,
  formatPerSecond,
  type PartResult,
  type Row,
} from '../result.ts';
import { SHOTS, type ShotName, type Stage } from '../stage.ts';
import { median } from '../statistics.ts';

const CONNECTIONS = [1, 32, 256] as const;
/** The number of connections that the targets apply to. */
const MANY = 32;

interface Slice extends Rate {
  /** Processor milliseconds of each answer. */
  readonly processorMs: number;
}

/** The medians of the slices for one kind of request and one number of connections. */
interface Figures {
  readonly name: ShotName;
  readonly connections: number;
  readonly perSecond: number;
  readonly medianMs: number;
  readonly p99Ms: number;
  readonly processorMs: number;
  /** Near 1 it is the generator that limits the rate. */
  readonly generatorBusy: number;
  readonly slices: readonly Slice[];
}

/** Slices of full load in turn. */
export async function load(bench: Bench): Promise<PartResult> {
  const stage = await bench.getStage();
  const { loadTurns, loadMs } = bench.options.lengths;
  const measured: Figures[] = [];
  for (const connections of CONNECTIONS) {
    const slices = new Map<ShotName, Slice[]>(SHOTS.map((name) => [name, []]));
    const turns = connections === MANY ? loadTurns : Math.ceil(loadTurns / 3);
    for (let turn = 0; turn < turns; turn += 1) {
      for (const [name, taken] of slices) {
        taken.push(await measureSlice(stage, name, { connections, ms: loadMs }));
      }
    }
    for (const [name, all] of slices) measured.push(summarizeSlices(name, connections, all));
  }
  const tables = CONNECTIONS.map((connections) => buildTable(measured, connections));
  const throughput = {
    callers: MANY,
    denialsPerSecond: getRate(measured, 'refused'),
    barePerSecond: getRate(measured, 'bare with a round'),
  };
  return { rows: buildRows(measured), tables, figures: { throughput }, data: { measured } };
}

async function measureSlice(
  stage: Stage,
  name: ShotName,
  how: { readonly connections: number; readonly ms: number },
): Promise<Slice> {
  const pid = stage.getPid(name);
  const before = await readProcessorMs(pid);
  const got = await stage.load.measureRate([name], how);
  return { ...got, processorMs: ((await readProcessorMs(pid)) - before) / got.answers };
}

function summarizeSlices(name: ShotName, connections: number, slices: readonly Slice[]): Figures {
  return {
    name,
    connections,
    perSecond: median(slices.map(({ answers, seconds }) => answers / seconds)),
    medianMs: median(slices.map(({ medianMs }) => medianMs)),
    p99Ms: median(slices.map(({ p99Ms }) => p99Ms)),
    processorMs: median(slices.map(({ processorMs: ms }) => ms)),
    generatorBusy: Math.max(...slices.map(({ busy }) => busy)),
    slices,
  };
}

function buildTable(measured: readonly Figures[], connections: number) {
  const lines = measured
    .filter((one) => one.connections === connections)
    .map((one) => [
      one.name,
      formatPerSecond(one.perSecond),
      formatMs(one.medianMs),
      formatMs(one.p99Ms),
      formatMicroseconds(one.processorMs),
      `${(one.generatorBusy * 100).toFixed(0)} %`,
    ]);
  const title = `Full load, ${connections} connection${connections === 1 ? '' : 's'}`;
  const columns = ['request', 'rate', 'median', 'p99', 'CPU time', 'generator busy'];
  return { title, columns, lines };
}

function getRate(measured: readonly Figures[], name: ShotName): number {
  const found = measured.find((one) => one.name === name && one.connections === MANY);
  return found?.perSecond ?? Number.NaN;
}

function buildRows(measured: readonly Figures[]): readonly Row[] {
  const findRate = (name: ShotName): number => getRate(measured, name);
  return [
    atLeast(2.7, {
      what: `Denials per second with ${MANY} callers, relative to the baseline`,
      measured: formatPerSecond(findRate('refused')),
      against: `${formatPerSecond(findRate('bare with a round'))} bare node:https, a round each`,
      figure: findRate('refused') / findRate('bare with a round'),
    }),
    noTarget({
      what: `unguarded, ${MANY} connections`,
      measured: formatPerSecond(findRate('unguarded')),
      against: `${formatPerSecond(findRate('bare'))} bare node:https`,
      figure: findRate('unguarded') / findRate('bare'),
    }),
  ];
}
