import { expect, test, vi } from 'vitest';
import type { ClusterReader } from '../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../src/kubernetes/guards/kubernetes-source.ts';
import { StatusReconciler } from '../../src/status/status-reconciler.ts';
import { watchGuards } from '../../src/status/watched-guards.ts';
import { Metrics } from '../../src/telemetry/metrics.ts';
import type { Json } from '../../src/text/json.ts';
import { createPodReviewHandler } from '../../src/webhook/admission/pod-handler.ts';
import { METRICS_VERSIONS } from '../fakes/etcd-metrics.ts';
import { bringOthersBack, install, PLAIN } from './installations.ts';
import {
  byMetrics,
  cacheLags,
  claimGoing,
  claimReserved,
  claimsKept,
  configFile,
  crashed,
  dataOnly,
  down,
  edit,
  failingMove,
  five,
  founders,
  fromFour,
  gone,
  guard,
  justReady,
  lax,
  metricsAnswer,
  neverSeen,
  node,
  noPods,
  noSet,
  ofJob,
  oneDown,
  protect,
  PVC,
  remove,
  reserved,
  set,
  shutdown,
  twoDown,
  unlabelled,
  warn,
  wereFive,
  type Step,
} from './steps.ts';
import { sweepController, sweepReview, type ControllerScene, type Request, type ReviewScene } from './sweep.ts';
import { CONTEXT, ignore, review, type GuardedStatefulSet } from './guarded-stateful-set.ts';

const metrics = new Metrics('test');

function reviewPod(reader: ClusterReader, request: Json) {
  const guards = new KubernetesSource(reader, 'name');
  return review(createPodReviewHandler({ ...CONTEXT, metrics, guards }), 'pods', request);
}
function deletePod(name: string): Request {
  return ({ api, reader }) => reviewPod(reader, { oldObject: api.at('Pod', name) });
}
function evict(name: string): Request {
  return ({ reader }) => reviewPod(reader, { operation: 'CREATE', subResource: 'eviction', name });
}

const waited = reserved('etcd-1', {}, 70_000);
const orphaned = { claim: 'ofDeletedSet', accident: 'lostNode' } as const;
const oneLost = [install(orphaned), bringOthersBack({ ...PLAIN, ...orphaned })];
const walOnTmp = edit('ConfigMap', 'decoy', { data: { ETCD_WAL_DIR: '/tmp/wal' } });
const suspended = (suspend: boolean) => guard({ spec: { suspend } });
const lastTwoGone = [gone('etcd-3'), gone('etcd-4')];
const leaderCutOff: Step = (guarded) => guarded.metrics.reports.set('etcd-0', { isLeader: true, hasLeader: true });

