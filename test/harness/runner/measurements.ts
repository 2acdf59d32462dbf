import { readFileSync } from 'node:fs';
import { z } from 'zod';
import { isInTier, type Tier } from './tier.ts';

/** The last measurement of each test file. `UPDATE_DURATIONS=1 scripts/test.sh all` rewrites it. */
export const RECORDED_FILE = new URL('durations.json', import.meta.url);

const measurementSchema = z.object({ project: z.string(), file: z.string(), seconds: z.number(), tests: z.number() });

/** How long a file took in a vitest project, with its imports and hooks, and how many tests it had. */
export type Measurement = z.infer<typeof measurementSchema>;

export function readMeasurements(file: string | URL): readonly Measurement[] {
  return z.array(measurementSchema).parse(JSON.parse(readFileSync(file, 'utf8')));
}

export function findMeasurement(
  measurements: readonly Measurement[],
  { project, file }: Pick<Measurement, 'project' | 'file'>,
): Measurement | undefined {
  return measurements.find((one) => one.project === project && one.file === file);
}

/**
 * Returns the number of tests that only a higher tier has. It relies on the recorded numbers, because loading a file
 * to count its tests would download the programs that it needs.
 */
export function countLeftTests(recorded: readonly Measurement[], run: readonly Measurement[], tier: Tier): number {
  if (tier === 'nightly') return 0;
  const counts = recorded.map((one) => {
    if (!isInTier(one.project, one.file, tier)) return one.tests;
    return Math.max(0, one.tests - (findMeasurement(run, one)?.tests ?? one.tests));
  });
  return counts.reduce((sum, count) => sum + count, 0);
}

/** Returns the recorded measurements with those of a run. A lower tier may omit tests, so it can only raise their number. */
export function mergeMeasurements(
  recorded: readonly Measurement[],
  run: readonly Measurement[],
  tier: Tier,
): readonly Measurement[] {
  const measured = run.map((one) => {
    const least = tier === 'nightly' ? 0 : (findMeasurement(recorded, one)?.tests ?? 0);
    return { ...one, seconds: Math.ceil(one.seconds), tests: Math.max(one.tests, least) };
  });
  const kept = recorded.filter((one) => findMeasurement(run, one) === undefined);
  return [...kept, ...measured].toSorted((a, b) =>
    `${a.project} ${a.file}`.localeCompare(`${b.project} ${b.file}`, 'en'),
  );
}
