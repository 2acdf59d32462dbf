// Prints the slowest files of a run of scripts/test.sh, and how many tests it has left to a higher tier.
// The arguments are the files that measuring-reporter.ts has written.
import { existsSync, writeFileSync } from 'node:fs';
import { countLeftTests, mergeMeasurements, readMeasurements, RECORDED_FILE } from './measurements.ts';
import { TIER } from './tier.ts';

const SLOWEST_COUNT = 10;

const run = process.argv.slice(2).flatMap((file) => readMeasurements(file));
const recorded = readMeasurements(RECORDED_FILE).filter(({ file }) => existsSync(file));

if (process.env['UPDATE_DURATIONS']) {
  const rows = mergeMeasurements(recorded, run, TIER).map((row) => `  ${JSON.stringify(row)}`);
  writeFileSync(RECORDED_FILE, `[\n${rows.join(',\n')}\n]\n`);
}

const slowest = run.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_COUNT);
const lines = slowest.map(({ project, file, seconds }) => `${seconds.toFixed(0).padStart(5)} s  ${file} (${project})`);
const left = countLeftTests(recorded, run, TIER);
const leftLine =
  left === 0 ? 'no test left to a higher tier' : `about ${left} tests left to a higher tier (see --help)`;
process.stdout.write([...(lines.length === 0 ? [] : ['', 'slowest files:', ...lines]), '', leftLine, ''].join('\n'));
