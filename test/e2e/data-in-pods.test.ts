// The chart without values keeps an etcd cluster of one or two members whose data would be lost with its pods.
import { afterAll, beforeAll, describe, inject, test } from 'vitest';
import { readBlock } from '../harness/docs/blocks.ts';
import {
  ALLOWED,
  DataOnlyCluster,
  findPrintedCommand,
  getGuardPath,
  getNamespacePath,
  POLL,
  type Setup,
} from '../harness/installations/data-only-cluster.ts';
import { IN_ORDER } from '../harness/installations/secured-etcd.ts';
import { until } from '../harness/processes/until.ts';
import { findLoginEtcd } from '../harness/programs/login-etcd.ts';
import { listPodNames } from '../harness/workloads/helm-etcd-chart.ts';
import type { HelmEtcd } from '../harness/workloads/helm-etcd.ts';

const LOSS = /denied the request: The data of etcd-\d would be lost with its pod: it is on an emptyDir\./;
const WAITS = 'drains and rollouts will wait';

let cluster: DataOnlyCluster;

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.191');
});

afterAll(() => cluster?.stop());

const getPodPath = (etcd: HelmEtcd, pod = 'etcd-0') => `${getNamespacePath(etcd)}/pods/${pod}`;

function tryEviction(etcd: HelmEtcd, name: string): Promise<string> {
  return cluster.admin.requestText('POST', `${getPodPath(etcd, name)}/eviction?dryRun=All`, { metadata: { name } });
}

const judgeEviction = (etcd: HelmEtcd, name: string) => tryEviction(etcd, name).then(() => ALLOWED, String);

async function installProtected(setup: Setup): Promise<HelmEtcd> {
  const etcd = await cluster.install({ binaries: await findLoginEtcd(), onEmptyDirs: true, ...setup });
  const isProtected = async () => LOSS.test(await cluster.judge(getPodPath(etcd)));
  await until(`the pods of ${etcd.nodeName} are protected`, isProtected, { timeoutMs: POLL.timeout });
  return etcd;
}

describe.concurrent.each([
  ['one member', { barrier: 'nothing', replicas: 1 }],
  ['two members', { barrier: 'nothing', replicas: 2 }],
  ['one member with a password', { barrier: 'a password', replicas: 1 }],
] as const)('%s on emptyDirs', (_, setup) => {
  let etcd: HelmEtcd;

  beforeAll(async () => {
    etcd = await installProtected(setup);
  });

  afterAll(() => cluster.remove(etcd));

  test("the status, check and the changelog's command say that drains will wait", IN_ORDER, async ({ expect }) => {
    await expect.poll(() => cluster.kubectl(etcd, 'get etcdguards'), POLL).toContain('DataNotPersistent');
    const listed = await cluster.checkout.paste(readBlock('CHANGELOG.md:list-data-in-pods'));
    expect(listed).toMatch(new RegExp(`^${etcd.namespace}/etcd: .*${WAITS}`, 'm'));
    const check = await cluster.checkout.attempt(`etcd-guard check node/${etcd.nodeName} -n ${etcd.namespace}`);
    expect(check).toMatchObject({ exitCode: 1, stdout: expect.stringContaining('Drains and rollouts wait') });
  });

  test('each deletion is denied, and each eviction is told to retry', IN_ORDER, async ({ expect }) => {
    for (const pod of etcd.pods) {
      expect(await cluster.kubectl(etcd, `delete pod ${pod}`)).toMatch(LOSS);
      await expect(tryEviction(etcd, pod)).rejects.toMatchObject({ code: 429, message: expect.stringMatching(LOSS) });
    }
    expect(await etcd.hasData()).toBe(true);
  });

  test('scaling to 0 is denied, and a rollout waits', IN_ORDER, async ({ expect }) => {
    expect(await cluster.kubectl(etcd, 'scale statefulset etcd --replicas=0')).toMatch(LOSS);
    await cluster.kubectl(etcd, 'rollout restart statefulset etcd');
    await expect
      .poll(() => cluster.kubectl(etcd, 'get events --field-selector=reason=FailedDelete'), POLL)
      .toMatch(LOSS);
    expect(await etcd.hasData()).toBe(true);
  });

  test('the namespace can be deleted, and helm uninstall finishes', IN_ORDER, async ({ expect }) => {
    expect(await cluster.judge(getNamespacePath(etcd))).toBe(ALLOWED);
    await etcd.uninstall();
  });
});

