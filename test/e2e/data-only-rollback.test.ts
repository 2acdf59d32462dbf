// The latest release does not know data-only EtcdGuards. Each test starts where the one above it ends.
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { readBlock } from '../harness/docs/blocks.ts';
import { readInlineCode } from '../harness/docs/inline-code.ts';
import { Checkout } from '../harness/installations/checkout.ts';
import { InstalledGuard } from '../harness/installations/installed-guard.ts';
import { allocateAddresses } from '../harness/kubernetes/pod-processes.ts';
import { buildEarlierCheckout, buildEarlierProgram } from '../harness/programs/earlier-program.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { LATEST_RELEASE, LATEST_VERSION } from '../harness/programs/releases.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { HelmEtcd } from '../harness/workloads/helm-etcd.ts';

const POLL = { timeout: 120_000, interval: 1_000 };
const TIMEOUT_MS = 900_000;
const UPGRADE = `tag=${packageJson.version}\n${readBlock('docs/install/upgrading.md:helm-upgrade')}`;
const ROLLBACK = readBlock('docs/install/upgrading.md:helm-rollback', { REVISION: '1' });
const SETUPS = [
  { namespace: 'password', barrier: 'a password', replicas: 3 },
  { namespace: 'certificates', barrier: 'client certificates', replicas: 1 },
  { namespace: 'blocked', barrier: 'a blocked port', replicas: 1 },
  { namespace: 'open', barrier: 'nothing', replicas: 1 },
] as const;

let guard: InstalledGuard;
let checkout: Checkout;
const etcds: HelmEtcd[] = [];

beforeAll(async () => {
  requireBinary('jq');
  const program = inject('program');
  const released = await buildEarlierProgram(LATEST_RELEASE);
  guard = await InstalledGuard.start({ [LATEST_VERSION]: released, [packageJson.version]: program });
  checkout = await Checkout.create(guard.api, { program, helm: await findHelmBinary() });
  const chart = `${await buildEarlierCheckout(LATEST_RELEASE)}/deploy/chart`;
  await checkout.paste(
    `helm install etcd-guard '${chart}' -n etcd-guard --create-namespace --wait --set replicaCount=1`,
  );
  const getAddress = allocateAddresses('127.0.61');
  for (const setup of SETUPS) {
    await guard.api.admin.create('/api/v1/namespaces', { metadata: { name: setup.namespace } });
    etcds.push(await HelmEtcd.start(guard.api, { ...setup, getAddress }));
  }
}, TIMEOUT_MS);

afterAll(async () => {
  await Promise.all(etcds.map((etcd) => etcd.stop()));
  await checkout?.remove();
  await guard?.stop();
});

/** Runs Helm's commands, and waits until only the new replica is left. */
async function replaceReplica(commands: string): Promise<void> {
  await checkout.paste(commands);
  await expect.poll(() => guard.api.admin.list('/api/v1/namespaces/etcd-guard/pods'), POLL).toHaveLength(1);
}

async function expectDataKept(): Promise<void> {
  for (const { namespace } of SETUPS) {
    for (const what of [`namespace ${namespace}`, `pvc data-etcd-0 -n ${namespace}`]) {
      await expect.poll(() => checkout.show(`kubectl delete ${what} --dry-run=server`), POLL).toContain('Reason: ');
    }
  }
}

/** Drains the node of each etcd cluster that etcd-guard can't query. The pods name their node, so they come back on it. */
async function expectDrainsToFinish(): Promise<void> {
  for (const etcd of etcds.filter(({ barrier }) => barrier !== 'nothing')) {
    expect(await checkout.show(`kubectl drain ${etcd.nodeName} --timeout=120s`)).toContain(`${etcd.nodeName} drained`);
    await checkout.paste(`kubectl uncordon ${etcd.nodeName}`);
    await etcd.install();
    expect(await etcd.hasData()).toBe(true);
  }
}

test("the changelog's step leaves the release no data-only EtcdGuard", { timeout: TIMEOUT_MS }, async () => {
  await replaceReplica(UPGRADE);
  await expectDataKept();
  const readOpenGuard = () => checkout.paste("kubectl get etcdguard etcd -n open -o 'jsonpath={.metadata.uid}{.spec}'");
  const openGuard = await readOpenGuard();

  const [KEY = '', VALUE = ''] = readInlineCode('CHANGELOG.md', 'autoProtect.enabled=').split('=');
  await checkout.paste(readBlock('docs/install/installation.md:set-value', { CHART: 'deploy/chart', KEY, VALUE }));
  await checkout.paste(readBlock('CHANGELOG.md:remove-data-only'));
  await replaceReplica(ROLLBACK);
  await expectDrainsToFinish();
  expect(await checkout.paste("kubectl get etcdguards -A -o 'jsonpath={..metadata.namespace}'")).toBe('blocked open');
  expect(await checkout.paste('kubectl get namespaces -l etcd-guard.io/protect -o name')).toBe(
    'namespace/blocked\nnamespace/open',
  );
  expect(await readOpenGuard()).toBe(openGuard);

  await replaceReplica(UPGRADE);
  await expectDataKept();
  await expectDrainsToFinish();
});

test('without that step, drains finish after a rollback and a second upgrade', { timeout: TIMEOUT_MS }, async () => {
  await replaceReplica(ROLLBACK);
  // This etcd answers the release without a password, so the EtcdGuard starts enforcing.
  const command = "kubectl get etcdguard etcd -n password -o 'jsonpath={.status.quorumSeenTime}'";
  await expect.poll(() => checkout.paste(command), POLL).not.toBe('');

  await replaceReplica(UPGRADE);
  await expectDataKept();
  await expectDrainsToFinish();
});
