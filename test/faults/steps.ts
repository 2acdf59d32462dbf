/** The steps from which the scenes of the sweep are built. */
import { AUTO_MADE_LABELS, DISCOVERED_ANNOTATION } from '../../src/kubernetes/guards/auto-made.ts';
import type { Json } from '../../src/text/json.ts';
import type { MetricsVersion } from '../fakes/etcd-metrics.ts';
import * as objects from '../fakes/kubernetes-objects.ts';
import { PODS, type GuardedStatefulSet } from './guarded-stateful-set.ts';

/** A change of the healthy StatefulSet. */
export type Step = (guarded: GuardedStatefulSet) => unknown;

export const PVC = 'PersistentVolumeClaim';
const GOING = { metadata: { deletionTimestamp: '2026-03-04T05:06:07Z' } };
export const SET = { apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'etcd', uid: 'uid-of-set-etcd' };
export const CLAIMS = PODS.map((pod) => ({
  apiVersion: 'v1',
  kind: PVC,
  name: `data-${pod}`,
  uid: `uid-of-data-${pod}`,
}));

export function all(...steps: readonly Step[]): Step {
  return (guarded) => steps.map((step) => step(guarded));
}
export function put(object: Parameters<GuardedStatefulSet['api']['put']>[0]): Step {
  return ({ api }) => api.put(object);
}
export function edit(kind: string, name: string, patch: Json): Step {
  return ({ api }) => api.merge(kind, name, patch);
}
export function remove(kind: string, name: string): Step {
  return ({ api }) => api.remove(kind, name);
}
export function reserved(...entry: Parameters<GuardedStatefulSet['reserve']>): Step {
  return (guarded) => guarded.reserve(...entry);
}
export const guard = (patch: Json) => edit('EtcdGuard', 'etcd', patch);
export const policy = (fields: Json) => guard({ spec: { policy: fields } });
export const set = (spec: Json) => edit('StatefulSet', 'etcd', { spec });
const unready = (pod: string) => edit('Pod', pod, { status: { conditions: [{ type: 'Ready', status: 'False' }] } });
export const down = (pod: string) => all(unready(pod), ({ etcd }) => etcd.stop(pod));
export const gone = (pod: string) => all(down(pod), remove('Pod', pod));
export const node = (ready: boolean) => put(objects.nodeObject('node-of-etcd-2', { ready }));
export const failingMove: Step = ({ etcd }) => (etcd.whenMoved = 'fails');

export const oneDown = down('etcd-2');
export const twoDown = all(oneDown, down('etcd-1'));
export const crashed = edit('Pod', 'etcd-2', {
  status: { containerStatuses: [{ name: 'etcd', state: { waiting: { reason: 'CrashLoopBackOff' } } }] },
});
export const noPods = all(...PODS.map(gone));
export const noSet = remove('StatefulSet', 'etcd');
export const claimGoing = edit(PVC, 'data-etcd-2', GOING);
export const claimReserved = reserved('etcd-1', { claim: 'data-etcd-1' });
export const claimsOfSet = all(...CLAIMS.map(({ name }) => edit(PVC, name, { metadata: { ownerReferences: [SET] } })));
export const deletesClaims = set({
  persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete', whenDeleted: 'Delete' },
});
export const configFile = all(
  put(objects.configFileObject('/data/etcd')),
  edit('Pod', 'etcd-2', { spec: objects.configFileSpec('etcd-2') }),
);
export const lastCopy = guard({ status: { volumes: { 'uid-of-data-etcd-2': { raftIndex: '2000000' } } } });
export const unrecorded = guard({ status: { volumes: null } });
export const wereFive = all(set({ replicas: 5 }), guard({ status: { voters: 5 } }));
export const shutdown = policy({ shutdown: 'Allow' });
export const protect = policy({ shutdown: 'Allow', deletionProtection: null });
export const lax = policy({ unknown: 'Allow', quorum: 'Warn' });
export const neverSeen = all(
  put(objects.secretObject('login', { username: 'root', password: 'secret' })),
  guard({ spec: { members: { auth: { secretName: 'login' } }, policy: { unknown: 'AllowUntilSeen' } }, status: null }),
);