test.concurrent('two members shrink to one only after the member is removed from etcd', async ({ expect }) => {
  const etcd = await installProtected({ barrier: 'nothing', replicas: 2 });
  const denial = await cluster.kubectl(etcd, 'scale statefulset etcd --replicas=1');
  expect(denial).toMatch(LOSS);
  expect(denial).toContain('Next: for fewer members, remove them from etcd first');
  await etcd.moveLeader('etcd-0');
  await etcd.removeMember('etcd-1');
  await until('the scale-down is allowed', () => etcd.scale(1).then(() => true), { timeoutMs: POLL.timeout });
  expect(await etcd.hasData()).toBe(true);
  await cluster.remove(etcd);
});

test.concurrent("the denial's command for disposable data lasts, and lets the eviction pass", async ({ expect }) => {
  const etcd = await installProtected({ barrier: 'nothing', replicas: 1 });
  await cluster.checkout.paste(findPrintedCommand(await judgeEviction(etcd, 'etcd-0'), 'kubectl patch etcdguard'));
  await cluster.awaitNewStatus(etcd);
  expect(await judgeEviction(etcd, 'etcd-0')).toBe(ALLOWED);
  const { status } = await cluster.admin.get(getGuardPath(etcd));
  expect(JSON.stringify(status)).toContain("a drain of its node deletes all of etcd's data");
  await cluster.remove(etcd);
});

test.concurrent('init says that drains will wait, and helm uninstall finishes under its EtcdGuard', async ({
  expect,
}) => {
  const etcd = await installProtected({ barrier: 'nothing', replicas: 1 });
  const init = await cluster.checkout.show(`etcd-guard init -n ${etcd.namespace} | kubectl apply -f -`);
  expect(init).toContain(WAITS);
  const readPolicy = async () => (await cluster.admin.get(getGuardPath(etcd))).spec?.['policy'];
  await expect.poll(readPolicy, POLL).not.toMatchObject({ shutdown: 'Allow' });
  expect(await cluster.judge(getPodPath(etcd))).toMatch(LOSS);
  await etcd.uninstall();
  await cluster.remove(etcd);
});

test.concurrent('one member grows to three, and then a follower can be evicted', async ({ expect }) => {
  const etcd = await installProtected({ barrier: 'nothing', replicas: 1 });
  await cluster.kubectl(
    etcd,
    'patch statefulset etcd -p {"spec":{"updateStrategy":{"$patch":"replace","type":"OnDelete"}}}',
  );
  const args = '/spec/template/spec/containers/0/args';
  for (const replicas of [2, 3]) {
    const peers = listPodNames('etcd', replicas).map((pod) => `${pod}=http://${pod}.etcd:2380`);
    const patch = [
      { op: 'add', path: `${args}/-`, value: `--initial-cluster=${peers.join()}` },
      { op: 'add', path: `${args}/-`, value: '--initial-cluster-state=existing' },
      { op: 'replace', path: '/spec/replicas', value: replicas },
    ];
    await etcd.addMember(`etcd-${replicas - 1}`);
    expect(await cluster.kubectl(etcd, `patch statefulset etcd --type=json -p ${JSON.stringify(patch)}`)).toContain(
      'patched',
    );
    await expect.poll(() => cluster.kubectl(etcd, 'get etcdguards'), POLL).toContain(` ${replicas}/${replicas} `);
  }
  await etcd.moveLeader('etcd-0');
  await expect.poll(() => judgeEviction(etcd, 'etcd-2'), POLL).toBe(ALLOWED);
  expect(await etcd.hasData('etcd-2')).toBe(true);
  await cluster.remove(etcd);
});

test("audit mode only reports the denial, and the chart's value turns the rule off", async ({ expect }) => {
  const etcd = await installProtected({ barrier: 'nothing', replicas: 1 });
  await cluster.guard.install('mode=audit');
  const deletion = () => cluster.kubectl(etcd, 'delete pod etcd-0 --dry-run=server');
  await expect.poll(deletion, POLL).toMatch(/deleted.*Warning: .*would be lost with its pod/s);
  await cluster.guard.install('autoProtect.deletionProtection=false');
  await expect.poll(deletion, POLL).toMatch(/deleted.*Warning: .*policy quorum: Warn/s);
});
