import { expect, test } from 'vitest';
import { UNPROTECTED_MESSAGES } from '../../../src/discovery/auto/findings.ts';
import { EXPLANATIONS } from '../../../src/cli/explain/reasons.ts';

test("explain knows every reason of auto-protect's Events and metric, and no other", () => {
  const explained = EXPLANATIONS.filter(({ outcome }) => outcome.endsWith('(auto-protect)'));
  expect(new Set(explained.map(({ reason }) => reason))).toEqual(
    new Set([
      'AutoProtected',
      'NotReplaced',
      'QuorumNotEnforced',
      'GuardRemoved',
      'EtcdDeleted',
      'LabelRestored',
      ...Object.keys(UNPROTECTED_MESSAGES),
    ]),
  );
});
