import { setTimeout as delay } from 'node:timers/promises';
import type { KubeApiserver } from '../test/harness/kubernetes/kube-apiserver.ts';
import { until } from '../test/harness/processes/until.ts';

/** A replica of the guard, by the address (host:port) of its metrics. */
interface HasMetrics {
  readonly metrics: string;
}

const LEASE = '/apis/coordination.k8s.io/v1/namespaces/etcd-guard/leases/etcd-guard-status';
const CALL_OF_REVIEW =
  /resource="(pods|etcdguards|namespaces|nodes|statefulsets|persistentvolumeclaims)".*verb="(GET|LIST|PUT)"/;

/** Takes the Lease from the replica, and waits until it calls the API server only for reviews. */
export async function stopBackgroundWork(api: KubeApiserver, replica: HasMetrics): Promise<void> {
  await api.admin.patch(LEASE, { spec: { holderIdentity: 'bench', leaseDurationSeconds: 3_600 } });
  await until(
    'the replica has stopped its background work',
    async () => {
      const calls = await countCalls(api);
      await delay(1_000);
      const keepsStatus = await sumMetric(replica, 'etcdguard_keeps_status');
      return keepsStatus === 0 && calls === (await countCalls(api));
    },
    { timeoutMs: 600_000 },
  );
}

/** Frees the Lease, and waits until the replica has taken it. */
export async function resumeBackgroundWork(api: KubeApiserver, replica: HasMetrics): Promise<void> {
  await api.admin.patch(LEASE, { spec: { holderIdentity: '' } });
  const isStatusKeeper = async () => (await sumMetric(replica, 'etcdguard_keeps_status')) === 1;
  await until('the replica keeps the status', isStatusKeeper, { timeoutMs: 60_000, intervalMs: 500 });
}

/** Returns how many calls of the kinds that reviews make the API server has answered so far, whoever made them. */
export async function countCalls({ admin }: KubeApiserver): Promise<number> {
  const lines = (await admin.requestText('GET', '/metrics')).split('\n');
  return sumSamples(
    lines.filter((line) => CALL_OF_REVIEW.test(line)),
    'apiserver_request_total',
  );
}

/** Returns the sum of a metric's samples; with `label` (`name="value"`), of those that have it. */
export async function sumMetric({ metrics }: HasMetrics, name: string, label = ''): Promise<number> {
  const response = await fetch(`http://${metrics}/metrics`);
  const lines = (await response.text()).split('\n');
  return sumSamples(
    lines.filter((line) => line.includes(label)),
    name,
  );
}

function sumSamples(lines: readonly string[], name: string): number {
  return lines
    .filter((line) => line.startsWith(`${name} `) || line.startsWith(`${name}{`))
    .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}
