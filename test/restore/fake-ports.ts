// One run of the command against simulated members. Before and after each call a hook may fail it, kill the run or change them.
import { createHash } from 'node:crypto';
import type { Node } from '../../src/repair/objects.ts';
import type { Layout } from '../../src/restore/plan/folders.ts';
import type { Member } from '../../src/restore/plan/members.ts';
import type { Task } from '../../src/restore/plan/next-step.ts';
import type { DataLocation } from '../../src/restore/plan/settings.ts';
import { EMPTY_TAIL, type WalTail } from '../../src/restore/plan/wal.ts';
import {
  StepError,
  type Kubernetes,
  type LocalFile,
  type Mount,
  type Ports,
  type Reply,
  type SourceFile,
  type Sandbox,
  type Volume,
} from '../../src/restore/run/ports.ts';
import { run } from '../../src/restore/run/run.ts';
import { buildClaim, buildStatefulSet, IMAGE, SETTINGS, TARGET } from './objects.ts';
import {
  DATABASE_BYTES,
  LAST_NIGHT,
  listBelow,
  OLD,
  type Data,
  type FakePod,
  type SimulatedMembers,
} from './simulated-members.ts';

export interface Call {
  readonly index: number;
  readonly name: string;
  readonly kill: () => never;
}

export interface RunOptions {
  readonly before?: (call: Call) => unknown;
  readonly after?: (call: Call) => void;
  readonly force?: boolean;
  /** What the pods show about their data. By default, the real directories. */
  readonly location?: DataLocation;
}

const contents = new WeakMap<LocalFile, Data>();
const OUTSIDER = { id: 'outsider', urls: ['http://other-0'] };
let runs = 1_000_000;

