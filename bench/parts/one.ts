import type { Bench } from '../bench.ts';
import type { Figures } from '../docs/results.ts';
import { ONE_BY_ONE_COLUMNS, measureOneByOne, formatOneByOneCells, type OneByOne, type Timed } from '../one-by-one.ts';
import { formatMs, noTarget, formatPerSecond, type PartResult, type Row, type Table } from '../result.ts';
import { measureScriptedPod } from '../scripted-pod.ts';
import { SHOTS } from '../stage.ts';

type Measured = ReadonlyMap<Timed, OneByOne>;

/**
 * Measures latency on one connection, in two ways: in loops of the same request, and alternating between the kinds. The
 * second is closer to a real review, which finds the process idle and the CPU caches cold.
 */
export async function measureOne(bench: Bench): Promise<PartResult> {
  const stage = await bench.getStage();
  const { turns, perTurn } = bench.options.lengths;
  const loops = await measureOneByOne(stage, SHOTS, { turns, perTurn });
  const inTurn = await measureOneByOne(stage, SHOTS, { turns: (turns * perTurn) / 5, perTurn: 1 });
  return {
    rows: [...buildRows(loops), buildInTurnRow(inTurn), await measureScriptedPod(stage, bench.options.lengths)],
    tables: [
      buildTable(`One connection, ${perTurn} of each in turn`, loops),
      buildTable('One connection, one of each in turn', inTurn),
    ],
    figures: buildFigures(loops),
    data: { loops: Object.fromEntries(loops), inTurn: Object.fromEntries(inTurn) },
  };
}

function buildFigures(measured: Measured): Figures {
  const getMs = (name: Timed): number => measured.get(name)?.medianMs ?? Number.NaN;
  return {
    reviewMs: {
      leader: getMs('refused'),
      follower: getMs('spared'),
      unguarded: getMs('unguarded'),
      etcdAlone: getMs('round'),
    },
  };
}

function buildTable(title: string, measured: Measured): Table {
  const lines = [...measured].map(([name, figures]) => [name, ...formatOneByOneCells(figures)]);
  return { title, columns: ['request', ...ONE_BY_ONE_COLUMNS], lines };
}

function buildInTurnRow(measured: Measured): Row {
  const getMs = (name: Timed): number => measured.get(name)?.medianMs ?? Number.NaN;
  const base = getMs('round') + getMs('unguarded');
  return noTarget({
    what: 'refused, one of each in turn',
    measured: formatMs(getMs('refused')),
    against: `${formatMs(base)} round + unguarded`,
    figure: getMs('refused') / base,
  });
}

function buildRows(measured: Measured): readonly Row[] {
  const getMs = (name: Timed): number => measured.get(name)?.medianMs ?? Number.NaN;
  const base = getMs('round') + getMs('unguarded');
  return [
    noTarget({
      what: 'refused, 1 connection',
      measured: formatMs(getMs('refused')),
      against: `${formatMs(base)} round + unguarded`,
      figure: getMs('refused') / base,
    }),
    noTarget({
      what: 'spared less a read, 1 connection',
      measured: `${formatMs(getMs('spared'))} - ${formatMs(getMs('read'))}`,
      against: `${formatMs(base)} round + unguarded`,
      figure: (getMs('spared') - getMs('read')) / base,
    }),
    noTarget({
      what: 'refused, 1 connection',
      measured: formatMs(getMs('refused')),
      against: `${formatMs(getMs('bare with a round'))} bare node:https with a round`,
      figure: getMs('refused') / getMs('bare with a round'),
    }),
    noTarget({
      what: 'unguarded, 1 connection',
      measured: formatPerSecond(1000 / getMs('unguarded')),
      against: `${formatPerSecond(1000 / getMs('bare'))} bare node:https`,
      figure: getMs('bare') / getMs('unguarded'),
    }),
  ];
}
