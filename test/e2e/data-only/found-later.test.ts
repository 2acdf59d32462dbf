// etcd clusters that auto-protect finds in a state in which it has no connection for them, and that change afterwards.
import { afterAll, beforeAll, inject, test, type TestContext } from 'vitest';
import { readBlock } from '../../harness/docs/blocks.ts';
import {
  ALLOWED,
  DataOnlyCluster,
  getClaimPath,
  getGuardPath,
  getNamespacePath,
  POLL,
  PROTECTED,
  type Setup,
} from '../../harness/installations/data-only-cluster.ts';
import { waitUntilGone } from '../../harness/kubernetes/gone.ts';
import { findLoginEtcd } from '../../harness/programs/login-etcd.ts';
import { ROOT_PASSWORD } from '../../harness/workloads/helm-etcd-chart.ts';
import type { HelmEtcd } from '../../harness/workloads/helm-etcd.ts';
import { awaitMetrics, installAndSettle } from './setups.ts';

const STANDALONE = 'set env sts/etcd ETCD_INITIAL_CLUSTER=$(POD_NAME)=http://$(POD_NAME).etcd:2380';
/** With variables from a Secret, the spec no longer shows that a pod has no peers. */
const HIDE_SETTINGS =
  'patch sts/etcd --type=json -p [{"op":"add","path":"/spec/template/spec/containers/0/envFrom","value":[{"secretRef":{"name":"etcd"}}]}]';

let cluster: DataOnlyCluster;
let binaries: string;

beforeAll(async () => {
  binaries = await findLoginEtcd();
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.171');
});

afterAll(() => cluster?.stop());

async function install({ onTestFinished }: TestContext, setup: Setup): Promise<HelmEtcd> {
  const etcd = await installAndSettle(cluster, { ...setup, binaries });
  onTestFinished(() => cluster.remove(etcd));
  return etcd;
}

/** Makes the change while etcd has opted out, so that auto-protect finds the result as a new etcd cluster. */
async function changeUnseen(etcd: HelmEtcd, change: () => Promise<unknown>): Promise<void> {
  await cluster.kubectl(etcd, 'label sts/etcd etcd-guard.io/protect=disabled');
  await waitUntilGone(cluster, getGuardPath(etcd), POLL.timeout);
  await change();
  await cluster.kubectl(etcd, 'label sts/etcd etcd-guard.io/protect-');
}

async function rollOut(etcd: HelmEtcd, ...commands: readonly string[]): Promise<void> {
  for (const command of commands) await cluster.kubectl(etcd, command);
  await etcd.awaitRollout();
}

test.concurrent.for([
  ['is a literal', `ETCD_ROOT_PASSWORD=${ROOT_PASSWORD}`],
  ['is not in its pods', 'ETCD_ROOT_PASSWORD-'],
])('an etcd whose password %s is protected, and fully after "Add a password"', async ([, variable], context) => {
  const { expect } = context;
  const etcd = await install(context, { barrier: 'a password', replicas: 3 });
  await changeUnseen(etcd, () => rollOut(etcd, `set env sts/etcd ${variable}`));
  await cluster.awaitProtection(etcd);
  await awaitMetrics(cluster, etcd);
  const judgeLeader = async () => cluster.judge(`${getNamespacePath(etcd)}/pods/${await etcd.findLeader()}`);
  await expect.poll(judgeLeader, POLL).toContain('Reason: LeaderProtected');

  const values = { NAME: etcd.name, NS: etcd.namespace, PASSWORD: ROOT_PASSWORD };
  await cluster.checkout.paste(readBlock('docs/reference/etcdguard.md:store-password', values));
  await cluster.checkout.paste(readBlock('docs/reference/etcdguard.md:grant-password', values));
  await cluster.checkout.paste(readBlock('docs/reference/etcdguard.md:name-password', values));
  await expect.poll(() => cluster.judge(getClaimPath(etcd, 'data-etcd-1')), POLL).toContain('Reason: DataInUse');
});

test.concurrent('an etcd that is found with a crashed member keeps its data', async (context) => {
  const { expect } = context;
  const etcd = await install(context, { barrier: 'a password and TLS', replicas: 3 });
  await changeUnseen(etcd, async () => {
    await etcd.getProcess('etcd-2').kill();
    await expect.poll(() => cluster.kubectl(etcd, 'get sts/etcd'), POLL).toContain('2/3');
  });
  await cluster.awaitRecords(etcd);
  const kept = expect.stringMatching(PROTECTED);
  await expect.poll(() => cluster.judgeData(etcd), POLL).toEqual([kept, kept, kept, ALLOWED]);
  await etcd.getProcess('etcd-1').kill();
  await cluster.awaitProtection(etcd);
});

test.concurrent.for<[string, readonly string[]]>([
  ['specs', [STANDALONE]],
  ['metrics', [STANDALONE, HIDE_SETTINGS]],
])(
  'the only PVC with data stays after a scale-up to three clusters that the %s show',
  async ([, commands], context) => {
    const { expect } = context;
    const etcd = await install(context, { barrier: 'a password', replicas: 1 });
    await rollOut(etcd, ...commands);
    await etcd.scale(3);
    await cluster.awaitRecords(etcd, ['data-etcd-0', 'data-etcd-1', 'data-etcd-2']);
    await etcd.getProcess('etcd-0').kill();
    await expect.poll(() => cluster.kubectl(etcd, 'get sts/etcd'), POLL).toContain('2/3');
    await cluster.awaitNewStatus(etcd);
    await cluster.kubectl(etcd, 'delete pvc --all --wait=false');
    expect(await cluster.listIntactClaims(etcd)).toEqual(['data-etcd-0']);
  },
);

test.concurrent('an etcd behind a blocked port that grows after init keeps its new PVCs', async (context) => {
  const { expect } = context;
  const etcd = await install(context, { barrier: 'a blocked port', replicas: 1 });
  await cluster.checkout.paste(`etcd-guard init -n ${etcd.namespace} | kubectl apply -f -`);
  await expect.poll(() => cluster.kubectl(etcd, 'get etcdguards --show-labels'), POLL).not.toContain('made-by');
  for (const replicas of [2, 3]) {
    await etcd.addMember(`etcd-${replicas - 1}`);
    await etcd.install({ replicas, state: 'existing' });
  }
  await cluster.awaitRecords(etcd, ['data-etcd-0', 'data-etcd-1', 'data-etcd-2']);
  await expect.poll(() => cluster.judge(getClaimPath(etcd, 'data-etcd-2')), POLL).toMatch(PROTECTED);
});
