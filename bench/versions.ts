import { atMost, type Row } from './result.ts';
import { median } from './statistics.ts';

/** This checkout, and the latest release as its baseline. */
export const VERSIONS = ['current', 'released'] as const;
export type Version = (typeof VERSIONS)[number];
export type ByVersion<T> = Readonly<Record<Version, T>>;

/** Leaves room for the noise of a shared machine. */
const MAX_SLOWDOWN = 1.25;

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

/** Returns the target that this checkout is no slower than the release, judged by the median ratio of the pairs. */
export function noSlower<T>(what: string, pairs: readonly ByVersion<T>[], getMs: (sample: T) => number): Row {
  const formatMedian = (version: Version): string => median(pairs.map((pair) => getMs(pair[version]))).toFixed(1);
  return atMost(MAX_SLOWDOWN, {
    what: `${what}, relative to the latest release`,
    measured: `${formatMedian('current')} ms`,
    against: `${formatMedian('released')} ms, ${pairs.length} pairs`,
    figure: median(pairs.map(({ current, released }) => getMs(current) / getMs(released))),
  });
}
