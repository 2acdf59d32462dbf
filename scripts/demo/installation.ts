import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { z } from 'zod';
import { PROTECTED } from '../../test/harness/guard/admission-webhook.ts';
import type { KubeApiserver } from '../../test/harness/kubernetes/kube-apiserver.ts';
import type { Guard } from './guard.ts';

const DEPLOY = fileURLToPath(new URL('../../deploy/', import.meta.url));
const RESOURCES = ['webhook/10-crd.yaml', 'webhook/20-rbac.yaml'];
const POLICY = 'webhook/80-deletion-protection.yaml';
const CRD = 'etcdguards.etcd-guard.io';

/** The user in the shipped ClusterRoleBinding. */
const GUARD_USER = 'system:serviceaccount:etcd-guard:etcd-guard';

/** `1.31.2` */
export async function readVersion({ admin }: KubeApiserver): Promise<string> {
  const answer: unknown = JSON.parse(await admin.requestText('GET', '/version'));
  const { gitVersion } = z.object({ gitVersion: z.string() }).parse(answer);
  return gitVersion.replaceAll(/^v|-.*$/g, '');
}

/** Installs the CRD, the admission policy and the shipped RBAC. Returns a kubeconfig with exactly those permissions. */
export async function install(api: KubeApiserver): Promise<string> {
  const version = await readVersion(api);
  if (Number(version.split('.')[1]) < 30) {
    throw new Error(`etcd-guard needs Kubernetes 1.30 or newer, but KUBEBUILDER_ASSETS has ${version}`);
  }
  await kubectl(api, 'apply', ...RESOURCES.map((file) => `--filename=${join(DEPLOY, file)}`));
  await kubectl(api, 'wait', '--for=condition=Established', `crd/${CRD}`, '--timeout=20s');
  await kubectl(api, 'apply', '-f', join(DEPLOY, POLICY));
  return api.writeKubeconfig({ user: GUARD_USER });
}

/** Returns the configuration by which the API server asks this guard about claims. */
export function buildClaimsWebhook({ url, ca }: Guard): unknown {
  const rule = {
    apiGroups: [''],
    apiVersions: ['v1'],
    operations: ['DELETE'],
    resources: ['persistentvolumeclaims'],
  };
  return {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingWebhookConfiguration',
    metadata: { name: 'etcd-guard-claims' },
    webhooks: [
      {
        name: 'claims.etcd-guard.io',
        clientConfig: { url: `${url}/claims`, caBundle: Buffer.from(`${ca}\n`).toString('base64') },
        rules: [rule],
        namespaceSelector: { matchLabels: PROTECTED },
        admissionReviewVersions: ['v1'],
        sideEffects: 'NoneOnDryRun',
      },
    ],
  };
}

async function kubectl(api: KubeApiserver, ...args: readonly string[]): Promise<void> {
  const { exitCode, stderr } = await api.kubectl(...args);
  if (exitCode !== 0) throw new Error(`kubectl ${args.join(' ')}: ${stderr}`);
}
