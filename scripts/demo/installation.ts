import { join } from 'node:path';
import { z } from 'zod';
import { DEPLOY, findOnly, readKustomization, readOwnObjects } from '../../test/deploy/manifests.ts';
import { workload } from '../../test/deploy/pods.ts';
import { GUARD_USER, readShippedWebhooks } from '../../test/harness/installations/guarded-cluster.ts';
import { waitForCrds } from '../../test/harness/kubernetes/crds.ts';
import type { KubeApiserver } from '../../test/harness/kubernetes/kube-apiserver.ts';
import type { Guard } from './guard.ts';

/** These are installed on their own: the CRD first, and the webhooks once the replicas run. */
const INSTALLED_SEPARATELY = new Set(['CustomResourceDefinition', 'ValidatingWebhookConfiguration']);
/** The demo's replicas share one machine, and stop at once. */
const SET_BY_THE_DEMO = /^(?:serve$|--(?:listen|metrics-listen|shutdown-delay)=)/;

/** `1.31.2` */
export async function readVersion({ admin }: KubeApiserver): Promise<string> {
  const answer: unknown = JSON.parse(await admin.requestText('GET', '/version'));
  const { gitVersion } = z.object({ gitVersion: z.string() }).parse(answer);
  return gitVersion.replaceAll(/^v|-.*$/g, '');
}

/** Installs the objects of deploy/, except for the webhooks. Returns the arguments of `serve` for a replica. */
export async function install(api: KubeApiserver): Promise<readonly string[]> {
  const version = await readVersion(api);
  if (Number(version.split('.')[1]) < 30) {
    throw new Error(`etcd-guard needs Kubernetes 1.30 or newer, but KUBEBUILDER_ASSETS has ${version}`);
  }
  await kubectl(api, 'apply', '-f', join(DEPLOY, 'webhook/10-crd.yaml'));
  await waitForCrds(api);
  const objects = readOwnObjects(readKustomization('webhook'));
  await api.apply(...objects.filter(({ kind }) => !INSTALLED_SEPARATELY.has(kind)));
  const { args } = workload(findOnly(objects, 'Deployment')).container;
  const kubeconfig = await api.writeKubeconfig({ user: GUARD_USER });
  return [...args.filter((arg) => !SET_BY_THE_DEMO.test(arg)), `--kubeconfig=${kubeconfig}`];
}

/** Installs the webhooks of deploy/, with the address of these replicas in place of the Service. */
export async function registerWebhooks(api: KubeApiserver, { url, ca }: Guard): Promise<void> {
  await api.apply(await readShippedWebhooks('60-webhook.yaml', Number(new URL(url).port), ca));
}

async function kubectl(api: KubeApiserver, ...args: readonly string[]): Promise<void> {
  const { exitCode, stderr } = await api.kubectl(...args);
  if (exitCode !== 0) throw new Error(`kubectl ${args.join(' ')}: ${stderr}`);
}
