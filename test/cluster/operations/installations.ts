// The ways in which the scenarios install and remove etcd-guard and etcd.
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { readInstallArguments } from '../driver/guard.ts';
import { writeKustomization } from '../driver/kustomization.ts';
import { kubectl, QUIET, run } from '../driver/programs.ts';
import { getScope } from '../driver/scope.ts';
import { awaitGuardReady, awaitProtected } from './checks.ts';
import { toKustomizeImages } from './image.ts';
import type { Installation, Stage } from './scenario.ts';

export const READ_SECRETS = ['--set', 'autoProtect.secrets=true'];

/** Applies deploy with these components. */
export async function applyGuard({ platform }: Stage, ...components: readonly string[]): Promise<void> {
  const directory = writeKustomization({
    resources: ['deploy'],
    components: components.map((name) => `deploy/webhook/components/${name}`),
    images: toKustomizeImages(platform.image),
  });
  await kubectl('apply', '-k', directory);
}

/** Runs the README's `helm install`, with further arguments. */
export async function installChart(...words: readonly string[]): Promise<void> {
  await run('helm', ['install', ...readInstallArguments(), ...words]);
}

/** Applies deploy/etcd with TLS. An unprotected etcd has no EtcdGuard, no Role for it, and no label on its namespace. */
export async function applyEtcdWithTls(protection: 'protected' | 'unprotected'): Promise<void> {
  await run('deploy/etcd/components/tls/make-certificates.sh', [join(getScope().directory, 'certificates')]);
  const components = ['deploy/etcd/components/tls'];
  const directory = writeKustomization({ resources: ['deploy/etcd'], components });
  const objects = parseAllDocuments(await run('kubectl', ['kustomize', directory], QUIET));
  const isProtection = (kind: unknown): boolean =>
    protection === 'unprotected' && ['EtcdGuard', 'Role', 'RoleBinding'].includes(String(kind));
  if (protection === 'unprotected') {
    const namespace = objects.find((object) => object.get('kind') === 'Namespace');
    namespace?.deleteIn(['metadata', 'labels', 'etcd-guard.io/protect']);
  }
  const items = objects.filter((object) => !isProtection(object.get('kind')));
  await run('kubectl', ['apply', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
}

/** Two `kubectl apply -k`, without a pause between them. */
export const KUSTOMIZE: Installation = async (stage) => {
  await applyGuard(stage);
  await kubectl('apply', '-k', 'deploy/etcd');
  await stage.etcd.admitApiServer();
  await awaitProtected(stage);
  await awaitGuardReady(stage);
};

/** The chart, and no etcd. */
export const CHART: Installation = () => installChart();

/** The chart with access to Secrets, and an etcd with TLS that auto-protect has found. */
export const AUTO_PROTECT: Installation = async (stage) => {
  await Promise.all([installChart(...READ_SECRETS), applyEtcdWithTls('unprotected')]);
  await awaitProtected(stage);
};

export async function uninstallGuard(): Promise<void> {
  await run('scripts/uninstall.sh', []);
}

function toDeletion(...words: readonly string[]): () => Promise<unknown> {
  return () => kubectl('delete', ...words, '--ignore-not-found');
}

/** Removes whatever a scenario may have installed, wherever it has stopped. A step that fails does not stop the others. */
export async function removeAll(): Promise<void> {
  const steps = [
    toDeletion('-f', 'deploy/example-prometheus.yaml', '--wait=false'),
    uninstallGuard,
    toDeletion('pod', 'e2e-elsewhere', '-n', 'default', '--grace-period=1'),
    toDeletion('namespace', 'etcd', 'e2e-injection', '--wait=false'),
    // Members that stop together use up their grace period.
    toDeletion('pods', '--all', '-n', 'etcd', '--grace-period=1', '--wait=false'),
    toDeletion('namespace', 'etcd', 'e2e-injection'),
  ];
  const errors: unknown[] = [];
  for (const step of steps) await step().catch((error: unknown) => errors.push(error));
  if (errors.length > 0) throw errors[0];
}
