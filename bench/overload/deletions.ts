import { readCpuRequestMillicores } from '../../test/harness/processes/container-environment.ts';
import { starveProcess } from '../../test/harness/processes/starved-process.ts';
import { Installation } from '../apiserver/installation.ts';
import { Pod } from '../apiserver/pod.ts';
import type { Bench } from '../bench.ts';
import { getNamespace } from '../guard-documents.ts';
import type { Lengths } from '../options.ts';
import { forEachNumber } from '../tenants.ts';
import { interleave, type Version } from '../versions.ts';
import { sendWithRetries, type Answer } from './answers.ts';
import type { ComparedBurst } from './comparison.ts';
import { createClusters, restartAndSettle } from './fleet.ts';

/** The chart value with which a timeout lets a deletion pass. */
export const FAIL_OPEN = 'failurePolicy=Ignore';

/** The outcome of deleting all pods, or all PVCs, of every etcd cluster at once. */
export interface DeletionBurst {
  readonly version: Version;
  readonly clusters: number;
  readonly deleted: 'pods' | 'PVCs';
  /** Requests that the API server let pass because the webhook did not answer. */
  readonly unreviewed: number;
  /** Clusters that lost two pods, or any PVC. */
  readonly harmedClusters: number;
  /** Requests whose last answer was an error that is not a verdict, such as `Busy`. */
  readonly withoutVerdict: number;
  /** Denials as `Unverifiable`, although all members are healthy. */
  readonly falseDenials: number;
  readonly allowed: number;
  readonly retries: number;
  readonly seconds: number;
  readonly longestAnswerMs: number;
}

/** For each cluster, a function that sends each of its deletions. */
type Deletions = readonly (readonly (() => Promise<void>)[])[];

/** Deletes all pods, and then all PVCs, of this many etcd clusters. */
export function measureDeletions(
  bench: Bench,
  { clusters, pairs, claimRuns }: Lengths['deletionFleets'][number],
  slowMillicores: number,
) {
  return Installation.use([FAIL_OPEN], async (installation) => {
    const programs = await bench.getPrograms();
    await installation.restartReplica(programs.current);
    await createClusters(installation, 1, clusters);
    const { pods, deletions } = await prepareDeletions(installation, clusters);
    const requested = readCpuRequestMillicores();
    const measure = async (version: Version, deleted: DeletionBurst['deleted'], millicores = requested) => {
      bench.reportProgress(`deleting the ${deleted} of ${clusters} etcd clusters at ${millicores}m (${version})`);
      await forEachNumber(0, pods.length, async (index) => pods[index]?.replaceIfDisrupted());
      await restartAndSettle(installation, programs[version], clusters);
      const { byCluster, ...totals } = await sendDeletions(installation, deletions[deleted], millicores);
      const outcomes = countOutcomes(byCluster, deleted === 'pods' ? 1 : 0);
      return { version, clusters, deleted, ...totals, ...outcomes, timeouts: totals.unreviewed };
    };
    if (pairs === 0) {
      return { bursts: [await measure('current', 'pods'), await measure('current', 'PVCs')], compared: [] };
    }
    const podPairs = await interleave(pairs, (version) => measure(version, 'pods'));
    const slowPairs = await interleave(1, (version) => measure(version, 'pods', slowMillicores));
    const bursts: DeletionBurst[] = podPairs.flatMap(({ current, released }) => [current, released]);
    for (let run = 0; run < claimRuns; run += 1) bursts.push(await measure('current', 'PVCs'));
    // The release comes last, because the PVCs that it loses stay deleted.
    bursts.push(await measure('released', 'PVCs'));
    const compared: ComparedBurst[] = [
      { title: `${pods.length} deletions`, millicores: requested, pairs: podPairs },
      { title: `${pods.length} deletions on a slow CPU`, millicores: slowMillicores, pairs: slowPairs },
    ];
    return { bursts, compared };
  });
}

/** Returns all pods of this many clusters, and the deletions of those pods and of their PVCs. */
export async function prepareDeletions({ api: { admin }, etcd }: Installation, clusters: number) {
  const names = etcd.members.map(({ name }) => name);
  const namespaces = Array.from({ length: clusters }, (_, index) => getNamespace(index + 1));
  const pods = await Promise.all(
    namespaces.map((namespace) => Promise.all(names.map((name) => Pod.read(admin, namespace, name)))),
  );
  const deletions = {
    pods: pods.map((members) => members.map((pod) => () => pod.delete())),
    PVCs: namespaces.map((namespace) =>
      names.map((name) => async () => {
        await admin.delete(`/api/v1/namespaces/${namespace}/persistentvolumeclaims/data-${name}`);
      }),
    ),
  };
  return { pods: pods.flat(), deletions };
}

/** Sends all deletions at once, over new connections, while the replica gets only this much CPU. */
export async function sendDeletions(installation: Installation, deletions: Deletions, millicores: number) {
  const { replica } = installation;
  await installation.routeTo(replica);
  const unreviewedBefore = await countUnreviewed(installation);
  const starvation = await starveProcess(replica.process.pid, millicores);
  const startMs = performance.now();
  const byCluster = await Promise.all(deletions.map((cluster) => Promise.all(cluster.map(sendWithRetries))));
  const seconds = (performance.now() - startMs) / 1_000;
  await starvation.end();
  return { byCluster, seconds, unreviewed: (await countUnreviewed(installation)) - unreviewedBefore };
}

export function countOutcomes(byCluster: readonly (readonly (readonly Answer[])[])[], toleratedPerCluster: number) {
  const requests = byCluster.flat();
  const lastErrors = requests.flatMap((answers) => answers.at(-1)?.error ?? []);
  return {
    harmedClusters: byCluster.filter((cluster) => cluster.filter(isAllowed).length > toleratedPerCluster).length,
    withoutVerdict: lastErrors.filter(({ code, message }) => code !== 403 || message.endsWith('InternalError')).length,
    falseDenials: lastErrors.filter(({ message }) => message.endsWith('Reason: Unverifiable')).length,
    allowed: requests.filter(isAllowed).length,
    retries: requests.flat().length - requests.length,
    longestAnswerMs: Math.max(...requests.flat().map(({ ms }) => ms)),
  };
}

function isAllowed(answers: readonly Answer[]): boolean {
  return answers.at(-1)?.error === null;
}

/** Reads the API server's own count. Its callers can't tell such a request from one that was allowed. */
export async function countUnreviewed({ api }: Installation): Promise<number> {
  const metrics = await api.admin.requestText('GET', '/metrics');
  const series = metrics.matchAll(/^apiserver_admission_webhook_fail_open_count\{.* (\d+)$/gm);
  return [...series].reduce((sum, [, count]) => sum + Number(count), 0);
}
