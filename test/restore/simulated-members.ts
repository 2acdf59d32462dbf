// Three members with their volumes, a kubelet and a client that keeps writing. It knows nothing of the restore's folders.
import type { Pod } from '../../src/repair/objects.ts';
import { buildLayout, type Layout, type MemberFiles } from '../../src/restore/plan/folders.ts';
import { IMAGE_ANNOTATION } from '../../src/restore/plan/record.ts';
import type { LoginProblem } from '../../src/restore/run/ports.ts';
import { buildPod, IMAGE } from './objects.ts';

/** The content of a database, a WAL or a snapshot. */
export interface Data {
  readonly cluster: string;
  readonly writes: readonly number[];
  readonly bump: number;
}

export interface Setting {
  readonly layout?: 'separate WAL' | 'mount point';
  /** These members crash as long as they have their old data. */
  readonly crashing?: readonly string[];
  /** These run, but tell nothing. */
  readonly silent?: readonly string[];
  readonly removesMemberOnStop?: boolean;
  readonly hasBadWals?: boolean;
  readonly hasNoScratchPod?: boolean;
  /** At each start the image replaces the data directory by an old snapshot. */
  readonly restoresItself?: boolean;
  /** The old cluster has only the member kv-0. */
  readonly isSingle?: boolean;
  /** Nobody writes. */
  readonly isIdle?: boolean;
  /** These have the last write only in their WAL, as after the loss of the quorum under load. */
  readonly unapplied?: readonly string[];
  /** The sandbox in a member's own pod runs out of this. */
  readonly lacksInPod?: 'no-room' | 'no-memory';
  /** The free space of each volume, in copies of the database, in addition to the space for a WAL. */
  readonly spaceForCopies?: number;
  readonly quotaBytes?: number;
  readonly loginProblem?: LoginProblem['kind'];
  /** A further member, which is not in the StatefulSet. */
  readonly outsider?: 'responds' | 'is dead' | 'is of another cluster';
  readonly version?: string;
  /** An admission policy rejects all other image names. */
  readonly admittedImages?: RegExp;
}

export interface FakePod {
  readonly name: string;
  uid: string;
  image: string;
  isRunning: boolean;
  isInBackOff: boolean;
  /** A pod without a node is Pending. The Node of its volume is in the same state, unless it is `unschedulable`. */
  node: 'ready' | 'silent' | 'deleted' | 'unschedulable';
  /** By path. A folder without data is null. */
  disk: Map<string, Data | null>;
}

export const OLD: Data = { cluster: 'old', writes: [1, 2, 3], bump: 0 };
export const LAST_NIGHT: Data = { ...OLD, writes: [1] };
export const DATABASE_BYTES = 100 * 2 ** 20;
const BACK_OFF_MS = 5_000;
const DATA_DIR = '/v/data';

export class SimulatedMembers {
  readonly setting: Setting;
  readonly layout: Layout;
  readonly pods: readonly FakePod[];
  /** The user's files. */
  readonly files = new Map<string, Data>();
  /** The acknowledged writes, with the cluster that took each. */
  readonly acknowledged = new Map<number, string>(OLD.writes.map((write) => [write, OLD.cluster]));
  readonly violations: string[] = [];
  annotations: Record<string, string> = {};
  version = 0;
  nowMs = 0;
  stops = 0;
  /** How often a database has crossed the user's connection while etcd had no quorum, and in all. */
  readonly transfers = { whileDown: 0, all: 0 };
  isCompacted = false;
  isFull = false;
  restoresItself: boolean;

  constructor(setting: Setting = {}) {
    this.setting = setting;
    this.restoresItself = setting.restoresItself ?? false;
    this.layout = buildLayout(
      DATA_DIR,
      setting.layout === 'separate WAL' ? '/v/wal' : null,
      setting.layout === 'mount point',
    );
    this.pods = ['kv-0', 'kv-1', 'kv-2'].map((name) => {
      const crashes = setting.crashing?.includes(name) ?? false;
      const disk = new Map([this.layout.snap, this.layout.wal].map((path) => [path, OLD]));
      return { name, uid: name, image: IMAGE, isRunning: !crashes, isInBackOff: crashes, node: 'ready', disk };
    });
  }

