import { expect, test } from 'vitest';
import { metricDescriptions } from '../../src/statefulsets/metrics.ts';
import { serveKubernetes } from '../../src/statefulsets/webhook.ts';
import type { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import type { Json } from '../../src/text/json.ts';
import {
  byMetrics,
  claimsOfSet,
  deletesClaims,
  edit,
  firstAlone,
  founders,
  fromFour,
  lastCopy,
  lax,
  noPods,
  oneDown,
  protect,
  set,
  shutdown,
  warn,
} from '../faults/steps.ts';
import { sweepReview, type Request, type ReviewScene } from '../faults/sweep.ts';
import { CONTEXT, review, shareMetrics } from '../faults/guarded-stateful-set.ts';

const metrics = shareMetrics(metricDescriptions);

function reviewSet(reader: ClusterReader, request: Json) {
  return review(serveKubernetes({ ...CONTEXT, reader, metrics }).handle, 'statefulsets', request);
}
function scale(to: number): Request {
  const [oldObject, object] = [3, to].map((replicas) => ({ metadata: { name: 'etcd' }, spec: { replicas } }));
  return ({ reader }) =>
    reviewSet(reader, { operation: 'UPDATE', subResource: 'scale', name: 'etcd', oldObject, object });
}
const deleteSet: Request = ({ api, reader }) =>
  reviewSet(reader, { name: 'etcd', oldObject: api.at('StatefulSet', 'etcd') });

test.each<ReviewScene>([
  ['StatefulSet scaled to 1', 'QuorumAtRisk', scale(1), deletesClaims, lax],
  ['StatefulSet scaled past the last good copy', 'Unverifiable', scale(2), deletesClaims, oneDown, lastCopy],
  ['StatefulSet scaled past a protected PVC', 'DeletionProtected', scale(2), deletesClaims, protect],
  ['StatefulSet scaled to 1, from ordinal 4', 'QuorumAtRisk', scale(1), fromFour],
  ['StatefulSet scaled back from three clusters', 'allowed', scale(1), founders, warn],
  ['StatefulSet scaled back under Enforce', 'Unverifiable', scale(1), founders],
  ['StatefulSet scaled back with its PVCs', 'Unverifiable', scale(1), founders, warn, deletesClaims],
  [
    'StatefulSet scaled back past an emptyDir',
    'Unverifiable',
    scale(1),
    founders,
    warn,
    edit('Pod', 'etcd-2', { spec: { volumes: [{ name: 'data', emptyDir: {} }] } }),
  ],
  ['StatefulSet scaled back past a silent pod', 'Unverifiable', scale(1), founders, warn, oneDown],
  [
    'StatefulSet scaled back past a silent pod that is being deleted',
    'allowed',
    scale(1),
    founders,
    warn,
    oneDown,
    edit('Pod', 'etcd-2', { metadata: { deletionTimestamp: '2026-03-04T05:06:07Z' } }),
  ],
  ['StatefulSet scaled back to an empty founder', 'Unverifiable', scale(1), firstAlone],
  ['StatefulSet scaled back from a cluster of two added pods', 'allowed', scale(1), firstAlone, warn],
  ['StatefulSet scaled to 0 with its PVCs', 'QuorumAtRisk', scale(0), shutdown, deletesClaims],
  [
    'StatefulSet scaled to 0 with an emptyDir',
    'QuorumAtRisk',
    scale(0),
    shutdown,
    edit('Pod', 'etcd-2', { spec: { volumes: [{ name: 'data', emptyDir: {} }] } }),
  ],
  ['StatefulSet scaled to 1, by metrics', 'QuorumAtRisk', scale(1), byMetrics('3.5')],
  ['StatefulSet deleted', 'QuorumAtRisk', deleteSet],
  ['StatefulSet deleted with idle PVCs', 'Unverifiable', deleteSet, noPods, set({ replicas: 0 }), claimsOfSet],
])('no fault makes a review unsafe: %s', async (...scene) => {
  expect(await sweepReview(scene)).toEqual([]);
});