test.each<ReviewScene>([
  ['pod of a follower', 'allowed', deletePod('etcd-1')],
  ['pod that is reserved already', 'allowed', deletePod('etcd-1'), reserved('etcd-1')],
  ['pod of the leader', 'LeaderProtected', deletePod('etcd-0'), shutdown],
  ['pod of the leader, never seen', 'LeaderProtected', deletePod('etcd-0'), neverSeen],
  ['pod beside a reserved pod', 'QuorumAtRisk', deletePod('etcd-2'), reserved('etcd-1')],
  ['pod beside a reserved PVC', 'QuorumAtRisk', deletePod('etcd-2'), claimReserved],
  ['pod beside a deleted PVC', 'QuorumAtRisk', deletePod('etcd-1'), claimGoing, configFile],
  ['pod on a deleted PVC', 'QuorumAtRisk', deletePod('etcd-2'), claimGoing, down('etcd-1'), lax],
  ['pod on a deleted PVC and a lost node', 'QuorumLost', deletePod('etcd-2'), claimGoing, twoDown, node(false)],
  ['pod on a deleted PVC, crashed', 'QuorumLost', deletePod('etcd-2'), claimGoing, twoDown, crashed, node(true)],
  ['pod that is silent without a quorum', 'QuorumLost', deletePod('etcd-2'), twoDown, node(true)],
  ['pod of three that were five', 'QuorumAtRisk', deletePod('etcd-1'), wereFive],
  ['pod beside one that has lost its labels', 'QuorumAtRisk', deletePod('etcd-1'), unlabelled('etcd-2')],
  ['pod beside that of a Job', 'QuorumAtRisk', deletePod('etcd-1'), ofJob('etcd-2')],
  [
    'pod beside a reservation that the cache lacks',
    'QuorumAtRisk',
    deletePod('etcd-6'),
    fromFour,
    cacheLags,
    reserved('etcd-5'),
  ],
  [
    'pod of the leader, suspended in the cache',
    'LeaderProtected',
    deletePod('etcd-0'),
    suspended(true),
    cacheLags,
    suspended(false),
  ],
  ['pod that is a cluster of its own', 'Unverifiable', deletePod('etcd-2'), founders],
  ['pod on a deleted PVC, a cluster of its own', 'Unverifiable', deletePod('etcd-2'), founders, warn, claimGoing],

  [
    'dead pod with a directory by envFrom',
    'allowed',
    deletePod('etcd-6'),
    install({ source: 'envFrom', tmp: true, firstOrdinal: 4 }),
  ],
  [
    'dead pod with a computed config file',
    'allowed',
    deletePod('etcd-2'),
    install({ source: 'computedFile', workingDir: true, tmp: true }),
  ],
  [
    'dead pod with a WAL by a computed config file',
    'Unverifiable',
    deletePod('etcd-2'),
    install({ source: 'computedFile', workingDir: true, walOnEmptyDir: true }),
  ],
  [
    'dead pod on an emptyDir by envFrom',
    'Unverifiable',
    deletePod('etcd-2'),
    install({ source: 'envFrom', data: 'emptyDir', decoy: 'spare' }),
  ],
  ['dead pod with a WAL by envFrom', 'Unverifiable', deletePod('etcd-2'), install({ decoy: 'tmp' }), walOnTmp],
  [
    'pod on a deleted PVC that is not protected',
    'QuorumLost',
    deletePod('etcd-2'),
    install({ ...orphaned, protection: 'off' }),
  ],
  [
    'pod on a deleted PVC that only the cache protects',
    'QuorumLost',
    deletePod('etcd-2'),
    install(orphaned),
    cacheLags,
    guard({ spec: { policy: { deletionProtection: false } } }),
  ],
  [
    'lost pod with a hidden directory and a Terminating PVC',
    'QuorumLost',
    deletePod('etcd-2'),
    install({ accident: 'lostNode', source: 'secret', claim: 'terminating' }),
  ],
  [
    'lost pod whose directory by envFrom misses its PVC',
    'QuorumLost',
    deletePod('etcd-2'),
    install({ accident: 'lostNode', source: 'envFrom', data: 'container', spare: true }),
  ],
  ['lost pod beside protected PVCs of a deleted owner', 'allowed', deletePod('etcd-2'), ...oneLost],
  [
    'pod whose backup sidecar has crashed',
    'Unverifiable',
    deletePod('etcd-2'),
    install({ accident: 'sidecarsCrash', source: 'envFrom', portOn: null, backup: true }),
  ],

  ['eviction that has waited for a PDB', 'allowed', evict('etcd-1'), waited, justReady('etcd-2')],
  ['eviction that waits in vain', 'QuorumAtRisk', evict('etcd-1'), waited],
  ['eviction of a follower, never seen', 'allowed', evict('etcd-1'), neverSeen],
  ['eviction beside a missing pod', 'QuorumAtRisk', evict('etcd-1'), gone('etcd-2'), shutdown],
  ['eviction of the successor', 'LeaderProtected', evict('etcd-1'), reserved('etcd-0', { handOffTo: 'a2' })],

  ['hand-off', 'allowed', evict('etcd-0')],
  ['hand-off that etcd refuses', 'LeaderProtected', evict('etcd-0'), failingMove],
  ['hand-off of a reserved pod', 'allowed', evict('etcd-0'), reserved('etcd-0')],
  ['hand-off that was abandoned', 'allowed', evict('etcd-0'), reserved('etcd-0', { handOffTo: 'a2' }, 40_000)],
  ['hand-off beside a member that is down', 'LeaderProtected', evict('etcd-0'), oneDown],

  ...METRICS_VERSIONS.flatMap((version): ReviewScene[] => {
    const [title, secured] = [`by the metrics of ${version}`, byMetrics(version)];
    return [
      [`pod of a follower ${title}`, 'allowed', deletePod('etcd-1'), secured],
      [`pod of the leader ${title}`, 'LeaderProtected', deletePod('etcd-0'), secured],
      [`pod beside a reserved pod ${title}`, 'QuorumAtRisk', deletePod('etcd-2'), secured, reserved('etcd-1')],
      [`pod beside two missing pods ${title}`, 'QuorumAtRisk', deletePod('etcd-1'), five, secured, ...lastTwoGone],
      [`eviction of the leader ${title}`, 'allowed', evict('etcd-0'), secured],
      [`eviction of the leader beside a dead member ${title}`, 'LeaderProtected', evict('etcd-0'), secured, oneDown],
      [
        `eviction of a leader that is cut off ${title}`,
        'Unverifiable',
        evict('etcd-0'),
        secured,
        twoDown,
        leaderCutOff,
      ],
    ];
  }),
])('no fault makes a review unsafe: %s', async (...scene) => {
  expect(await sweepReview(scene)).toEqual([]);
});

