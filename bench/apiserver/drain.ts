import { setTimeout as delay } from 'node:timers/promises';
import { readCpuRequestMillicores } from '../../test/harness/processes/container-environment.ts';
import { starveProcess } from '../../test/harness/processes/starved-process.ts';
import type { Bench } from '../bench.ts';
import { countCalls, resumeBackgroundWork, stopBackgroundWork, sumMetric } from '../counters.ts';
import { readProcessorMs } from '../process-figures.ts';
import { atMost, formatMs, noTarget, none, type PartResult } from '../result.ts';
import { median } from '../statistics.ts';
import { forEachNumber } from '../tenants.ts';
import { interleave, noSlower, type ByVersion } from '../versions.ts';
import type { Installation } from './installation.ts';
import { AUTO } from './namespaces.ts';
import { Pod } from './pod.ts';

/** The most pods that a kubelet runs by default. `kubectl drain` evicts them all at once. */
const PODS_OF_A_NODE = 110;
/** Time for a replica to finish its start-up work. */
const SETTLE_MS = 2_000;
const COUNTED_EVICTIONS = 20;
const REVIEWS = 'etcdguard_admission_requests_total';

/** What the guard spends on one eviction. */
interface Cost {
  readonly calls: number;
  readonly processorMs: number;
}

interface Burst {
  readonly seconds: number;
  readonly processorMs: number;
  /** How many evictions were refused, or passed without a review. */
  readonly failed: number;
}

/** Measures what evictions cost the guard: one by one, and those of a whole node at a replica that is short of CPU. */
export async function measureDrain(bench: Bench, installation: Installation): Promise<PartResult> {
  const { api, etcd } = installation;
  const [{ name } = { name: 'none' }] = await etcd.listFollowers();
  const follower = await Pod.read(api.admin, AUTO, name);
  const others = await Promise.all(
    Array.from({ length: PODS_OF_A_NODE - 1 }, (_, index) =>
      Pod.create(api.admin, { namespace: AUTO, name: `drained-${index}` }),
    ),
  );
  await stopBackgroundWork(api, installation.replica);
  const other = await measureCost(installation, others.slice(0, COUNTED_EVICTIONS));
  const member = await measureCost(
    installation,
    Array.from({ length: COUNTED_EVICTIONS }, () => follower),
  );
  // The member comes last, and so waits longest.
  const pods = [...others, follower];
  const programs = await bench.getPrograms();
  const measurePairs = (hasLease: boolean) =>
    interleave(bench.options.lengths.drainPairs, async (version) => {
      await installation.restartReplica(programs[version]);
      if (hasLease) await resumeBackgroundWork(api, installation.replica);
      return measureBurst(installation, pods);
    });
  // Without the Lease a replica has not even connected to etcd yet. With it, it also follows the pods.
  const withoutLease = await measurePairs(false);
  const withLease = await measurePairs(true);
  return report({ other, member, withLease, withoutLease });
}

/** Evicts these pods one after the other. The time is a median, since one outlier would dominate a mean of so few. */
export async function measureCost({ api, replica }: Installation, pods: readonly Pod[]): Promise<Cost> {
  const callsBefore = await countCalls(api);
  const usedMs: number[] = [];
  for (const pod of pods) {
    const before = await readProcessorMs(replica.process.pid);
    await pod.evict();
    usedMs.push((await readProcessorMs(replica.process.pid)) - before);
    await pod.replace();
  }
  const calls = (await countCalls(api)) - callsBefore;
  return { calls: calls / pods.length, processorMs: median(usedMs) };
}

/** Evicts all pods at once while the replica gets only the CPU that the chart requests. */
async function measureBurst({ replica }: Installation, pods: readonly Pod[]): Promise<Burst> {
  const { pid } = replica.process;
  await delay(SETTLE_MS);
  const starvation = await starveProcess(pid, readCpuRequestMillicores());
  const [usedBeforeMs, startMs] = [await readProcessorMs(pid), performance.now()];
  const outcomes = await Promise.allSettled(pods.map((pod) => pod.evict()));
  const seconds = (performance.now() - startMs) / 1_000;
  const usedMs = (await readProcessorMs(pid)) - usedBeforeMs;
  await starvation.end();
  // An eviction also passes if the API server can't reach the guard.
  const reviewed = await sumMetric(replica, REVIEWS, 'operation="eviction"');
  const spared = await sumMetric(replica, REVIEWS, 'reason="Spared"');
  const refused = outcomes.filter(({ status }) => status === 'rejected').length;
  const failed = Math.max(refused + pods.length - reviewed, 1 - spared);
  await forEachNumber(0, pods.length, async (index) => pods[index]?.replace());
  return { seconds, processorMs: usedMs, failed };
}

function report(
  data: Readonly<Record<'other' | 'member', Cost> & Record<'withLease' | 'withoutLease', ByVersion<Burst>[]>>,
): PartResult {
  const { other, member } = data;
  const [withLease, withoutLease] = [summarize(data.withLease), summarize(data.withoutLease)];
  const burst = `${PODS_OF_A_NODE} simultaneous evictions`;
  const request = `${readCpuRequestMillicores()}m`;
  const describeCost = (what: string, cost: Cost) => ({
    what: `API calls for the eviction of ${what}`,
    measured: formatCalls(cost),
    against: `${formatMs(cost.processorMs)} of CPU time`,
    // Rounded, since a stray call of the API server itself is counted, too.
    figure: Math.round(cost.calls),
  });
  const buildBurstRow = (where: string, one: Burst) =>
    noTarget({
      what: `Seconds for ${burst} at a new replica ${where}`,
      measured: formatSeconds(one),
      against: `${request} of CPU; ${one.processorMs.toFixed(0)} ms of CPU time`,
      figure: one.seconds,
    });
  const failed = withLease.failed + withoutLease.failed;
  const rows = [
    atMost(1, describeCost('a pod that is not etcd', other)),
    noTarget(describeCost('a follower', member)),
    buildBurstRow('with the Lease', withLease),
    buildBurstRow('without the Lease', withoutLease),
    noSlower(`Time for ${burst}`, [...data.withLease, ...data.withoutLease], ({ seconds }) => seconds * 1_000),
    none({
      what: `Denied or not reviewed, of ${burst}`,
      measured: String(failed),
      against: 'in all runs',
      figure: failed,
    }),
  ];
  const figures = {
    evictions: { other, member, withLease, withoutLease, pods: PODS_OF_A_NODE, millicores: readCpuRequestMillicores() },
  };
  return { rows, tables: [], figures, data };
}

function summarize(pairs: readonly ByVersion<Burst>[]): Burst {
  return {
    seconds: median(pairs.map(({ current }) => current.seconds)),
    processorMs: median(pairs.map(({ current }) => current.processorMs)),
    failed: pairs.reduce((sum, { current }) => sum + current.failed, 0),
  };
}

function formatCalls({ calls }: Cost): string {
  return calls.toLocaleString('en', { maximumFractionDigits: 2 });
}

function formatSeconds({ seconds }: Burst): string {
  return `${seconds.toFixed(1)} s`;
}
