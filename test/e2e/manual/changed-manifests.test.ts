// There is no kubelet, so no replica ever runs.
import { afterEach, beforeEach, expect, inject, test } from 'vitest';
import { parse, stringify } from 'yaml';
import packageJson from '../../../package.json' with { type: 'json' };
import { readBlock } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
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
  await checkout.paste(readBlock('docs/operate/guard-down.md:undo-rollout'));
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
  await checkout.write('kustomization.yaml', kustomization + readBlock('docs/protect/locks.md:more-kinds-patch'));
  await checkout.paste('kubectl apply -k .; kubectl label namespace default etcd-guard.io/lock=enabled');
  const create = () => checkout.show('kubectl create cronjob report --image=none --schedule=@daily --dry-run=server');
  await expect.poll(create, POLL).toContain('failed calling webhook "locks.etcd-guard.io"');
  const canList = 'kubectl auth can-i list cronjobs --as=system:serviceaccount:etcd-guard:etcd-guard';
  expect(await checkout.show(canList)).toBe('yes');
});

test('another match condition exempts a user from the fallback policy', async () => {
  const value = parse(readInlineCode('docs/operate/overrides.md', '{name: not-'));
  const patch = stringify([{ op: 'add', path: '/spec/matchConditions/-', value }]);
  const kustomization = {
    resources: ['deploy/overlays/webhook/fail-open'],
    components: ['deploy/webhook/components/role-floor'],
    patches: [{ target: { kind: 'ValidatingAdmissionPolicy', name: 'leader-floor.etcd-guard.io' }, patch }],
  };
  await checkout.write('kustomization.yaml', stringify(kustomization));
  await checkout.paste(`kubectl apply -k .
    kubectl label namespace default etcd-guard.io/protect=enabled
    kubectl create serviceaccount default --dry-run=client -o yaml | kubectl apply -f -
    kubectl run leader --image=none --labels=etcd-guard.io/role=leader`);
  const tryAs = (user: string) =>
    checkout.show(`kubectl delete pod leader --dry-run=server --as=${user} --as-group=system:masters`);
  await expect.poll(() => tryAs('sam'), POLL).toContain('leader-floor.etcd-guard.io');
  expect(await tryAs('kim')).toContain('"leader" deleted');
});

test("the runbook's patch lets a PDB with minAvailable allow one disruption", async () => {
  await checkout.paste('kubectl create pdb etcd --selector=app=etcd --min-available=3');
  const page = 'docs/runbooks/EtcdGuardReservationStuck.md';
  await checkout.paste(readInlineCode(page, 'kubectl -n NS patch pdb', { NS: 'default', PDB: 'etcd' }));
  expect(await checkout.paste('kubectl get pdb etcd')).toMatch(/^etcd +N\/A +1 /m);
});
