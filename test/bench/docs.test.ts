import { expect, test } from 'vitest';
import { updatePage } from '../../bench/docs.ts';
import { parseOptions } from '../../bench/options.ts';
import type { PartName } from '../../bench/part-names.ts';
import type { Measured, PartResult } from '../../bench/result.ts';

const PAGE = `Before.

<!-- bench: figures -->

| | figure | \`npm run bench -- --only\` |
|---|---|---|
| start | old | \`startup\` |
| leader | old | \`one\` |
| follower | old | \`one\` |
| hang | old | \`hang\` |

<!-- bench: cost -->

Old cost,
on two lines.

After.
`;

function measure(...parts: readonly [PartName, Partial<PartResult>][]): Measured {
  const options = parseOptions([]);
  if (options === null) throw new Error('no options');
  const empty = { rows: [], tables: [], data: null };
  const results = new Map(parts.map(([name, result]) => [name, { ...empty, ...result }]));
  return { options, placement: '', limits: '', results };
}

test('a part replaces its own rows; those of parts that failed or did not run stay', () => {
  const measured = measure(['one', { figures: [{ what: 'both', value: 'new' }] }], ['hang', {}]);
  expect(updatePage(PAGE, measured)).toBe(
    PAGE.replace('| leader | old | `one` |\n| follower | old |', '| both | new |'),
  );
});

test('a passage is replaced up to the next empty line', () => {
  const measured = measure(['apiserver', { passages: { cost: 'New cost.' } }]);
  expect(updatePage(PAGE, measured)).toBe(PAGE.replace('Old cost,\non two lines.', 'New cost.'));
});
