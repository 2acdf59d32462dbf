import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ClusterReader } from '../../../src/kubernetes/guards/cluster-reader.ts';
import { KubernetesSource } from '../../../src/kubernetes/guards/kubernetes-source.ts';
import {
  parseVolumeRecords,
  updateVolumeRecords,
  type VolumeRecords,
} from '../../../src/kubernetes/guards/volume-records.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { claimingSpec, claimObject, guardObject, nodeObject, podObject } from '../../fakes/kubernetes-objects.ts';
import { deletion } from '../../fakes/requests.ts';
import { judge, formatOutcome } from '../../webhook/admission/reviewing.ts';

const PODS = ['etcd-0', 'etcd-1', 'etcd-2'];
const timeLeft = (): number => 1_000;

let etcd: FakeEtcd;
let api: FakeKubernetes;
let reader: ClusterReader;

// etcd-2 has no claim.
beforeEach(() => {
  etcd = new FakeEtcd(PODS);
  api = new FakeKubernetes(
    guardObject(),
    podObject('etcd-2'),
    ...['etcd-0', 'etcd-1'].flatMap((pod) => [podObject(pod, { spec: claimingSpec(pod) }), claimObject(`data-${pod}`)]),
  );
  reader = new ClusterReader({
    api,
    connect: () => etcd,
    nowMs: () => Date.now(),
    onView: () => undefined,
  });
});
afterEach(() => reader.close());

async function renew(records: VolumeRecords = {}): Promise<VolumeRecords> {
  const { cluster, snapshot } = await reader.resolve(api.at('EtcdGuard', 'etcd'), timeLeft);
  if (snapshot === null) throw new Error('the pods were not read');
  const answers = await cluster.etcd.ask(cluster.endpoints, timeLeft());
  return updateVolumeRecords(records, snapshot, answers, timeLeft);
}

describe('the records of volumes', () => {
  test('are keyed by the uid of the PVC, or else of the pod', async () => {
    const state = { clusterId: 'c1', raftIndex: '1000000' };
    expect(await renew()).toEqual({
      'uid-of-data-etcd-0': { pod: 'etcd-0', claim: 'data-etcd-0', member: 'a1', ...state },
      'uid-of-data-etcd-1': { pod: 'etcd-1', claim: 'data-etcd-1', member: 'a2', ...state },
      'uid-of-etcd-2': { pod: 'etcd-2', member: 'a3', ...state },
    });
  });

  test('are also kept for each pod when all mount one PVC that may not hold their data', async () => {
    api.put(claimObject('backups'));
    for (const pod of PODS) {
      const { containers, ...spec } = claimingSpec(pod, 'backups');
      api.put(
        podObject(pod, {
          spec: {
            ...spec,
            containers: containers.map((container) => ({ ...container, args: [] })),
          },
        }),
      );
    }
    expect(Object.keys(await renew()).toSorted()).toEqual(['uid-of-backups', ...PODS.map((pod) => `uid-of-${pod}`)]);
  });

  test('are overwritten by the next answer, even with a lower raft index', async () => {
    const current = await renew();
    const outdated = Object.entries(current).map(
      ([uid, record]) => [uid, { ...record, raftIndex: '9999999' }] as const,
    );
    expect(await renew(Object.fromEntries(outdated))).toEqual(current);
  });

  test('are removed when their volumes are gone', async () => {
    const records = await renew();
    etcd.stop('etcd-1');
    api.remove('PersistentVolumeClaim', 'data-etcd-1');
    const claim = claimObject('data-etcd-1');
    api.put({ ...claim, metadata: { ...claim.metadata, uid: 'new-claim' } });
    api.remove('Pod', 'etcd-2');
    expect(Object.keys(await renew(records))).toEqual(['uid-of-data-etcd-0']);
  });

  test('are parsed one by one, and are empty in the status of an earlier version', async () => {
    const records = await renew();
    const volumes = { ...records, broken: { pod: 'etcd-3', raftIndex: 'many' } };
    expect(parseVolumeRecords(guardObject({ status: { volumes } }))).toEqual(records);
    expect(parseVolumeRecords(guardObject({ status: { voters: 3 } }))).toEqual({});
  });
});

function putDownPod(container: object, volumes: readonly object[] = []): void {
  const containerStatuses = [{ name: 'etcd', state: { waiting: {} } }];
  const containers = [{ name: 'etcd', args: ['--data-dir=/data'], ...container }];
  api.put(podObject('etcd-2', { spec: { containers, volumes }, status: { containerStatuses } }));
  api.put(nodeObject('node-of-etcd-2'));
  etcd.stop('etcd-2');
}

async function review(restart = false): Promise<string> {
  const request = {
    ...deletion('etcd-2'),
    pod: null,
    ...(restart && { restart: true as const }),
  };
  return formatOutcome(await judge(new KubernetesSource(reader), request));
}

describe('a pod that is down', () => {
  const ON_EMPTY_DIR = [
    { volumeMounts: [{ name: 'data', mountPath: '/data' }] },
    [{ name: 'data', emptyDir: {} }],
  ] as const;

  test('keeps its emptyDir while the others are behind its record', async () => {
    putDownPod(...ON_EMPTY_DIR);
    const record = { pod: 'etcd-2', member: 'a3', clusterId: 'c1', raftIndex: '1000001' };
    api.put(guardObject({ status: { volumes: { 'uid-of-etcd-2': record } } }));
    expect(await review()).toBe('deny Unverifiable');
    api.put(guardObject({ status: { volumes: { 'uid-of-its-predecessor': record } } }));
    expect(await review()).toBe('allow KnownDown');
  });

  test('is restarted without a quorum only if its data is on a volume', async () => {
    etcd.stop('etcd-1');
    putDownPod({});
    expect(await review(true)).toBe('deny QuorumLost');
    putDownPod(...ON_EMPTY_DIR);
    expect(await review(true)).toBe('allow KnownDown');
    // The file may name a directory in the container.
    putDownPod({ ...ON_EMPTY_DIR[0], args: ['--config-file=/etcd.yaml'] }, ON_EMPTY_DIR[1]);
    expect(await review(true)).toBe('deny QuorumLost');
  });
});
