import { setTimeout as delay } from 'node:timers/promises';
import { installChart, startChartReplica } from '../../test/harness/installations/auto-protected.ts';
import { readMemoryLimitMiB } from '../../test/harness/processes/container-environment.ts';
import type { EtcdCluster } from '../../test/harness/etcd/etcd-cluster.ts';
import { GUARD_USER } from '../../test/harness/installations/guarded-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../../test/harness/kubernetes/kube-apiserver.ts';
import { startServiceNetwork } from '../../test/harness/network/service-network.ts';
import { until } from '../../test/harness/processes/until.ts';
import type { Bench } from '../bench.ts';
import { countCalls, stopBackgroundWork, sumMetric } from '../counters.ts';
import { readPeakResidentMiB } from '../process-figures.ts';
import { atMost, formatMiB, formatMs, noTarget, type PartResult } from '../result.ts';
import { createEtcd, createOtherPod, forEachNumber, startTenantEtcd } from '../tenants.ts';

const SIZES = {
  full: { crowdedEtcds: 100, otherPods: 3_000, allEtcds: 500 },
  quick: { crowdedEtcds: 20, otherPods: 600, allEtcds: 50 },
};
type Sizes = typeof SIZES.full;

const TARGETS = { crowdedMiB: 256, claimCalls: 10 };

/** The namespace with many etcds and pods. Each of the other etcds has a namespace of its own. */
const CROWDED = 'crowded';
const PROBE_INTERVAL_MS = 10;
const WAIT = { timeoutMs: 600_000, intervalMs: 1_000 };

type Replica = Awaited<ReturnType<typeof startChartReplica>>;

/** An API server with the chart installed, and the etcd that answers for all pods. */
interface Setup {
  readonly api: KubeApiserver;
  readonly etcd: EtcdCluster;
  readonly sizes: Sizes;
  /** Starts a replica with the chart's arguments and the image's flags, in place of the previous one. */
  readonly restartReplica: () => Promise<Replica>;
}

/** Auto-protect at ten times the usual size: memory, the longest stall, and the API calls for a claim. */
export async function measureAutoProtect(bench: Bench): Promise<PartResult> {
  const stops: (() => Promise<unknown>)[] = [];
  try {
    const setup = await setUp(bench, stops);
    return report(setup.sizes, await measure(bench, setup));
  } finally {
    for (const stop of stops.toReversed()) await stop();
  }
}

/** Starts all but the guard. Adds to `stops` what has to be called afterwards, even if it rejects. */
async function setUp(bench: Bench, stops: (() => Promise<unknown>)[]): Promise<Setup> {
  const program = await bench.getProgram();
  const network = await startServiceNetwork();
  stops.push(() => network.close());
  const api = await startKubeApiserver({ args: network.args });
  stops.push(() => api.stop());
  const etcd = await startTenantEtcd();
  stops.push(() => etcd.stop());
  await installChart(api, ['autoProtect.secrets=true']);
  const kubeconfig = await api.writeKubeconfig({ user: GUARD_USER });
  let replica: Replica | null = null;
  const stopReplica = async (): Promise<void> => {
    network.endpoints.clear();
    await replica?.process.stop();
  };
  stops.push(stopReplica);
  const restartReplica = async (): Promise<Replica> => {
    await stopReplica();
    replica = await startChartReplica({ api, program, kubeconfig, logLevel: 'info' });
    network.endpoints.add(replica.reviews);
    return replica;
  };
  return { api, etcd, sizes: bench.options.quick ? SIZES.quick : SIZES.full, restartReplica };
}

