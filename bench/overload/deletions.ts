import { readCpuRequestMillicores } from '../../test/harness/processes/container-environment.ts';
import { starveProcess } from '../../test/harness/processes/starved-process.ts';
import { Installation } from '../apiserver/installation.ts';
import { Pod } from '../apiserver/pod.ts';
import type { Bench } from '../bench.ts';
import { getNamespace } from '../guard-documents.ts';
import { forEachNumber } from '../tenants.ts';
import type { Version } from '../versions.ts';
import { sendWithRetries, type Answer } from './answers.ts';
import { createClusters, restartAndSettle } from './fleet.ts';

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

/** Measures both bursts once for each version in the list, with the failure policy `Ignore`. */
export function measureDeletions(bench: Bench, clusters: number, versions: readonly Version[]) {
  return Installation.use(['autoProtect.failurePolicy=Ignore'], async (installation) => {
    const { admin } = installation.api;
    const programs = await bench.getPrograms();
    await installation.restartReplica(programs.current);
    await createClusters(installation, 1, clusters);
    const names = installation.etcd.members.map(({ name }) => name);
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
    const bursts: DeletionBurst[] = [];
    for (const version of versions) {
      for (const deleted of ['pods', 'PVCs'] as const) {
        bench.reportProgress(`deleting the ${deleted} of ${clusters} etcd clusters (${version})`);
        const members = pods.flat();
        await forEachNumber(0, members.length, async (index) => members[index]?.replaceIfDisrupted());
        await restartAndSettle(installation, programs[version], clusters);
        const tolerated = deleted === 'pods' ? 1 : 0;
        bursts.push({ version, clusters, deleted, ...(await sendBurst(installation, deletions[deleted], tolerated)) });
      }
    }
    return bursts;
  });
}

/** Sends all deletions at once, over new connections, while the replica gets only its requested CPU. */
async function sendBurst(installation: Installation, deletions: Deletions, toleratedPerCluster: number) {
  const { replica } = installation;
  await installation.routeTo(replica);
  const unreviewedBefore = await countUnreviewed(installation);
  const starvation = await starveProcess(replica.process.pid, readCpuRequestMillicores());
  const startMs = performance.now();
  const byCluster = await Promise.all(deletions.map((cluster) => Promise.all(cluster.map(sendWithRetries))));
  const seconds = (performance.now() - startMs) / 1_000;
  await starvation.end();
  const requests = byCluster.flat();
  const lastErrors = requests.flatMap((answers) => answers.at(-1)?.error ?? []);
  return {
    seconds,
    unreviewed: (await countUnreviewed(installation)) - unreviewedBefore,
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
async function countUnreviewed({ api }: Installation): Promise<number> {
  const metrics = await api.admin.requestText('GET', '/metrics');
  const series = metrics.matchAll(/^apiserver_admission_webhook_fail_open_count\{.* (\d+)$/gm);
  return [...series].reduce((sum, [, count]) => sum + Number(count), 0);
}
