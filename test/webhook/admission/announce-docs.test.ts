import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { EVENT_TYPES } from '../../../src/webhook/admission/events.ts';

const PAGE = new URL('../../../docs/reference/observability.md', import.meta.url);

test('docs/reference/observability.md has every reason that an Event can have, with its type, and no other', () => {
  const rows = readFileSync(PAGE, 'utf8').matchAll(/^\| (?<reasons>\w[\w, ]*) \| (?<type>Normal|Warning) \|/gm);
  const documented = [...rows].flatMap(({ groups }) =>
    (groups?.['reasons'] ?? '').split(', ').map((reason) => `${reason} ${groups?.['type']}`),
  );
  const announced = Object.entries(EVENT_TYPES).flatMap(([reason, type]) => (type === null ? [] : `${reason} ${type}`));
  expect(documented.sort()).toStrictEqual(announced.sort());
});
