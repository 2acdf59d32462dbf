import { getEtcdAccess } from '../../src/kubernetes/guards/etcd-access.ts';
import { readCpuRequestMillicores } from '../../test/harness/processes/container-environment.ts';
import { until } from '../../test/harness/processes/until.ts';
import { measureRest } from '../apiserver/cpu-time.ts';
import { Installation } from '../apiserver/installation.ts';
import type { Bench } from '../bench.ts';
import { growFleet, restartAndSettle, type Fleet } from '../overload/fleet.ts';
import type { PartResult } from '../result.ts';
import { mapInTurn, mapTogether, type Access, type ByAccess } from '../secured/accesses.ts';
import { deleteAllPods, evictFollowers } from '../secured/bursts.ts';
import { reportSecured } from '../secured/report.ts';
import { measureReviews } from '../secured/reviews.ts';

const NOT_MEASURED = { guard: Number.NaN, etcd: Number.NaN };

type SendBurst<T> = (installation: Installation, fleet: Fleet, millicores: number) => Promise<T>;

/** Compares two installations with the same secured etcd clusters. Only one may read the clusters' Secrets. */
export function measureSecured(bench: Bench): Promise<PartResult> {
  const options = { securedClusters: bench.options.lengths.securedFleets.evictions };
  bench.reportProgress('starting two API servers');
  const useWithSecrets = (metrics: Installation) =>
    Installation.use(['autoProtect.secrets=true'], (grpc) => measure(bench, { metrics, grpc }), options);
  return Installation.use([], useWithSecrets, options);
}

async function measure(bench: Bench, installations: ByAccess<Installation>): Promise<PartResult> {
  const { lengths, quick } = bench.options;
  const program = await bench.getProgram();
  const millicores = readCpuRequestMillicores();

  const grow = (clusters: number, fleets?: ByAccess<Fleet>) => {
    bench.reportProgress(`growing to ${clusters} etcd clusters`);
    return mapTogether(async (access) => {
      await installations[access].restartReplica(program);
      const fleet = await growFleet(installations[access], clusters, fleets?.[access]);
      // If its first connection test is inconclusive, an etcd is asked by its metrics until auto-protect tries again.
      const haveAccess = () => assertAccess(installations[access], access).then(() => true);
      await until(`all EtcdGuards ask by ${access}`, haveAccess, { timeoutMs: 300_000, intervalMs: 1_000 });
      return fleet;
    });
  };
  /** Each burst gets a replica that has just started, while the other installation has none. */
  const sendInTurn = <T>(send: SendBurst<T>, fleets: ByAccess<Fleet>) =>
    mapInTurn(async (access) => {
      const clusters = fleets[access].followers.length;
      bench.reportProgress(`a burst for ${clusters} etcd clusters at ${millicores}m (${access})`);
      await mapTogether((one) => installations[one].stopReplicas());
      await restartAndSettle(installations[access], program, clusters);
      await assertAccess(installations[access], access);
      return send(installations[access], fleets[access], millicores);
    });

  const single = await grow(1);
  bench.reportProgress('single reviews');
  const reviews = await measureReviews(installations, single, lengths.deletes);
  const small = await grow(lengths.securedFleets.deletions, single);
  const deletions = await sendInTurn(deleteAllPods, small);
  const large = await grow(lengths.securedFleets.evictions, small);
  const restMillicores = await mapTogether(async (access) =>
    quick ? NOT_MEASURED : measureRest(installations[access]),
  );
  const evictions = await sendInTurn(evictFollowers, large);
  return reportSecured({ millicores, reviews, restMillicores, evictions, deletions });
}

/** Throws unless all EtcdGuards ask etcd in this way. Otherwise the figures would be published under the wrong name. */
async function assertAccess(installation: Installation, access: Access): Promise<void> {
  const expected = access === 'metrics' ? 'metrics' : 'client';
  const others = (await installation.listGuards()).filter((guard) => getEtcdAccess(guard).kind !== expected);
  if (others.length > 0) throw new Error(`${others.length} EtcdGuards don't have the access "${expected}"`);
}