function toFile(data: Data, path = 'temporary'): LocalFile {
  const file = { path, bytes: DATABASE_BYTES, sha256: createHash('sha256').update(data.writes.join()).digest('hex') };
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

export async function runCommand(simulated: SimulatedMembers, task: Task, options: RunOptions = {}) {
  const fake = new FakeRun(simulated, options);
  const request = {
    ...TARGET,
    run: String(runs++),
    namespace: 'ns',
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
  readonly #simulated: SimulatedMembers;
  readonly #options: RunOptions;

  constructor(simulated: SimulatedMembers, options: RunOptions) {
    this.#simulated = simulated;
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
    this.#simulated.tick();
    const result = effect();
    this.#options.after?.(call);
    return result;
  }

  #inPod<T>(name: string, member: Member, effect: (pod: FakePod) => T): Promise<T> {
    return this.#call(`${name} ${member.name}`, () => {
      const pod = this.#simulated.getPod(member.name);
      if (pod.uid !== member.uid) throw new StepError('gone', `${pod.name} was deleted`);
      return effect(pod);
    });
  }

  #checkDown(pod: FakePod, what: string): void {
    if (pod.isRunning) this.#simulated.violations.push(`${what} beside the running ${pod.name}`);
  }

  createPorts(): Ports {
    const simulated = this.#simulated;
    return {
      kubernetes: this.#createKubernetes(),
      openVolume: (_, member) => this.#inPod('open', member, () => this.#createMount(member)),
      openScratchPod: () =>
        this.#call('openScratchPod', () => {
          if (simulated.setting.hasNoScratchPod) throw new Error('forbidden');
          return this.#createSandbox(null).sandbox;
        }),
      keep: (file, path) =>
        this.#call('keep', () => {
          const renamedTo = simulated.files.has(path) ? `${path}.${simulated.files.size}` : null;
          if (renamedTo !== null) simulated.files.set(renamedTo, need(simulated.files.get(path)));
          simulated.files.set(path, need(contents.get(file)));
          return Object.assign(toFile(need(contents.get(file)), path), renamedTo === null ? {} : { renamedTo });
        }),
      findKept: (path) =>
        this.#call('findKept', () =>
          simulated.files.has(path) ? toFile(need(simulated.files.get(path)), path) : null,
        ),
      confirm: () => this.#call('confirm', () => true),
      sleep: (ms) => this.#call('sleep', () => simulated.wait(ms)),
      say: (text) => void this.said.push(text),
      throwIfInterrupted: () => void (this.hasEnded && this.#kill()),
      now: () => simulated.nowMs,
      repeat: () => () => undefined,
      checkCanKeep: () => Promise.resolve(),
      discard: () => Promise.resolve(),
      beginCleanUp: () => Promise.resolve(),
      close: () => Promise.resolve(),
    };
  }

  #createKubernetes(): Kubernetes {
    const simulated = this.#simulated;
    const findNode = (name: string): Node | null => {
      const { node } = simulated.getPod(name.replace('node-of-', ''));
      const conditions = [{ type: 'Ready', status: node === 'silent' ? 'Unknown' : 'True' }];
      return node === 'deleted' ? null : { metadata: { name }, status: { conditions } };
    };
    return {
      readStatefulSet: () =>
        this.#call('readStatefulSet', () =>
          buildStatefulSet({}, { annotations: simulated.annotations, resourceVersion: String(simulated.version) }),
        ),
      annotate: (annotations, version) =>
        this.#call('annotate', () => {
          if (version !== String(simulated.version)) return null;
          const merged = Object.entries({ ...simulated.annotations, ...annotations });
          simulated.annotations = Object.fromEntries(
            merged.flatMap(([key, value]) => (value === null ? [] : [[key, value]])),
          );
          return String(++simulated.version);
        }),
      listPods: () => this.#call('listPods', () => simulated.pods.map((pod) => simulated.toObject(pod))),
      listClaims: () => this.#call('listClaims', () => simulated.pods.map(({ name }) => buildClaim(name))),
      readSeenIndexes: () => this.#call('readSeenIndexes', () => new Map()),
      readNode: (name) => this.#call('readNode', () => findNode(name)),
      listNodes: (selector) => this.#call('listNodes', () => [findNode(selector.replace(/.*=/, '')) ?? []].flat()),
      readPersistentVolume: (name) =>
        this.#call('readPersistentVolume', () => {
          const node = { key: 'kubernetes.io/hostname', operator: 'In', values: [name.replace('pv-', 'node-of-')] };
          return { spec: { nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [node] }] } } } };
        }),
      deletePod: (member) => this.#inPod('deletePod', member, ({ name }) => simulated.replacePod(name)),
      setImage: (member, image, mode) =>
        this.#inPod(mode ?? (image === IMAGE ? 'start' : 'stop'), member, (pod) => {
          if (simulated.setting.admittedImages?.test(image) === false) throw new Error('denied by the policy');
          if (mode === 'dry-run') return;
          pod.image = image;
          if (image === IMAGE) simulated.start(pod);
          else simulated.stops++;
        }),
    };
  }

  #createMount(member: Member): Mount {
    return {
      member,
      location: this.#options.location ?? { kind: 'certain', layout: this.#simulated.layout },
      sandbox: this.#createSandbox(member).sandbox,
      search: () => this.#inPod('search', member, search),
      withLayout: (layout) => this.#createVolume(member, layout),
    };
  }

  #createVolume(member: Member, layout: Layout): Volume {
    const simulated = this.#simulated;
    const step = <T>(name: string, effect: (pod: FakePod) => T) => this.#inPod(name, member, effect);
    const needSpace = (): void => {
      if (simulated.isFull) throw new StepError('no-room', 'no space is left');
    };
    const serve = (pod: FakePod): Data => {
      if (!simulated.getQuorum().includes(pod)) throw new Error('no leader');
      return need(simulated.read(pod));
    };
    const { removesMemberOnStop = false, quotaBytes, outsider, version = '3.6' } = simulated.setting;
    const quota = quotaBytes === undefined ? null : { bytes: quotaBytes, isCertain: true };
    const download = (data: Data): LocalFile => {
      simulated.countTransfer();
      return toFile(data);
    };
    const { sandbox, hold } = this.#createSandbox(member);
    return {
      pod: member.name,
      member,
      version,
      sandbox,
      settings: { ...SETTINGS, layout, peerUrls: `http://${member.name}`, quota, removesMemberOnStop },
      ask: () => step('ask', (pod) => ask(simulated, pod)),
      hasQuorum: () => step('hasQuorum', (pod) => simulated.getQuorum().includes(pod)),
      listPeers: () => step('listPeers', () => listPeers(simulated)),
      probePeer: (url) =>
        step('probePeer', () => {
          if (url === OUTSIDER.urls[0] && outsider === 'is dead') return null;
          return { clusterId: outsider === 'is of another cluster' ? 'other' : OLD.cluster };
        }),
      saveSnapshot: (copy) =>
        step('saveSnapshot', (pod) => {
          const file = download(readApplied(simulated, pod));
          if (copy === 'keep-copy') hold(file);
          return file;
        }),
      saveArchive: (files) =>
        step('saveArchive', (pod) => {
          if (simulated.getQuorum().includes(pod) && simulated.setting.loginProblem)
            throw new StepError('changed', 'changed');
          return download(need(files.wal === '/dev/null' ? pod.disk.get(files.snap) : simulated.read(pod, files)));
        }),
      hasWal: (folder) => step('hasWal', ({ disk }) => disk.has(folder)),
      measureDatabase: () => step('measureDatabase', ({ disk }) => (disk.get(layout.snap) ? DATABASE_BYTES : 0)),
      measureCopy: () =>
        step('measureCopy', () => (simulated.setting.lacksInPod === 'no-room' ? 3 : 1) * DATABASE_BYTES),
      measureFreeSpace: () =>
        step('measureFreeSpace', () => {
          const free = 140 * 2 ** 20 + (simulated.setting.spaceForCopies ?? 10) * DATABASE_BYTES;
          return { data: free, wal: free, work: free };
        }),
      measure: (files) => step('measure', ({ disk }) => (disk.get(files.snap) ? 1 : 0)),
      readWal: (folder) => step('readWal', ({ disk }) => (disk.get(folder) ? toTail(need(disk.get(folder))) : null)),
      list: () =>
        step('list', ({ disk, name }) => {
          const pattern = new RegExp(`^(?:${layout.parts.join('|')})[^/]*`);
          return { ...layout, pod: name, paths: new Set([...disk.keys()].flatMap((path) => pattern.exec(path) ?? [])) };
        }),
      upload: (file, path) =>
        step('upload', ({ disk }) => {
          needSpace();
          // There has to be space for the file, and for unpacking it.
          const sources = [...disk].filter(([name, data]) => data !== null && name.includes('.source-'));
          if (sources.length + 2 > (simulated.setting.spaceForCopies ?? 10)) throw new StepError('no-room', 'no room');
          if (!sandbox.holds(file)) simulated.countTransfer();
          hold(null);
          disk.set(path, readSnapshot(file));
        }),
      download: (path) => step('download', ({ disk }) => download(need(disk.get(path)))),
      unpack: (snapshot, into, { token, bump }) =>
        step('unpack', (pod) => {
          this.#checkDown(pod, 'unpacked');
          needSpace();
          const source = need(pod.disk.get(snapshot));
          simulated.write(pod, { ...source, cluster: token, bump: source.bump + bump }, into);
        }),
      extract: (archive, into) => step('extract', (pod) => simulated.write(pod, need(contents.get(archive)), into)),
      copy: (from, to) =>
        step('copy', (pod) => {
          needSpace();
          removeFolder(pod, to);
          copyFolder(pod, from, to);
        }),
      remove: (paths) => step('remove', (pod) => paths.forEach((path) => removeFolder(pod, path))),
      removeIfEmpty: (paths) =>
        step('removeIfEmpty', ({ disk }) => {
          for (const path of paths) if (disk.get(path) === null) disk.delete(path);
        }),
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
      readCompaction: () =>
        step('readCompaction', (pod) => {
          const data = serve(pod);
          const restored = data.writes.filter((write) => simulated.acknowledged.get(write) === OLD.cluster);
          return getRevision({ ...data, writes: restored });
        }),
      readFingerprint: ({ revision }) =>
        step('readFingerprint', (pod) => {
          const data = serve(pod);
          const held =
            revision > getRevision(data) ? 'future' : summarize(data.writes.slice(0, revision - data.bump - 1));
          return { clusterId: data.cluster, data: simulated.isCompacted ? 'compacted' : held };
        }),
    };
  }

  /** `hold` puts a file into the work folder, or takes it out. */
  #createSandbox(host: Member | null): { sandbox: Sandbox; hold: (file: LocalFile | null) => void } {
    const simulated = this.#simulated;
    const { lacksInPod, hasBadWals, loginProblem } = simulated.setting;
    let data: Data | null = null;
    let held: string | null = null;
    const hold = (file: LocalFile | null): void => {
      [data, held] = [file && readSnapshot(file), file?.sha256 ?? null];
    };
    const step = <T>(name: string, effect: (pod?: FakePod) => T): Promise<T> =>
      host === null
        ? this.#call(name, effect)
        : this.#inPod(name, host, (pod) => {
            this.#checkDown(pod, 'a trial');
            if (lacksInPod !== undefined) throw new StepError(lacksInPod, lacksInPod);
            return effect(pod);
          });
    const replay = (database: Data, hasWal: boolean) => {
      [data, held] = [database, null];
      return hasBadWals || !hasWal
        ? null
        : { tail: toTail(data), committed: getRevision(data), peers: listPeers(simulated) };
    };
    const sandbox: Sandbox = {
      holds: ({ sha256 }) => held === sha256,
      load: (file) =>
        step('load', () => {
          if (held !== file.sha256) simulated.countTransfer();
          hold(file);
        }),
      replay: (file) =>
        step('replay', () => {
          simulated.countTransfer();
          return replay(need(contents.get(file)), true);
        }),
      replayInPlace: ({ snap, wal }) =>
        step('replayInPlace', (pod) => replay(need(pod?.disk.get(snap)), pod?.disk.get(wal) === pod?.disk.get(snap))),
      examine: () => step('examine', () => ({ revision: getRevision(need(data)) })),
      testRestore: (revision) =>
        step('testRestore', () => {
          const found = loginProblem === 'certificate-only' ? { keys: null, hash: null } : summarize(need(data).writes);
          return { bump: revision - getRevision(need(data)), revision, pageSize: 0, ...found };
        }),
      save: () =>
        step('save', () => {
          simulated.countTransfer();
          const file = toFile(need(data));
          hold(file);
          return file;
        }),
    };
    return { sandbox, hold };
  }
}

