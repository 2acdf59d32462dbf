import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { LOCK_CONDITION_REASONS } from '../../../src/cli/explain/condition-reasons.ts';

test('explain knows exactly the reasons that a condition of an ExclusiveLock can have', async () => {
  const file = new URL('../../../src/addons/locks/cluster/status.ts', import.meta.url);
  const words = Array.from((await readFile(file, 'utf8')).matchAll(/'([A-Z][A-Za-z]+)'/g), ([, word]) => word);
  const others = new Set(['True', 'False', 'Warn', 'ServiceAccount', 'Exists', 'In']);
  expect(new Set(words.filter((word) => word !== undefined && !others.has(word)))).toEqual(
    new Set(Object.keys(LOCK_CONDITION_REASONS)),
  );
});
