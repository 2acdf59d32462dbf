// Runs the commands of docs/protect/control-plane.md. Each test starts from the state that the one above it has left.
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { readBlock } from '../../harness/docs/blocks.ts';
import { readInlineCode } from '../../harness/docs/inline-code.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { findHelmBinary } from '../../harness/programs/helm.ts';
import { ControlPlane } from '../../harness/workloads/control-plane.ts';

const POLL = { timeout: 90_000, interval: 1_000 };

let plane: ControlPlane;
let checkout: Checkout;

beforeAll(async () => {
  plane = await ControlPlane.startUnprotected(inject('program'), 171, { likeKubeadm: true });
  checkout = await Checkout.create(plane.cluster.api, { program: inject('program'), helm: await findHelmBinary(4) });
}, 180_000);

afterAll(async () => {
  await plane?.stop();
  await checkout?.remove();
});

async function countDrainableNodes(): Promise<number> {
  const table = await checkout.paste(readBlock('docs/protect/control-plane.md:check'));
  return table.match(/^cp-\d +\S+ +yes\b/gm)?.length ?? 0;
}

async function expectDrainable(): Promise<void> {
  await plane.waitUntilWhole();
  await expect.poll(() => checkout.paste(readBlock('docs/protect/control-plane.md:healthy')), POLL).toContain('3/3');
  await expect.poll(countDrainableNodes, POLL).toBe(3);
}

function readPodSpec(): Promise<string> {
  return checkout.paste("kubectl get deployment/etcd-guard -n etcd-guard -o 'jsonpath={.spec.template.spec}'");
}

/** Removes the protection, and returns what is left. */
async function remove(): Promise<string> {
  await checkout.paste(readBlock('docs/protect/control-plane.md:remove'));
  return checkout.paste('kubectl get etcdguards,deployments -A -o name');
}

describe('docs/protect/control-plane.md', { timeout: 300_000 }, () => {
  test("init protects the members, and gives etcd-guard the nodes' certificate, also when it is repeated", async () => {
    const init = readBlock('docs/protect/control-plane.md:init');
    await checkout.paste(init + init);
    await expectDrainable();
    const pod = await readPodSpec();
    expect(pod.match(/--control-plane-cert=/g)).toHaveLength(1);
    expect(JSON.parse(pod)).toMatchObject({ nodeSelector: { 'kubernetes.io/os': 'linux' } });
  });

  test('a drain that skips the stand-in passes, although its eviction is denied', async () => {
    await plane.etcd.moveLeader('cp-1');
    await plane.etcd.stopMember('cp-3');
    expect(await plane.tryEvictionFrom('cp-2')).toContain("Node cp-2 can't be drained yet");
    expect(await checkout.paste(readBlock('docs/protect/control-plane.md:skip-stand-in'))).toContain(
      'node/cp-2 drained',
    );
    expect(await plane.listStandIns()).toHaveLength(3);
    await plane.etcd.restartMember('cp-3');
    await checkout.paste('kubectl uncordon cp-2');
  });

  test('deleting the namespace removes the stand-ins and their EtcdGuard', async () => {
    expect(await remove()).toBe('deployment.apps/etcd-guard');
  });

  test('the manifests protect the members without init, and are removed in the same way', async () => {
    await checkout.paste(readBlock('docs/protect/control-plane.md:stand-ins'));
    await expectDrainable();
    const budget = "kubectl get pdb -n etcd-control-plane -o 'jsonpath={..expectedPods} {..disruptionsAllowed}'";
    await expect.poll(() => checkout.paste(budget), POLL).toBe('3 1');
    expect(await remove()).toBe('deployment.apps/etcd-guard');
  });

  test('a new node gets its stand-in when the Deployment is scaled', async () => {
    await checkout.edit(
      'deploy/control-plane/kustomization.yaml',
      (text) => `${text}replicas: [{name: etcd-stand-in, count: 2}]\n`,
    );
    await checkout.paste(readBlock('docs/protect/control-plane.md:stand-ins'));
    await expect.poll(() => plane.listStandIns(), POLL).toHaveLength(2);
    await checkout.paste('kubectl scale deployment etcd-stand-in -n etcd-control-plane --replicas=3');
    await expectDrainable();
    await remove();
  });

  test("Helm 4 undoes init's changes only with --force-conflicts, and init makes them again", async () => {
    const upgrade = 'helm upgrade etcd-guard deploy/chart -n etcd-guard --reset-then-reuse-values';
    await checkout.paste('scripts/uninstall.sh\nhelm install etcd-guard deploy/chart -n etcd-guard --create-namespace');
    await checkout.paste(readBlock('docs/protect/control-plane.md:init'));
    await expect(checkout.paste(upgrade)).rejects.toThrow('conflict occurred');
    await checkout.paste(`${upgrade} --force-conflicts`);
    expect(await readPodSpec()).not.toContain('--control-plane-cert=');
    await checkout.paste(readBlock('docs/protect/control-plane.md:init'));
    expect(await readPodSpec()).toContain('--control-plane-cert=');
  });

  test("with the chart's value, the replicas have the nodes' certificate without init", async () => {
    const value = readInlineCode('docs/protect/control-plane.md', 'controlPlane.enabled');
    const install = `helm install etcd-guard deploy/chart -n etcd-guard --create-namespace --set ${value}`;
    await checkout.paste(`scripts/uninstall.sh\n${install}`);
    expect(await readPodSpec()).toContain('--control-plane-cert=');
  });
});
