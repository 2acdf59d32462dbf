import { getErrorMessage } from '../../text/error.ts';
import { listLeftovers, type Folders } from '../plan/folders.ts';
import { findMember, getState, isRunning, requireMember, type Etcd, type Member } from '../plan/members.ts';
import type { Task } from '../plan/next-step.ts';
import { refuse, type Target } from '../plan/refusals.ts';
import type { Lock } from './lock.ts';
import type { LocalFile, Ports, SourceFile, Trials, Volume } from './ports.ts';

/** What the user has asked for. */
export interface Request extends Target {
  /** The ID of this run. A restore has the ID of the run that began it. */
  readonly run: string;
  readonly namespace: string;
  readonly task: Task;
  readonly snapshot: SourceFile | null;
  readonly container: string | null;
  readonly force: boolean;
  readonly timeoutMs: number;
}

const NEW_POD_MS = 45_000;

/** What the steps of one run share. */
export class Session {
  readonly request: Request;
  readonly ports: Ports;
  readonly lock: Lock;
  readonly etcd: Etcd;
  volumes: readonly Volume[] = [];
  /** The file of --snapshot. For an archive it is null until a trial has turned that into a snapshot. */
  givenSnapshot: LocalFile | null;
  /** The snapshots that this run has made on the user's machine, by checksum. */
  readonly snapshots = new Map<string, LocalFile>();
  /** The restart count of each pod when this run started its member, by UID. */
  readonly restartsAtStart = new Map<string, number>();
  #scratchPod: Promise<Trials | null> | undefined;

  constructor(request: Request, ports: Ports, lock: Lock, etcd: Etcd) {
    this.request = request;
    this.ports = ports;
    this.lock = lock;
    this.etcd = etcd;
    this.givenSnapshot = request.snapshot?.format === 'archive' ? null : request.snapshot;
  }

  async openVolumes(names = this.etcd.pods): Promise<void> {
    let pods = await this.ports.kubernetes.listPods();
    // A deleted pod may be what has interrupted the last run.
    const endMs = this.ports.now() + (this.lock.record === null ? 0 : Math.min(NEW_POD_MS, this.request.timeoutMs));
    while (
      this.ports.now() < endMs &&
      names.some((name) => getState(findMember(this.etcd, name, pods)) !== 'Running')
    ) {
      await this.ports.sleep(1_000);
      pods = await this.ports.kubernetes.listPods();
    }
    const members = names.map((name) => requireMember(this.etcd, name, pods));
    this.ports.say('Opening the volumes with ephemeral containers');
    this.volumes = await Promise.all(members.map((member) => this.ports.openVolume(this.etcd, member)));
  }

  getVolume(pod: string): Volume {
    return (
      this.volumes.find((volume) => volume.pod === pod) ?? refuse({ kind: 'no-member', pod, pods: this.etcd.pods })
    );
  }

  /** Calls the action for all volumes side by side, each with the folders that it has now. */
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

  /** Returns a scratch pod, or else a pod whose etcd is down. Beside a running etcd a trial could take its memory. */
  async findTrials(): Promise<Trials | null> {
    const scratchPod = await (this.#scratchPod ??= this.#openScratchPod());
    if (scratchPod !== null) return scratchPod;
    const down = (await this.readMembers()).find((member) => getState(member) === 'Running' && !isRunning(member));
    if (down === undefined) return null;
    const open = this.volumes.find(({ member }) => member.uid === down.uid);
    return (open ?? (await this.ports.openVolume(this.etcd, down))).lend();
  }

  async #openScratchPod(): Promise<Trials | null> {
    const sizes = await Promise.all(
      this.volumes.map((volume) => volume.measure(volume.settings.layout).catch(() => 0)),
    );
    const [first] = this.volumes;
    if (first === undefined) return null;
    this.ports.say('Starting a scratch pod for trials');
    try {
      return await this.ports.openScratchPod(first.member, Math.max(this.request.snapshot?.bytes ?? 0, ...sizes));
    } catch (error) {
      this.ports.throwIfInterrupted();
      this.ports.say(`There is no scratch pod: ${getErrorMessage(error)}`);
      return null;
    }
  }

  async confirm(): Promise<void> {
    if (!(await this.ports.confirm())) refuse({ kind: 'not-confirmed' });
  }

  /** Returns the name of a file in the user's current folder. */
  getFileName(pod: string, id: string, extension: 'db' | 'tar'): string {
    return `${this.request.namespace}-${pod}-${id}.${extension}`;
  }
}