  getPod(name: string): FakePod {
    const pod = this.pods.find((candidate) => candidate.name === name);
    if (pod === undefined) throw new Error(`no pod ${name}`);
    return pod;
  }

  /** Returns null unless database and WAL belong together. */
  read({ disk }: FakePod, { snap, wal }: MemberFiles = this.layout): Data | null {
    return disk.get(snap) === disk.get(wal) ? (disk.get(snap) ?? null) : null;
  }

  write({ disk }: FakePod, data: Data, { snap, wal }: MemberFiles = this.layout): void {
    disk.set(snap, data).set(wal, data);
  }

  getQuorum(): readonly FakePod[] {
    const running = this.pods.filter((pod) => pod.isRunning && this.read(pod) !== null);
    const clusters = [...Map.groupBy(running, (pod) => this.read(pod)?.cluster)];
    const getQuorumSize = (cluster?: string): number => (this.setting.isSingle && cluster === OLD.cluster ? 1 : 2);
    return clusters.find(([cluster, { length }]) => length >= getQuorumSize(cluster))?.[1] ?? [];
  }

  /** The client writes, if there is a quorum. The member with the longest log leads. */
  tick(): void {
    const quorum = this.getQuorum();
    const [log] = quorum.flatMap((pod) => this.read(pod) ?? []).toSorted((a, b) => b.writes.length - a.writes.length);
    if (log === undefined || this.setting.isIdle) return;
    const write = this.acknowledged.size + 1;
    this.acknowledged.set(write, log.cluster);
    const next = { ...log, writes: [...log.writes, write] };
    for (const pod of quorum) this.write(pod, next);
  }

  countTransfer(): void {
    this.transfers.all++;
    if (this.getQuorum().length === 0) this.transfers.whileDown++;
  }

  loseNode(name: string, node: FakePod['node'] = 'silent'): void {
    Object.assign(this.getPod(name), { node, isRunning: false });
  }

  wait(ms: number): void {
    this.nowMs += ms;
    if (this.nowMs < BACK_OFF_MS) return;
    for (const pod of this.pods)
      if (pod.isInBackOff && pod.image === IMAGE) this.start(Object.assign(pod, { isInBackOff: false }));
  }

  start(pod: FakePod): void {
    if (pod.isInBackOff || pod.isRunning) return;
    if (this.restoresItself) {
      for (const path of listBelow(pod, DATA_DIR)) pod.disk.delete(path);
      this.write(pod, { ...LAST_NIGHT, cluster: 'self-made' });
    }
    pod.isRunning = !(this.setting.crashing?.includes(pod.name) && this.read(pod)?.cluster === OLD.cluster);
  }

  replacePod(name: string, volume: 'kept' | 'replaced' = 'kept'): void {
    const pod = this.getPod(name);
    if (volume === 'replaced') pod.disk = new Map();
    this.start(Object.assign(pod, { uid: `${pod.uid}+`, image: IMAGE, isRunning: false, isInBackOff: false }));
  }

  toObject({ name, uid, image, isRunning, isInBackOff, node }: FakePod): Pod {
    if (node === 'deleted' || node === 'unschedulable') {
      const scheduled = {
        type: 'PodScheduled',
        status: 'False',
        reason: 'Unschedulable',
        message: '0/1 nodes are available',
      };
      return { ...buildPod(name, {}, { uid }), status: { phase: 'Pending', conditions: [scheduled] } };
    }
    const annotations = image === IMAGE ? {} : { [IMAGE_ANNOTATION]: IMAGE };
    const state = isRunning ? { running: {} } : { waiting: { reason: isInBackOff ? 'CrashLoopBackOff' : 'Other' } };
    const restartCount = image === IMAGE && !isInBackOff ? 9 : 8;
    const ready = this.getQuorum().some((pod) => pod.name === name);
    const status = { name: 'etcd', image, imageID: '', ready, restartCount, state };
    const { metadata = {}, spec } = buildPod(name, { image }, { uid, annotations });
    return {
      metadata,
      spec: { containers: [], ...spec, nodeName: `node-of-${name}` },
      status: { phase: 'Running', containerStatuses: [status] },
    };
  }
}

export function listBelow({ disk }: FakePod, folder: string): readonly string[] {
  return [...disk.keys()].filter((path) => `${path}/`.startsWith(`${folder}/`));
}
