// "Delete leftover PVCs" in docs/protect/deletion-protection.md, after a proper shrink without credentials.
import { afterAll, beforeAll, inject, test, type TestContext } from 'vitest';
import { readBlock } from '../../harness/docs/blocks.ts';
import {
  ALLOWED,
  DataOnlyCluster,
  findPrintedCommand,
  getClaimPath,
  POLL,
  PROTECTED,
} from '../../harness/installations/data-only-cluster.ts';
import type { HelmEtcd } from '../../harness/workloads/helm-etcd.ts';
import { installAndSettle } from './setups.ts';

/** The Event comes after a minute, at the next periodic check. */
const EVENT_POLL = { timeout: 150_000, interval: 1_000 };

let cluster: DataOnlyCluster;

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.207');
});

afterAll(() => cluster?.stop());

function readStatus({ namespace }: HelmEtcd): Promise<string> {
  return cluster.checkout.show(`kubectl exec -n etcd-guard deploy/etcd-guard -- etcd-guard status -n ${namespace}`);
}

/** Shrinks etcd, and waits until the status and an Event name the PVCs that are left. Returns those. */
async function shrink({ expect }: TestContext, etcd: HelmEtcd, replicas: number): Promise<readonly string[]> {
  await etcd.moveLeader('etcd-0');
  for (const pod of etcd.pods.slice(replicas).toReversed()) await etcd.removeMember(pod);
  await etcd.scale(replicas);
  const leftovers = etcd.claims.slice(replicas);
  const report = `No pod uses these PVCs of etcd: ${leftovers.join(', ')}.`;
  await expect.poll(() => readStatus(etcd), POLL).toContain(report);
  await expect.poll(() => cluster.kubectl(etcd, 'events --types=Warning'), EVENT_POLL).toContain(report);
  return leftovers;
}

/** Takes step 4. */
async function deleteLeftover({ namespace }: HelmEtcd, claim: string): Promise<void> {
  const command = readBlock('docs/protect/deletion-protection.md:delete-leftover', { NS: namespace, PVC: claim });
  const { exitCode, stderr } = await cluster.checkout.attempt(command);
  if (exitCode === 0) return;
  await cluster.checkout.paste(findPrintedCommand(stderr, 'kubectl annotate'));
  await cluster.checkout.paste(command);
}

test.concurrent("from five to three, the steps free a dead member's PVC", { timeout: 400_000 }, async (context) => {
  const { expect, onTestFinished } = context;
  const etcd = await installAndSettle(cluster, { barrier: 'client certificates', replicas: 5 });
  onTestFinished(() => cluster.remove(etcd));
  const leftovers = await shrink(context, etcd, 3);
  await etcd.getProcess('etcd-2').kill();
  await expect.poll(() => cluster.judge(getClaimPath(etcd, 'data-etcd-4')), POLL).toMatch(PROTECTED);
  expect(await cluster.judge(getClaimPath(etcd, 'data-etcd-2'))).toMatch(PROTECTED);

  for (const claim of leftovers) await deleteLeftover(etcd, claim);
  expect(await readStatus(etcd)).not.toContain('No pod uses');
  await expect.poll(() => cluster.judge(getClaimPath(etcd, 'data-etcd-2')), POLL).toBe(ALLOWED);
});

test.concurrent('from three to one, the steps leave only the PVC in use', { timeout: 400_000 }, async (context) => {
  const { expect, onTestFinished } = context;
  const etcd = await installAndSettle(cluster, { barrier: 'a password', replicas: 3 });
  onTestFinished(() => cluster.remove(etcd));
  for (const claim of await shrink(context, etcd, 1)) await deleteLeftover(etcd, claim);
  expect(await readStatus(etcd)).not.toContain('No pod uses');
  expect(await cluster.listIntactClaims(etcd)).toEqual(['data-etcd-0']);
  expect(await cluster.judge(getClaimPath(etcd, 'data-etcd-0'))).toMatch(PROTECTED);
});
