import { describe, expect, it } from 'vitest';
import { explainUnlistedPod } from '../../../src/cli/check/dry-run.ts';
import type { DryRunResult } from '../../../src/status/dry-run.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard, sourceOf, type GuardOptions } from '../../fakes/guards.ts';

const NOT_GUARDED: DryRunResult = {
  decision: 'allow',
  reason: 'NotGuarded',
  message: 'no EtcdGuard selects the pod',
  warnings: [],
  guard: null,
  view: null,
  via: 'direct',
};

function guardsOf(...specs: readonly GuardOptions[]) {
  return sourceOf(new FakeEtcd([]), ...specs.map(loadedGuard)).guards.map((one) => one.snapshot());
}

const ZZZ = { name: 'zzz', namespace: 'default' };

describe('checking a pod against EtcdGuards from files', () => {
  it('says that an unlisted pod is not protected, and lists the pods that are', () => {
    const guards = guardsOf(
      { namespace: 'default', pods: ['etcd-0', 'etcd-1'] },
      { namespace: 'shop', pods: ['db-0'] },
    );
    expect(explainUnlistedPod(NOT_GUARDED, ZZZ, guards)).toStrictEqual({
      ...NOT_GUARDED,
      message:
        'No EtcdGuard names a pod zzz in namespace default, so it is not protected. Pods that are named: etcd-0, etcd-1, shop/db-0.',
    });
  });

  it('says that a selector may still match an unlisted pod', () => {
    const selector = { matchLabels: { app: 'etcd' } };
    const guards = guardsOf({ namespace: 'default', pods: ['etcd-0'], selector });
    expect(explainUnlistedPod(NOT_GUARDED, ZZZ, guards).message).toMatch(
      / The EtcdGuard default\/etcd may still select it by its labels, which can't be checked from its name alone\.$/,
    );
  });

  it('lists at most twenty pods', () => {
    const pods = Array.from({ length: 25 }, (_, at) => `etcd-${at}`);
    const guards = guardsOf({ namespace: 'default', pods });
    expect(explainUnlistedPod(NOT_GUARDED, ZZZ, guards).message).toMatch(/, etcd-19 and 5 more\.$/);
  });

  it('leaves the result for a listed pod unchanged', () => {
    const spared: DryRunResult = { ...NOT_GUARDED, reason: 'Spared' };
    expect(explainUnlistedPod(spared, ZZZ, guardsOf())).toBe(spared);
  });
});
