import { atMost, type Row } from './result.ts';
import { median, quantile } from './statistics.ts';

/** This checkout, and the latest release as its baseline. */
export const VERSIONS = ['current', 'released'] as const;
export type Version = (typeof VERSIONS)[number];
export type ByVersion<T> = Readonly<Record<Version, T>>;

const MAX_SLOWDOWN = 1.15;

/** Measures both versions in each turn. They take turns at going first, because the machine's speed drifts. */
export async function interleave<T>(turns: number, measure: (version: Version) => Promise<T>): Promise<ByVersion<T>[]> {
  const pairs: ByVersion<T>[] = [];
  while (pairs.length < turns) {
    pairs.push(
      pairs.length % 2 === 0
        ? { released: await measure('released'), current: await measure('current') }
        : { current: await measure('current'), released: await measure('released') },
    );
  }
  return pairs;
}

/**
 * Returns the target that this checkout is no slower than the release. On a shared machine, the two times of a pair
 * can differ by half, so the target applies to the lower quartile of the ratios: a real slowdown shows in most pairs.
 */
export function noSlower<T>(what: string, pairs: readonly ByVersion<T>[], getMs: (sample: T) => number): Row {
  const formatMedian = (version: Version): string => median(pairs.map((pair) => getMs(pair[version]))).toFixed(1);
  const ratios = pairs.map(({ current, released }) => getMs(current) / getMs(released));
  return atMost(MAX_SLOWDOWN, {
    what: `${what}, relative to the latest release (lower quartile)`,
    measured: `${formatMedian('current')} ms`,
    against: `${formatMedian('released')} ms; median ratio ${median(ratios).toFixed(2)} in ${pairs.length} pairs`,
    figure: quantile(ratios, 0.25),
  });
}
