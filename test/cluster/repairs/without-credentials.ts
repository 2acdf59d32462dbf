// etcd clusters as charts install them: with credentials that etcd-guard may not read, and no EtcdGuard.
import type { KubernetesObject, V1Secret } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { waitUntil } from '../driver/wait.ts';
import type { RepairedEtcd } from './etcd.ts';
import { prepareObjects, prepareTls } from './install.ts';
import { writeKeys } from './keys.ts';
import { apply, isStatefulSet } from './manifests.ts';
import { awaitDeletionProtection, awaitGuarded } from './protection.ts';
import type { Site } from './scenario.ts';
import type { Variant } from './variant.ts';

/** The words of the pages for root's password. */
export const ROOT_PASSWORD = { SECRET: 'etcd-root', KEY: 'etcd-root-password' };

const HEALTH_CHECK = ['/shell/busybox', 'sh', '-c', 'etcdctl --user="root:$ETCD_ROOT_PASSWORD" endpoint health'];

/** Returns the StatefulSet and its Services. The pods are ready only if etcd accepts the password. */
export async function prepareChart(etcd: RepairedEtcd, variant: Variant = {}): Promise<KubernetesObject[]> {
  const readinessProbe = { exec: { command: HEALTH_CHECK }, periodSeconds: 4, timeoutSeconds: 10 };
  const objects = await prepareObjects(etcd, 'deploy/etcd', {
    ...variant,
    scripted: true,
    env: { ETCD_BCRYPT_COST: '4', ...variant.env },
    container: { readinessProbe, ...variant.container },
  });
  const secretKeyRef = { name: ROOT_PASSWORD.SECRET, key: ROOT_PASSWORD.KEY };
  const env = objects.find(isStatefulSet)?.spec?.template.spec?.containers[0]?.env;
  assert.ok(env);
  env.push({ name: 'ETCD_ROOT_PASSWORD', valueFrom: { secretKeyRef } });
  return removeProtection(objects);
}

/** Also removes the NetworkPolicy, which keeps etcd-guard from the metrics port. */
function removeProtection(objects: readonly KubernetesObject[]): KubernetesObject[] {
  delete objects.find(({ kind }) => kind === 'Namespace')?.metadata?.labels?.['etcd-guard.io/protect'];
  return objects.filter(({ kind = '' }) => !['EtcdGuard', 'Role', 'RoleBinding', 'NetworkPolicy'].includes(kind));
}

/** Installs an etcd cluster that requires client certificates. Ends with the batch `first` and deletion protection. */
export async function installWithCertificates(etcd: RepairedEtcd, variant: Variant): Promise<void> {
  await prepareTls(etcd);
  await apply(etcd, removeProtection(await prepareObjects(etcd, 'deploy/overlays/etcd/tls', variant)));
  await etcd.kubectl('rollout', 'status', `statefulset/${etcd.name}`, '--timeout=10m');
  await writeKeys(etcd, 'first');
  await awaitDeletionProtection(etcd);
}

/** Waits until the leader is protected by etcd's metrics. */
export async function awaitGuardedByMetrics(etcd: RepairedEtcd): Promise<void> {
  await etcd.awaitMetricsInUse();
  await awaitGuarded(etcd);
}

export async function applyChart(
  etcd: RepairedEtcd,
  chart: readonly KubernetesObject[],
  password: string,
): Promise<void> {
  const secret: V1Secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: ROOT_PASSWORD.SECRET },
    stringData: { [ROOT_PASSWORD.KEY]: password },
  };
  await apply(etcd, [secret, ...chart]);
}

/** Ends with the batch `first`, authentication, and an EtcdGuard that asks etcd by its metrics. */
export async function installChart(
  etcd: RepairedEtcd,
  chart: readonly KubernetesObject[],
  password: string,
): Promise<void> {
  await applyChart(etcd, chart, password);
  await etcd.kubectl('rollout', 'status', `statefulset/${etcd.name}`, '--timeout=10m');
  await writeKeys(etcd, 'first');
  await etcd.etcdctl('etcd-0', ['user', 'add', `root:${password}`]);
  await etcd.etcdctl('etcd-0', ['user', 'grant-role', 'root', 'root']);
  await etcd.etcdctl('etcd-0', ['auth', 'enable']);
  etcd.etcdctlFlags.push(`--user=root:${password}`);
  await awaitDeletionProtection(etcd);
  await awaitGuardedByMetrics(etcd);
}

/** Pastes the `init` command of auto-protect's Event, which gives etcd-guard the credentials. */
export async function followEvent({ etcd, terminal }: Site): Promise<void> {
  const command = await waitUntil('auto-protect advises init', async () => {
    const events = await etcd.cluster.list<{ message: string }>(
      `${etcd.path}/events?fieldSelector=reason=NeedsSecrets`,
    );
    return /kubectl [^`|]* init [^`|]*\| kubectl apply -f -/.exec(events.at(-1)?.message ?? '')?.[0];
  });
  await terminal.paste(command);
}