async function updateStatus(guarded: GuardedStatefulSet): Promise<void> {
  const guards = watchGuards(guarded.api, { onChanged: ignore, onDeleted: ignore, onFailed: ignore });
  const reconciler = new StatusReconciler({
    ...CONTEXT,
    api: guarded.api,
    reader: guarded.reader,
    guards,
    readMinorVersion: async () => 34,
    webhookConfiguration: 'etcd-guard',
    mode: 'enforce',
    roleLabels: false,
    isInjectionInstalled: false,
    hooks: [],
    onObserved: ignore,
  });
  guards.start();
  reconciler.start();
  const { calls } = guarded.api;
  calls.length = 0;
  for (let step = 0; step < 40 && !calls.some(({ verb }) => verb === 'replace'); step += 1) {
    await vi.advanceTimersByTimeAsync(500);
  }
  reconciler.stop();
}

const leftovers = [
  edit('StatefulSet', 'etcd', {
    metadata: {
      annotations: { 'etcd-guard.io/restore': 'swap 1 etcd-0', 'etcd-guard.io/replace': '{"pod":"etcd-2"}' },
    },
  }),
  edit(PVC, 'data-etcd-1', { metadata: { annotations: { 'etcd-guard.io/break-glass': 'lost' } } }),
];
const FAILING = { status: 'False', message: 'left over', lastTransitionTime: '2026-03-04T05:06:07Z' };
const reported = edit('EtcdGuard', 'etcd', {
  status: {
    conditions: [
      { ...FAILING, type: 'RestoreFinished', reason: 'RestoreUnfinished' },
      { ...FAILING, type: 'ReplacementFinished', reason: 'ReplacementUnfinished' },
      { ...FAILING, type: 'OverridesEnded', reason: 'BreakGlassActive' },
    ],
  },
});

test.each<ControllerScene>([
  [
    'a new restore, replacement and override',
    ['+RestoreFinished', '+ReplacementFinished', '+OverridesEnded'],
    ...leftovers,
  ],
  ['a reported restore, replacement and override', [], ...leftovers, reported],
  ['reservations', [], oneDown, reserved('etcd-2'), claimReserved],
  ['leftover PVCs', ['-record data-etcd-2'], protect, noSet, noPods, remove(PVC, 'data-etcd-2')],
  ['new PVCs without credentials', ['+kept data-etcd-0', '+kept data-etcd-1', '+kept data-etcd-2'], dataOnly],
  ['a dead member without credentials', ['+spare data-etcd-2', '-kept data-etcd-2'], dataOnly, claimsKept, oneDown],
  ['a dead member and a terminating PVC without credentials', [], dataOnly, claimsKept, down('etcd-1'), claimGoing],
  [
    'leftover PVCs without credentials',
    ['-kept data-etcd-2'],
    dataOnly,
    claimsKept,
    noPods,
    remove(PVC, 'data-etcd-2'),
  ],
  ['metrics that begin to answer', ['+metrics of 3 voters', '-data-only'], dataOnly, claimsKept, metricsAnswer('3.6')],
  ['metrics in use', [], byMetrics('3.6'), claimsKept],
  ['an estimate beside two missing pods', [], five, byMetrics('3.5'), ...lastTwoGone, claimsKept],
  [
    'an estimate after a scale-down',
    ['+metrics of 3 voters', '-metrics of 5 voters'],
    five,
    byMetrics('3.5'),
    ...lastTwoGone,
    claimsKept,
    set({ replicas: 3 }),
  ],
])('no fault makes the status drop anything: %s', async (...scene) => {
  expect(await sweepController(updateStatus, scene)).toEqual([]);
});
