/* The interfaces for all I/O of a run. ../io implements them with kubectl, and the tests with fakes. */
import type { Node, Pod } from '../../repair/objects.ts';
import type { RepairKubernetes, Runtime } from '../../repair/ports.ts';
import { ExpectedError } from '../../text/error.ts';
import type { FreeSpace } from '../plan/capacity.ts';
import type { Folders, Layout, MemberFiles, Move } from '../plan/folders.ts';
import type { Etcd, Member } from '../plan/members.ts';
import type { Peer } from '../plan/membership.ts';
import type { Fingerprint } from '../plan/next-step.ts';
import type { ExpectedState } from '../plan/record.ts';
import type { DataLocation, Settings } from '../plan/settings.ts';
import type { Contents } from '../plan/source.ts';
import type { WalTail } from '../plan/wal.ts';

/**
 * A failure with a known cause. Only `damaged` says anything about the data. Any other error means that our tools have
 * failed.
 */
export class StepError extends ExpectedError {
  override readonly name = 'StepError';
  readonly code:
    | 'damaged'
    | 'no-room'
    | 'no-memory'
    | 'no-trial'
    | 'changed'
    | 'node-lost'
    | 'login'
    | 'gone'
    | 'connection';

  constructor(code: StepError['code'], message: string) {
    super(message);
    this.code = code;
  }
}

export function failedWith(error: unknown, ...codes: readonly StepError['code'][]): error is StepError {
  return error instanceof StepError && codes.includes(error.code);
}

/** A snapshot or an archive on the user's machine. */
export interface LocalFile {
  readonly path: string;
  readonly bytes: number;
  readonly sha256: string;
}

/** The file given with --snapshot. */
export interface SourceFile extends LocalFile {
  /** A `database` is a snapshot without its checksum. An `archive` is a tar file of a member's database and WAL. */
  readonly format: 'snapshot' | 'database' | 'archive';
}

export interface Kubernetes extends RepairKubernetes {
  listPods(): Promise<readonly Pod[]>;
  /** Returns the raft index that etcd-guard last saw on each PVC, by UID. */
  readSeenIndexes(): Promise<ReadonlyMap<string, number>>;
  listNodes(labelSelector: string): Promise<readonly Node[]>;
  /** `setImage` and `deletePod` fail if the pod has been replaced. */
  setImage(member: Member, image: string, mode?: 'dry-run'): Promise<void>;
  deletePod(member: Member): Promise<void>;
}

/** The status that a running member reports. */
export type Answer = Omit<Contents, 'name'> & { readonly appliedIndex: number };

/** Why etcd does not let us read keys. `certificate-only` means that root has no password. */
export interface LoginProblem {
  readonly kind: 'missing' | 'rejected' | 'certificate-only';
  readonly detail: string;
}

/**
 * The result of querying a member. It can have both an answer and a login problem: without valid credentials, older
 * versions of etcd still report their status, but don't let us read keys.
 */
export interface Reply {
  readonly answer: Answer | null;
  readonly loginProblem: LoginProblem | null;
}

/** The flags of `etcdutl snapshot restore` that all members share. */
export interface NewCluster {
  readonly token: string;
  readonly members: string;
  readonly bump: number;
}

/** A member's mounted PVCs, before it is decided which directories hold its data. */
export interface Mount extends Pick<Volume, 'member' | 'sandbox'> {
  readonly location: DataLocation;
  /** Lists etcd's databases and WAL segments, and the paths that restores have left, anywhere on the PVCs. */
  readonly search: () => Promise<readonly string[]>;
  readonly withLayout: (layout: Layout) => Volume;
}

