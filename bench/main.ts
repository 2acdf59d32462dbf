import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { cpus } from 'node:os';
import { dirname, join } from 'node:path';
import { inspect } from 'node:util';
import { z } from 'zod';
import { requireBinary } from '../test/harness/programs/require-binary.ts';
import { Bench } from './bench.ts';
import { readEtcdVersion } from './clients/newest-etcd.ts';
import { formatMarkdown, updateDocs } from './docs/pages.ts';
import { resultsSchema } from './docs/results.ts';
import { parseOptions, USAGE, type Options } from './options.ts';
import type { PartName } from './part-names.ts';
import { MEASURES } from './parts/parts.ts';
import { Processors } from './placement.ts';
import { collectResults, formatJson, formatText } from './report.ts';
import { readImageLimits } from './stage.ts';
import { buildFailedRow, type Measured, type PartResult, type Row } from './result.ts';

const EXIT_MISSED = 1;
const EXIT_USAGE = 2;
const UPDATES_DOCS = process.env['UPDATE_DOCS'] === '1';
/** Where a run that updates the docs saves its results, unless `--json` names a file. Git ignores it. */
const SAVED_RESULTS = join(import.meta.dirname, '../local/bench.json');

/** Never throws: errors become rows, also those that nothing awaits, which would end the process. */
async function measurePart(bench: Bench, name: PartName): Promise<PartResult> {
  const failures: Row[] = [];
  const fail = (error: unknown): void => {
    bench.reportProgress(inspect(error));
    failures.push(buildFailedRow(`The \`${name}\` part`, error));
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
  const { limits } = readImageLimits();
  const results = new Map<PartName, PartResult>();
  const machine = {
    cpus: cpus().length,
    model: cpus()[0]?.model.trim() ?? 'unknown model',
    nodeVersion: process.versions.node,
    etcdVersion: await readEtcdVersion(requireBinary('etcd')),
  };
  const file = chooseJsonFile(options);
  if (file !== null) await mkdir(dirname(file), { recursive: true });
  const measured = { options, machine, placement: bench.processors.words, limits, results };
  for (const name of options.parts) {
    bench.reportProgress(`part ${name}`);
    const startMs = performance.now();
    results.set(name, await measurePart(bench, name));
    bench.reportProgress(`part ${name} took ${((performance.now() - startMs) / 1_000).toFixed(0)} s`);
    if (file !== null) await writeFile(file, formatJson(measured));
  }
  return measured;
}

function chooseJsonFile({ json }: Options): string | null {
  if (json !== null && json !== '-') return json;
  return UPDATES_DOCS ? SAVED_RESULTS : null;
}

async function regenerate(file: string): Promise<void> {
  const { results } = z.object({ results: resultsSchema }).parse(JSON.parse(await readFile(file, 'utf8')));
  process.stdout.write(formatMarkdown(results));
  if (UPDATES_DOCS) await updateDocs(results);
}

async function run(options: Options): Promise<void> {
  const bench = new Bench(options, await Processors.divide(options.placement));
  try {
    const measured = await measure(bench);
    process.stdout.write(options.json === '-' ? formatJson(measured) : `\n${formatText(measured)}`);
    if (UPDATES_DOCS) await updateDocs(collectResults(measured));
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
} else if (options.from === null) {
  await run(options);
} else {
  await regenerate(options.from);
}
