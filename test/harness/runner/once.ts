import { describe, test } from 'vitest';

/**
 * Some files run a second time, on the oldest Kubernetes. That run omits the tests that don't depend on the API
 * server's version.
 */
const IS_SECOND_RUN = process.env['ON_OLDEST_KUBERNETES'] !== undefined;

type Declare = (name: string, body: () => void | Promise<void>, timeoutMs?: number) => unknown;

export const describeOnce: Declare = IS_SECOND_RUN ? () => undefined : describe;
export const testOnce: Declare = IS_SECOND_RUN ? () => undefined : test;

/** Cases for `test.each`. */
export function casesOnce<T>(cases: readonly T[]): readonly T[] {
  return IS_SECOND_RUN ? [] : cases;
}

const IS_WITHOUT_NIGHTLY = process.env['WITHOUT_NIGHTLY'] === 'true';

/** For tests that only vary a version, or are heavier variants of others. `ci` and `main` omit them. */
export const describeNightly: Declare = IS_WITHOUT_NIGHTLY ? () => undefined : describe;
export const testNightly: Declare = IS_WITHOUT_NIGHTLY ? () => undefined : test;

/** Cases for `test.each`. */
export function casesNightly<T>(cases: readonly T[]): readonly T[] {
  return IS_WITHOUT_NIGHTLY ? [] : cases;
}

/** Set by `scripts/test.sh` without arguments. CI never makes a short run. */
const IS_SHORT_RUN = process.env['SHORT_RUN'] === 'true';

/** For tests that take many seconds and can't be made smaller: a short run omits them. */
export const testLong: Declare = IS_SHORT_RUN ? () => undefined : test;

/** Returns all cases of a sweep, or every fifth in a short run. */
export function sampleInShortRun<T>(cases: readonly T[]): readonly T[] {
  return IS_SHORT_RUN ? cases.filter((_, index) => index % 5 === 0) : cases;
}
