// One run of the command in a World. Before and after each call a hook may fail it, kill the run or change the world.
import { createHash } from 'node:crypto';
import type { Member } from '../../src/restore/plan/members.ts';
import type { Task } from '../../src/restore/plan/next-step.ts';
import { EMPTY_TAIL, type WalTail } from '../../src/restore/plan/wal.ts';
import {
  StepError,
  type Kubernetes,
  type LocalFile,
  type Ports,
  type SourceFile,
  type Trials,
  type Volume,
} from '../../src/restore/run/ports.ts';
import { run } from '../../src/restore/run/run.ts';
import { buildClaim, buildStatefulSet, IMAGE } from './objects.ts';
import { LAST_NIGHT, listBelow, OLD, type Data, type FakePod, type World } from './world.ts';

export interface Call {
  readonly index: number;
  readonly name: string;
  readonly kill: () => never;
}

export interface RunOptions {
  readonly before?: (call: Call) => unknown;
  readonly after?: (call: Call) => void;
  readonly force?: boolean;
}

const contents = new WeakMap<LocalFile, Data>();
let runs = 1_000_000;

function toFile(data: Data, path = 'temporary'): LocalFile {
  const file = { path, bytes: 1, sha256: createHash('sha256').update(data.writes.join()).digest('hex') };
  contents.set(file, data);
  return file;
}

function need(data: Data | null | undefined): Data {
  if (!data) throw new StepError('damaged', 'no such data');
  return data;
}

function toTail({ cluster, writes: { length } }: Data): WalTail {
  const last = { term: 1, index: length };
  return { ...EMPTY_TAIL, clusterId: cluster, lastEntry: last, lastWrite: last, commit: length };
}

const getRevision = ({ writes, bump }: Data): number => 1 + writes.length + bump;
const summarize = (writes: readonly number[]) => ({ keys: writes.length, hash: writes.join('.') });
const SNAPSHOT = Object.assign(toFile(LAST_NIGHT, 'last-night.db'), { format: 'snapshot' } as const);
const ARCHIVE = Object.assign(toFile(LAST_NIGHT, 'last-night.tar'), {
  format: 'archive',
  sha256: 'a'.repeat(64),
} as const);
export const FROM_FILE = { kind: 'restore', source: `sha256:${SNAPSHOT.sha256}` } as const;
export const FROM_ARCHIVE = { kind: 'restore', source: `sha256:${ARCHIVE.sha256}` } as const;
const FILES = new Map<Task, SourceFile>([
  [FROM_FILE, SNAPSHOT],
  [FROM_ARCHIVE, ARCHIVE],
]);

function readSnapshot(file: LocalFile): Data {
  return need(file === ARCHIVE ? null : contents.get(file));
}

export async function runCommand(world: World, task: Task, options: RunOptions = {}) {
  const fake = new FakeRun(world, options);
  const request = {
    run: String(runs++),
    name: 'kv',
    namespace: 'ns',
    kubectl: 'kubectl',
    container: null,
    timeoutMs: 10_000,
  };
  const snapshot = FILES.get(task) ?? null;
  const { exitCode, failure } = await run(
    { ...request, task, snapshot, force: options.force ?? true },
    fake.createPorts(),
  );
  const wasKilled = fake.hasEnded;
  fake.hasEnded = true;
  return {
    exitCode: wasKilled ? null : exitCode,
    said: [...fake.said, failure?.cause, failure?.state].join('\n'),
    calls: fake.calls,
  };
}

class FakeRun {
  readonly calls: string[] = [];
  readonly said: string[] = [];
  hasEnded = false;
  readonly #world: World;
  readonly #options: RunOptions;

  constructor(world: World, options: RunOptions) {
    this.#world = world;
    this.#options = options;
  }

