import { describe, expect, it } from 'vitest';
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
    guard: { namespace: 'shop', name: 'etcd', policy: policy.parse({}) },
    view: null,
    via: 'direct',
    ...parts,
  };
}

describe('where the API server asks no guard', () => {
  it('nobody has judged the pod, whatever a guard would say', () => {
    expect(overrideIfUnprotected(finding({}), 'etcd-0', UNPROTECTED)).toStrictEqual({
      ...finding({}),
      decision: 'allow',
      reason: 'Unverifiable',
      message: `etcd-0 is not protected, so it would be deleted. ${SENTENCE} The guard, if it were asked, would deny it (LeaderProtected): etcd-0 leads.`,
    });
    const silent = finding({ reason: 'Unverifiable', via: 'webhook', decision: 'allow' });
    expect(overrideIfUnprotected(silent, 'etcd-0', UNPROTECTED).message).toBe(
      `etcd-0 is not protected, so it would be deleted. ${SENTENCE}`,
    );
  });

  it.each([
    ['no guard selects it', finding({ guard: null, reason: 'NotGuarded', decision: 'allow' })],
    ['the guard was asked after all', finding({ via: 'webhook' })],
  ])('is no matter if %s', (_, one) => {
    expect(overrideIfUnprotected(one, 'etcd-0', UNPROTECTED)).toBe(one);
  });

  it.each([
    ['others refuse it', finding({ via: 'webhook', reason: null })],
    ['it is going already', finding({ reason: 'AlreadyGoing', decision: 'allow' })],
  ])('is a warning if %s', (_, one) => {
    const warned = overrideIfUnprotected(one, 'etcd-0', UNPROTECTED);
    expect(warned).toStrictEqual({ ...one, warnings: [SENTENCE] });
  });

  it('is said only where it is so', () => {
    expect(overrideIfUnprotected(finding({}), 'etcd-0', null)).toStrictEqual(finding({}));
    const ofOne: ProtectionGap = { ...UNPROTECTED, reason: 'NoSignOfEtcd', pods: ['etcd-1'] };
    expect(overrideIfUnprotected(finding({}), 'etcd-0', ofOne)).toStrictEqual(finding({}));
    expect(overrideIfUnprotected(finding({}), 'etcd-1', ofOne)).toMatchObject({
      decision: 'allow',
    });
  });
});
