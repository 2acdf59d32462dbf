import { describe, test } from 'vitest';
import { includesTier } from './tier.ts';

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

/** For tests that only vary a version, or are heavier variants of others. Only the nightly tier has them. */
export const describeNightly: Declare = includesTier('nightly') ? describe : () => undefined;
export const testNightly: Declare = includesTier('nightly') ? test : () => undefined;

/** Cases for `test.each`. */
export function casesNightly<T>(cases: readonly T[]): readonly T[] {
  return includesTier('nightly') ? cases : [];
}

/** For tests that take many seconds and can't be made smaller: a short run omits them. */
export const testLong: Declare = includesTier('change') ? test : () => undefined;

/** Returns all cases of a sweep, or every fifth in a short run. */
export function sampleInShortRun<T>(cases: readonly T[]): readonly T[] {
  return includesTier('change') ? cases : cases.filter((_, index) => index % 5 === 0);
}