function search({ disk }: FakePod): string[] {
  return [...disk].flatMap(([path, data]) => [
    ...(/^.*\.\w+-\d[^/]*/.exec(path) ?? []),
    ...(data !== null && path.endsWith('/snap') ? [`${path}/db`] : []),
    ...(data !== null && path.includes('/wal') ? [`${path}/0-0.wal`] : []),
  ]);
}

function ask(simulated: SimulatedMembers, pod: FakePod): Reply {
  const { silent, loginProblem: kind } = simulated.setting;
  if (!pod.isRunning || simulated.read(pod) === null || silent?.includes(pod.name))
    return { answer: null, loginProblem: null };
  if (kind !== undefined) return { answer: null, loginProblem: { kind, detail: 'etcdserver: authentication failed' } };
  const data = readApplied(simulated, pod);
  const hasLeader = simulated.getQuorum().includes(pod);
  const answer = { clusterId: data.cluster, revision: getRevision(data), appliedIndex: data.writes.length, hasLeader };
  return { answer, loginProblem: null };
}

function readApplied(simulated: SimulatedMembers, pod: FakePod): Data {
  const data = need(simulated.read(pod));
  const isBehind = data.cluster === OLD.cluster && simulated.setting.unapplied?.includes(pod.name);
  return isBehind ? { ...data, writes: data.writes.slice(0, -1) } : data;
}

function listPeers({ pods, setting }: SimulatedMembers) {
  const own = pods
    .slice(0, setting.isSingle ? 1 : undefined)
    .map(({ name }) => ({ id: name, urls: [`http://${name}`] }));
  return setting.outsider === undefined ? own : [...own, OUTSIDER];
}

function copyFolder(pod: FakePod, from: string, to: string): void {
  const paths = listBelow(pod, from);
  if (paths.length === 0 || listBelow(pod, to).length > 0) throw new Error(`${from} is missing, or ${to} exists`);
  for (const path of paths) pod.disk.set(to + path.slice(from.length), pod.disk.get(path) ?? null);
}

function removeFolder(pod: FakePod, folder: string): void {
  for (const path of listBelow(pod, folder)) pod.disk.delete(path);
}
