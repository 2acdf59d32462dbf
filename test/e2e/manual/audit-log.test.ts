// Runs the audit policy and the query of docs/reference/observability.md on the default installation.
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { readBlock } from '../../harness/docs/blocks.ts';
import { LASTING_LEADER, startEtcdCluster, type EtcdCluster } from '../../harness/etcd/etcd-cluster.ts';
import { AutoProtected } from '../../harness/installations/auto-protected.ts';
import { Checkout } from '../../harness/installations/checkout.ts';
import { bindClaim, CLAIMS } from '../../harness/kubernetes/claims.ts';
import { findFreePort } from '../../harness/network/loopback.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../../harness/processes/reaper.ts';
import { until } from '../../harness/processes/until.ts';
import { requireBinary } from '../../harness/programs/require-binary.ts';
import { claim } from '../../harness/workloads/etcd-pods.ts';
import { statefulSet } from '../../harness/workloads/stateful-etcd.ts';

const POLL = { timeout: 60_000, interval: 1_000 };

let directory: TemporaryDirectory;
let cluster: AutoProtected;
let checkout: Checkout;
let etcd: EtcdCluster;

beforeAll(async () => {
  requireBinary('jq');
  directory = await createTemporaryDirectory('audit');
  const [policy, log] = [join(directory.path, 'policy.yaml'), join(directory.path, 'audit.log')];
  await writeFile(policy, readBlock('docs/reference/observability.md:audit-policy'));
  cluster = await AutoProtected.start(inject('program'), {
    apiArgs: [`--audit-policy-file=${policy}`, `--audit-log-path=${log}`],
  });
  checkout = await Checkout.create(cluster.api, { program: inject('program') });
  await checkout.paste(`ln -s ${log} audit.log`);
  await runEtcd();
  const areClaimsProtected = async () =>
    (await checkout.paste('kubectl get etcdguards -o yaml')).includes('keeps data');
  await until('the PVCs are protected', areClaimsProtected, { timeoutMs: POLL.timeout, intervalMs: POLL.interval });
}, 240_000);

afterAll(async () => {
  await checkout?.remove();
  await cluster?.stop();
  await etcd?.stop();
  await directory?.remove();
});

async function runEtcd(): Promise<void> {
  const names = ['etcd-0', 'etcd-1', 'etcd-2'];
  const hosts = names.map((_, ordinal) => `127.0.0.${124 + ordinal}`);
  const port = await findFreePort(hosts[0]);
  etcd = await startEtcdCluster({ ...LASTING_LEADER, names, hosts, clientPort: port });
  for (const name of names) await bindClaim(cluster.api, await cluster.api.admin.create(CLAIMS, claim(`data-${name}`)));
  const command = ['etcd', '--data-dir=/data/etcd', `--listen-client-urls=http://0.0.0.0:${port}`];
  const container = { name: 'etcd', image: 'etcd:test', command, volumeMounts: [{ name: 'data', mountPath: '/data' }] };
  const pods = { replicas: names.length, port, spec: { containers: [container] } };
  await cluster.run('default', statefulSet({ name: 'etcd', claims: true }, pods), etcd);
}

/** Returns a line for each request of the administrator in the log, such as `patch statefulsets/etcd/scale 200`. */
async function listRequests(): Promise<readonly string[]> {
  const format = String.raw`"\(.verb) \([.objectRef | .resource, .name, .subresource | values] | join("/")) \(.responseStatus.code)"`;
  const lines = await checkout.paste(`jq -r 'select(.user.username == "kubernetes-admin") | ${format}' audit.log`);
  return lines.split('\n');
}

const runQuery = () => checkout.paste(readBlock('docs/reference/observability.md:audit-query'));

test('the log has the denied deletion of a PVC, its override, and the deletion that follows', async () => {
  const values = { NS: 'default', PVC: 'data-etcd-1', REASON: 'drill' };
  const deletion = readBlock('docs/operate/overrides.md:delete-overridden-pvc', values);
  await expect.poll(() => checkout.show(`${deletion.trim()} --dry-run=server`), POLL).toContain('DataInUse');
  await checkout.paste(
    readBlock('docs/operate/overrides.md:break-glass', values).replace('pod POD', 'pvc data-etcd-1'),
  );
  await checkout.paste(deletion);

  await expect.poll(listRequests, POLL).toContain('patch persistentvolumeclaims/data-etcd-1 200');
  const request = 'kubernetes-admin\tdelete\tpersistentvolumeclaims/default/data-etcd-1';
  await expect.poll(runQuery, POLL).toContain(`${request}\tallow\tBreakGlass`);
  expect(await runQuery()).toContain(`${request}\tdeny\tDataInUse`);
});

test('the log has the deletion of a namespace', async () => {
  await checkout.paste('kubectl create namespace shop && kubectl delete namespace shop --wait=false');
  await expect.poll(listRequests, POLL).toContain('delete namespaces/shop 200');
});

test('the log shows who has scaled a StatefulSet to 0, and who has deleted it', async () => {
  // The first test has left a PVC Terminating, whose data the scale-down would lose.
  await checkout.paste(readBlock('docs/operate/remove-etcd.md:suspend', { NAME: 'etcd', NS: 'default' }));
  await checkout.paste('kubectl scale statefulset etcd --replicas=0 && kubectl delete statefulset etcd --wait=false');
  await expect
    .poll(listRequests, POLL)
    .toEqual(expect.arrayContaining(['patch statefulsets/etcd/scale 200', 'delete statefulsets/etcd 200']));
  expect(await runQuery()).toContain('kubernetes-admin\tscale\tstatefulsets/default/etcd\tallow\t');
});
