import { expect, test } from 'vitest';
import { toSentence } from '../../src/text/sentence.ts';

test.each([
  ['deletion protection keeps data-etcd-0', 'Deletion protection keeps data-etcd-0.'],
  ['break-glass is set', 'Break-glass is set.'],
  ['no quorum, says etcd', 'No quorum, says etcd.'],
])('"%s" gets a capital and a full stop', (text, sentence) => {
  expect(toSentence(text)).toBe(sentence);
});

test.each([
  'etcd loses its quorum with node a',
  "etcd's pods have ended",
  'etcd-guard is in audit mode',
  'kubectl drain waits',
  'kv-0 has no pod',
  'shop/store has no leader',
  'spec.suspend is true',
])('"%s" keeps the spelling of the name that it begins with', (text) => {
  expect(toSentence(text)).toBe(`${text}.`);
});
