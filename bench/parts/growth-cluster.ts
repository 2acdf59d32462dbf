import { setTimeout as delay } from 'node:timers/promises';
import { GUARD_USER, install } from '../../test/harness/installations/guarded-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../../test/harness/kubernetes/kube-apiserver.ts';
import type { Bench } from '../bench.ts';
import { makeGuards } from '../cluster-guards.ts';
import { grow, buildGrowthFigures, buildGrowthRows, buildGrowthTables, type Growth } from '../growth.ts';
import { buildFailedRow, type PartResult, type Row, type Table } from '../result.ts';

/** After a start each guard is checked some times before it is at rest, 20 a second of all guards. */
const SETTLE_MS_PER_GUARD = 150;

/** Many EtcdGuards in a real API server, each with the pods of its members. */
export async function measureGrowthCluster(bench: Bench): Promise<PartResult> {
  const stage = await bench.getStage();
  bench.reportProgress('starting an API server');
  const api = await startKubeApiserver();
  try {
    // As in a real installation. Without it, each EtcdGuard reports that no webhook covers its pods.
    await install(api, ['60-webhook.yaml']);
    const kubeconfig = await api.writeKubeconfig({ user: GUARD_USER });
    const source = [`--kubeconfig=${kubeconfig}`];
    const measured: Growth[] = [];
    const failures: Row[] = [];
    const requests: string[][] = [];
    const steadyMs = bench.options.lengths.clusterSteadyMs;
    let made = 0;
    for (const guards of bench.options.lengths.clusterGuards) {
      bench.reportProgress(`${guards} guards in a cluster`);
      await makeGuards(api, stage.etcd, { from: made, to: guards });
      made = guards;
      const measureAtRest = async (): Promise<void> => {
        const perMinute = await measureApiRequestsPerMinute(api, steadyMs);
        requests.push([String(guards), perMinute.toFixed(0)]);
      };
      try {
        const settleMs = guards * SETTLE_MS_PER_GUARD;
        measured.push(await grow(bench, stage, { guards, source, settleMs, steadyMs, measureAtRest }));
      } catch (error) {
        failures.push(buildFailedRow(`The measurement of ${guards} EtcdGuards in a cluster`, error));
      }
    }
    const where = 'in a cluster';
    const table: Table = {
      title: 'API requests at rest, of everybody',
      columns: ['guards', 'requests/min'],
      lines: requests,
    };
    return {
      rows: [...buildGrowthRows(measured, where), ...failures],
      tables: [...buildGrowthTables(measured, where), table],
      figures: { growthInCluster: buildGrowthFigures(measured) },
      data: { measured, requests },
    };
  } finally {
    await api.stop();
  }
}

async function measureApiRequestsPerMinute(api: KubeApiserver, ms: number): Promise<number> {
  const before = await countApiRequests(api);
  await delay(ms);
  return (((await countApiRequests(api)) - before) / ms) * 60_000;
}

async function countApiRequests({ admin }: KubeApiserver): Promise<number> {
  const lines = (await admin.requestText('GET', '/metrics')).split('\n');
  return lines
    .filter((line) => line.startsWith('apiserver_request_total{'))
    .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}
