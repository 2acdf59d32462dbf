import { afterAll, beforeAll, expect, inject, onTestFinished, test } from 'vitest';
import { GARBAGE_COLLECTOR } from '../../../src/decision/callers.ts';
import { readBlock, readShownOutput } from '../../harness/docs/blocks.ts';
import { RunbookShell } from '../../harness/docs/runbook-shell.ts';
import { AutoProtected } from '../../harness/installations/auto-protected.ts';
import { allocateAddresses } from '../../harness/kubernetes/pod-processes.ts';
import { TemplatedEtcd } from '../../harness/workloads/templated-etcd.ts';

// Follows the denials of deletion protection until the data is gone, for an operator and for a namespace's admin.

const POLL = { timeout: 120_000, interval: 500 };
const CLAIMS = 'data-etcd-0 data-etcd-1 data-etcd-2';
const getAddress = allocateAddresses('127.0.187');

let cluster: AutoProtected;
let shell: RunbookShell;

beforeAll(async () => {
  cluster = await AutoProtected.start(inject('program'), { controllers: ['statefulset', 'clusterrole-aggregation'] });
  shell = await RunbookShell.open(cluster.api, { members: [] }, inject('program'));
}, 300_000);

afterAll(async () => {
  await shell?.close();
  await cluster?.stop();
});

async function run(commands: string): Promise<string> {
  const { exitCode, stdout, stderr } = await shell.run(commands, '');
  if (exitCode !== 0) throw new Error(`${commands}: ${stderr}`);
  return stdout;
}

/** Returns the error of commands that fail, or an empty string. */
async function attempt(commands: string): Promise<string> {
  const { exitCode, stderr } = await shell.run(commands, '');
  return exitCode === 0 ? '' : stderr;
}

function findPatch(denial: string): string {
  return /kubectl patch etcdguard .*/.exec(denial)?.[0] ?? 'false';
}

async function install(namespace: string): Promise<void> {
  const etcd = await TemplatedEtcd.prepare(cluster.api, namespace, getAddress);
  onTestFinished(() => etcd.stop());
  await etcd.apply({ replicas: 3 });
  const guard = `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards/etcd`;
  await expect.poll(() => cluster.api.admin.get(guard), POLL).toHaveProperty('status.health', '3/3');
  await expect.poll(() => attempt(`kubectl delete namespace ${namespace} --dry-run=server`), POLL).not.toBe('');
}

test('what is printed for all data lets a finalizer delete the PVCs while etcd runs', async () => {
  await install('finalized');
  const deletion = `kubectl delete pvc ${CLAIMS} -n finalized --dry-run=server`;
  const deleteClaims = () => attempt(deletion);
  const restore = async (): Promise<void> => {
    const patch = '{"spec":{"suspend":false,"policy":{"deletionProtection":true}}}';
    await run(`kubectl patch etcdguard etcd -n finalized --type=merge -p '${patch}'`);
    await expect.poll(deleteClaims, POLL).toContain('Reason: DataInUse');
  };
  await restore();

  expect(await deleteClaims()).toContain('To delete etcd with all its data, see docs/operate/remove-etcd.md');
  await run(readBlock('docs/operate/remove-etcd.md:release-running', { NAME: 'etcd', NS: 'finalized' }));
  await expect.poll(deleteClaims, POLL).toBe('');
  await restore();

  const deleteAsCollector = () => attempt(`${deletion} --as=${GARBAGE_COLLECTOR} --as-group=system:masters`);
  await expect.poll(deleteAsCollector, POLL).toContain('ValidatingAdmissionPolicy');
  await run(findPatch(await deleteAsCollector()));
  await expect.poll(deleteClaims, POLL).toBe('');
}, 400_000);

/** Creates what remains of an etcd cluster `kv` after `helm uninstall`: a PVC, and the EtcdGuard that has recorded it. */
async function addUninstalledEtcd(namespace: string): Promise<void> {
  const { admin } = cluster.api;
  const { metadata } = await admin.create(`/api/v1/namespaces/${namespace}/persistentvolumeclaims`, {
    metadata: { name: 'data-kv-0' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } }, volumeName: 'kv' },
  });
  const guards = `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards`;
  const spec = { selector: { matchLabels: { app: 'kv' } } };
  await admin.create(guards, {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name: 'kv' },
    spec,
  });
  const record = { pod: 'kv-0', claim: 'data-kv-0', member: 'a1', clusterId: 'c1', raftIndex: '7' };
  await admin.patch(`${guards}/kv/status`, { status: { volumes: { [metadata.uid ?? '']: record } } });
}

const asAdmin = (commands: string) => `kubectl() { command kubectl --as=dev "$@"; }\n${commands}`;

test("a namespace's admin deletes a running and an uninstalled etcd cluster, and then the namespace", async () => {
  await install('team');
  await addUninstalledEtcd('team');
  await run(`kubectl patch etcdguard etcd -n team --type=merge -p '{"spec":{"policy":{"shutdown":"Deny"}}}'`);
  await run('kubectl create rolebinding dev -n team --clusterrole=admin --user=dev');
  await run('kubectl create clusterrole delete-team --verb=delete --resource=namespaces --resource-name=team');
  await run('kubectl create clusterrolebinding delete-team --clusterrole=delete-team --user=dev');
  const deleteNamespace = () => attempt(asAdmin('kubectl delete namespace team --dry-run=server'));
  const follow = (block: string, names = '') => run(asAdmin(block.replaceAll(/(?:POD|PVC)\.\.\./g, names)));
  const values = { NS: 'team', STATEFULSET: 'etcd' };
  const listClaims = () => follow(readBlock('docs/operate/remove-etcd.md:list-all-pvcs', values));

  await expect.poll(deleteNamespace, POLL).toContain('remove-etcd.md#if-you-may-not-change-the-etcdguard');
  expect(await attempt(asAdmin(findPatch(await deleteNamespace())))).toContain('cannot patch resource "etcdguards"');
  expect(await attempt(asAdmin('kubectl delete statefulset etcd -n team'))).toContain('denied the request');

  await follow(readBlock('docs/operate/remove-etcd.md:stop-with-break-glass', values), 'etcd-0 etcd-1 etcd-2');
  const lines = (await listClaims()).split('\n').map((line) => line.split(' '));
  expect(lines.map(([guard, ...claims]) => [guard, ...claims.toSorted()].join(' '))).toEqual([
    readShownOutput('docs/operate/remove-etcd.md:list-all-pvcs'),
    'kv: data-kv-0',
  ]);
  for (const [, ...claims] of lines) {
    expect(await deleteNamespace()).toContain('Reason: DeletionProtected');
    await follow(readBlock('docs/operate/remove-etcd.md:delete-with-break-glass', values), claims.join(' '));
  }
  await expect.poll(listClaims, POLL).not.toContain('data-');
  await expect.poll(deleteNamespace, POLL).toBe('');
}, 400_000);
