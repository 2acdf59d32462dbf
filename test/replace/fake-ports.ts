// One run of the command against a simulated cluster. Before and after each call, a hook may fail it or change the cluster.
import type { Answer, ProofAnswer } from '../../src/decision/situation.ts';
import type { Pod } from '../../src/repair/objects.ts';
import type { Etcd, Kubernetes, Ports } from '../../src/replace/run/ports.ts';
import type { Request } from '../../src/replace/run/request.ts';
import { run } from '../../src/replace/run/run.ts';
import { ExpectedError } from '../../src/text/error.ts';
import { buildGuard, toClaim, toPod, toStatefulSet, toVolume } from './api-objects.ts';
import { getPeerUrl } from './objects.ts';
import { POD, type SimulatedCluster } from './simulated-cluster.ts';

export interface Call {
  readonly index: number;
  readonly name: string;
  /** Ends the run at once, without any cleanup. */
  readonly kill: () => never;
  /** Presses Ctrl-C. */
  readonly interrupt: () => never;
}

export interface RunOptions {
  readonly before?: (call: Call) => unknown;
  readonly after?: (call: Call) => unknown;
  readonly request?: Partial<Request>;
  /** Gets each text as it is printed. */
  readonly read?: (text: string) => void;
  readonly confirm?: () => Promise<boolean>;
  /** By default, the controllers run only while the command sleeps. */
  readonly isClusterFast?: boolean;
  readonly kubernetes?: Partial<Kubernetes>;
  readonly etcd?: Partial<Etcd>;
}

export class DenialError extends ExpectedError {}

export class PolicyDenialError extends DenialError {}

/** The calls that change something other than the annotations. */
export const CHANGES = new Set(
  'patchStatefulSet retainVolume labelPod deletePod deleteClaim moveLeader removeMember addMember'.split(' '),
);

const NO_FORWARD = { kind: 'NoPortForward', text: 'error dialing backend' } as const;

let runs = 0;

export async function runCommand(cluster: SimulatedCluster, options: RunOptions = {}) {
  const lines: string[] = [];
  const calls: string[] = [];
  let ending: 'killed' | 'interrupted' | null = null;
  const end = (how: typeof ending): never => {
    ending = how;
    throw new ExpectedError('interrupted');
  };
  const throwIfInterrupted = (): void => void (ending && end(ending));
  const intercept = <T extends object>(port: T): T =>
    new Proxy(port, {
      get(target, key) {
        const method: unknown = Reflect.get(target, key);
        if (typeof method !== 'function' || key === 'isDenial' || key === 'isPolicyDenial') return method;
        return async (...args: readonly unknown[]): Promise<unknown> => {
          throwIfInterrupted();
          const name = args.includes('dry-run') ? `${String(key)} (dry run)` : String(key);
          const call = {
            index: calls.push(name) - 1,
            name,
            kill: () => end('killed'),
            interrupt: () => end('interrupted'),
          };
          options.before?.(call);
          const result: unknown = await Reflect.apply(method, target, args);
          if (options.isClusterFast) cluster.tick();
          options.after?.(call);
          return result;
        };
      },
    });
  const witness = new Witness(cluster, options.request?.pod ?? POD);
  const ports: Ports = {
    kubernetes: intercept({ ...createKubernetes(cluster, witness), ...options.kubernetes }),
    etcd: intercept({ ...createEtcd(cluster, witness), ...options.etcd }),
    say(text) {
      lines.push(text);
      options.read?.(text);
    },
    confirm: options.confirm ?? (async () => true),
    throwIfInterrupted,
    async sleep(ms) {
      throwIfInterrupted();
      // Longer than asked for, so that the runs that time out take fewer calls.
      cluster.nowMs += 3 * ms;
      cluster.tick();
    },
    repeat: () => () => undefined,
    now: () => cluster.nowMs,
    beginCleanUp: async () => void (ending = ending === 'killed' ? ending : null),
  };
  const { exitCode, failure } = await run({ ...buildRequest(), ...options.request }, ports);
  const output = [...lines, ...(failure ? [failure.cause, failure.state] : [])].join('\n');
  return { exitCode, output, calls, changes: calls.filter((name) => CHANGES.has(name)) };
}

