import { expect, test, vi } from 'vitest';
import { AutoProtectController } from '../../../src/discovery/auto/controller.ts';
import { AUTO_MADE_LABELS, DISCOVERED_ANNOTATION } from '../../../src/kubernetes/guards/auto-made.ts';
import type { Json } from '../../../src/text/json.ts';
import { namespaceObject } from '../../fakes/kubernetes-objects.ts';
import {
  all,
  CLAIMS,
  claimsKept,
  dataOnly,
  edit,
  guard,
  locked,
  noPods,
  noSet,
  protect,
  put,
  PVC,
  remove,
  SET,
  unrecorded,
  type Step,
} from '../../faults/steps.ts';
import { sweepController, type ControllerScene } from '../../faults/sweep.ts';
import { CONTEXT, PODS, type GuardedStatefulSet } from '../../faults/guarded-stateful-set.ts';
import { controlledBy, headlessService, memberPod } from '../operator-objects.ts';

async function autoProtect(guarded: GuardedStatefulSet): Promise<void> {
  const controller = new AutoProtectController({
    ...CONTEXT,
    api: guarded.api,
    testConnection: async () => ({ kind: 'inconclusive', message: '' }),
    readsAllSecrets: false,
    limit: 100,
    deletionProtection: true,
  });
  await vi.advanceTimersByTimeAsync(1_000);
  controller.stop();
}

/** Makes the EtcdGuard an auto-made one with these owners. */
function autoMade(...ownerReferences: readonly Json[]): Step {
  const annotations = { [DISCOVERED_ANNOTATION]: JSON.stringify({ selector: { matchLabels: { app: 'etcd' } } }) };
  return all(protect, guard({ metadata: { labels: AUTO_MADE_LABELS, annotations, ownerReferences } }));
}
const listening = { spec: { containers: [{ name: 'etcd', args: ['--listen-client-urls=http://0.0.0.0:2379'] }] } };
const open = all(...PODS.map((pod) => edit('Pod', pod, listening)));
const unguarded = all(remove('EtcdGuard', 'etcd'), put(namespaceObject('default', {})), open);
const ownedDataOnly = all(
  dataOnly,
  claimsKept,
  guard({ metadata: { ownerReferences: [SET, ...CLAIMS] } }),
  put(namespaceObject('default', {})),
);
const noClaim = remove(PVC, 'data-etcd-2');
const leftover = all(autoMade(...CLAIMS), noSet, noPods);
const renamed: Step = ({ api }) =>
  api.put({ ...api.at('StatefulSet', 'etcd'), metadata: { name: 'new', namespace: 'default' } });
const operated = all(
  noSet,
  put(headlessService({ name: 'etcd' })),
  ...PODS.map((pod) => put(memberPod(pod, { service: 'etcd', labels: { app: 'etcd' } }))),
  autoMade(controlledBy('KvCluster', 'etcd'), ...CLAIMS.slice(1)),
);

test.each<ControllerScene>([
  ['a new etcd', ['+guard', '+selector', '+protection', '+owner etcd'], unguarded],
  [
    'a new etcd with a password',
    ['+guard', '+selector', '+protection', '+owner etcd', '+data-only'],
    unguarded,
    locked,
  ],
  ['a data-only EtcdGuard', [], ownedDataOnly],
  ['a data-only EtcdGuard whose etcd needs no Secret any more', ['-data-only'], ownedDataOnly, open],
  ['a new PVC', ['+owner data-etcd-0'], autoMade(SET, ...CLAIMS.slice(1))],
  ['a new PVC of an operator', ['+owner data-etcd-0'], operated],
  ['a deleted PVC', [], autoMade(SET, ...CLAIMS.slice(0, 2)), noClaim],
  ['a reinstallation', ['+owner etcd'], autoMade(...CLAIMS)],
  ['orphaned pods', [], autoMade(), noSet, unrecorded],
  ['orphaned pods beside a new StatefulSet', [], autoMade(...CLAIMS), renamed, noSet],
  ['leftover PVCs', [], leftover],
  ['leftover PVCs that own nothing', CLAIMS.map(({ name }) => `+owner ${name}`), leftover, autoMade()],
  ['leftover PVCs beside a new StatefulSet', ['-selector'], renamed, leftover],
  ['nothing left', ['-guard', '-selector', '-protection'], leftover, autoMade(), unrecorded],
])('no fault makes auto-protect drop anything: %s', async (...scene) => {
  expect(await sweepController(autoProtect, scene)).toEqual([]);
});
