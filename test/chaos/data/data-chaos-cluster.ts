import { z } from 'zod';
import { buildProgram } from '../../harness/runner/built-program.ts';
import { bindClaim, CLAIM_PROTECTION, getClaimName } from '../../harness/kubernetes/claims.ts';
import { startKubeApiserver, type KubeApiserver } from '../../harness/kubernetes/kube-apiserver.ts';
import type { KubeClient, KubeObject } from '../../harness/kubernetes/kube-client.ts';
import {
  buildTolerationArgs,
  Heartbeats,
  NODE_CONTROLLER_ARGS,
  NODE_CONTROLLERS,
} from '../../harness/kubernetes/lost-node.ts';
import { INSTALLATION as OPERATOR_MANIFESTS } from '../../harness/operator/manifests.ts';
import { createTemporaryDirectory } from '../../harness/processes/reaper.ts';
import { startServiceNetwork } from '../../harness/network/service-network.ts';
import { until } from '../../harness/processes/until.ts';
import { readEtcdVersion } from '../etcd-version.ts';
import { ApiProxy } from './api-proxy.ts';
import { AuditLog } from './audit-log.ts';
import { EtcdClient } from './etcd-client.ts';
import type { History } from './history.ts';
import { Installation, provideChart } from './installation.ts';
import { createLayout, type Layout, type TokenKind } from './layout.ts';
import { FIRST_POD, PODS } from './pod-names.ts';
import { buildBudget, buildManifests } from './manifests.ts';
import { Member } from './member.ts';
import { Nodes } from './nodes.ts';
import { CLAIMS_PATH, GUARD_PATH, GUARDS_PATH, POD_PATH, watchObjects } from './objects.ts';
import { PodWorker } from './pod-worker.ts';
import { Volumes } from './volumes.ts';
import { Writer } from './writer.ts';

const CONTROLLERS = ['namespace', 'statefulset', 'garbagecollector', 'disruption', CLAIM_PROTECTION];
const START = { timeoutMs: 180_000, intervalMs: 500 };
/** How long pods stay on a lost node. Like Kubernetes' default of five minutes, it lets everything else settle. */
export const TOLERATION_SECONDS = 6;

export interface DataChaosOptions {
  /** The path of a built main.js. With null, the sources are built. */
  readonly program: string | null;
  /** The git revision whose chart is installed; null for today's. */
  readonly revision: string | null;
  /** A PodDisruptionBudget takes the guard's place. */
  readonly withoutGuard: boolean;
  readonly tokens: TokenKind;
  readonly labelsClaims: Layout['labelsClaims'];
  readonly byMetrics: Layout['byMetrics'];
  /** Must be true for a disk to stall. */
  readonly fsync: boolean;
  /** If true, the node controllers run. */
  readonly losesNodes: boolean;
  /** How many writes etcd takes before the guard starts. */
  readonly firstWrites: number;
}

/** Everything that runs: the API server and its controllers, the guard, etcd and its client. */
export interface DataChaosCluster {
  readonly api: KubeApiserver;
  readonly admin: KubeClient;
  readonly layout: Layout;
  readonly nodes: Nodes;
  readonly heartbeats: Heartbeats | null;
  readonly history: History;
  readonly audit: AuditLog;
  readonly proxy: ApiProxy;
  readonly installation: Installation;
  readonly etcd: EtcdClient;
  readonly writer: Writer;
  readonly volumes: Volumes;
  readonly members: readonly Member[];
  readonly findPod: (name: string) => KubeObject | undefined;
  /** Installs a new etcd where there is none, and waits until it has its first writes and is guarded. */
  readonly deployEtcd: () => Promise<void>;
  readonly restartControllers: () => Promise<void>;
  stop(): Promise<void>;
}

/** True if the EtcdGuard asks etcd by its metrics, and the etcd client has never seen a quorum. */
export async function isAskedByMetrics(admin: KubeClient): Promise<boolean> {
  const status = (await admin.get(GUARD_PATH).catch(() => null))?.status ?? {};
  const conditions = z.array(z.object({ type: z.string() })).parse(status['conditions'] ?? []);
  return status['quorumSeenTime'] === undefined && conditions.some(({ type }) => type === 'MetricsReachable');
}

async function isGuarded(admin: KubeClient, { byMetrics }: Layout): Promise<boolean> {
  if (!byMetrics) return (await admin.get(GUARD_PATH)).status?.['quorumSeenTime'] !== undefined;
  // The webhook is called only once the namespace has its label, which follows the status.
  const verdicts = await Promise.all(PODS.map((pod) => admin.tryDelete(`${POD_PATH}/${pod}`)));
  return verdicts.some((verdict) => verdict.includes('LeaderProtected')) && isAskedByMetrics(admin);
}

