import type { V1Namespace, V1Pod } from '@kubernetes/client-node';
import { encode, MEMBERS } from '../driver/etcd.ts';
import { attempt, kubectl } from '../driver/programs.ts';
import { waitUntil } from '../driver/wait.ts';
import { BUSYBOX_IMAGE, type JudgedEtcd } from './etcd.ts';

const KUBELET_DIR = process.env['KUBELET_DIR'] ?? '/var/lib/kubelet';
const SIZE_MIB = 1024;
const SIZE = `${SIZE_MIB}Mi`;
const MARK = 'only-in-the-original';

const HOLDER: V1Pod = {
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'volumes' },
  spec: {
    automountServiceAccountToken: false,
    terminationGracePeriodSeconds: 1,
    securityContext: { runAsNonRoot: true, runAsUser: 65532, seccompProfile: { type: 'RuntimeDefault' } },
    containers: [
      {
        name: 'volumes',
        image: BUSYBOX_IMAGE,
        command: ['/bin/busybox', 'sleep', '86400'],
        resources: { requests: { cpu: '10m' } },
        securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
        volumeMounts: MEMBERS.map((name) => ({ name, mountPath: `/volumes/${name}` })),
      },
    ],
    volumes: MEMBERS.map((name) => ({ name, emptyDir: { medium: 'Memory', sizeLimit: SIZE } })),
  },
};

/**
 * Gives each member a small filesystem of its own, so that filling it fills no node's disk. They are the in-memory
 * emptyDirs of one pod, through which the judge also sees the files while the members are down.
 */
export async function createVolumes({ cluster, namespace, path, pods }: JudgedEtcd): Promise<void> {
  await cluster.apply(`${path}/pods/volumes`, HOLDER);
  const findHolder = (): V1Pod | undefined => [...pods.values()].find(({ status }) => status?.phase === 'Running');
  const { metadata, spec } = await waitUntil('the pod of the volumes runs', findHolder);
  const owner = await cluster.request<V1Namespace>('GET', path);
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Namespace', name: namespace, uid: owner.metadata?.uid }];
  const node = { key: 'kubernetes.io/hostname', operator: 'In', values: [spec?.nodeName] };
  const folder = `${KUBELET_DIR}/pods/${metadata?.uid}/volumes/kubernetes.io~empty-dir`;
  const common = { storageClassName: '', accessModes: ['ReadWriteOnce'] };
  for (const member of MEMBERS) {
    const volumeName = `${namespace}-${member}`;
    await cluster.request('POST', '/api/v1/persistentvolumes', {
      metadata: { name: volumeName, ownerReferences },
      spec: {
        ...common,
        capacity: { storage: SIZE },
        claimRef: { namespace, name: `data-${member}` },
        hostPath: { path: `${folder}/${member}`, type: 'Directory' },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [node] }] } },
      },
    });
    await cluster.request('POST', `${path}/persistentvolumeclaims`, {
      metadata: { name: `data-${member}` },
      spec: { ...common, volumeName, resources: { requests: { storage: SIZE } } },
    });
  }
}

function runOnVolumes({ namespace }: JudgedEtcd, script: string): Promise<string> {
  return kubectl('exec', '-n', namespace, 'volumes', '--', '/bin/busybox', 'sh', '-ec', `cd /volumes; ${script}`);
}

/** Returns the function that frees the space again. */
export async function fillVolume(etcd: JudgedEtcd, member: string): Promise<() => Promise<unknown>> {
  const fill = `dd if=/dev/zero of=${member}/ballast bs=1M count=${SIZE_MIB}`;
  await runOnVolumes(etcd, `${fill} 2>&1 | grep 'No space'`);
  return () => runOnVolumes(etcd, `rm ${member}/ballast`);
}

/** Lists the names at the top of a member's volume. */
export async function listFiles(etcd: JudgedEtcd, member: string): Promise<string[]> {
  return (await runOnVolumes(etcd, `ls -A ${member}`)).split('\n');
}

/** Kills the members. etcd does not start while its data directory has a folder `proxy`. */
export async function crashMembers(etcd: JudgedEtcd, members: readonly string[]): Promise<void> {
  const listStopped = etcd.trackRestarts();
  const busybox = '/var/lib/etcd/busybox';
  await runOnVolumes(etcd, members.map((member) => `cp /bin/busybox ${member}; mkdir ${member}/data/proxy`).join(';'));
  for (const member of members) {
    // The exec may end with its container.
    const kill = [busybox, 'sh', '-c', `kill -9 $(${busybox} pidof etcd)`];
    await attempt('kubectl', ['exec', '-n', etcd.namespace, member, '--', ...kill]);
  }
  await waitUntil('the members crash', () => listStopped().length === members.length);
}

/** Removes the cause of the crashes, wherever the data is by now. */
export async function mendCrashes(etcd: JudgedEtcd): Promise<void> {
  await runOnVolumes(etcd, 'rmdir $(find . -type d -name proxy)');
}

/** The branch of a transaction that is not taken gets into each WAL, but into no database and so into no restore. */
export async function markOriginals(etcd: JudgedEtcd): Promise<void> {
  await etcd.ask('etcd-0', 'kv/txn', { failure: [{ request_put: { key: encode(MARK) } }] });
}

/** Lists the members whose volume no longer has the marked WAL, in whatever folder. */
export async function listLostOriginals(etcd: JudgedEtcd): Promise<string[]> {
  const found = await runOnVolumes(
    etcd,
    `for file in $(find . -name '*.wal'); do if head -c 65536 $file | strings | grep -q ${MARK}; then echo $file; fi; done`,
  );
  return MEMBERS.filter((member) => !found.includes(`./${member}/`));
}