  readonly #kill = (): never => {
    this.hasEnded = true;
    throw new Error('killed');
  };

  async #call<T>(name: string, effect: () => T): Promise<T> {
    if (this.hasEnded) this.#kill();
    const call = { index: this.calls.push(name) - 1, name, kill: this.#kill };
    await this.#options.before?.(call);
    if (this.hasEnded) this.#kill();
    this.#world.tick();
    const result = effect();
    this.#options.after?.(call);
    return result;
  }

  #inPod<T>(name: string, member: Member, effect: (pod: FakePod) => T): Promise<T> {
    return this.#call(`${name} ${member.name}`, () => {
      const pod = this.#world.getPod(member.name);
      if (pod.uid !== member.uid) throw new StepError('gone', `${pod.name} was deleted`);
      return effect(pod);
    });
  }

  #checkDown(pod: FakePod, what: string): void {
    if (pod.isRunning) this.#world.violations.push(`${what} beside the running ${pod.name}`);
  }

  createPorts(): Ports {
    const world = this.#world;
    return {
      kubernetes: this.#createKubernetes(),
      openVolume: (_, member) => this.#inPod('open', member, () => this.#createVolume(member)),
      openScratchPod: () =>
        this.#call('openScratchPod', () => {
          if (world.setting.hasNoScratchPod) throw new Error('forbidden');
          return this.#createTrials(null);
        }),
      keep: (file, path) =>
        this.#call('keep', () => {
          if (world.files.has(path)) world.files.set(`${path}.${world.files.size}`, need(world.files.get(path)));
          world.files.set(path, need(contents.get(file)));
          return toFile(need(contents.get(file)), path);
        }),
      findKept: (path) =>
        this.#call('findKept', () => (world.files.has(path) ? toFile(need(world.files.get(path)), path) : null)),
      confirm: () => this.#call('confirm', () => true),
      sleep: (ms) => this.#call('sleep', () => world.wait(ms)),
      say: (text) => void this.said.push(text),
      throwIfInterrupted: () => void (this.hasEnded && this.#kill()),
      now: () => world.nowMs,
      repeat: () => () => undefined,
      checkCanKeep: () => Promise.resolve(),
      discard: () => Promise.resolve(),
      beginCleanUp: () => Promise.resolve(),
      close: () => Promise.resolve(),
    };
  }

  #createKubernetes(): Kubernetes {
    const world = this.#world;
    return {
      readStatefulSet: () =>
        this.#call('readStatefulSet', () =>
          buildStatefulSet({}, { annotations: world.annotations, resourceVersion: String(world.version) }),
        ),
      annotate: (annotations, version) =>
        this.#call('annotate', () => {
          if (version !== String(world.version)) return null;
          const merged = Object.entries({ ...world.annotations, ...annotations });
          world.annotations = Object.fromEntries(
            merged.flatMap(([key, value]) => (value === null ? [] : [[key, value]])),
          );
          return String(++world.version);
        }),
      listPods: () => this.#call('listPods', () => world.pods.map((pod) => world.toObject(pod))),
      listClaims: () => this.#call('listClaims', () => world.pods.map(({ name }) => buildClaim(name))),
      readSeenIndexes: () => this.#call('readSeenIndexes', () => new Map()),
      isSchedulable: () => this.#call('isSchedulable', () => true),
      deletePod: (member) => this.#inPod('deletePod', member, ({ name }) => world.replacePod(name)),
      setImage: (member, image, mode) =>
        this.#inPod(mode ?? (image === IMAGE ? 'start' : 'stop'), member, (pod) => {
          if (mode === 'dry-run') return;
          pod.image = image;
          if (image === IMAGE) world.start(pod);
          else world.stops++;
        }),
    };
  }

  #createVolume(member: Member): Volume {
    const world = this.#world;
    const { layout } = world;
    const step = <T>(name: string, effect: (pod: FakePod) => T) => this.#inPod(name, member, effect);
    const needRoom = (): void => {
      if (world.isFull) throw new StepError('no-room', 'no space is left');
    };
    const serve = (pod: FakePod): Data => {
      if (!world.getQuorum().includes(pod)) throw new Error('no leader');
      return need(world.read(pod));
    };
    const habits = {
      forcesNewCluster: false,
      removesMemberOnStop: world.setting.removesMemberOnStop === true,
      restoresItself: false,
    };
    const trials = this.#createTrials(member);
    return {
      pod: member.name,
      member,
      settings: { layout, peerUrls: `http://${member.name}`, clientFlags: [], ...habits },
      lend: () => trials,
      ask: () =>
        step('ask', (pod) => {
          const data = world.read(pod);
          if (!pod.isRunning || data === null || world.setting.silent?.includes(pod.name)) return null;
          const hasLeader = world.getQuorum().includes(pod);
          return { clusterId: data.cluster, revision: getRevision(data), appliedIndex: data.writes.length, hasLeader };
        }),
      saveSnapshot: () => step('saveSnapshot', (pod) => toFile(need(world.read(pod)))),
      saveArchive: (files) =>
        step('saveArchive', (pod) =>
          toFile(need(files.wal === '/dev/null' ? pod.disk.get(files.snap) : world.read(pod, files))),
        ),
      measure: (files) => step('measure', ({ disk }) => (disk.get(files.snap) ? 1 : 0)),
      readWal: (folder) => step('readWal', ({ disk }) => (disk.get(folder) ? toTail(need(disk.get(folder))) : null)),
      list: () =>
        step('list', ({ disk, name }) => {
          const pattern = new RegExp(`^(?:${layout.parts.join('|')})[^/]*`);
          return { ...layout, pod: name, paths: new Set([...disk.keys()].flatMap((path) => pattern.exec(path) ?? [])) };
        }),
      upload: (file, path) =>
        step('upload', ({ disk }) => {
          needRoom();
          disk.set(path, readSnapshot(file));
        }),
      download: (path) => step('download', ({ disk }) => toFile(need(disk.get(path)))),
      unpack: (snapshot, into, { token, bump }) =>
        step('unpack', (pod) => {
          this.#checkDown(pod, 'unpacked');
          needRoom();
          const source = need(pod.disk.get(snapshot));
          world.write(pod, { ...source, cluster: token, bump: source.bump + bump }, into);
        }),
      extract: (archive, into) => step('extract', (pod) => world.write(pod, need(contents.get(archive)), into)),
      copy: (from, to) =>
        step('copy', (pod) => {
          needRoom();
          removeFolder(pod, to);
          copyFolder(pod, from, to);
        }),
      remove: (paths) => step('remove', (pod) => paths.forEach((path) => removeFolder(pod, path))),
      // Each rename is a call of its own, since a pod can go between any two.
      move: async (moves) => {
        for (const [from, to] of moves) {
          await step('move', (pod) => {
            if (layout.parts.some((part) => part === from || part === to)) this.#checkDown(pod, 'moved data');
            if (from === null) return void pod.disk.set(to, null);
            copyFolder(pod, from, to);
            removeFolder(pod, from);
          });
        }
      },
      awaitStop: () => step('awaitStop', (pod) => void (pod.isRunning &&= pod.image === IMAGE)),
      testWrite: () => step('testWrite', (pod) => void serve(pod)),
      readCompaction: () => step('readCompaction', (pod) => getRevision({ ...LAST_NIGHT, bump: serve(pod).bump })),
      readFingerprint: ({ revision }) =>
        step('readFingerprint', (pod) => {
          const data = serve(pod);
          const held =
            revision > getRevision(data) ? 'future' : summarize(data.writes.slice(0, revision - data.bump - 1));
          return { clusterId: data.cluster, data: world.isCompacted ? 'compacted' : held };
        }),
    };
  }

  #createTrials(host: Member | null): Trials {
    let data = OLD;
    const step = <T>(name: string, effect: () => T): Promise<T> =>
      host === null
        ? this.#call(name, effect)
        : this.#inPod(name, host, (pod) => {
            this.#checkDown(pod, 'a trial');
            return effect();
          });
    return {
      load: (file) => step('load', () => void (data = readSnapshot(file))),
      replay: (file) =>
        step('replay', () => {
          data = need(contents.get(file));
          return this.#world.setting.hasBadWals ? null : { tail: toTail(data), committed: getRevision(data) };
        }),
      examine: () => step('examine', () => ({ revision: getRevision(data) })),
      prove: (revision) =>
        step('prove', () => ({ bump: revision - getRevision(data), revision, pageSize: 0, ...summarize(data.writes) })),
      save: () => step('save', () => toFile(data)),
    };
  }
}

function copyFolder(pod: FakePod, from: string, to: string): void {
  const paths = listBelow(pod, from);
  if (paths.length === 0 || listBelow(pod, to).length > 0) throw new Error(`${from} is missing, or ${to} exists`);
  for (const path of paths) pod.disk.set(to + path.slice(from.length), pod.disk.get(path) ?? null);
}

function removeFolder(pod: FakePod, folder: string): void {
  for (const path of listBelow(pod, folder)) pod.disk.delete(path);
}
