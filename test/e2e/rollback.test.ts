import { execa } from 'execa';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, inject, it } from 'vitest';
import { CHART } from '../../scripts/chart/files.ts';
import { ROOT } from '../deploy/manifests.ts';
import { PROTECTED } from '../harness/admission-webhook.ts';
import { AutoProtected } from '../harness/auto-protected.ts';
import { earlierProgram, earlierTree, FIRST_CHART } from '../harness/earlier-program.ts';
import { startEtcdCluster, type EtcdCluster } from '../harness/etcd-cluster.ts';
import { helmBinary } from '../harness/helm.ts';
import { readUpgradeBlocks } from '../harness/installation-pages.ts';
import type { KubeApiserver } from '../harness/kube-apiserver.ts';
import { freePort } from '../harness/loopback.ts';
import { temporaryDirectory, type TemporaryDirectory } from '../harness/reaper.ts';
import { statefulSet } from '../harness/stateful-etcd.ts';

const POLL = { timeout: 60_000, interval: 200 };
const LEADER_DENIED = /denied the request: .*\blead/;
/** Auto-protect labels the first namespace `auto`. The second is labelled `enabled`. */
const [AUTO, ENABLED] = ['shop', 'bank'];
const [, ROLLBACK = ''] = readUpgradeBlocks('With Helm');
const [UPGRADE_AGAIN = ''] = readUpgradeBlocks('What a rollback changes');

let cluster: AutoProtected;
let etcd: EtcdCluster;
let directory: TemporaryDirectory;
let firstProgram: string;

beforeAll(async () => {
  firstProgram = await earlierProgram({ revision: FIRST_CHART });
  directory = await temporaryDirectory('rollback');
  await earlierTree(FIRST_CHART, CHART, directory.path);
  const install = `helm install etcd-guard ${join(directory.path, CHART)} -n etcd-guard --create-namespace`;
  cluster = await AutoProtected.start(inject('program'), { prepare: (api) => paste(api, install) });
  const hosts = ['127.0.0.195', '127.0.0.196', '127.0.0.197'];
  etcd = await startEtcdCluster({ members: 3, hosts, clientPort: await freePort(hosts[0]) });
  await etcd.moveLeader('etcd-0');
  const { admin } = cluster.api;
  await admin.create('/api/v1/namespaces', { metadata: { name: AUTO } });
  await admin.create('/api/v1/namespaces', { metadata: { name: ENABLED, labels: PROTECTED } });
  for (const namespace of [AUTO, ENABLED]) await cluster.run(namespace, buildStatefulSet(), etcd);
});

afterAll(async () => {
  await cluster?.stop();
  await etcd?.stop();
  await directory?.remove();
});

function buildStatefulSet(): unknown {
  const { port } = etcd.member('etcd-0');
  const peers = etcd.members.map(({ name }) => `${name}=http://${name}.etcd:2380`);
  const command = [
    'etcd',
    `--listen-client-urls=http://0.0.0.0:${port}`,
    `--initial-cluster=${peers.join(',')}`,
  ];
  const ports = [{ name: 'client', containerPort: port }];
  const spec = { containers: [{ name: 'etcd', image: 'etcd:test', command, ports }] };
  const manifest = statefulSet({ name: 'etcd' }, { replicas: 3, port, spec });
  return { ...Object(manifest), metadata: { name: 'etcd' } };
}

/** Runs Helm's commands in this checkout, without `--wait`: no controller runs the Deployment. */
async function paste({ kubeconfig }: KubeApiserver, commands: string): Promise<void> {
  const script = `helm() { "$HELM" "$@"; }\n${commands.replaceAll(' --wait', '')}`;
  const env = {
    KUBECONFIG: kubeconfig,
    HOME: directory.path,
    HELM: await helmBinary(),
    tag: 'new',
  };
  await execa('bash', ['-ec', script], { cwd: ROOT, env });
}

async function changeVersion(commands: string, program: string): Promise<void> {
  await cluster.stopReplica();
  await paste(cluster.api, commands);
  await cluster.startReplica(program);
}

const getGuardPath = (namespace: string) =>
  `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards/etcd`;
const readGuard = (namespace: string) => cluster.api.admin.get(getGuardPath(namespace));

/** Returns `allowed` or the denial of a dry run. */
function tryDelete(namespace: string, pod: string): Promise<string> {
  const path = `/api/v1/namespaces/${namespace}/pods/${pod}`;
  return cluster.api.admin.delete(path, { dryRun: ['All'] }).then(() => 'allowed', String);
}

it('a rollback to the release before auto-protect, and the next upgrade, do what docs/upgrading.md says', async () => {
  for (const namespace of [AUTO, ENABLED]) {
    await expect.poll(() => tryDelete(namespace, 'etcd-0'), POLL).toMatch(LEADER_DENIED);
    await expect.poll(() => readGuard(namespace), POLL).toHaveProperty('status.quorumSeenTime');
  }
  const { spec } = await readGuard(AUTO);
  expect(spec).toHaveProperty('policy.shutdown', 'Allow');

  await changeVersion(ROLLBACK, firstProgram);
  await expect.poll(() => tryDelete(AUTO, 'etcd-0'), POLL).toBe('allowed');
  await expect.poll(() => tryDelete(ENABLED, 'etcd-1'), POLL).toContain('policy.unknown');
  await expect.poll(() => readGuard(AUTO), POLL).not.toHaveProperty('spec.policy.shutdown');
  // The field is only hidden until the next write of the object.
  await cluster.api.admin.patch(getGuardPath(AUTO), { metadata: { labels: { written: 'yes' } } });
  await cluster.api.admin.patch(getGuardPath(ENABLED), { spec: { policy: { unknown: 'Deny' } } });
  await expect.poll(() => tryDelete(ENABLED, 'etcd-1'), POLL).toBe('allowed');
  expect(await tryDelete(ENABLED, 'etcd-0')).toMatch(LEADER_DENIED);

  await changeVersion(UPGRADE_AGAIN, inject('program'));
  await expect.poll(() => tryDelete(AUTO, 'etcd-0'), POLL).toMatch(LEADER_DENIED);
  await expect.poll(async () => (await readGuard(AUTO)).spec, POLL).toEqual(spec);
  await expect.poll(() => readGuard(ENABLED), POLL).toHaveProperty('spec.policy.shutdown', 'Allow');
});
