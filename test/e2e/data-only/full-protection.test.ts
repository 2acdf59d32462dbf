// Each way to full protection for an etcd cluster that etcd-guard can't log in to. None has a moment in which the data
// can be deleted.
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, inject, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import {
  ALLOWED,
  DataOnlyCluster,
  findPrintedCommand,
  getClaimPath,
  getGuardPath,
  getNamespacePath,
  POLL,
  PROTECTED,
  withTitles,
  type Setup,
} from '../../harness/installations/data-only-cluster.ts';
import { waitUntilGone } from '../../harness/kubernetes/gone.ts';
import { until } from '../../harness/processes/until.ts';
import { findLoginEtcd } from '../../harness/programs/login-etcd.ts';
import type { HelmEtcd } from '../../harness/workloads/helm-etcd.ts';
import { installAndSettle, servesMetrics } from './setups.ts';

const WITH_SECRETS: readonly Setup[] = [
  { barrier: 'a password', replicas: 1 },
  { barrier: 'a password', replicas: 3 },
  { barrier: 'a password and TLS', replicas: 3 },
  { barrier: 'client certificates', replicas: 1 },
  { barrier: 'client certificates', replicas: 3 },
];

let cluster: DataOnlyCluster;
let binaries: string;

beforeAll(async () => {
  binaries = await findLoginEtcd();
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.154');
});

afterAll(() => cluster?.stop());

/** Keeps asking to delete the data while the work runs. Returns the namespaces in which a request was allowed. */
async function listGaps(etcds: readonly HelmEtcd[], work: () => Promise<unknown>): Promise<readonly string[]> {
  const gaps = new Set<string>();
  const done = new AbortController();
  const probe = async (etcd: HelmEtcd): Promise<void> => {
    while (!done.signal.aborted) {
      if ((await cluster.judgeData(etcd)).includes(ALLOWED)) gaps.add(etcd.namespace);
      await delay(200);
    }
  };
  await Promise.all([...etcds.map(probe), work().finally(() => done.abort())]);
  return [...gaps];
}

/** Waits until the webhooks decide on the PVCs, and on the leader if etcd could lose one. */
async function awaitFullProtection(etcd: HelmEtcd, guard = etcd.name, pods = etcd.pods): Promise<void> {
  const isProtected = async () => {
    const { status } = await cluster.admin.get(getGuardPath(etcd, guard));
    if (status?.['health'] !== `${pods.length}/${pods.length}`) return false;
    const claims = await Promise.all(pods.map((pod) => cluster.judge(getClaimPath(etcd, `data-${pod}`))));
    if (pods.length === 1) return claims.join().includes('Reason: QuorumAtRisk');
    const leader = await cluster.judge(`${getNamespacePath(etcd)}/pods/${String(status['leader'])}`);
    return (
      leader.includes('Reason: LeaderProtected') && claims.every((verdict) => verdict.includes('Reason: DataInUse'))
    );
  };
  await until(`${etcd.nodeName} has full protection`, isProtected, { timeoutMs: POLL.timeout });
}

/** An etcd cluster that is asked by its metrics gets no Warning Event, but the commands that need credentials print init. */
async function readPrintedInit(etcd: HelmEtcd): Promise<string> {
  // Of these setups, only the one with a plain password serves metrics, and it has no certificate to choose.
  if (servesMetrics(etcd)) {
    return findPrintedCommand(
      await cluster.checkout.show(`etcd-guard handoff etcd-0 --dry-run -n ${etcd.namespace}`),
      'kubectl exec -n etcd-guard deploy/etcd-guard -- etcd-guard init',
    );
  }
  const events = `${getNamespacePath(etcd)}/events?fieldSelector=reason=NeedsSecrets`;
  const event = await until('NeedsSecrets is reported', async () => (await cluster.admin.list(events)).at(-1));
  return findPrintedCommand(String(Reflect.get(event, 'message')), 'kubectl etcd-guard init');
}

async function applyOwnGuard({ namespace }: HelmEtcd): Promise<void> {
  const documents = parseAllDocuments(await cluster.checkout.paste(`etcd-guard init -n ${namespace}`));
  documents.find((document) => document.get('kind') === 'EtcdGuard')?.setIn(['metadata', 'name'], 'own');
  await cluster.guard.api.apply(...documents.map((document): unknown => document.toJS()));
}

