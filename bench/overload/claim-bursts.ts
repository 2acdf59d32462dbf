import { setTimeout as delay } from 'node:timers/promises';
import { join } from 'node:path';
import { CHART } from '../../scripts/chart/files.ts';
import { readCpuRequestMillicores } from '../../test/harness/processes/container-environment.ts';
import { buildEarlierCheckout } from '../../test/harness/programs/earlier-program.ts';
import { LATEST_RELEASE } from '../../test/harness/programs/releases.ts';
import { Installation } from '../apiserver/installation.ts';
import { Pod } from '../apiserver/pod.ts';
import type { Bench } from '../bench.ts';
import { readProcessorMs } from '../process-figures.ts';
import type { PartResult } from '../result.ts';
import { createClaim, createEtcd, forEachNumber } from '../tenants.ts';
import { interleave, type Version } from '../versions.ts';
import { MANY_GUARDS, reportClaimBursts, type ClaimBurstRun } from './claim-burst-report.ts';
import { sendDeletions } from './deletions.ts';
import { CHECK_INTERVAL_MS, restartAndSettle } from './fleet.ts';

/** By then, the burst has reached the replica's listen queue. */
const LATECOMER_MS = 1_000;

/** Simultaneous deletions of PVCs that are not etcd's, in a namespace with etcd clusters. */
interface ClaimBurst {
  readonly title: string;
  readonly namespace: string;
  readonly guards?: ClaimBurstRun['guards'];
  /** The names of the StatefulSets. Neither the names nor the labels of their PVCs contain `etcd`. */
  readonly clusters: readonly string[];
  readonly otherClaims: readonly string[];
}

const BURSTS: readonly ClaimBurst[] = [
  {
    title: '1,000 PVCs of other workloads',
    namespace: 'shop',
    clusters: ['kv'],
    otherClaims: listNames('cache', 1_000),
  },
  ...[1, MANY_GUARDS].map((guards) => ({
    title: `400 PVCs named etcd-backup-N, next to ${guards} ${guards === 1 ? 'EtcdGuard' : 'EtcdGuards'}`,
    namespace: `backups-${guards}`,
    guards,
    clusters: listNames('kv', guards),
    otherClaims: listNames('etcd-backup', 400),
  })),
];

function listNames(prefix: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${index}`);
}

export async function measureClaimBursts(bench: Bench): Promise<PartResult> {
  const millicores = readCpuRequestMillicores();
  const pairs = await interleave(bench.options.lengths.claimBurstPairs, (version) =>
    measureVersion(bench, version, millicores),
  );
  return reportClaimBursts(
    pairs.flatMap(({ current, released }) => [...current, ...released]),
    millicores,
  );
}

/** Each version gets its own chart, because the webhooks and the policy decide what a timeout costs. */
async function measureVersion(bench: Bench, version: Version, millicores: number): Promise<ClaimBurstRun[]> {
  const program = (await bench.getPrograms())[version];
  const work = async (installation: Installation): Promise<ClaimBurstRun[]> => {
    const runs: ClaimBurstRun[] = [];
    let clusters = 0;
    await installation.restartReplica(program);
    for (const burst of BURSTS) {
      bench.reportProgress(`deleting ${burst.title} at ${millicores}m (${version})`);
      await createObjects(installation, burst);
      clusters += burst.clusters.length;
      await installation.waitUntilHealthy(clusters);
      await restartAndSettle(installation, program, clusters);
      const { title, guards } = burst;
      // Otherwise the CPU time would be mostly that of a new replica's frequent checks.
      if (guards !== undefined) await delay(CHECK_INTERVAL_MS);
      runs.push({ version, title, guards, ...(await sendBurst(installation, burst, millicores)) });
    }
    return runs;
  };
  if (version === 'current') return Installation.use([], work);
  return Installation.use([], work, { chart: join(await buildEarlierCheckout(LATEST_RELEASE), CHART) });
}

async function createObjects({ api: { admin }, etcd }: Installation, burst: ClaimBurst): Promise<void> {
  const { namespace, clusters, otherClaims } = burst;
  await admin.create('/api/v1/namespaces', { metadata: { name: namespace } });
  for (const name of clusters) await createEtcd(admin, etcd, { namespace, name, app: 'kv' });
  await forEachNumber(0, otherClaims.length, (index) =>
    createClaim(admin, { namespace, name: otherClaims[index] ?? '', labels: {} }),
  );
}

/** During the burst, a user also deletes the PVCs of the first etcd cluster, and evicts a pod that is not etcd. */
async function sendBurst(installation: Installation, burst: ClaimBurst, millicores: number) {
  const { namespace, clusters, otherClaims } = burst;
  const { admin } = installation.api;
  const claims = `/api/v1/namespaces/${namespace}/persistentvolumeclaims`;
  const protectedClaims = listNames(`data-${clusters[0]}`, installation.etcd.members.length);
  const bystander = await Pod.create(admin, { namespace, name: 'web' });
  const toDeletion = (name: string) => async (): Promise<void> => {
    await admin.delete(`${claims}/${name}`);
  };
  const latecomers = [...protectedClaims.map(toDeletion), () => bystander.evict()].map(
    (send) => () => delay(LATECOMER_MS).then(send),
  );
  const { api, replica } = installation;
  const readCpuMs = () => Promise.all([readProcessorMs(api.process.pid), readProcessorMs(replica.process.pid)]);
  const [apiServerBeforeMs, guardBeforeMs] = await readCpuMs();
  const sent = await sendDeletions(installation, [otherClaims.map(toDeletion), latecomers], millicores);
  const [apiServerAfterMs, guardAfterMs] = await readCpuMs();
  const requests = sent.byCluster.flat();
  const answers = requests.flat();
  const kept = (await admin.list(claims)).filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  const keptNames = new Set(kept.map(({ metadata }) => metadata.name));
  return {
    protectedDeleted: protectedClaims.filter((name) => !keptNames.has(name)).length,
    unreviewed: sent.unreviewed,
    othersLeft: otherClaims.filter((name) => keptNames.has(name)).length,
    timeouts: sent.unreviewed + answers.filter(({ error }) => error?.message.includes('failed calling webhook')).length,
    retries: answers.length - requests.length,
    seconds: sent.seconds,
    apiServerMs: (apiServerAfterMs - apiServerBeforeMs) / otherClaims.length,
    guardMs: (guardAfterMs - guardBeforeMs) / otherClaims.length,
  };
}
