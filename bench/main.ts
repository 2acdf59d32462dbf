import { writeFile } from 'node:fs/promises';
import { inspect } from 'node:util';
import { Bench } from './bench.ts';
import { updateDocs } from './docs.ts';
import { parseOptions, USAGE, type Options } from './options.ts';
import type { PartName } from './part-names.ts';
import { MEASURES } from './parts/parts.ts';
import { Processors } from './placement.ts';
import { formatJson, formatText } from './report.ts';
import { readImageLimits } from './stage.ts';
import { buildFailedRow, type Measured, type PartResult, type Row } from './result.ts';

const EXIT_MISSED = 1;
const EXIT_USAGE = 2;

/** Never throws: errors become rows, also those that nothing awaits, which would end the process. */
async function measurePart(bench: Bench, name: PartName): Promise<PartResult> {
  const failures: Row[] = [];
  const fail = (error: unknown): void => {
    bench.reportProgress(inspect(error));
    failures.push(buildFailedRow(`part ${name}`, error));
  };
  process.on('uncaughtException', fail);
  const result = await MEASURES[name](bench).catch((error: unknown) => {
    fail(error);
    return { rows: [], tables: [], data: null };
  });
  process.off('uncaughtException', fail);
  return { ...result, rows: [...result.rows, ...failures] };
}

async function measure(bench: Bench): Promise<Measured> {
  const { options } = bench;
  const { limits } = await readImageLimits();
  const results = new Map<PartName, PartResult>();
  const measured = { options, placement: bench.processors.words, limits, results };
  for (const name of options.parts) {
    bench.reportProgress(`part ${name}`);
    const startMs = performance.now();
    results.set(name, await measurePart(bench, name));
    bench.reportProgress(`part ${name} took ${((performance.now() - startMs) / 1_000).toFixed(0)} s`);
    if (options.json !== null && options.json !== '-') await writeFile(options.json, formatJson(measured));
  }
  return measured;
}

async function run(options: Options): Promise<void> {
  const bench = new Bench(options, await Processors.divide(options.placement));
  try {
    const measured = await measure(bench);
    process.stdout.write(options.json === '-' ? formatJson(measured) : `\n${formatText(measured)}`);
    if (process.env['UPDATE_DOCS'] === '1') await updateDocs(measured);
    const rows = [...measured.results.values()].flatMap((result) => result.rows);
    if (rows.some(({ met }) => met === false)) process.exitCode = EXIT_MISSED;
  } finally {
    await bench.stop();
  }
}

const options = parseOptions(process.argv.slice(2));
if (options === null) {
  process.stderr.write(USAGE);
  process.exitCode = EXIT_USAGE;
} else {
  await run(options);
}
