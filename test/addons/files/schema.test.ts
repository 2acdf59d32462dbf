import { expect, test } from 'vitest';
import { suggestField } from '../../../src/kubernetes/guards/spec-problems.ts';
import { guardDocument } from '../../../src/addons/files/schema.ts';

test.each([
  ['spec', 'selctor', ' (did you mean selector?)'],
  ['spec.policy', 'handoff', ' (did you mean handOff?)'],
  ['spec.members.auth', 'secretName', ' (in files: usernameFile, passwordFile)'],
  ['spec.policy', 'leeway', ''],
  ['spec.members', 'pot', ''],
  ['spec.elsewhere', 'selector', ''],
])('hints at the intended field when %s has the unknown field %s', (place, field, hint) => {
  expect(suggestField(place, field, guardDocument)).toBe(hint);
});
