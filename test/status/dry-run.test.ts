import { expect, test } from 'vitest';
import { toDryRunResult } from '../../src/status/dry-run.ts';

const LET_THROUGH = { kind: 'allowed', reason: null, warnings: [] } as const;

test('marks a dry run that etcd-guard did not judge as Unverifiable, unless the pod is not protected', () => {
  const guarded = toDryRunResult(LET_THROUGH, 'etcd-1', { guard: null, mustBeReviewed: true });
  expect(guarded).toMatchObject({ decision: 'allow', reason: 'Unverifiable' });
  expect(guarded.message).toContain('would allow removing etcd-1. But no etcd-guard has reviewed it: ');
  expect(toDryRunResult(LET_THROUGH, 'web-1', { guard: null, mustBeReviewed: false })).toMatchObject({
    decision: 'allow',
    reason: null,
    message: 'The API server and its webhooks would allow removing web-1.',
  });
});

test('passes on the reason that etcd-guard gave', () => {
  const spared = { ...LET_THROUGH, reason: 'Spared' } as const;
  expect(toDryRunResult(spared, 'etcd-1', { guard: null, mustBeReviewed: true })).toMatchObject({
    decision: 'allow',
    reason: 'Spared',
    message: 'The API server and its webhooks would allow removing etcd-1.',
  });
});

test('says what to check when etcd-guard does not answer, based on the Service that was called', () => {
  const called = 'failed calling webhook "pods.etcd-guard.io": Post';
  const hangs = `${called} "https://guard.ops.svc:443/validate?timeout=10s": context deadline exceeded`;
  const expected = { guard: null, mustBeReviewed: true };
  const found = toDryRunResult({ kind: 'unanswered', message: hangs }, 'etcd-1', expected);
  expect(found).toMatchObject({ decision: 'deny', reason: 'Unverifiable' });
  expect(found.message).toBe(
    `${hangs}. What to look at: kubectl -n ops get pods; kubectl -n ops describe service guard; kubectl -n ops logs deploy/guard --tail=50.`,
  );
  const untrusted = `${called} "https://127.0.0.1:8443/": x509: certificate signed by unknown authority`;
  expect(toDryRunResult({ kind: 'unanswered', message: untrusted }, 'etcd-1', expected).message).toContain(
    'docs/operate/certificates.md#trouble-with-certificates',
  );
});
