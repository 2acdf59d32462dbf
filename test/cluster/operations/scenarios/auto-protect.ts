import type { V1Namespace } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { kubectl, run } from '../../driver/programs.ts';
import { waitUntil } from '../../driver/wait.ts';
import { awaitEvent, awaitNone, awaitProtected, deleteFollower, expectLeaderKept } from '../checks.ts';
import {
  applyEtcdWithTls,
  applyGuard,
  AUTO_PROTECT,
  installChart,
  READ_SECRETS,
  uninstallGuard,
} from '../installations.ts';
import type { Scenario, Stage } from '../scenario.ts';

const LABEL = 'etcd-guard.io/protect';

async function expectProtected(stage: Stage): Promise<void> {
  await awaitProtected(stage);
  await expectLeaderKept(stage);
}

async function awaitLabel({ cluster, etcd }: Stage): Promise<void> {
  await waitUntil('the namespace has its label', async () => {
    const { metadata } = await cluster.request<V1Namespace>('GET', etcd.path);
    return metadata?.labels?.[LABEL] === 'auto';
  });
}

/** The uninstall of an earlier installation has removed this etcd's EtcdGuard, its label and its Role. */
async function allowSecrets(stage: Stage): Promise<void> {
  await applyGuard(stage);
  await applyEtcdWithTls('protected');
  await awaitProtected(stage);
  await uninstallGuard();
  // It keeps etcd-guard from the metrics port, but only where the network plugin enforces it.
  await kubectl('delete', 'networkpolicy', 'etcd', '-n', 'etcd');
  await installChart();
  await stage.etcd.awaitMetricsInUse();
  await awaitLabel(stage);
  await expectProtected(stage);
  await deleteFollower(stage);

  const before = await stage.etcd.readGuard();
  const upgrade = ['upgrade', 'etcd-guard', 'deploy/chart', '-n', 'etcd-guard', '--wait', '--reset-then-reuse-values'];
  await run('helm', [...upgrade, ...READ_SECRETS]);
  await stage.etcd.awaitCredentialsInUse();
  assert.equal((await stage.etcd.readGuard())?.metadata.uid, before?.metadata.uid, 'the EtcdGuard was replaced');
  await awaitEvent(stage, 'reason=AutoProtected');
  await expectProtected(stage);
  await deleteFollower(stage);
}

async function optOutAndIn(stage: Stage): Promise<void> {
  await kubectl('label', 'statefulset', 'etcd', '-n', 'etcd', `${LABEL}=disabled`);
  await awaitNone('etcdguards');
  await kubectl('label', 'statefulset', 'etcd', '-n', 'etcd', `${LABEL}-`);
  await expectProtected(stage);
}

async function removeLabel(stage: Stage): Promise<void> {
  await kubectl('label', 'namespace', 'etcd', `${LABEL}-`);
  await awaitLabel(stage);
  await expectProtected(stage);
}

async function scaleToZeroAndBack(stage: Stage): Promise<void> {
  await kubectl('scale', 'statefulset', 'etcd', '-n', 'etcd', '--replicas=0');
  await awaitNone('pods');
  await kubectl('scale', 'statefulset', 'etcd', '-n', 'etcd', '--replicas=3');
  await expectProtected(stage);
}

export const AUTO_PROTECT_SCENARIOS: readonly Scenario[] = [
  {
    name: 'auto-protect-tls',
    purpose: 'auto-protect protects an etcd with TLS by its metrics, and with its certificate once it may read Secrets',
    run: allowSecrets,
  },
  {
    name: 'opt-out',
    purpose: 'a StatefulSet opts out of auto-protect, and opts in again',
    installation: AUTO_PROTECT,
    run: optOutAndIn,
  },
  {
    name: 'namespace-label',
    purpose: "auto-protect puts the namespace's label back",
    installation: AUTO_PROTECT,
    run: removeLabel,
  },
  {
    name: 'scale-to-zero',
    purpose: 'auto-protect lets etcd stop and start',
    installation: AUTO_PROTECT,
    run: scaleToZeroAndBack,
  },
];
