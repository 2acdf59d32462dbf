// There is no kubelet, so no replica ever runs.
import { afterEach, beforeEach, expect, inject, test } from 'vitest';
import packageJson from '../../../package.json' with { type: 'json' };
import { readBlock } from '../../harness/docs/blocks.ts';
import { ReaderShell } from '../../harness/docs/reader-shell.ts';
import { startKubeApiserver, type KubeApiserver } from '../../harness/kubernetes/kube-apiserver.ts';
import { findHelmBinary, HELM_MAJORS } from '../../harness/programs/helm.ts';

const POLL = { timeout: 60_000, interval: 500 };
const IMAGE = `etcd-guard:${packageJson.version}`;

let api: KubeApiserver;
let shell: ReaderShell;

beforeEach(async () => {
  api = await startKubeApiserver();
  await api.startControllerManager(['deployment']);
  shell = await ReaderShell.open(api, inject('program'));
});

afterEach(async () => {
  await shell?.close();
  await api?.stop();
});

const readImage = () => shell.paste('kubectl get deployment etcd-guard -n etcd-guard -o jsonpath={..image}');

async function undoRollout(): Promise<void> {
  const listImages = () => shell.paste('kubectl get replicasets -n etcd-guard -o jsonpath={..image}');
  await expect.poll(listImages, POLL).toContain(':broken');
  await shell.paste(readBlock('docs/guard-down.md:undo-rollout'));
  expect(await readImage()).toBe(IMAGE);
}

test('a broken upgrade with kubectl is undone, and the corrected kustomization keeps the image', async () => {
  await shell.save('kustomization.yaml', 'resources: [base.yaml]\nimages: [{name: etcd-guard, newTag: broken}]');
  await shell.paste('kubectl kustomize deploy >base.yaml; kubectl apply -f base.yaml; kubectl apply -k .');
  await undoRollout();
  await shell.paste('kubectl apply -f base.yaml');
  expect(await readImage()).toBe(IMAGE);
});

test.each(HELM_MAJORS)(
  'after an undone rollout, Helm 4 rolls back and upgrades a release of Helm %s',
  async (major) => {
    const [installer, helm] = [await findHelmBinary(major), await findHelmBinary(4)];
    const release = 'etcd-guard deploy/chart -n etcd-guard';
    await shell.paste(`${installer} install ${release} --create-namespace`);
    await shell.paste(`${installer} upgrade ${release} --set image.tag=broken`);
    await undoRollout();

    for (const command of [`rollback etcd-guard 1 -n etcd-guard`, `upgrade ${release} --set image.tag=next`]) {
      await shell.paste(`${helm} ${command}`).catch((error: unknown) => {
        if (!String(error).includes('conflict occurred')) throw error;
        return shell.paste(`${helm} ${command} --force-conflicts`);
      });
    }
    expect(await readImage()).toBe('etcd-guard:next');
  },
);

test("the kustomize patch sends the changes of one more kind to the locks' webhook", async () => {
  const kustomization = 'resources: [deploy/webhook]\ncomponents: [deploy/webhook/components/exclusive-locks]\n';
  await shell.save('kustomization.yaml', kustomization + readBlock('docs/locks.md:more-kinds-patch'));
  await shell.paste('kubectl apply -k .; kubectl label namespace default etcd-guard.io/lock=enabled');
  const create = () => shell.attempt('kubectl create cronjob report --image=none --schedule=@daily --dry-run=server');
  await expect.poll(create, POLL).toContain('failed calling webhook "locks.etcd-guard.io"');
});
