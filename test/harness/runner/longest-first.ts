import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { findMeasurement, readMeasurements, RECORDED_FILE } from './measurements.ts';

/** The projects whose files mostly wait for real processes, and share their workers. */
const WAITING_PROJECTS = new Set(['integration', 'e2e', 'oldest']);

/** A file that was never measured may be slow, so it starts early. */
const UNMEASURED_SECONDS = 60;

export interface Timed {
  readonly project: string;
  readonly seconds: number;
}

/**
 * Sorts the longest files first, so that no worker waits long for the last one. A worker is reused only within a
 * project. So the projects that keep a CPU busy run one after the other, and the others alternate only between files
 * of very different durations.
 */
export function sortLongestFirst<T extends Timed>(files: readonly T[]): T[] {
  const rank = ({ project, seconds }: Timed): number =>
    WAITING_PROJECTS.has(project) ? Math.floor(Math.log2(Math.max(seconds, 1))) : Number.MAX_SAFE_INTEGER;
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
