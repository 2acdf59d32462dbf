// Deletion protection is on unless an EtcdGuard says false, whoever wrote that EtcdGuard.
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { readBlock } from '../harness/docs/blocks.ts';
import type { EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { Checkout } from '../harness/installations/checkout.ts';
import { InstalledGuard } from '../harness/installations/installed-guard.ts';
import { until } from '../harness/processes/until.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { reportRunning, runInNamespace, startLedEtcd } from '../harness/workloads/namespaced-etcd.ts';

const POLL = { timeout: 120_000, interval: 1_000 };
const TIMEOUT_MS = 600_000;
const DENIED = 'Reason: DeletionProtected';
const INIT = 'kubectl exec -n etcd-guard deploy/etcd-guard -- etcd-guard init';
const FIELD = '.spec.policy.deletionProtection';
const CLAIMS = 'data-etcd-0 data-etcd-1 data-etcd-2';

let etcd: EtcdCluster;
let guard: InstalledGuard;
let checkout: Checkout;

beforeAll(async () => {
  etcd = await startLedEtcd(76);
});

afterAll(() => etcd?.stop());

async function install(values: string): Promise<void> {
  const program = inject('program');
  guard = await InstalledGuard.start({ [packageJson.version]: program });
  checkout = await Checkout.create(guard.api, { program, helm: await findHelmBinary() });
  await checkout.paste(`helm install etcd-guard deploy/chart -n etcd-guard --create-namespace --set ${values}`);
  await guard.waitForRollout();
}

async function stopCluster(): Promise<void> {
  await guard?.stop();
  await checkout?.remove();
}

const tryToDelete = (what: string) => checkout.show(`kubectl delete ${what} --dry-run=server`);

const readGuard = (namespace: string, path: string) =>
  checkout.show(`kubectl get etcdguard etcd -n ${namespace} -o 'jsonpath={${path}}'`);

async function waitForRecords(namespace: string): Promise<void> {
  const countRecorded = async () => (await readGuard(namespace, '.status.volumes.*.claim')).match(/data-/g)?.length;
  await until('the PVCs are recorded', async () => (await countRecorded()) === 3, { timeoutMs: POLL.timeout });
}

/** Lists the PVCs that exist and are not being deleted. */
async function listKeptClaims(namespace: string): Promise<string> {
  const claims = await guard.api.admin.list(`/api/v1/namespaces/${namespace}/persistentvolumeclaims`);
  return claims.flatMap(({ metadata }) => (metadata.deletionTimestamp === undefined ? metadata.name : [])).join(' ');
}

/** Waits until a dry run is denied, and then really tries to delete the namespace and the EtcdGuard. */
async function expectProtected(namespace: string): Promise<void> {
  await expect.poll(() => tryToDelete(`namespace ${namespace}`), POLL).toContain(DENIED);
  for (const what of [`namespace ${namespace}`, `etcdguard etcd -n ${namespace}`]) {
    expect(await checkout.show(`kubectl delete ${what} --wait=false`)).toContain(DENIED);
  }
  expect(await listKeptClaims(namespace)).toBe(CLAIMS);
}

/** Waits until the namespace is gone. Ends its terminating pods, as their kubelet would. */
async function expectGone(namespace: string): Promise<void> {
  const findNamespace = async () => {
    const pods = `/api/v1/namespaces/${namespace}/pods`;
    for (const { metadata } of await guard.api.admin.list(pods)) {
      if (metadata.deletionTimestamp === undefined) continue;
      await checkout.show(`kubectl delete pod ${metadata.name} -n ${namespace} --force --grace-period=0`);
    }
    return checkout.paste(`kubectl get namespace ${namespace} --ignore-not-found -o name`);
  };
  await expect.poll(findNamespace, POLL).toBe('');
}

async function protectWithInit(namespace: string): Promise<void> {
  await runInNamespace(guard.api, namespace, etcd);
  await checkout.paste(`${INIT} -n ${namespace} | kubectl apply -f -`);
}

/** Returns the manual's minimal EtcdGuard for this namespace. */
const writeByHand = (namespace: string) =>
  readBlock('docs/reference/etcdguard.md:minimal').replace('namespace: default', `namespace: ${namespace}`);

async function protectByHand(namespace: string, policy = '{}'): Promise<void> {
  await checkout.write(`${namespace}.yaml`, `${writeByHand(namespace)}  policy: ${policy}\n`);
  await checkout.paste(`kubectl apply -f ${namespace}.yaml`);
  await checkout.paste(`kubectl label namespace ${namespace} etcd-guard.io/protect=enabled --overwrite`);
}

describe('without auto-protect', { timeout: TIMEOUT_MS }, () => {
  beforeAll(() => install('autoProtect.enabled=false'), TIMEOUT_MS);
  afterAll(stopCluster);

  test("init's EtcdGuard keeps the data, until the command that the denial prints is run", async () => {
    await protectWithInit('printed');
    await expectProtected('printed');
    const readColumns = () => checkout.paste('kubectl get etcdguards -n printed -o wide');
    await expect.poll(readColumns, POLL).toMatch(/DELETION PROTECTION +MODE\n.* True +Enforce$/);

    const denial = await tryToDelete('namespace printed');
    await checkout.paste(denial.slice(denial.indexOf('kubectl patch')));
    await checkout.paste('kubectl delete namespace printed --wait=false');
    await expectGone('printed');
  });

  test("the manual's minimal EtcdGuard keeps the data", async () => {
    await runInNamespace(guard.api, 'by-hand', etcd);
    await protectByHand('by-hand');
    await expectProtected('by-hand');
    expect(await readGuard('by-hand', FIELD)).toBe('');
  });

  test('deploy/etcd keeps its data, and is removed as its README says', async () => {
    await checkout.paste('kubectl apply -k deploy/etcd');
    const port = { spec: { members: { port: etcd.member('etcd-0').port } } };
    await checkout.paste(`kubectl patch etcdguard etcd -n etcd --type=merge -p '${JSON.stringify(port)}'`);
    for (const { name } of etcd.members) {
      const binding = { metadata: { name }, target: { kind: 'Node', name: 'node-a' } };
      const bind = () => guard.api.admin.requestText('POST', `/api/v1/namespaces/etcd/pods/${name}/binding`, binding);
      await expect.poll(bind, POLL).toContain('Success');
    }
    await reportRunning(guard.api, 'etcd', etcd);
    await expectProtected('etcd');

    expect(await checkout.show('kubectl delete -k deploy/etcd --wait=false')).toContain(DENIED);
    const left = await checkout.paste('kubectl get services,statefulsets,etcdguards -n etcd -o name');
    expect(left).toBe('statefulset.apps/etcd\netcdguard.etcd-guard.io/etcd');
    expect(await listKeptClaims('etcd')).toBe(CLAIMS);

    await Promise.all([checkout.paste(readBlock('deploy/etcd/README.md:remove')), expectGone('etcd')]);
  });

  test.each([
    ['from-init', () => checkout.paste(`${INIT} -n from-init | sed -n '/^apiVersion: etcd-guard.io/,$p'`)],
    ['from-manual', async () => writeByHand('from-manual')],
  ])('helm uninstall finishes, and keeps the protection, if the chart has the EtcdGuard %s', async (name, print) => {
    await runInNamespace(guard.api, name, etcd);
    await checkout.write(`${name}/Chart.yaml`, JSON.stringify({ apiVersion: 'v2', name, version: '1.0.0' }));
    await checkout.write(`${name}/templates/guard.yaml`, await print());
    await checkout.paste(`kubectl label namespace ${name} etcd-guard.io/protect=enabled
      helm install db ./${name} -n ${name}`);
    await expectProtected(name);

    await checkout.paste(`helm uninstall db -n ${name}`);
    expect(await checkout.paste(`helm list -n ${name} --uninstalling --deployed --failed --short`)).toBe('');
    await expectProtected(name);
  });

  test('"Stop pending deletions" keeps a namespace whose owner is deleted through scripts/uninstall.sh', async () => {
    const OWNER = 'ClusterRole/tenant';
    const { uid } = (
      await guard.api.admin.create('/apis/rbac.authorization.k8s.io/v1/clusterroles', { metadata: { name: 'tenant' } })
    ).metadata;
    const ownerReferences = [{ apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'ClusterRole', name: 'tenant', uid }];
    for (const namespace of ['forgotten', 'saved']) {
      await protectWithInit(namespace);
      await expectProtected(namespace);
      await guard.api.admin.patch(`/api/v1/namespaces/${namespace}`, { metadata: { ownerReferences } });
    }
    const checkOwner = () => checkout.show(readBlock('docs/operate/overrides.md:check-owner', { OWNER }));
    expect(await checkOwner()).toMatch(new RegExp(`^UID +DELETED\n${uid} +<none>$`));

    await checkout.paste(`kubectl delete ${OWNER}`);
    expect(await checkout.paste(readBlock('docs/operate/overrides.md:list-owned-namespaces'))).toBe(
      `forgotten\n  ${OWNER} ${uid}\nsaved\n  ${OWNER} ${uid}`,
    );
    expect(await checkOwner()).toContain('NotFound');
    await checkout.paste(readBlock('docs/operate/overrides.md:keep-namespace', { NS: 'saved' }));
    expect(await listKeptClaims('forgotten')).toBe(CLAIMS);

    expect(await checkout.show('scripts/uninstall.sh')).toContain('etcd-guard is gone, and nothing of it is left');
    await expectGone('forgotten');
    expect(await listKeptClaims('saved')).toBe(CLAIMS);
  });
});

describe('with autoProtect.deletionProtection=false', () => {
  beforeAll(async () => {
    await install('autoProtect.deletionProtection=false');
    const namespaces = ['unset', 'declined', 'automatic', 'taken-over'];
    await Promise.all(namespaces.map((namespace) => runInNamespace(guard.api, namespace, etcd)));
    await protectByHand('unset');
    await protectByHand('declined', '{deletionProtection: false}');
    for (const namespace of namespaces) await waitForRecords(namespace);
  }, TIMEOUT_MS);

  afterAll(stopCluster);

  test('protects an EtcdGuard without the field, and never one with false', { timeout: TIMEOUT_MS }, async () => {
    await expectProtected('unset');
    expect(await tryToDelete('namespace declined')).toContain('"declined" deleted');
    await checkout.paste('kubectl delete namespace declined --wait=false');
    await expectGone('declined');
  });

  test("writes the chart's false into the EtcdGuards of auto-protect", { timeout: TIMEOUT_MS }, async () => {
    await expect.poll(() => readGuard('automatic', FIELD), POLL).toBe('false');
    await checkout.paste('kubectl delete namespace automatic --wait=false');
    await expectGone('automatic');
    expect(await readGuard('unset', FIELD)).toBe('');
  });

  test("drops that false when init's EtcdGuard takes over", { timeout: TIMEOUT_MS }, async () => {
    await expect.poll(() => readGuard('taken-over', FIELD), POLL).toBe('false');
    const output = await checkout.show(`${INIT} -n taken-over | kubectl apply -f -`);
    expect(output).toContain('changes policy.deletionProtection of EtcdGuard etcd from false to true');
    await expectProtected('taken-over');
  });
});