function buildRequest(): Request {
  return {
    pod: POD,
    statefulSet: 'kv',
    kubectl: 'kubectl -n shop',
    formatCommand: (...words) => `etcd-guard ${words.join(' ')} -n shop`,
    resumeCommand: `etcd-guard replace ${POD} -n shop`,
    loginFlags: [],
    run: `run-${++runs}`,
    dryRun: false,
    force: false,
    timeoutMs: 240_000,
  };
}

/** Records each destructive call that breaks a promise of the command. */
class Witness {
  readonly #cluster: SimulatedCluster;
  readonly pod: string;
  /** The other members that were down when etcd was last asked. A later failure can't be known. */
  knownDown: readonly string[] = [];
  /** Whether the pod's member was listed then, and not removed by the command. A start script may have added it since. */
  wasListed = true;

  constructor(cluster: SimulatedCluster, pod: string) {
    this.#cluster = cluster;
    this.pod = pod;
  }

  check(what: string, pod: string, problems: Readonly<Record<string, boolean>> = {}): void {
    const all = {
      'of another member': !pod.endsWith(this.pod),
      'while another member is down': this.knownDown.length > 0,
      ...problems,
    };
    for (const [problem, applies] of Object.entries(all))
      if (applies) this.#cluster.violations.push(`${what} ${problem}`);
  }
}

const internedPods = new Map<string, Pod>();

/** The command parses each pod object once, so returning the same object for the same pod speeds the sweep up. */
function intern(pod: Pod): Pod {
  const key = JSON.stringify(pod);
  if (!internedPods.has(key)) internedPods.set(key, pod);
  return internedPods.get(key) ?? pod;
}

function fail(message: string): never {
  throw new ExpectedError(message);
}

function createKubernetes(cluster: SimulatedCluster, witness: Witness): Kubernetes {
  const findPod = (uid: string | undefined) => cluster.pods.find((pod) => pod.uid === uid) ?? fail('Conflict');
  const findVolume = (name: string) => cluster.volumes.find((volume) => volume.name === name);
  return {
    findStatefulSet: async () => toStatefulSet(cluster),
    readStatefulSet: async () => toStatefulSet(cluster),
    async annotate(annotations, resourceVersion) {
      if (resourceVersion !== String(cluster.resourceVersion)) return null;
      const entries = Object.entries({ ...cluster.annotations, ...annotations });
      cluster.annotations = Object.fromEntries(
        entries.flatMap(([key, value]) => (value === null ? [] : [[key, value]])),
      );
      return String(++cluster.resourceVersion);
    },
    listGuards: async () => [buildGuard()],
    listPods: async (selector) => [
      ...cluster.pods.map((pod) => intern(toPod(pod, cluster))),
      ...(selector === '' ? cluster.unselectedPods : []),
    ],
    listClaims: async () => cluster.claims.map(toClaim),
    readConfigMap: async () => null,
    readNode: async (name) => (name === 'lost-node' ? null : {}),
    async readPersistentVolume(name) {
      const volume = findVolume(name);
      return volume === undefined ? null : toVolume(volume, cluster.provisioner);
    },
    readService: async () => ({ spec: { publishNotReadyAddresses: true } }),
    listStorageClasses: async () => ({ names: [], defaultName: null }),
    isAllowed: async () => true,
    isDenial: (error) => error instanceof DenialError,
    isPolicyDenial: (error) => error instanceof PolicyDenialError,
    findWebhookProblem: async () => null,
    async patchStatefulSet([test, change]) {
      if (test?.value !== cluster.generation) fail('the test of the patch has failed');
      const [, , ...path] = change?.path.split('/') ?? [];
      const field = path.pop() ?? '';
      cluster.editSpec((spec) =>
        Reflect.set(
          path.reduce<object>((object, key) => Reflect.get(object, key), spec),
          field,
          change?.value,
        ),
      );
    },
    async retainVolume(name, mode) {
      const volume = findVolume(name) ?? fail('NotFound');
      if (mode === undefined) volume.reclaimPolicy = 'Retain';
    },
    labelPod: async ({ metadata }, _label, value) => void (findPod(metadata?.uid).revision = value),
    async deletePod({ metadata }, gracePeriodSeconds) {
      const pod = findPod(metadata?.uid);
      witness.check('a pod was deleted', pod.name, {
        'while its member was listed': witness.wasListed,
        'by force, on a working node': gracePeriodSeconds === 0 && !pod.isOnLostNode,
      });
      pod.isTerminating = true;
      if (gracePeriodSeconds === 0 || pod.claims === null) cluster.pods = cluster.pods.filter((other) => other !== pod);
    },
    async deleteClaim({ metadata }, mode) {
      const claim = cluster.claims.find(({ uid }) => uid === metadata?.uid) ?? fail('Conflict');
      if (cluster.policy?.keeps(claim)) throw new PolicyDenialError('the policy keeps this PVC');
      if (mode === 'dry-run') return;
      witness.check('a PVC was deleted', claim.name, {
        'while its member was listed': witness.wasListed,
        "that has none of etcd's data": claim.name.startsWith('dumps-'),
      });
      claim.isTerminating = true;
    },
  };
}

