import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { READINESS_GATE_REASONS } from '../../../src/cli/explain/condition-reasons.ts';

test('explain knows exactly the reasons that the readiness gate’s condition can have', async () => {
  const code = new URL('../../../src/addons/injection/cluster/readiness-gates.ts', import.meta.url);
  const found = (await readFile(code, 'utf8')).matchAll(
    /(?:build(?:True|False|Unknown)Condition\(\s*|\? |: )'(?!True|False)([A-Z]\w+)'/g,
  );
  expect(new Set(Array.from(found, ([, word]) => word))).toEqual(new Set(Object.keys(READINESS_GATE_REASONS)));
});
