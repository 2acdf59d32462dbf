import { describe, expect, test } from 'vitest';
import { explainUnlistedPod } from '../../../src/cli/check/dry-run.ts';
import type { DryRunResult } from '../../../src/status/dry-run.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { loadedGuard, createSource, type GuardOptions } from '../../fakes/guards.ts';

const NOT_GUARDED: DryRunResult = {
  decision: 'allow',
  reason: 'NotGuarded',
  message: 'no EtcdGuard selects the pod',
  warnings: [],
  guard: null,
  view: null,
  via: 'direct',
};

function createGuards(...specs: readonly GuardOptions[]) {
  return createSource(new FakeEtcd([]), ...specs.map(loadedGuard)).guards.map((one) => one.snapshot());
}

const ZZZ = { name: 'zzz', namespace: 'default' };

describe('checking a pod against EtcdGuards from files', () => {
  test('says that an unlisted pod is not protected, and lists the pods that are', () => {
    const guards = createGuards(
      { namespace: 'default', pods: ['etcd-0', 'etcd-1'] },
      { namespace: 'shop', pods: ['db-0'] },
    );
    expect(explainUnlistedPod(NOT_GUARDED, ZZZ, guards)).toStrictEqual({
      ...NOT_GUARDED,
      message:
        'No EtcdGuard names a pod zzz in namespace default, so it is not protected. Pods that are named: etcd-0, etcd-1, shop/db-0.',
    });
  });

  test('says that a selector may still match an unlisted pod', () => {
    const selector = { matchLabels: { app: 'etcd' } };
    const guards = createGuards({ namespace: 'default', pods: ['etcd-0'], selector });
    expect(explainUnlistedPod(NOT_GUARDED, ZZZ, guards).message).toMatch(
      / The EtcdGuard default\/etcd may still select it by its labels, which can't be checked from its name alone\.$/,
    );
  });

  test('lists at most twenty pods', () => {
    const pods = Array.from({ length: 25 }, (_, at) => `etcd-${at}`);
    const guards = createGuards({ namespace: 'default', pods });
    expect(explainUnlistedPod(NOT_GUARDED, ZZZ, guards).message).toMatch(/, etcd-19 and 5 more\.$/);
  });

  test('leaves the result for a listed pod unchanged', () => {
    const spared: DryRunResult = { ...NOT_GUARDED, reason: 'Spared' };
    expect(explainUnlistedPod(spared, ZZZ, createGuards())).toBe(spared);
  });
});
