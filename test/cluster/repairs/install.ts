// Each installation ends with a healthy, guarded etcd that has deletion protection and the batch `first`.
import type { KubernetesObject, V1StatefulSet } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { readBlock } from '../../harness/docs/blocks.ts';
import { ROOT, run, type RunOptions } from '../driver/programs.ts';
import { getScope } from '../driver/scope.ts';
import type { RepairedEtcd } from './etcd.ts';
import { writeKeys } from './keys.ts';
import { apply, findEtcdImage, isStatefulSet, readManifests, render } from './manifests.ts';
import { settle } from './protection.ts';
import { applyVariant, type Variant } from './variant.ts';

/** Installs deploy/etcd. */
export async function install(etcd: RepairedEtcd, variant: Variant = {}): Promise<void> {
  await installKustomization(etcd, 'deploy/etcd', variant);
}

/** Creates the Secrets of deploy/overlays/etcd/tls, and lets the test's etcdctl use them. */
export async function prepareTls(etcd: RepairedEtcd): Promise<void> {
  etcd.etcdctlFlags.push(...readBlock('docs/repair/README.md:tls').trim().split(' '));
  await makeCertificates(etcd, 'authority');
}

export async function installWithTls(etcd: RepairedEtcd, variant: Variant = {}): Promise<void> {
  await prepareTls(etcd);
  await installKustomization(etcd, 'deploy/overlays/etcd/tls', variant);
}

/** Installs test/fixtures/store.yaml. */
export async function installStore(etcd: RepairedEtcd): Promise<void> {
  const certificate = ['--cert=/pki/tls.crt', '--key=/pki/tls.key'];
  etcd.etcdctlFlags.push('--endpoints=https://127.0.0.1:4001', ...certificate, '--insecure-skip-tls-verify');
  await makeCertificates(etcd, 'authority');
  const objects = readManifests('test/fixtures/store.yaml', { ETCD_IMAGE: await findEtcdImage(etcd) });
  chooseImage(objects);
  await start(etcd, [...objects, ...readManifests('deploy/etcd/components/tls/secrets-role.yaml')]);
}

async function installKustomization(etcd: RepairedEtcd, directory: string, variant: Variant): Promise<void> {
  await start(etcd, await prepareObjects(etcd, directory, variant));
}

/** Returns the objects of a kustomization, and creates the scripts that they need. */
export async function prepareObjects(
  etcd: RepairedEtcd,
  directory: string,
  variant: Variant,
): Promise<KubernetesObject[]> {
  const objects = rename(await render(directory, etcd.namespace), etcd.name);
  const set = objects.find(isStatefulSet)?.spec;
  assert.ok(set, `${directory} has no StatefulSet`);
  chooseImage(objects);
  applyVariant(set, variant);
  if (variant.pod?.securityContext?.runAsUser === 0) allowRoot(objects);
  if (variant.scripted) await createScripts(etcd);
  return objects;
}

/** The PVCs get their names and labels from the StatefulSet, so with another name they have no sign of etcd. */
function rename(objects: readonly KubernetesObject[], name: string): KubernetesObject[] {
  const text = JSON.stringify(objects).replaceAll(/(?<="app\.kubernetes\.io\/name":")etcd(?=")|etcd(?=-\d[=.])/g, name);
  const renamed: KubernetesObject[] = JSON.parse(text);
  for (const { kind, metadata = {} } of renamed) {
    if (kind === 'StatefulSet' || kind === 'EtcdGuard') metadata.name = name;
  }
  return renamed;
}

function allowRoot(objects: readonly KubernetesObject[]): void {
  const labels = objects.find(({ kind }) => kind === 'Namespace')?.metadata?.labels;
  assert.ok(labels);
  labels['pod-security.kubernetes.io/enforce'] = 'baseline';
}

function chooseImage(objects: readonly KubernetesObject[]): void {
  const image = process.env['ETCD_IMAGE'];
  if (!image) return;
  for (const container of objects.find(isStatefulSet)?.spec?.template.spec?.containers ?? []) {
    if (container.name !== 'sidecar') Object.assign(container, { image, imagePullPolicy: 'Never' });
  }
}

async function start(etcd: RepairedEtcd, objects: readonly KubernetesObject[]): Promise<void> {
  await apply(etcd, objects);
  await settle(etcd);
  await writeKeys(etcd, 'first');
}

export async function createScripts(etcd: RepairedEtcd): Promise<void> {
  await etcd.kubectl('create', 'configmap', 'scripts', '--from-file=test/fixtures/repairs');
}

/** Creates or replaces the Secrets. Each name of an authority stands for another CA. */
export async function makeCertificates(
  { namespace }: RepairedEtcd,
  authority: string,
  env: RunOptions['env'] = {},
): Promise<void> {
  const script = join(ROOT, 'deploy/etcd/components/tls/make-certificates.sh');
  await run(script, [join(getScope().directory, authority)], { env: { ...env, NAMESPACE: namespace } });
}

/** With this policy from the start, the first pod would never become Ready. */
export async function switchToOrderedReady(etcd: RepairedEtcd): Promise<void> {
  const { metadata, spec } = await etcd.cluster.request<V1StatefulSet>('GET', etcd.statefulSetPath);
  assert.ok(spec);
  spec.podManagementPolicy = 'OrderedReady';
  const set: V1StatefulSet = {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: etcd.name, labels: metadata?.labels ?? {} },
    spec,
  };
  await etcd.kubectl('delete', 'statefulset', etcd.name, '--cascade=orphan');
  await apply(etcd, [set]);
  // A pod that is adopted during the next `--cascade=orphan` would be deleted by the garbage collector.
  await etcd.kubectl('rollout', 'status', `statefulset/${etcd.name}`, '--timeout=10m');
}
