// The commands of the runbooks, docs/operate/operating.md, docs/repair/members.md and related pages that run a program in a pod.
import type { V1StatefulSet } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { fillIn, readBlock, type BlockId } from '../../../harness/docs/blocks.ts';
import { readInlineCode } from '../../../harness/docs/inline-code.ts';
import { listRunbookCommands, listRunbooks } from '../../../harness/docs/runbook-commands.ts';
import { findMemberRow } from '../../driver/member-table.ts';
import { kubectl } from '../../driver/programs.ts';
import { waitUntil } from '../../driver/wait.ts';
import { enableAuthentication } from '../access.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { install, installWithTls } from '../install.ts';
import { awaitKeys, checkKeys, writeKeys } from '../keys.ts';
import { logInByShell } from '../login.ts';
import type { Edit } from '../page.ts';
import { awaitGuarded, settle } from '../protection.ts';
import { DONE, forceSnapshot } from '../restore.ts';
import { retry } from '../retry.ts';
import type { Scenario, Site } from '../scenario.ts';
import { copyDatabase, readStartReader } from '../unused-claim.ts';

type Words = Readonly<Record<string, string>>;

/** What each command that a runbook runs in a pod prints for a healthy etcd cluster. */
const OUTPUTS: Readonly<Record<string, RegExp>> = {
  'alarm list': /^$/,
  'alarm disarm': /^$/,
  'endpoint health': /(\btrue\b[^]*){3}/,
  'endpoint status --cluster': /(etcd-\d\.etcd[^]*){3}/,
  'endpoint status -w': /127\.0\.0\.1:2379/,
  'member list': /(started[^]*){3}/,
  'etcd-guard status': /\/etcd +etcd-\d +3\/3 /,
  readyz: /^ok$/m,
};

function listExecCommands(): readonly string[] {
  return [...new Set(listRunbooks().flatMap(listRunbookCommands))].filter((command) => command.includes(' exec '));
}

function getNames({ namespace, name }: RepairedEtcd): Words {
  return { NS: namespace, NAME: name, GUARD: name, VIA: 'etcd-0', POD: 'etcd-0' };
}

function follow({ etcd, terminal }: Site, id: BlockId, words: Words = {}): Promise<string> {
  return terminal.paste(readBlock(id, { ...getNames(etcd), ...words }));
}

async function expectOutput({ etcd, terminal }: Site, command: string, words: Words = {}): Promise<void> {
  const [, expected] = Object.entries(OUTPUTS).find(([text]) => command.includes(text)) ?? [];
  assert.ok(expected, `OUTPUTS has no entry for ${command}`);
  const { stdout, output } = await terminal.attempt(fillIn(command, { ...getNames(etcd), ...words }));
  assert.match(stdout, expected, `${command} has printed:\n${output}`);
  assert.doesNotMatch(output, /^error/im);
}

async function findLeader(etcd: RepairedEtcd): Promise<string> {
  const id = await etcd.readField('etcd-0', ['endpoint', 'status'], 'Leader');
  const ids = await Promise.all(etcd.members.map((pod) => etcd.readStatus(pod, 'MemberID')));
  return etcd.members[ids.indexOf(id)] ?? assert.fail('etcd has no leader');
}

/** Runs the runbooks' etcdctl commands, after this edit. */
async function runEtcdctl(site: Site, edit: Edit = (command) => command): Promise<void> {
  const { etcd, terminal } = site;
  for (const command of listExecCommands().filter((line) => line.includes('etcdctl'))) {
    await expectOutput(site, edit(fillIn(command, getNames(etcd))));
  }

  const leader = await findLeader(etcd);
  const follower = leader === 'etcd-0' ? 'etcd-1' : 'etcd-0';
  const words = { ...getNames(etcd), LEADER: leader, ID: await etcd.readMemberId(follower) };
  await terminal.paste(
    edit(readInlineCode('docs/runbooks/EtcdGuardHandOffsFail.md', 'kubectl -n NS exec LEADER', words)),
  );
  assert.equal(await findLeader(etcd), follower);
}

