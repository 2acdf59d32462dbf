import { execa } from 'execa';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, inject, onTestFinished, test } from 'vitest';
import { ROOT } from '../deploy/manifests.ts';
import {
  deleteReview,
  evictionReview,
  guardFile,
  startGuard,
  type GuardProcess,
} from '../harness/guard/guard-process.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { startPrometheus, type Prometheus } from '../harness/programs/prometheus.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';

const QUERY = 'sum by (operation, reason) (etcdguard_denials_total{namespace="etcd"}) > 0';
const DELETIONS = '{operation="delete", reason="Unverifiable"}';
const EVICTIONS = '{operation="eviction", reason="Unverifiable"}';
const USER = { namespace: 'etcd' };
const CONTROLLER = { ...USER, user: 'system:serviceaccount:kube-system:statefulset-controller' };

/** Its member is unreachable, so every request is denied. */
const buildGuard = (namespace: string): unknown => ({
  apiVersion: 'etcd-guard.io/v1alpha1',
  kind: 'EtcdGuard',
  metadata: { name: 'etcd', namespace },
  spec: { members: { addresses: { 'etcd-0': '127.0.0.1:1' } } },
});

/** Starts a replica that has denied and logged these requests. */
async function startReplica(...reviews: readonly unknown[]): Promise<GuardProcess> {
  const guards = guardFile(buildGuard('etcd'), buildGuard('shop'));
  const replica = await startGuard({ program: inject('program'), guards });
  onTestFinished(() => replica.stop());
  for (const review of reviews) {
    const { uid, allowed } = await replica.review(review);
    expect(allowed).toBe(false);
    await replica.waitForDecision(uid);
  }
  return replica;
}

async function scrape(...replicas: readonly GuardProcess[]): Promise<Prometheus> {
  const targets = replicas.map(({ url }) => new URL(url).host);
  const prometheus = await startPrometheus({
    scrapeConfigs: [{ job_name: 'etcd-guard', static_configs: [{ targets }] }],
  });
  onTestFinished(() => prometheus.stop());
  return prometheus;
}

interface Cluster {
  readonly replicas: readonly GuardProcess[];
  readonly prometheus: Prometheus;
  readonly deniedCommands: number;
  readonly timeoutS?: number;
}

/** Runs the step with a kubectl that prints the replicas' logs, and runs promtool against that Prometheus. */
async function runStep({ replicas, prometheus, deniedCommands, timeoutS = 120 }: Cluster, onWait?: () => unknown) {
  const scratch = await createTemporaryDirectory('cluster-story');
  onTestFinished(() => scratch.remove());
  const logs = join(scratch.path, 'logs');
  await writeFile(logs, replicas.map(({ process }) => process.output).join(''));
  const script = `
    set -euo pipefail
    answer() {
      case "$1" in
        apply) test -f "$3" ;;
        logs) cat '${logs}' ;;
        exec) '${requireBinary('promtool')}' query instant '${prometheus.url}' "\${!#}" ;;
      esac
    }
    root='${ROOT}' kubectl=(answer) story_timeout=${timeoutS}
    . "$root/scripts/lib/cluster-story.sh"
    story_denials=${deniedCommands}
    story_check_prometheus
    story_print_query_url`;
  const step = execa('bash', ['-c', script, 'story'], { reject: false });
  for await (const line of step) if (line.startsWith('# waiting for Prometheus')) await onWait?.();
  return step;
}

const listCounts = (output: string): readonly string[] => output.match(/^\{.*\} => \d+/gm)?.toSorted() ?? [];

test('sums the denials over the replicas, and prints the address of that query', async () => {
  const replicas = await Promise.all([
    startReplica(deleteReview('etcd-0', USER), deleteReview('etcd-0', { ...USER, dryRun: true })),
    startReplica(
      evictionReview('etcd-0', USER),
      deleteReview('etcd-0', CONTROLLER),
      deleteReview('etcd-0', { namespace: 'shop' }),
    ),
  ]);
  const prometheus = await scrape(...replicas);
  const { exitCode, stdout, stderr } = await runStep({ replicas, prometheus, deniedCommands: 2 });
  expect({ exitCode, stderr }).toEqual({ exitCode: 0, stderr: '' });
  expect(stdout).toContain('$ kubectl apply -f deploy/example-prometheus.yaml\n');
  expect(listCounts(stdout)).toEqual([`${DELETIONS} => 2`, `${EVICTIONS} => 1`]);
  expect(stdout).toContain('2 for the commands above, and 1 for the StatefulSet controller');
  const address = stdout.split('\n').at(-1) ?? '';
  expect(address).toMatch(/^[\w:/.?=%]+$/);
  expect(new URL(address).searchParams.get('g0.expr')).toBe(QUERY);
});

test('waits until the Prometheus of an earlier run no longer counts a former replica', async () => {
  const [former, current] = await Promise.all([
    startReplica(deleteReview('etcd-0', USER)),
    startReplica(deleteReview('etcd-0', USER)),
  ]);
  const prometheus = await scrape(former, current);
  await prometheus.waitFor(QUERY, ([sample]) => sample?.value === 2);
  const cluster = { replicas: [current], prometheus, deniedCommands: 1 };
  const { exitCode, stdout } = await runStep(cluster, () => former.process.kill());
  expect(exitCode).toBe(0);
  expect(listCounts(stdout)).toEqual([`${DELETIONS} => 1`]);
});

test('fails if Prometheus misses a replica', async () => {
  const replicas = await Promise.all([
    startReplica(deleteReview('etcd-0', USER)),
    startReplica(deleteReview('etcd-0', USER)),
  ]);
  const prometheus = await scrape(replicas[0]);
  await prometheus.waitFor(QUERY);
  const { exitCode, stderr } = await runStep({ replicas, prometheus, deniedCommands: 2, timeoutS: 0 });
  expect(exitCode).toBe(1);
  expect(stderr).toContain(`it counts ${DELETIONS} => 1, but the replicas have logged ${DELETIONS} => 2`);
});

test.each([0, 2])('fails if the replicas have denied %i requests instead of its one command', async (count) => {
  const replica = await startReplica(...Array.from({ length: count }, () => deleteReview('etcd-0', USER)));
  const { exitCode, stderr } = await runStep({
    replicas: [replica],
    prometheus: await scrape(replica),
    deniedCommands: 1,
  });
  expect(exitCode).toBe(1);
  expect(stderr).toContain(`the replicas have logged ${count} such denials`);
});
