import { stat } from 'node:fs/promises';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** How long a file takes for its size: those of e2e also start an API server, and wait for it. */
const WEIGHTS: Readonly<Record<string, number>> = { integration: 1, e2e: 1.5, oldest: 1.5 };

/** Short files that wait for a minute or more, and what their size counts for instead. */
const WAITING = /\/(claims|control-plane|controllers|install|last-copy|operators|role-floor)\.test\.ts$/;
const WAITING_BYTES = 20_000;

/** A file of tests, as far as its place in a run depends on it. */
export interface Sized {
  readonly project: string;
  readonly bytes: number;
}

/**
 * What has the most to do first, whichever project it is of: what begins last is short then,
 * and no process waits long for the last one. Files say it well enough by their size, on every machine.
 * Those of a like size go by project: a process is kept only for another file of the same.
 */
export function sortLongestFirst<T extends Sized>(files: readonly T[]): readonly T[] {
  const rank = ({ project, bytes }: Sized): number => Math.floor(Math.log2(bytes * (WEIGHTS[project] ?? 1)));
  return files.toSorted(
    (one, other) => rank(other) - rank(one) || one.project.localeCompare(other.project) || other.bytes - one.bytes,
  );
}

/** Vitest's own runs one project after the other, so that the longest of the second begin late. */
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