/** Resolves once auto-protect has made an EtcdGuard that protects etcd's pods. */
export async function startDataChaosCluster(history: History, options: DataChaosOptions): Promise<DataChaosCluster> {
  const { program, revision, withoutGuard, tokens, losesNodes, firstWrites } = options;
  const directory = await createTemporaryDirectory('chaos');
  const layout = await createLayout(directory.path, options);
  history.add({ kind: 'etcd', version: await readEtcdVersion(layout.program) });
  const network = await startServiceNetwork();
  const audit = await AuditLog.create(directory.path);
  const [built, api] = await Promise.all([
    program === null ? buildProgram() : { program, remove: () => Promise.resolve() },
    startKubeApiserver({
      args: [...network.args, ...audit.args, ...buildTolerationArgs(TOLERATION_SECONDS)],
    }),
  ]);
  const { admin } = api;
  const proxy = await ApiProxy.start(api, directory.path);
  const installation = new Installation({
    api,
    network,
    program: built.program,
    chart: await provideChart(revision, directory.path),
    revision,
    kubeconfig: proxy.kubeconfig,
    readsSecrets: !layout.byMetrics,
    logFile: `${history.path}.guard.log`,
  });
  // Install the CRDs before the garbage collector starts. It notices later CRDs only after half a minute.
  await api.apply(...OPERATOR_MANIFESTS);
  if (!withoutGuard) await installation.install();
  const startControllers = () =>
    api.startControllerManager([...CONTROLLERS, ...(losesNodes ? NODE_CONTROLLERS : [])], NODE_CONTROLLER_ARGS);
  let controllers = await startControllers();
  const restartControllers = async (): Promise<void> => {
    await controllers.kill();
    controllers = await startControllers();
    history.addNote('the controllers have restarted');
  };
  const nodes = await Nodes.register(api);
  const heartbeats = losesNodes ? new Heartbeats(api) : null;

  const etcd = new EtcdClient(layout);
  const writer = new Writer(etcd);
  const volumes = new Volumes(directory.path, history, writer.acknowledged);
  const context = { layout, etcd, volumes, history };
  const members = PODS.map((name) => new Member(name, context));
  let pods: readonly KubeObject[] = [];
  const findPod = (name: string): KubeObject | undefined => pods.find(({ metadata }) => metadata.name === name);
  const onClaims = (claims: readonly KubeObject[]): void => {
    volumes.update(claims);
    for (const claim of claims)
      if (PODS.some((pod) => getClaimName(pod) === claim.metadata.name)) void bindClaim(api, claim);
  };
  const onGuards = ([guard]: readonly KubeObject[]): void =>
    history.addNote('EtcdGuard', guard && { ...guard, metadata: { ...guard.metadata, managedFields: undefined } });
  const stopping = new AbortController();
  const { signal } = stopping;
  const loops = Promise.all([
    watchObjects(admin, POD_PATH, (current) => (pods = current), signal),
    watchObjects(admin, CLAIMS_PATH, onClaims, signal),
    withoutGuard ? undefined : watchObjects(admin, GUARDS_PATH, onGuards, signal),
    ...members.map((member) => new PodWorker(member, nodes, context).run(() => findPod(member.name), signal)),
  ]);

  const fill = async (): Promise<boolean> => {
    while (writer.acknowledged.size < firstWrites) {
      await Promise.all(PODS.map((pod) => writer.write(pod)));
    }
    return true;
  };
  const deployEtcd = async (): Promise<void> => {
    for (const member of members) member.startMode = 'bootstrap';
    etcd.forgetTokens();
    await api.apply(...buildManifests(layout));
    if (tokens !== 'no') await until('etcd demands a login', () => etcd.enableAuth(FIRST_POD).then(() => true), START);
    await until('etcd takes writes', fill, START);
    if (withoutGuard) return api.apply(buildBudget());
    if (installation.processes.length === 0) await installation.rollOut();
    await until('auto-protect guards etcd', () => isGuarded(admin, layout), START);
  };
  await deployEtcd();

  const stop = async (): Promise<void> => {
    await writer.stop();
    stopping.abort();
    await loops;
    await heartbeats?.stop();
    await installation.stop();
    etcd.close();
    nodes.close();
    proxy.close();
    await Promise.all([audit.close(), network.close(), api.stop()]);
    await Promise.all([directory.remove(), built.remove()]);
  };
  return {
    api,
    admin,
    layout,
    nodes,
    heartbeats,
    history,
    audit,
    proxy,
    installation,
    etcd,
    writer,
    volumes,
    members,
    findPod,
    deployEtcd,
    restartControllers,
    stop,
  };
}