async function runInReplica(site: Site): Promise<void> {
  const selector = ['-n', 'etcd-guard', '-l', 'app.kubernetes.io/name=etcd-guard'];
  const replica = { POD: await kubectl('get', 'pods', ...selector, '-o', 'jsonpath={.items[0].metadata.name}') };
  const commands = [
    ...listExecCommands().filter((command) => !command.includes('etcdctl')),
    readBlock('docs/operate/operating.md:status'),
    readBlock('docs/protect/auto-protect.md:status'),
    readBlock('docs/operate/guard-down.md:ask-readiness'),
  ];
  for (const command of commands) await expectOutput(site, command, replica);
  assert.match(await follow(site, 'docs/operate/guard-down.md:look'), /Running[^]*"msg":/);
  for (const command of listRunbookCommands('EtcdGuardReplicaDown.md')) {
    await site.terminal.paste(fillIn(command, replica));
  }
}

/** Runs `init` in etcd-guard's pod: for the namespace, for one etcd cluster, and for all namespaces. */
async function recreateGuard({ etcd, terminal }: Site): Promise<void> {
  const init = readInlineCode('docs/runbooks/EtcdGuardUnguardedPods.md', 'kubectl exec', getNames(etcd));
  for (const command of [init, readBlock('docs/reference/etcdguard.md:create-guard', getNames(etcd))]) {
    await etcd.patchGuard({ policy: { deletionProtection: false } });
    await retry('the EtcdGuard is deleted', () => etcd.kubectl('delete', 'etcdguard', etcd.name));
    // Auto-protect may have created the EtcdGuard again meanwhile.
    assert.match(await terminal.paste(command), /^etcdguard\S+ (created|configured)$/m);
    await awaitGuarded(etcd);
  }

  const alias = `shopt -s expand_aliases\n${readBlock('docs/reference/command-line.md:alias')}`;
  const { stdout } = await terminal.attempt(
    alias + readInlineCode('docs/protect/auto-protect.md', 'etcd-guard init -A'),
  );
  assert.match(stdout, new RegExp(`kind: EtcdGuard\nmetadata:\n  name: etcd\n  namespace: ${etcd.namespace}\n`));
}

/** The runbook EtcdGuardNoLeader says that a login fails without a quorum. */
async function logInWithoutQuorum({ etcd, terminal }: Site, edit: Edit): Promise<void> {
  const command = listRunbookCommands('EtcdGuardNoLeader.md').find((line) => line.includes('etcdctl')) ?? '';
  await etcd.patchGuard({ suspend: true });
  await retry('etcd is scaled down', () => etcd.kubectl('scale', 'statefulset/etcd', '--replicas=1'));
  await waitUntil('only etcd-0 is left', () => etcd.pods.size === 1);
  const { output } = await terminal.attempt(edit(fillIn(command, getNames(etcd))));
  assert.match(output, /deadline exceeded|no leader/);
  await etcd.kubectl('scale', 'statefulset/etcd', '--replicas=3');
  await etcd.patchGuard({ suspend: false });
}

export const runbooks: Scenario = {
  name: 'runbooks',
  summary: "the runbooks' commands in the pods of etcd and etcd-guard",
  keeps: ['first'],
  async run(site) {
    await install(site.etcd);
    await runInReplica(site);
    await runEtcdctl(site);
    await recreateGuard(site);
  },
};

export const options: Scenario = {
  name: 'options',
  summary: "the runbooks' etcdctl commands with TLS and a password",
  keeps: ['first'],
  async run(site) {
    const { etcd } = site;
    const password = `it's "$HOME" now`;
    await installWithTls(etcd, { shell: true, env: { ETCD_BCRYPT_COST: '4' } });
    await enableAuthentication(etcd, password);
    etcd.etcdctlFlags.push(`--user=root:${password}`);
    await settle(etcd);
    const logIn = logInByShell(site, { SECRET: 'etcd-login', KEY: 'password' });
    const edit: Edit = (command) => `${logIn(command)} ${readBlock('docs/repair/README.md:tls')}`;
    await runEtcdctl(site, edit);
    await logInWithoutQuorum(site, edit);
  },
};

/** Returns the former value of ETCD_INITIAL_CLUSTER. */
async function addFourthMember(etcd: RepairedEtcd): Promise<string> {
  const { spec } = await etcd.cluster.request<V1StatefulSet>('GET', etcd.statefulSetPath);
  const members = spec?.template.spec?.containers[0]?.env?.find(({ name }) => name === 'ETCD_INITIAL_CLUSTER')?.value;
  assert.ok(members);
  const url = etcd.getPeerUrl('etcd-3');
  const settings = [`ETCD_INITIAL_CLUSTER=${members},etcd-3=${url}`, 'ETCD_INITIAL_CLUSTER_STATE=existing'];
  // The partition spares the other members a restart.
  await etcd.setStrategy({ rollingUpdate: { partition: 3 } });
  await etcd.kubectl('set', 'env', 'statefulset/etcd', ...settings);
  await retry('etcd-3 is added', () => etcd.etcdctl('etcd-0', ['member', 'add', 'etcd-3', `--peer-urls=${url}`]));
  await etcd.kubectl('scale', 'statefulset/etcd', '--replicas=4');
  await etcd.awaitHealthyVoters(4);
  await awaitKeys(etcd, 'etcd-3', 'first');
  return members;
}

