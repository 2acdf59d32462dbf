import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { LabelIndex } from '../../../src/kubernetes/guards/label-index.ts';
import { matchesLabels } from '../../../src/kubernetes/guards/label-selector.ts';
import { anyLabels, validSelectors } from './selectors.ts';

test('selects the same objects as a pass over all of them', () => {
  fc.assert(
    fc.property(fc.array(anyLabels), fc.array(validSelectors), (labelSets, selectors) => {
      const objects = labelSets.map((labels) => ({ metadata: { labels } }));
      const index = new LabelIndex(objects);
      for (const selector of selectors) {
        expect(index.select(selector)).toEqual(
          objects.filter(({ metadata }) => matchesLabels(selector, metadata.labels)),
        );
      }
    }),
  );
});

test('reads the labels of an object once for each key, however many selectors there are', () => {
  let reads = 0;
  const pods = Array.from({ length: 1_000 }, (_, at) => ({
    get metadata() {
      reads += 1;
      return { labels: { tier: 'db', app: `app-${at}` } };
    },
  }));
  const index = new LabelIndex(pods);
  for (let at = 0; at < 100; at += 1)
    expect(index.select({ matchLabels: { tier: 'db', app: `app-${at}` } })).toHaveLength(1);
  expect(reads).toBe(2 * 1_000 + 100);
});