async function measure(bench: Bench, setup: Setup) {
  const { api, etcd, sizes, restartReplica } = setup;
  const { admin } = api;
  const { crowdedEtcds, otherPods, allEtcds } = sizes;
  const createNamespace = (name: string) => admin.create('/api/v1/namespaces', { metadata: { name } });
  const createCrowdedEtcd = (index: number) => createEtcd(admin, etcd, { namespace: CROWDED, name: `store${index}` });

  bench.reportProgress(`${crowdedEtcds} etcds beside ${otherPods} pods`);
  await createNamespace(CROWDED);
  await forEachNumber(0, crowdedEtcds, createCrowdedEtcd);
  await forEachNumber(0, otherPods, (index) => createOtherPod(admin, { namespace: CROWDED, name: `shop-${index}` }));
  await createOtherPod(admin, { namespace: CROWDED, name: 'postgres-0', claim: 'data-postgres-0' });
  const replica = await restartReplica();
  const stallMs = await measureLongestStall(replica, waitUntilProtected(replica, crowdedEtcds));
  const crowdedMiB = await readPeakResidentMiB(replica.process.pid);

  bench.reportProgress(`${formatMiB(crowdedMiB)}, longest stall ${formatMs(stallMs)}; growing to ${allEtcds} etcds`);
  await forEachNumber(crowdedEtcds, allEtcds, async (index) => {
    await createNamespace(`team-${index}`);
    await createEtcd(admin, etcd, { namespace: `team-${index}`, name: 'etcd' });
  });
  await waitUntilProtected(replica, allEtcds);
  const grownMiB = await readPeakResidentMiB(replica.process.pid);
  bench.reportProgress(`${formatMiB(grownMiB)}; restarting the guard`);
  // A replica that takes over lists everything, and checks all etcds at once.
  const successor = await restartReplica();
  await waitUntilProtected(successor, allEtcds);
  const restartedMiB = await readPeakResidentMiB(successor.process.pid);

  const claimCalls = await countCallsForClaim(api, successor, 'data-postgres-0');
  return { stallMs, crowdedMiB, grownMiB, restartedMiB, claimCalls };
}

/** Waits until this many guards have found their etcd's leader. Rejects if the replica ends. */
async function waitUntilProtected(replica: Replica, count: number): Promise<void> {
  const isDone = async () =>
    !replica.process.running || (await sumMetric(replica, 'etcdguard_cluster_has_leader')) === count;
  await until(`${count} etcds are protected`, isDone, WAIT);
  if (!replica.process.running) throw new Error(`the guard ended:\n${replica.process.output}`);
}

/** Returns the longest time that the replica took for a health check while `work` ran. A review waits as long. */
async function measureLongestStall({ metrics }: Replica, work: Promise<void>): Promise<number> {
  const state = { isDone: false, longestMs: 0 };
  const probe = async (): Promise<void> => {
    while (!state.isDone) {
      const startMs = performance.now();
      await (await fetch(`http://${metrics}/readyz`)).arrayBuffer();
      state.longestMs = Math.max(state.longestMs, performance.now() - startMs);
      await delay(PROBE_INTERVAL_MS);
    }
  };
  await Promise.all([probe(), work.finally(() => void (state.isDone = true))]);
  return state.longestMs;
}

/** Returns how many calls the API server gets during one deletion of the claim. */
async function countCallsForClaim(api: KubeApiserver, replica: Replica, claim: string) {
  await stopBackgroundWork(api, replica);
  const before = await countCalls(api);
  await api.admin.delete(`/api/v1/namespaces/${CROWDED}/persistentvolumeclaims/${claim}`);
  const calls = (await countCalls(api)) - before;
  if (calls === 0) throw new Error('the guard was not asked about the claim');
  return calls;
}

function report({ crowdedEtcds, otherPods, allEtcds }: Sizes, data: Awaited<ReturnType<typeof measure>>): PartResult {
  const { stallMs, crowdedMiB, grownMiB, restartedMiB, claimCalls } = data;
  const crowded = `${crowdedEtcds} etcd clusters and ${otherPods.toLocaleString('en')} other pods`;
  const peakMiB = Math.max(grownMiB, restartedMiB);
  const limitMiB = readMemoryLimitMiB();
  const stall = `${stallMs.toFixed(0)} ms`;
  const rows = [
    atMost(limitMiB, {
      what: `Peak memory in MiB, with ${allEtcds} etcd clusters under auto-protect`,
      measured: formatMiB(peakMiB),
      against: `the limit; ${formatMiB(restartedMiB)} after a restart`,
      figure: peakMiB,
    }),
    atMost(TARGETS.crowdedMiB, {
      what: `Peak memory in MiB, with ${crowded}`,
      measured: formatMiB(crowdedMiB),
      against: 'while their guards are made',
      figure: crowdedMiB,
    }),
    // No target: the longest of thousands of waits is as often the machine's stall as the replica's.
    noTarget({
      what: `Longest stall in ms, with ${crowded}`,
      measured: stall,
      against: 'of a health check',
      figure: stallMs,
    }),
    atMost(TARGETS.claimCalls, {
      what: `API calls for another database's PVC, with ${crowdedEtcds} EtcdGuards`,
      measured: String(claimCalls),
      against: 'for one DELETE',
      figure: claimCalls,
    }),
  ];
  const figures = { autoProtect: { allEtcds, crowdedEtcds, otherPods, peakMiB, crowdedMiB, stallMs, claimCalls } };
  return { rows, tables: [], figures, data };
}