/** Gives the files to root, and adds a `lost+found` that the reader may not open. */
async function giveToRoot(etcd: RepairedEtcd, claimName: string): Promise<void> {
  const script =
    'busybox chown -R 0 /old && busybox mkdir -p -m 700 /old/lost+found && busybox chown 1 /old/lost+found';
  const volumeMounts = [{ name: 'old', mountPath: '/old' }];
  const spec = {
    restartPolicy: 'Never',
    containers: [{ name: 'chown', image: 'busybox:1.37-musl', command: ['busybox', 'sh', '-c', script], volumeMounts }],
    volumes: [{ name: 'old', persistentVolumeClaim: { claimName } }],
  };
  await kubectl('label', 'namespace', etcd.namespace, 'pod-security.kubernetes.io/enforce-');
  await retry('the pod is created', () =>
    etcd.cluster.request('POST', `${etcd.path}/pods`, { metadata: { name: 'chown' }, spec }),
  );
  await waitUntil('root owns the files', () => etcd.pods.get('chown')?.status?.phase === 'Succeeded');
  await etcd.kubectl('delete', 'pod', 'chown');
}

async function readUnusedClaim(site: Site, PVC: string): Promise<void> {
  await copyDatabase(site, readStartReader(site, PVC));
  await giveToRoot(site.etcd, PVC);
  await copyDatabase(site, readStartReader(site, PVC, '0').replace(' runAsNonRoot: true,', ''));
}

/** etcdutl accepts a plain copy of the database only with the flag that docs/protect/deletion-protection.md names. */
async function restoreWithEtcdutl(etcd: RepairedEtcd): Promise<void> {
  const restore = (directory: string, ...flags: readonly string[]): Promise<string> => {
    const command = ['etcdutl', 'snapshot', 'restore', '/var/lib/etcd/data/member/snap/db', ...flags];
    return etcd.kubectl('exec', 'etcd-0', '--', ...command, `--data-dir=/var/lib/etcd/${directory}`);
  };
  await assert.rejects(restore('refused'), /missing hash/);
  await restore('copy', readInlineCode('docs/protect/deletion-protection.md', '--skip-hash-check'));
}

export const shrink: Scenario = {
  name: 'shrink',
  summary: 'four members shrink to three, and etcd is restored from the database on the unused PVC',
  keeps: ['first'],
  async run(site) {
    const { etcd, restore } = site;
    const PVC = 'data-etcd-3';
    await install(etcd);
    const members = await addFourthMember(etcd);
    await etcd.patchGuard({ members: { voters: 4 } });

    const { id } = findMemberRow(await follow(site, 'docs/repair/members.md:list'), 'etcd-3');
    // etcd changes its member list only once all members have been connected for five seconds.
    await retry('etcd-3 is removed', () =>
      follow(site, 'docs/repair/members.md:remove-member', { ID: id, COUNT: '3' }),
    );
    await waitUntil('etcd-3 is gone', () => !etcd.pods.has('etcd-3'));
    await readUnusedClaim(site, PVC);
    await follow(site, 'docs/repair/members.md:wait-for-pvc', { PVC });
    await follow(site, 'docs/repair/members.md:delete-pvc', { PVC });
    assert.equal(await etcd.kubectl('get', 'pvc', PVC, '--ignore-not-found'), '');
    await waitUntil('a voter is missed', async () => (await etcd.kubectl('get', 'etcdguards')).includes('VotersLost'));
    await etcd.patchGuard({ members: { voters: 3 } });
    await follow(site, 'docs/repair/members.md:hold');
    await etcd.kubectl('set', 'env', 'statefulset/etcd', `ETCD_INITIAL_CLUSTER=${members}`);
    await follow(site, 'docs/repair/members.md:resume');
    await etcd.awaitHealthyVoters(3);
    await checkKeys(etcd, ['first']);

    await writeKeys(etcd, 'undone');
    await restore.expect(DONE, /old\.db/, forceSnapshot('old.db'));
    await restoreWithEtcdutl(etcd);
  },
};
