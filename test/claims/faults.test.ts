import { expect, test } from 'vitest';
import { GARBAGE_COLLECTOR } from '../../src/decision/callers.ts';
import {
  claimGoing,
  claimReserved,
  claimsOfSet,
  configFile,
  down,
  fromFour,
  gone,
  lastCopy,
  lax,
  neverSeen,
  noPods,
  noSet,
  oneDown,
  protect,
  PVC,
  set,
  sharedClaim,
  shutdown,
  twoDown,
  unrecorded,
} from '../faults/steps.ts';
import { sweepReview, type Request, type ReviewScene } from '../faults/sweep.ts';
import { reviewClaim } from './reviewing.ts';

function deleteClaim(pod: string, username = 'jane'): Request {
  return ({ api, reader }) => reviewClaim(reader, { oldObject: api.at(PVC, `data-${pod}`), userInfo: { username } });
}

test.each<ReviewScene>([
  ['PVC of a member that is down', 'allowed', deleteClaim('etcd-2'), oneDown],
  ['PVC of the leader', 'DataInUse', deleteClaim('etcd-0'), shutdown, lax],
  ['PVC of the leader, never seen', 'DataInUse', deleteClaim('etcd-0'), neverSeen],
  ['PVC of the leader without StatefulSet or record', 'DataInUse', deleteClaim('etcd-0'), noSet, unrecorded],
  ['PVC that a config file names', 'DataInUse', deleteClaim('etcd-2'), configFile, claimsOfSet],
  ['PVC beside a reserved PVC', 'QuorumAtRisk', deleteClaim('etcd-2'), oneDown, claimReserved],
  ['PVC whose pod is being replaced', 'QuorumLost', deleteClaim('etcd-2'), twoDown, gone('etcd-2'), unrecorded],
  [
    'PVC whose pod is being replaced, from ordinal 4',
    'QuorumLost',
    deleteClaim('etcd-6'),
    fromFour,
    down('etcd-5'),
    gone('etcd-6'),
    unrecorded,
  ],
  [
    'PVC of two pods, of which one loses its data anyway',
    'QuorumAtRisk',
    deleteClaim('etcd-1'),
    sharedClaim,
    claimGoing,
  ],
  ['PVC with the last good copy', 'Unverifiable', deleteClaim('etcd-2'), gone('etcd-2'), noSet, lastCopy],
  ['PVC that is unused while pods restart', 'Unverifiable', deleteClaim('etcd-2'), noPods, set({ replicas: 1 })],
  ['PVC that is protected', 'DeletionProtected', deleteClaim('etcd-2'), protect, noSet, noPods],
  ['PVC that is collected', 'DeletionProtected', deleteClaim('etcd-2', GARBAGE_COLLECTOR), protect, oneDown],
])('no fault makes a review unsafe: %s', async (...scene) => {
  expect(await sweepReview(scene)).toEqual([]);
});
