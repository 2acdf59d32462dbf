// Each test installs etcd-guard with patches or an overlay that the manual describes, on a cluster that has only etcd.
import { afterAll, afterEach, beforeAll, expect, inject, test } from 'vitest';
import { parse, stringify } from 'yaml';
import packageJson from '../../../package.json' with { type: 'json' };
import { readBlock } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { setComponents } from '../../harness/docs/kustomization.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { readSettings } from '../../harness/installations/settings.ts';
import { UnprotectedCluster } from '../../harness/installations/unprotected-cluster.ts';

const POLL = { timeout: 90_000, interval: 1_000 };
const COMPONENTS = 'deploy/webhook/components';
const KUSTOMIZATION = readBlock('docs/install/kustomize.md:kustomization');

let cluster: UnprotectedCluster;
let checkout: Checkout;

beforeAll(async () => {
  const program = inject('program');
  cluster = await UnprotectedCluster.start({ [packageJson.version]: program }, 135);
  checkout = await Checkout.create(cluster.guard.api, { program });
});

afterEach(() => checkout.paste('scripts/uninstall.sh'));

afterAll(async () => {
  await cluster?.stop();
  await checkout?.remove();
});

const read = (object: string, path: string) =>
  checkout.paste(`kubectl get ${object} -n etcd-guard -o 'jsonpath={${path}}'`);

const readCa = () => read('secret/etcd-guard-tls', String.raw`.data.ca\.crt`);

async function install(kustomization: string): Promise<void> {
  await checkout.write('local/kustomization.yaml', kustomization);
  await checkout.paste(readBlock('docs/install/kustomize.md:apply'));
}

async function stopReplicas(): Promise<void> {
  await checkout.paste('kubectl scale deployment etcd-guard -n etcd-guard --replicas=0');
  await expect.poll(() => checkout.paste('kubectl get pods -n etcd-guard -o name'), POLL).toBe('');
}

/** Returns an entry of `patches`. */
function formatPatch(target: object, patch: unknown): string {
  return `  - ${JSON.stringify({ target, patch: stringify(patch) })}\n`;
}

test('the patches change the Deployment and the egress, and the annotation for AKS is set', async () => {
  const { egress } = parse(readBlock('docs/operate/security.md:egress'));
  const policy = { kind: 'NetworkPolicy', metadata: { name: 'etcd-guard' }, spec: { egress } };
  await install(
    KUSTOMIZATION +
      readBlock('docs/install/kustomize.md:patch-deployment') +
      readBlock('docs/install/kustomize.md:patch-port') +
      formatPatch({ kind: 'NetworkPolicy' }, { apiVersion: 'networking.k8s.io/v1', ...policy }) +
      readInlineCode('docs/install/platforms.md', 'commonAnnotations'),
  );
  await cluster.waitForProtection('denied');
  expect(await readSettings(cluster.guard.api.admin)).toMatchObject({
    replicas: 1,
    'args.--listen': ':10260',
    'resources.limits.cpu': '1',
    'resources.limits.memory': '768Mi',
    'resources.requests.cpu': '250m',
    'resources.requests.memory': '384Mi',
  });
  expect(await read('deployment/etcd-guard', '..ports[?(@.name=="https")].containerPort')).toBe('10260');
  expect(await cluster.readPodSpec()).toMatchObject({
    nodeSelector: { 'kubernetes.io/os': 'linux', 'kubernetes.io/arch': 'amd64' },
  });
  expect(JSON.parse(await read('networkpolicy/etcd-guard', '.spec.egress'))).toMatchObject(egress);
  expect(JSON.parse(await read('validatingwebhookconfiguration/etcd-guard', '.metadata.annotations'))).toMatchObject({
    'admissions.enforcer/disabled': 'true',
  });
});

test('with the component for the failure policy Fail, no PVC can be deleted during an outage', async () => {
  const name = readInlineCode('docs/operate/guard-down.md', 'failure-policy-fail');
  await install(setComponents(`${COMPONENTS}/${name}`));
  await cluster.waitForProtection('denied');
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'uploads' }, spec };
  await cluster.guard.api.admin.create('/api/v1/namespaces/default/persistentvolumeclaims', claim);
  await stopReplicas();
  expect(await checkout.show('kubectl delete pvc uploads --dry-run=server')).toContain('failed calling webhook');
});

test('without the permission to create Secrets, the empty Secret is filled, also after the CA is replaced', async () => {
  const labels = parse(readInlineCode('docs/operate/certificates.md', 'app.kubernetes.io/managed-by'));
  const metadata = { name: 'etcd-guard-tls', namespace: 'etcd-guard', labels };
  await checkout.write('local/secret.yaml', stringify({ apiVersion: 'v1', kind: 'Secret', metadata }));
  const withhold = formatPatch({ kind: 'Role', name: 'etcd-guard-certificate' }, [{ op: 'remove', path: '/rules/1' }]);
  await install(`${KUSTOMIZATION.replace('resources:\n', '$&  - secret.yaml\n')}patches:\n${withhold}`);
  const canCreate = 'kubectl auth can-i create secrets -n etcd-guard --as=system:serviceaccount:etcd-guard:etcd-guard';
  expect(await checkout.show(canCreate)).toBe('no');
  await cluster.waitForProtection('denied');

  const first = await readCa();
  await checkout.paste(readBlock('docs/operate/certificates.md:replace-ca', { DIRECTORY: 'local' }));
  await cluster.waitForProtection('denied');
  expect(await readCa()).not.toBe(first);
});

test("locks allow the namespace controller's deletions during an outage", async () => {
  await install(setComponents(readInlineCode('docs/protect/locks.md', `${COMPONENTS}/exclusive-locks`)));
  await checkout.paste(`kubectl create configmap settings
    kubectl label namespace default etcd-guard.io/lock=enabled`);
  await stopReplicas();
  const tryAs = (user: string) =>
    checkout.show(`kubectl delete configmap settings --as=${user} --as-group=system:masters`);
  expect(await tryAs('kim')).toContain('failed calling webhook "locks.etcd-guard.io"');
  expect(await tryAs('system:serviceaccount:kube-system:namespace-controller')).toContain('"settings" deleted');
  await checkout.paste('kubectl label namespace default etcd-guard.io/lock-');
});

test('the overlay fail-open protects the leader only while etcd-guard is up', async () => {
  await checkout.paste(
    `kubectl apply -k ${readInlineCode('docs/install/kustomize.md', 'deploy/overlays/webhook/fail')}`,
  );
  await cluster.guard.waitForRollout();
  await cluster.waitForProtection('denied');
  await stopReplicas();
  expect(await checkout.show('kubectl delete pod etcd-0 --dry-run=server')).toContain('"etcd-0" deleted');
});

test('the overlay private-registry sets the image and the pull secret', async () => {
  const overlay = readInlineCode('docs/install/kustomize.md', 'deploy/overlays/webhook/private');
  await checkout.paste(`kubectl apply -k ${overlay}`);
  await cluster.guard.waitForRollout();
  await cluster.waitForProtection('denied');
  expect(await cluster.readPodSpec()).toMatchObject({
    image: `registry.example.com/etcd-guard:${packageJson.version}`,
    imagePullSecrets: [{ name: 'registry' }],
  });
});
