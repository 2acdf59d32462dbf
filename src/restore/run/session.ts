import type { Lock } from '../../repair/lock.ts';
import { ExpectedError } from '../../text/error.ts';
import { listLeftovers, type Folders, type MemberFiles } from '../plan/folders.ts';
import { findMember, isRunning, type Etcd, type Member } from '../plan/members.ts';
import { getSourcePod, type Task } from '../plan/next-step.ts';
import type { RestoreRecord, Taken } from '../plan/record.ts';
import type { Target } from '../plan/recovery-steps.ts';
import { refuse } from '../plan/refusals.ts';
import type { Contents } from '../plan/source.ts';
import { mayStartSoon, type Unreachable } from '../plan/unreachable.ts';
import { locateData } from './locate.ts';
import { failedWith, type LocalFile, type Ports, type Sandbox, type SourceFile, type Volume } from './ports.ts';
import { readReach, type Reach } from './reach.ts';

/** What the user has asked for. */
export interface Request extends Target {
  readonly namespace: string;
  readonly task: Task;
  readonly snapshot: SourceFile | null;
  readonly container: string | null;
  readonly force: boolean;
  readonly timeoutMs: number;
}

/** A member's data as a snapshot on the user's machine. */
export interface Copy extends Pick<Taken, 'commit' | 'lastEntry'> {
  readonly file: LocalFile;
  readonly contents: Contents;
}

/** A member's replayed data, and the sandbox that holds the resulting database. */
export interface Replay extends Omit<Copy, 'file'> {
  readonly files: MemberFiles;
  readonly sandbox: Sandbox;
}

/** Time for a new pod to get its PVC and start. */
const NEW_POD_MS = 90_000;

/** The state that the steps of one run share. */
export class Session {
  readonly request: Request;
  readonly ports: Ports;
  readonly lock: Lock<RestoreRecord>;
  readonly etcd: Etcd;
  volumes: readonly Volume[] = [];
  unreachable: readonly Unreachable[] = [];
  /** The latest replay, as long as its copy is still current. Reusing it avoids reading the source twice. */
  lastReplay: Replay | null = null;
  hasReplayed = false;
  /** Which of the names from `getStopImages` the API server admits. */
  stopImage: 'invalid' | 'missing' = 'invalid';
  /** The sandbox in the temporary pod. Undefined until it is needed. Resolves to null if the pod does not start. */
  scratchPod: Promise<Sandbox | null> | undefined;
  /** The file given with --snapshot. For an archive, it is null until a replay has turned that into a snapshot. */
  givenSnapshot: LocalFile | null;
  /** The snapshots that this run has made on the user's machine, by checksum. */
  readonly snapshots = new Map<string, LocalFile>();
  /** Each pod's restart count at the time when this run started the members, by pod UID. */
  readonly restartsAtStart = new Map<string, number>();

  constructor(request: Request, ports: Ports, lock: Lock<RestoreRecord>, etcd: Etcd) {
    this.request = request;
    this.ports = ports;
    this.lock = lock;
    this.etcd = etcd;
    this.givenSnapshot = request.snapshot?.format === 'archive' ? null : request.snapshot;
  }

  /** Null unless this is a restore from a member. */
  get sourcePod(): string | null {
    const { task } = this.request;
    return task.kind === 'restore' ? getSourcePod(task.source) : null;
  }

  /** Opens every volume that can be opened, and records why the others can't. */
  async openVolumes(names = this.etcd.pods): Promise<void> {
    const { ports, etcd } = this;
    const { members, unreachable } = await this.#awaitPods(names);
    if (members.length > 0) ports.say('Opening the volumes with ephemeral containers');
    const lost: string[] = [];
    const opened = members.map((member) =>
      ports.openVolume(etcd, member).catch((error: unknown) => {
        if (!failedWith(error, 'node-lost')) throw error;
        lost.push(member.name);
        return [];
      }),
    );
    this.volumes = await locateData(ports, (await Promise.all(opened)).flat(), this.request.task, this.lock.record);
    const late = lost.length === 0 ? null : await readReach(ports.kubernetes, etcd, lost);
    if (late?.members.length)
      throw new ExpectedError(`the node of ${lost.join(', ')} was lost for a moment. Try again`);
    this.unreachable = [...unreachable, ...(late?.unreachable ?? [])];
  }

  /**
   * Waits for pods that are about to start. A restore is often run right after a pod was deleted, or after the recovery
   * steps that the listing printed.
   */
  async #awaitPods(names: readonly string[]): Promise<Reach> {
    const { ports, request } = this;
    const waits = request.task.kind === 'restore' || request.task.kind === 'undo';
    const endMs = ports.now() + (waits ? Math.min(NEW_POD_MS, request.timeoutMs) : 0);
    for (let polls = 0; ; polls++) {
      const reach = await readReach(ports.kubernetes, this.etcd, names);
      const { unreachable } = reach;
      if (unreachable.length === 0 || !unreachable.every(mayStartSoon) || ports.now() >= endMs) return reach;
      if (polls === 0) ports.say(`Waiting for the pods ${unreachable.map(({ pod }) => pod).join(', ')} to start`);
      await ports.sleep(2_000);
    }
  }

  getVolume(pod: string): Volume {
    return (
      this.volumes.find((volume) => volume.pod === pod) ?? refuse({ kind: 'no-member', pod, pods: this.etcd.pods })
    );
  }

  /** Calls the action for all volumes in parallel, each with a fresh listing of its directories. */
  withFolders<T>(action: (volume: Volume, folders: Folders) => Promise<T>): Promise<T[]> {
    return Promise.all(this.volumes.map(async (volume) => action(volume, await volume.list())));
  }

  listFolders(): Promise<Folders[]> {
    return Promise.all(this.volumes.map((volume) => volume.list()));
  }

  async removeLeftovers(): Promise<void> {
    const all = await this.listFolders();
    if (all.length > 0) await this.lock.check();
    await Promise.all(all.map((folders) => this.getVolume(folders.pod).remove(listLeftovers(folders))));
  }

  /** Returns the members that have a pod now. */
  async readMembers(): Promise<readonly Member[]> {
    const pods = await this.ports.kubernetes.listPods();
    return this.etcd.pods.flatMap((name) => findMember(this.etcd, name, pods) ?? []);
  }

  /** Returns the pods whose etcd container is running now. */
  async listRunning(): Promise<readonly string[]> {
    return (await this.readMembers()).filter(isRunning).map(({ name }) => name);
  }

  /** Sorts the source last, because only the latest replay is kept for reuse. */
  sortSourceLast<T>(items: readonly T[], getPod: (item: T) => string): readonly T[] {
    const source = this.sourcePod;
    return items.toSorted((a, b) => Number(getPod(a) === source) - Number(getPod(b) === source));
  }

  async confirm(): Promise<void> {
    if (!(await this.ports.confirm())) refuse({ kind: 'not-confirmed' });
  }

  /** Returns the name of a file in the user's working directory. */
  getFileName(pod: string, id: string, extension: 'db' | 'tar'): string {
    return `${this.request.namespace}-${pod}-${id}.${extension}`;
  }
}