/** A member's volume, accessed through a container in its pod. Calls fail with `gone` once that pod is replaced. */
export interface Volume {
  readonly pod: string;
  readonly member: Member;
  readonly settings: Settings;
  /** The minor version of etcd, such as `3.5`. */
  readonly version: string | undefined;
  /** The sandbox in the member's pod. Use it only while the member's etcd is down. */
  readonly sandbox: Sandbox;
  ask(timeoutSeconds: number): Promise<Reply>;
  /** Works without credentials. */
  hasQuorum(): Promise<boolean>;
  /** Returns an empty list if the member does not provide its member list. */
  listPeers(): Promise<readonly Peer[]>;
  /** Returns null if nothing responds at this peer URL. With TLS, the cluster ID is unknown. */
  probePeer(url: string): Promise<{ readonly clusterId: string | undefined } | null>;
  /** `keep-copy` also stores the snapshot in the pod, which saves uploading it there later. */
  saveSnapshot(copy: 'keep-copy' | 'no-copy'): Promise<LocalFile>;
  measureDatabase(): Promise<number>;
  /** Returns the size of the copy that a replay needs: the files without the WAL's padding. */
  measureCopy(files: MemberFiles): Promise<number>;
  measureFreeSpace(folders: Folders): Promise<FreeSpace>;
  hasWal(folder: string): Promise<boolean>;
  /** Returns the size of the files, which is 0 if there are none. */
  measure(files: MemberFiles): Promise<number>;
  /** Returns a tar file that ends with its checksum, as a snapshot does. */
  saveArchive(files: MemberFiles): Promise<LocalFile>;
  /** Returns null if the WAL is damaged or missing. */
  readWal(folder: string): Promise<WalTail | null>;
  list(): Promise<Folders>;
  /** Skips the transfer if this pod's sandbox already holds the file. */
  upload(file: LocalFile, path: string): Promise<void>;
  download(path: string): Promise<LocalFile>;
  /** Loads the database within the pod's memory limit, so the member must be stopped. */
  unpack(snapshot: string, into: MemberFiles, cluster: NewCluster): Promise<void>;
  extract(archive: LocalFile, into: MemberFiles): Promise<void>;
  /** Replaces `to`. */
  copy(from: string, to: string): Promise<void>;
  move(moves: readonly Move[]): Promise<void>;
  remove(paths: readonly string[]): Promise<void>;
  removeIfEmpty(directories: readonly string[]): Promise<void>;
  /** Returns once etcd has exited and the kubelet will not start it again. */
  awaitStop(): Promise<void>;
  /** Disarms the alarms that came with the source, and writes and deletes a key. */
  testWrite(id: string): Promise<void>;
  readFingerprint(expected: ExpectedState): Promise<Fingerprint>;
  /** Returns the revision up to which the member is compacted. */
  readCompaction(): Promise<number>;
}

export interface Replayed {
  readonly tail: WalTail;
  /** The revision before the uncommitted end of the WAL was applied. */
  readonly committed: number;
  readonly peers: readonly Peer[];
}

/**
 * A container in which an isolated etcd runs on a copy of the data, for WAL replays and test restores. It is in the
 * temporary pod, or in the pod of a member whose etcd is down. It holds one database at a time.
 */
export interface Sandbox {
  holds(snapshot: LocalFile): boolean;
  load(snapshot: LocalFile): Promise<void>;
  /** Loads a member's files, and applies their WAL. Returns null if the WAL can't be replayed. */
  replay(archive: LocalFile): Promise<Replayed | null>;
  /** Like `replay`, for a copy of files that are in this pod. */
  replayInPlace(files: MemberFiles): Promise<Replayed | null>;
  examine(): Promise<Omit<Contents, 'name'>>;
  /** Runs a test restore of the database. If this version of etcd can, it bumps the revision to at least `revision`. */
  testRestore(revision: number): Promise<ExpectedState>;
  save(): Promise<LocalFile>;
}

export interface Ports extends Runtime {
  readonly kubernetes: Kubernetes;
  openVolume(etcd: Etcd, member: Member): Promise<Mount>;
  /** Starts a temporary pod that is modelled on the member's, with resources for data of this size. */
  openScratchPod(member: Member, bytes: number): Promise<Sandbox>;
  checkCanKeep(path: string): Promise<void>;
  /** Moves a downloaded file to its permanent path. An existing file at that path is renamed, not overwritten. */
  keep(file: LocalFile, path: string): Promise<LocalFile & { readonly renamedTo?: string }>;
  /** Deletes a downloaded file that was not kept. */
  discard(file: LocalFile): Promise<void>;
  findKept(path: string): Promise<LocalFile | null>;
  /** Stops the containers, and deletes the temporary pod and temporary files. Never fails. */
  close(): Promise<void>;
}