function createEtcd(cluster: SimulatedCluster, witness: Witness): Etcd {
  const getStatus = (name: string) => {
    const pod = cluster.findPod(name);
    if (pod === undefined || !cluster.isRunning(pod)) return null;
    const { member: id, clusterId, raftIndex = cluster.raftIndex } = cluster.getDisk(pod);
    return id && { id, raftIndex, clusterId: clusterId ?? cluster.clusterId, leader: clusterId ? id : cluster.leader };
  };
  const checkCanChangeMembers = (pod: string): void => {
    if (cluster.leader === null || getStatus(pod) === null) fail('request timed out');
    if (cluster.misjudging.has(pod)) fail('unhealthy cluster');
  };
  return {
    async ask(_guard, pods) {
      const others = cluster.members.filter(({ pod }) => pod !== witness.pod);
      witness.knownDown = others.filter((member) => !cluster.isUp(member)).map(({ pod }) => pod);
      witness.wasListed = cluster.findMember(witness.pod) !== undefined;
      const answers = pods.map(({ name }): [string, Answer] => {
        if (cluster.unforwarded.has(name)) return [name, { kind: 'silent', cause: NO_FORWARD }];
        const status = getStatus(name);
        if (status === null) return [name, { kind: 'silent', cause: { kind: 'ConnectionRefused' } }];
        const details = {
          term: 2n,
          appliedIndex: status.raftIndex,
          corrupt: cluster.hasCorruptAlarm ? [status.id] : [],
          noSpace: [],
        };
        return [name, { kind: 'status', ...status, ...details, memberList: cluster.listMembers() }];
      });
      return new Map(answers);
    },
    async prove(pods) {
      const answers = pods.map((pod): [string, ProofAnswer] => {
        const status = getStatus(pod);
        return status?.leader
          ? [pod, { served: true, statusAfterRead: status, cause: null }]
          : [pod, { served: false, statusAfterRead: null, cause: { kind: 'NoAnswer' } }];
      });
      return new Map(answers);
    },
    countKeys: async () => ({ revision: 43n, keys: 42n }),
    findRootProblem: async () => null,
    async moveLeader(leader, to) {
      if (cluster.findMember(leader)?.id !== cluster.leader) fail('not leader');
      if (!cluster.members.some((member) => member.id === to && cluster.isUp(member))) fail('request timed out');
      cluster.leader = to;
    },
    async removeMember(via, id) {
      checkCanChangeMembers(via);
      const { pod } = cluster.members.find((member) => member.id === id) ?? fail('member not found');
      // etcd's own check: the voters that are up must be a quorum afterwards.
      const rest = cluster.members.filter((member) => member.id !== id);
      if (rest.filter((member) => cluster.isUp(member)).length <= rest.length / 2) fail('unhealthy cluster');
      witness.check('a member was removed', pod, {
        'that leads': id === cluster.leader && cluster.failed.size === 0,
        'through itself': via === pod,
      });
      cluster.removeMember(pod);
      if (pod === witness.pod) witness.wasListed = false;
    },
    async addMember(via, peerUrls) {
      checkCanChangeMembers(via);
      if (!cluster.addsWhileMemberIsDown && !cluster.members.every((member) => cluster.isUp(member)))
        fail('unhealthy cluster');
      if (cluster.findMember(witness.pod) !== undefined) fail('Peer URLs already exists');
      witness.check('a member was added', witness.pod, {
        'with a wrong URL': peerUrls.join() !== getPeerUrl(witness.pod, cluster.peerScheme),
      });
      cluster.addMember(witness.pod);
    },
  };
}
