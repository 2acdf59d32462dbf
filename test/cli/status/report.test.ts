import { expect, test } from 'vitest';
import { describePodsWithoutVerdict, type PodReport } from '../../../src/cli/status/report.ts';

function pod(name: string, parts: Partial<PodReport> = {}): PodReport {
  return { pod: name, decision: 'allow', reason: 'Spared', message: 'It may go.', ...parts };
}

const SILENT = {
  decision: 'deny',
  reason: 'Unverifiable',
  message: 'failed calling webhook.',
} as const;

test('groups pods with the same message, and leaves out those that have a verdict', () => {
  expect(describePodsWithoutVerdict([pod('etcd-0'), pod('etcd-1')])).toEqual([]);
  expect(describePodsWithoutVerdict([pod('etcd-0', SILENT), pod('etcd-1'), pod('etcd-2', SILENT)])).toEqual([
    'etcd-0, etcd-2: failed calling webhook.',
  ]);
});

test('says why a pod has no verdict', () => {
  const failed = { decision: null, reason: null, message: 'no permission to delete pods' };
  expect(describePodsWithoutVerdict([pod('etcd-0', failed)])).toEqual(['etcd-0: no permission to delete pods']);
});

test('prints at most three messages, and counts the rest', () => {
  const pods = Array.from({ length: 9 }, (_, n) => pod(`etcd-${n}`, { ...SILENT, message: `${n}.` }));
  expect(describePodsWithoutVerdict(pods)).toEqual([
    'etcd-0: 0.',
    'etcd-1: 1.',
    'etcd-2: 2.',
    'And 6 more like that: see -o json.',
  ]);
});
