import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { findMeasurement, readMeasurements, RECORDED_FILE } from './measurements.ts';

/**
 * The projects without processes, in their order. Unit tests often wait for timers, so they run while scripts/test.sh
 * still has other parts in the background. The other projects mostly wait for real processes, and share their workers.
 */
const FIRST_PROJECTS = ['unit', 'model'];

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
  return files.toSorted(
    (one, other) =>
      getStage(one) - getStage(other) || one.project.localeCompare(other.project) || other.seconds - one.seconds,
  );
}

function getStage({ project, seconds }: Timed): number {
  if (FIRST_PROJECTS.includes(project)) return FIRST_PROJECTS.indexOf(project);
  return FIRST_PROJECTS.length + (seconds >= LONG_SECONDS ? 0 : 1);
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
