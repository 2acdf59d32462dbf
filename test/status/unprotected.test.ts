import { describe, expect, test } from 'vitest';
import { policy } from '../../src/kubernetes/guards/schema.ts';
import type { ProtectionGap } from '../../src/kubernetes/guards/protection.ts';
import { type DryRunResult, overrideIfUnprotected } from '../../src/status/dry-run.ts';

const UNPROTECTED: ProtectionGap = {
  reason: 'NamespaceNotLabelled',
  message: 'namespace shop is not labelled a=b, so nobody is asked: kubectl label namespace shop a=b',
};
const SENTENCE = 'Namespace shop is not labelled a=b, so nobody is asked: kubectl label namespace shop a=b.';

function finding(parts: Partial<DryRunResult>): DryRunResult {
  return {
    decision: 'deny',
    reason: 'LeaderProtected',
    message: 'etcd-0 leads.',
    warnings: [],
    guard: { namespace: 'shop', name: 'etcd', policy: policy.parse({}), access: { kind: 'client' } },
    view: null,
    via: 'direct',
    ...parts,
  };
}

describe('when the API server does not call etcd-guard', () => {
  test('reports that the pod would be deleted, whatever etcd-guard would say', () => {
    expect(overrideIfUnprotected(finding({}), 'etcd-0', UNPROTECTED)).toStrictEqual({
      ...finding({}),
      decision: 'allow',
      reason: 'Unverifiable',
      message: `etcd-0 is not protected, so it would be deleted. ${SENTENCE} If etcd-guard were asked, it would deny it (LeaderProtected): etcd-0 leads.`,
    });
    const silent = finding({ reason: 'Unverifiable', via: 'webhook', decision: 'allow' });
    expect(overrideIfUnprotected(silent, 'etcd-0', UNPROTECTED).message).toBe(
      `etcd-0 is not protected, so it would be deleted. ${SENTENCE}`,
    );
  });

  test.each([
    ['no EtcdGuard selects the pod', finding({ guard: null, reason: 'NotGuarded', decision: 'allow' })],
    ['etcd-guard was called after all', finding({ via: 'webhook' })],
  ])('leaves the result unchanged if %s', (_, one) => {
    expect(overrideIfUnprotected(one, 'etcd-0', UNPROTECTED)).toBe(one);
  });

  test.each([
    ['others refuse the deletion', finding({ via: 'webhook', reason: null })],
    ['the pod is already terminating', finding({ reason: 'AlreadyGoing', decision: 'allow' })],
  ])('adds a warning if %s', (_, one) => {
    const warned = overrideIfUnprotected(one, 'etcd-0', UNPROTECTED);
    expect(warned).toStrictEqual({ ...one, warnings: [SENTENCE] });
  });

  test('overrides the result only for the pods that are unprotected', () => {
    expect(overrideIfUnprotected(finding({}), 'etcd-0', null)).toStrictEqual(finding({}));
    const ofOne: ProtectionGap = { ...UNPROTECTED, reason: 'NoSignOfEtcd', pods: ['etcd-1'] };
    expect(overrideIfUnprotected(finding({}), 'etcd-0', ofOne)).toStrictEqual(finding({}));
    expect(overrideIfUnprotected(finding({}), 'etcd-1', ofOne)).toMatchObject({
      decision: 'allow',
    });
  });
});
