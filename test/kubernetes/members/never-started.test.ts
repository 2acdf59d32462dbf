import { describe, expect, test } from 'vitest';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { getRawLedger } from '../../../src/kubernetes/guards/guard-resource.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import type { Json } from '../../../src/text/json.ts';
import { claimObject, nodeObject, podObject } from '../../fakes/kubernetes-objects.ts';
import { eviction } from '../../fakes/requests.ts';
import { GuardedStatefulSet } from '../../faults/guarded-stateful-set.ts';
import { all, down, edit, guard, put, remove, type Step } from '../../faults/steps.ts';
import { buildDeletion, reviewPod } from '../guards/reviewing.ts';

const NODE = 'node-of-etcd-0';
const ETCD = {
  name: 'etcd',
  image: 'etcd:missing',
  args: ['--data-dir=/data/etcd'],
  ports: [{ name: 'client', containerPort: 2379 }],
  volumeMounts: [
    { name: 'data', mountPath: '/data' },
    { name: 'token', mountPath: '/var/run/secrets' },
  ],
};
const TOKEN = { name: 'token', projected: {} };
const ENDED = { terminated: { exitCode: 0, reason: 'Completed' } };
const RECORD = { pod: 'etcd-0', member: 'a1', clusterId: 'c1', raftIndex: '5' };

/** The status that a kubelet reports for a container that it has not created. */
function waiting(name: string, reason = 'ImagePullBackOff') {
  return { name, imageID: '', lastState: {}, restartCount: 0, started: false, state: { waiting: { reason } } };
}

const pod = (patch: Json) => edit('Pod', 'etcd-0', patch);
const etcdStatus = (fields: Json) => pod({ status: { containerStatuses: [{ ...waiting('etcd'), ...fields }] } });
const etcdSpec = (fields: Json) => pod({ spec: { containers: [{ ...ETCD, ...fields }] } });
const volume = (source: Json) => pod({ spec: { volumes: [{ name: 'data', ...source }, TOKEN] } });
const init = (statuses: readonly Json[], fields: Json = {}) =>
  pod({ spec: { initContainers: [{ name: 'other', ...fields }] }, status: { initContainerStatuses: statuses } });
const debug = (statuses: readonly Json[]) =>
  pod({ spec: { ephemeralContainers: [{ name: 'other' }] }, status: { ephemeralContainerStatuses: statuses } });
const secondVolume = (source: Json, args: readonly string[]) =>
  all(
    pod({ spec: { volumes: [{ name: 'data', emptyDir: {} }, { name: 'more', ...source }, TOKEN] } }),
    etcdSpec({ args, volumeMounts: [...ETCD.volumeMounts, { name: 'more', mountPath: '/more' }] }),
  );

function failNodeReads(code: ApiError['code']): Step {
  return ({ api }) => (api.fault = ({ plural }) => (plural === 'nodes' ? new ApiError(code, code) : null));
}

/** All members are down, and etcd-0 is a new pod on an emptyDir. Its predecessor still has a record. */
function prepare(members: number, step: Step): GuardedStatefulSet {
  const guarded = new GuardedStatefulSet();
  for (const name of guarded.resize(members, 0)) down(name)(guarded);
  const spec = { containers: [ETCD], volumes: [{ name: 'data', emptyDir: {} }, TOKEN] };
  const status = { phase: 'Pending', containerStatuses: [waiting('etcd')] };
  guarded.api.put(podObject('etcd-0', { owner: 'etcd', spec, status }));
  guarded.api.put(nodeObject(NODE));
  guard({ status: { volumes: { 'uid-of-data-etcd-0': null, 'uid-of-earlier-pod': RECORD } } })(guarded);
  step(guarded);
  return guarded;
}

const UNREADABLE_CONFIG = ['--config-file=/etcd.yaml'];

const ALLOWED: readonly (readonly [string, Step])[] = [
  ['waits for its image', all()],
  ...['ErrImagePull', 'ErrImageNeverPull', 'InvalidImageName', 'ContainerCreating', 'CreateContainerConfigError'].map(
    (reason) => [`waits with ${reason}`, etcdStatus(waiting('etcd', reason))] as const,
  ),
  ['has no IP yet', pod({ status: { podIP: null } })],
  [
    "waits for its init container's image",
    all(init([waiting('other')]), etcdStatus(waiting('etcd', 'PodInitializing'))),
  ],
  ["waits for an ephemeral container's image", debug([waiting('other')])],
  ['would keep its data in memory', volume({ emptyDir: { medium: 'Memory' } })],
  ['would keep its data in the container', etcdSpec({ args: ['--data-dir=/tmp/etcd'] })],
  ['hides its directory, and can write only to an emptyDir', etcdSpec({ args: [], command: ['/start.sh'] })],
  ['has an unreadable config file, and can write only to an emptyDir', etcdSpec({ args: UNREADABLE_CONFIG })],
  ['has a PVC for something else', secondVolume({ persistentVolumeClaim: { claimName: 'backups' } }, ETCD.args)],
];