/** The pods show that they run etcd, where its data is, and that it has a password. */
export const locked: Step = ({ api, etcd }) => {
  const pods = etcd.members.map(({ pod }) => pod);
  const env = [{ name: 'ETCD_ROOT_PASSWORD', valueFrom: { secretKeyRef: { name: 'root', key: 'password' } } }];
  const peers = `--initial-cluster=${pods.map((pod) => `${pod}=http://${pod}:2380`).join()}`;
  const args = ['--data-dir=/data/etcd', '--listen-client-urls=http://0.0.0.0:2379', peers];
  const [container] = objects.claimingSpec('').containers;
  for (const pod of pods) api.merge('Pod', pod, { spec: { containers: [{ ...container, args, env }] } });
};
/** The EtcdGuard is a data-only one that has recorded nothing yet. */
export const dataOnly = all(
  locked,
  protect,
  guard({
    metadata: { labels: AUTO_MADE_LABELS, annotations: { [DISCOVERED_ANNOTATION]: '{"dataOnly":true}' } },
    status: null,
  }),
);
export const claimsKept = guard({
  status: { volumes: Object.fromEntries(PODS.map((pod) => [`uid-of-data-${pod}`, { pod, claim: `data-${pod}` }])) },
});

export function metricsAnswer(version: MetricsVersion): Step {
  return ({ metrics }) => Object.assign(metrics, { version, reach: 'answers' });
}
/** The EtcdGuard has no credentials, and has seen all members by their metrics. */
export function byMetrics(version: MetricsVersion): Step {
  const condition = { type: 'MetricsReachable', status: 'True', reason: 'MetricsAnswer', message: 'they answer' };
  const conditions = [{ ...condition, lastTransitionTime: '2026-03-04T05:06:07Z' }];
  return all(dataOnly, policy({ unknown: 'AllowUntilSeen' }), metricsAnswer(version), ({ api, etcd }) => {
    const members = etcd.members.map(({ pod, id }) => ({ pod, id, health: 'Healthy' }));
    const status = { observedGeneration: 1, expectedVoters: members.length, members, conditions };
    api.merge('EtcdGuard', 'etcd', { status });
  });
}

/** Has to be the first step. */
export const five: Step = (guarded) => guarded.resize(5, 0);
/** The pods are etcd-4 to etcd-6. Has to be the first step. */
export const fromFour: Step = (guarded) => guarded.resize(3, 4);
/** Cached lists miss all later steps. */
export const cacheLags: Step = ({ api }) => api.stallCache();
export const unlabelled = (pod: string) => edit('Pod', pod, { metadata: { labels: { app: 'other' } } });
export const ofJob = (pod: string) =>
  edit('Pod', pod, {
    metadata: { ownerReferences: [{ ...SET, apiVersion: 'batch/v1', kind: 'Job', controller: true }] },
  });
export function justReady(pod: string): Step {
  return ({ api }) => {
    const ready = { type: 'Ready', status: 'True', lastTransitionTime: new Date(Date.now() - 3_000).toISOString() };
    api.merge('Pod', pod, { status: { conditions: [ready] } });
  };
}
/** Each pod has founded a cluster of its own. */
export const founders: Step = ({ etcd }) => {
  for (const member of etcd.members) member.isAlone = true;
};
/** etcd-0 is a cluster of its own, while the others still list it. */
export const firstAlone: Step = ({ etcd }) => {
  etcd.member('etcd-0').isAlone = true;
};
/** etcd-2 keeps its WAL on the PVC of etcd-1. */
export const sharedClaim: Step = ({ api }) => {
  const { containers, volumes } = objects.claimingSpec('etcd-2');
  const spec = {
    volumes: [...volumes, { name: 'wal', persistentVolumeClaim: { claimName: 'data-etcd-1' } }],
    containers: containers.map((container) => ({
      ...container,
      args: [...container.args, '--wal-dir=/wal/etcd-2'],
      volumeMounts: [...container.volumeMounts, { name: 'wal', mountPath: '/wal' }],
    })),
  };
  api.merge('Pod', 'etcd-2', { spec });
};
export const warn = policy({ quorum: 'Warn' });
