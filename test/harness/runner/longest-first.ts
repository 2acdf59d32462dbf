import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { findMeasurement, readMeasurements, RECORDED_FILE } from './measurements.ts';

/** The projects whose files mostly wait for real processes, and share their workers. */
const WAITING_PROJECTS = new Set(['integration', 'e2e', 'oldest']);

/** A file that was never measured may be slow, so it starts early. */
const UNMEASURED_SECONDS = 60;

/** Shorter files can't hold up the end of a run for long. */
const LONG_SECONDS = 100;

export interface Timed {
  readonly project: string;
  readonly seconds: number;
}

/**
 * Sorts the longest files first, so that no worker waits long for the last one. A worker is reused only within a
 * project. So the projects run one after the other, except that the long files of all waiting projects start early.
 */
export function sortLongestFirst<T extends Timed>(files: readonly T[]): T[] {
  const rank = ({ project, seconds }: Timed): number =>
    WAITING_PROJECTS.has(project) ? Number(seconds >= LONG_SECONDS) : Number.MAX_SAFE_INTEGER;
  return files.toSorted(
    (one, other) => rank(other) - rank(one) || one.project.localeCompare(other.project) || other.seconds - one.seconds,
  );
}

/** Orders the files by their recorded durations. By default, vitest goes by their size in a fresh clone. */
export class LongestFirst extends BaseSequencer {
  override sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const recorded = readMeasurements(RECORDED_FILE);
    const timed = files.map((specification) => {
      const project = specification.project.name;
      const file = relative(this.ctx.config.root, specification.moduleId);
      return {
        specification,
        project,
        seconds: findMeasurement(recorded, { project, file })?.seconds ?? UNMEASURED_SECONDS,
      };
    });
    return Promise.resolve(sortLongestFirst(timed).map(({ specification }) => specification));
  }
}
