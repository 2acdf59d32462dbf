// There is no kubelet, so no replica ever runs.
import { afterEach, beforeEach, expect, inject, test } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { readBlock } from '../../harness/docs/blocks.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { startKubeApiserver, type KubeApiserver } from '../../harness/kubernetes/kube-apiserver.ts';
import { findHelmBinary, HELM_MAJORS } from '../../harness/programs/helm.ts';

const POLL = { timeout: 60_000, interval: 500 };
const IMAGE = `etcd-guard:${packageJson.version}`;

let api: KubeApiserver;
let checkout: Checkout;

beforeEach(async () => {
  api = await startKubeApiserver();
  await api.startControllerManager(['deployment']);
  checkout = await Checkout.create(api, { program: inject('program') });
});

afterEach(async () => {
  await checkout?.remove();
  await api?.stop();
});

const readImage = () => checkout.paste('kubectl get deployment etcd-guard -n etcd-guard -o jsonpath={..image}');

async function undoRollout(): Promise<void> {
  const listImages = () => checkout.paste('kubectl get replicasets -n etcd-guard -o jsonpath={..image}');
  await expect.poll(listImages, POLL).toContain(':broken');
  await checkout.paste(readBlock('docs/guard-down.md:undo-rollout'));
  expect(await readImage()).toBe(IMAGE);
}

test('a broken upgrade with kubectl is undone, and the corrected kustomization keeps the image', async () => {
  await checkout.write('kustomization.yaml', 'resources: [base.yaml]\nimages: [{name: etcd-guard, newTag: broken}]');
  await checkout.paste('kubectl kustomize deploy >base.yaml; kubectl apply -f base.yaml; kubectl apply -k .');
  await undoRollout();
  await checkout.paste('kubectl apply -f base.yaml');
  expect(await readImage()).toBe(IMAGE);
});

test.each(HELM_MAJORS)(
  'after an undone rollout, Helm 4 rolls back and upgrades a release of Helm %s',
  async (major) => {
    const [installer, helm] = [await findHelmBinary(major), await findHelmBinary(4)];
    const release = 'etcd-guard deploy/chart -n etcd-guard';
    await checkout.paste(`${installer} install ${release} --create-namespace`);
    await checkout.paste(`${installer} upgrade ${release} --set image.tag=broken`);
    await undoRollout();

    for (const command of [`rollback etcd-guard 1 -n etcd-guard`, `upgrade ${release} --set image.tag=next`]) {
      await checkout.paste(`${helm} ${command}`).catch((error: unknown) => {
        if (!String(error).includes('conflict occurred')) throw error;
        return checkout.paste(`${helm} ${command} --force-conflicts`);
      });
    }
    expect(await readImage()).toBe('etcd-guard:next');
  },
);

test("the kustomize patch sends the changes of one more kind to the locks' webhook", async () => {
  const kustomization = 'resources: [deploy/webhook]\ncomponents: [deploy/webhook/components/exclusive-locks]\n';
  await checkout.write('kustomization.yaml', kustomization + readBlock('docs/locks.md:more-kinds-patch'));
  await checkout.paste('kubectl apply -k .; kubectl label namespace default etcd-guard.io/lock=enabled');
  const create = () => checkout.show('kubectl create cronjob report --image=none --schedule=@daily --dry-run=server');
  await expect.poll(create, POLL).toContain('failed calling webhook "locks.etcd-guard.io"');
});