describe.concurrent('the printed init command', () => {
  test.for(withTitles(WITH_SECRETS))('fully protects %s', async ([, setup], { expect, onTestFinished }) => {
    const etcd = await installAndSettle(cluster, { ...setup, binaries });
    onTestFinished(() => cluster.remove(etcd));
    const command = await readPrintedInit(etcd);
    const gaps = await listGaps([etcd], async () => {
      await cluster.checkout.paste(command);
      await awaitFullProtection(etcd);
      await expect.poll(() => cluster.kubectl(etcd, 'get etcdguards --show-labels'), POLL).not.toContain('made-by');
    });
    expect(gaps).toEqual([]);
  });
});

describe.concurrent('opening a blocked port', () => {
  test.for(['the automatic EtcdGuard', 'an EtcdGuard that init has taken over'])(
    'brings full protection by %s',
    async (owner, { expect, onTestFinished }) => {
      const etcd = await installAndSettle(cluster, { barrier: 'a blocked port', replicas: 3 });
      onTestFinished(() => cluster.remove(etcd));
      const gaps = await listGaps([etcd], async () => {
        if (owner.includes('init')) {
          await cluster.checkout.paste(`etcd-guard init -n ${etcd.namespace} | kubectl apply -f -`);
          await expect.poll(() => cluster.kubectl(etcd, 'get etcdguards --show-labels'), POLL).not.toContain('made-by');
          await cluster.awaitNewStatus(etcd);
          expect(await cluster.listRecords(etcd)).toEqual(etcd.claims);
        }
        await etcd.openPort();
        await awaitFullProtection(etcd);
      });
      expect(gaps).toEqual([]);
    },
  );
});

describe("a user's EtcdGuard with another name", () => {
  test.for([false, true])(
    'replaces the automatic one (metrics URL: %s)',
    async (metricsUrl, { expect, onTestFinished }) => {
      const etcd = await installAndSettle(cluster, { barrier: 'client certificates', replicas: 3, metricsUrl });
      onTestFinished(() => cluster.remove(etcd));
      const gaps = await listGaps([etcd], async () => {
        await applyOwnGuard(etcd);
        await waitUntilGone(cluster, getGuardPath(etcd), POLL.timeout);
        await awaitFullProtection(etcd, 'own');
      });
      expect(gaps).toEqual([]);
    },
  );

  test.for(['a password', 'client certificates'] as const)(
    'decides on its PVCs, while the automatic one keeps those that a scale-down left, with %s',
    async (barrier, context) => {
      const { expect, onTestFinished } = context;
      const etcd = await installAndSettle(cluster, { barrier, replicas: 5, binaries });
      onTestFinished(() => cluster.remove(etcd));
      const leftovers = etcd.claims.slice(3);
      for (const pod of ['etcd-4', 'etcd-3']) await etcd.removeMember(pod);
      await etcd.scale(3);
      await applyOwnGuard(etcd);
      await awaitFullProtection(etcd, 'own', etcd.pods.slice(0, 3));
      await cluster.awaitRecords(etcd, leftovers);

      // As in `etcd-guard replace`, the pod is still Ready when its member has been removed.
      etcd.getProcess('etcd-2').pause();
      await etcd.removeMember('etcd-2');
      await expect.poll(() => cluster.judge(getClaimPath(etcd, 'data-etcd-2')), POLL).toBe(ALLOWED);
      expect(await cluster.judge(getGuardPath(etcd))).toMatch(PROTECTED);

      for (const claim of leftovers) {
        await expect.poll(() => cluster.admin.delete(getClaimPath(etcd, claim)), POLL).toBeUndefined();
      }
      await waitUntilGone(cluster, getGuardPath(etcd), POLL.timeout);
    },
  );
});

// It comes last, because it changes the installation.
test('autoProtect.secrets=true fully protects each etcd cluster', async ({ expect }) => {
  const etcds = await Promise.all(WITH_SECRETS.map((setup) => installAndSettle(cluster, { ...setup, binaries })));
  const gaps = await listGaps(etcds, async () => {
    await cluster.guard.install('autoProtect.secrets=true');
    await Promise.all(etcds.map((etcd) => awaitFullProtection(etcd)));
  });
  expect(gaps).toEqual([]);
});
