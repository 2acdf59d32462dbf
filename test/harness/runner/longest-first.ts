import { stat } from 'node:fs/promises';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** Run time relative to file size. e2e files also have to start an API server. */
const WEIGHTS: Readonly<Record<string, number>> = { integration: 1, e2e: 1.5, oldest: 1.5 };

/** Short files that wait for a minute or more, and the size that they count as. */
const WAITING = /\/(alerts|claims|control-plane|controllers|install|last-copy|operators)\.test\.ts$/;
const WAITING_BYTES = 20_000;

export interface Sized {
  readonly project: string;
  readonly bytes: number;
}

/**
 * Sorts the longest files of all projects first, so that no worker waits long for the last one. File size is a good
 * enough estimate on every machine. Files of similar size are grouped by project, because a worker is reused only
 * within a project.
 */
export function sortLongestFirst<T extends Sized>(files: readonly T[]): readonly T[] {
  const rank = ({ project, bytes }: Sized): number => Math.floor(Math.log2(bytes * (WEIGHTS[project] ?? 1)));
  return files.toSorted(
    (one, other) => rank(other) - rank(one) || one.project.localeCompare(other.project) || other.bytes - one.bytes,
  );
}

/** Vitest's default order runs one project after the other, so the longest files of the second would start late. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const sized = await Promise.all(
      sorted.filter(isTogether).map(async (file) => {
        const { size } = await stat(file.moduleId);
        return {
          file,
          project: file.project.name,
          bytes: WAITING.test(file.moduleId) ? WAITING_BYTES : size,
        };
      }),
    );
    return [...sorted.filter((file) => !isTogether(file)), ...sortLongestFirst(sized).map(({ file }) => file)];
  }
}

function isTogether({ project }: TestSpecification): boolean {
  return Object.hasOwn(WEIGHTS, project.name);
}
