import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ESSENTIAL_REQUESTS } from '../../../src/addons/locks/essential.ts';

test('docs/protect/locks.md lists exactly the requests that are always allowed, in order', () => {
  const page = readFileSync(new URL('../../../docs/protect/locks.md', import.meta.url), 'utf8');
  const [, section = ''] = /^## Always allowed$(.*?)^## /ms.exec(page) ?? [];
  expect(section.match(/(?<=^\| `)[\w-]+(?=`)/gm)).toEqual(ESSENTIAL_REQUESTS.map(({ id }) => id));
});