const DENIED: readonly (readonly [string, Step])[] = [
  ['has an init container that has ended', init([{ name: 'other', state: ENDED }])],
  ['has an init container that runs', init([{ name: 'other', state: { running: {} } }])],
  ['has an init container that has run before', init([{ ...waiting('other'), lastState: ENDED }])],
  ['has an init container without a status', init([])],
  ['has a native sidecar that runs', init([{ name: 'other', state: { running: {} } }], { restartPolicy: 'Always' })],
  ['has an ephemeral container that runs', debug([{ name: 'other', state: { running: {} } }])],
  ['has an ephemeral container that has ended', debug([{ name: 'other', state: ENDED }])],
  ['has an ephemeral container without a status', debug([])],
  ['has a sidecar without a status', pod({ spec: { containers: [ETCD, { name: 'other' }] } })],
  [
    'has a sidecar that runs',
    pod({
      spec: { containers: [ETCD, { name: 'other' }] },
      status: { containerStatuses: [waiting('etcd'), { name: 'other', state: { running: {} } }] },
    }),
  ],
  ['has a last state', etcdStatus({ lastState: ENDED })],
  ['has restarted', etcdStatus({ restartCount: 1 })],
  ['has a container id', etcdStatus({ containerID: 'containerd://1' })],
  ['has been Running', pod({ status: { phase: 'Running' } })],
  ['has no container statuses', pod({ status: { containerStatuses: [] } })],
  ['has a status without a state', etcdStatus({ state: {} })],
  ['waits without a reason', etcdStatus({ state: { waiting: {} } })],
  ['waits with ContainerStatusUnknown', etcdStatus(waiting('etcd', 'ContainerStatusUnknown'))],
  ['waits with CrashLoopBackOff', etcdStatus(waiting('etcd', 'CrashLoopBackOff'))],
  ['answers', ({ etcd }) => etcd.start('etcd-0')],
  ['has a record', guard({ status: { volumes: { 'uid-of-etcd-0': RECORD } } })],
  ['is on a Node that is not Ready', put(nodeObject(NODE, { ready: false }))],
  ['is on a Node that is out of service', put(nodeObject(NODE, { ready: false, outOfService: true }))],
  ['is on a Node without conditions', edit('Node', NODE, { status: { conditions: [] } })],
  ['is on a Node that is gone', remove('Node', NODE)],
  ['is on a Node that etcd-guard may not read', failNodeReads('forbidden')],
  ['is on a Node whose read times out', failNodeReads('timeout')],
  ['has its data on a generic ephemeral volume', volume({ ephemeral: {} })],
  ['has its data on an inline CSI volume', volume({ csi: { driver: 'example.com' } })],
  ['has its data on a read-only volume', volume({ image: {} })],
  ['has its data on a volume of an unknown type', volume({ future: {} })],
  [
    'has its data on a PVC that it owns',
    all(
      volume({ persistentVolumeClaim: { claimName: 'own' } }),
      put(claimObject('own', { owner: { kind: 'Pod', name: 'etcd-0', uid: 'uid-of-etcd-0' } })),
    ),
  ],
  ['has its WAL on an ephemeral volume', secondVolume({ ephemeral: {} }, [...ETCD.args, '--wal-dir=/more/wal'])],
  [
    'has only its WAL on the emptyDir',
    secondVolume({ hostPath: { path: '/x' } }, ['--data-dir=/more', '--wal-dir=/data']),
  ],
  ['may have its data on an ephemeral volume', secondVolume({ ephemeral: {} }, [])],
  ['has an unreadable config file and an ephemeral volume', secondVolume({ ephemeral: {} }, UNREADABLE_CONFIG)],
  ['is a stand-in', guard({ spec: { members: { runOn: 'Nodes' } } })],
];

describe.each([1, 3])('of %i members without a quorum, a pod that has not started', (members) => {
  describe.each(['deletion', 'eviction'])('on its %s', (operation) => {
    async function review(step: Step) {
      const { api, reader } = prepare(members, step);
      const request = operation === 'eviction' ? eviction('etcd-0') : buildDeletion(api.at('Pod', 'etcd-0'));
      const { verdict } = await reviewPod(new KubernetesSource(reader, 'name'), request);
      const reserved = Object.keys(getRawLedger(api.at('EtcdGuard', 'etcd')));
      return { kind: verdict.kind, reason: verdict.reason, reserved };
    }

    test.each(ALLOWED)('is allowed and reserved if it %s', async (_, step) => {
      expect(await review(step)).toEqual({ kind: 'allow', reason: 'KnownDown', reserved: ['uid-of-etcd-0'] });
    });

    test.each(DENIED)('is denied if it %s', async (_, step) => {
      expect(await review(step)).toMatchObject({ kind: 'deny', reserved: [] });
    });
  });
});

test('a pod that starts after its deletion was allowed does not count towards the quorum', async () => {
  const { api, etcd, reader } = prepare(3, all());
  const review = (name: string) => reviewPod(new KubernetesSource(reader), buildDeletion(api.at('Pod', name)));
  expect((await review('etcd-0')).verdict.kind).toBe('allow');
  for (const { pod: name } of etcd.members) etcd.start(name);
  for (const name of ['etcd-1', 'etcd-2']) expect((await review(name)).verdict.kind).toBe('deny');
});
