// What the repairs take for granted: the user's login, the alias for etcd-guard's commands, and the example etcd.
import type { V1Pod } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readBlock } from '../../../harness/docs/blocks.ts';
import { getNode } from '../../driver/pods.ts';
import { QUIET, ROOT, run } from '../../driver/programs.ts';
import { defer } from '../../driver/scope.ts';
import { waitUntil } from '../../driver/wait.ts';
import { RepairedEtcd } from '../etcd.ts';
import { install } from '../install.ts';
import { Page } from '../page.ts';
import { awaitGuarded } from '../protection.ts';
import { DONE, forceFrom, UNFINISHED } from '../restore.ts';
import { retry } from '../retry.ts';
import type { Scenario, Site } from '../scenario.ts';
import { addMember } from '../steps.ts';

const CREDENTIAL_VERSION = 'client.authentication.k8s.io/v1beta1';
const CODE = /Enter the code (\d+)/;

/** Moves the user's credentials behind a plugin, which a wrapper starts. Returns the new kubeconfig. */
async function installPlugin(directory: string): Promise<string> {
  const config = JSON.parse(await run('kubectl', ['config', 'view', '--raw', '-o', 'json'], QUIET));
  const { token, 'client-certificate-data': certificate = '', 'client-key-data': key = '' } = config.users[0].user;
  const status = { token, clientCertificateData: atob(certificate), clientKeyData: atob(key) };
  const args = ['-c', '"$0" "$1" || exit', join(ROOT, 'test/fixtures/locking-login.sh'), directory];
  config.users[0].user = { exec: { apiVersion: CREDENTIAL_VERSION, command: 'sh', args } };
  // The directory is kept after a failure.
  defer(() => rmSync(join(directory, 'credential')));
  const credential = { apiVersion: CREDENTIAL_VERSION, kind: 'ExecCredential', status };
  writeFileSync(join(directory, 'credential'), JSON.stringify(credential), { mode: 0o600 });
  writeFileSync(join(directory, 'logged-in'), '');
  writeFileSync(join(directory, 'kubeconfig'), JSON.stringify(config));
  return join(directory, 'kubeconfig');
}

export const login: Scenario = {
  name: 'login',
  summary: 'a login expires while the members are stopped, and nobody enters the code; the next run finishes',
  keeps: ['first'],
  async run({ etcd, terminal, restore, settings }) {
    const { directory } = terminal;
    await install(etcd);
    const env = { KUBECONFIG: await installPlugin(directory) };
    const fault = { pattern: '*"patch pod etcd-1"*', commands: 'rm -f logged-in; kubectl "$@"' };
    const missed = await restore.expect(UNFINISHED, CODE, forceFrom('etcd-0'), { env, fault });

    const command = [join(settings.checkout, 'scripts/restore.sh'), etcd.namespace, etcd.name, ...forceFrom('etcd-0')];
    const second = terminal.start(command, { env });
    const code = await waitUntil('a new code is shown', () => CODE.exec(second.output)?.[1], { timeoutMs: 100_000 });
    assert.doesNotMatch(missed, new RegExp(`code ${code}\\b`));
    writeFileSync(join(directory, `entered-${code}`), '');
    const { exitCode, output } = await second.outcome;
    assert.ok(exitCode === DONE && output.includes('Restored'), output);
  },
};

/** Follows docs/reference/command-line.md with the alias. */
async function useAlias({ etcd, terminal }: Site): Promise<void> {
  // An interactive shell expands aliases by default.
  const paste = (commands: string): Promise<string> =>
    terminal.paste(`shopt -s expand_aliases\n${readBlock('docs/reference/command-line.md:alias')}${commands}`);
  const NS = etcd.namespace;
  assert.match(await paste(`etcd-guard status -n ${NS}`), /3\/3/);

  const leader = await waitUntil('the status has a leader', async () => (await etcd.readGuard())?.status?.leader);
  await terminal.paste(readBlock('docs/reference/command-line.md:handoff', { POD: leader, NS }));
  const leaderId = await etcd.readField(leader, ['endpoint', 'status'], 'Leader');
  assert.notEqual(leaderId, await etcd.readStatus(leader, 'MemberID'));

  const readUids = async () => (await etcd.readMemberPods()).map(({ metadata }) => metadata?.uid);
  const before = await readUids();
  const [loop = ''] = /for pod in .*?done$/ms.exec(await paste('etcd-guard wait --help')) ?? [];
  await paste(loop.replaceAll('$pod', `$& -n ${NS}`));
  const kept = (await readUids()).filter((uid) => before.includes(uid));
  assert.deepEqual(kept, [], 'the loop has not restarted each member');
}

/** Repeats the README's check until it shows a leader, and this many healthy members. */
async function awaitHealthy({ terminal }: Site, count: number): Promise<void> {
  const [, check = ''] = readBlock('deploy/etcd/README.md:deploy').split('\n');
  await retry(`${count} members are healthy`, async () => {
    assert.match(await terminal.paste(check), new RegExp(`^etcd +etcd-\\d .*${count}/${count}`, 'm'));
  });
}

async function addMemberWithTls({ terminal }: Site, example: RepairedEtcd): Promise<void> {
  const page = new Page(example, terminal);
  page.addOptions('etcdctl', readBlock('docs/repair/README.md:tls'));
  await addMember(example, page, 'etcd-3', 'https');
}

/** False while the pod only waits for its volume. */
function isPlacedOrKeptApart(pod: V1Pod): boolean {
  return (
    getNode(pod) !== '' || (pod.status?.conditions ?? []).some(({ message }) => message?.includes('anti-affinity'))
  );
}

async function combineVariants({ terminal }: Site, { cluster, path }: RepairedEtcd): Promise<void> {
  mkdirSync(join(terminal.directory, 'local/etcd'), { recursive: true });
  writeFileSync(join(terminal.directory, 'local/etcd/kustomization.yaml'), readBlock('deploy/etcd/README.md:combine'));
  await terminal.paste(readBlock('deploy/etcd/README.md:certificates'));
  await terminal.paste(readBlock('deploy/etcd/README.md:apply-combined'));
  // With fewer than five nodes, the other members stay Pending.
  const pods = await waitUntil('the scheduler has seen five pods', async () => {
    const listed = await cluster.list<V1Pod>(`${path}/pods`);
    return listed.filter(isPlacedOrKeptApart).length === 5 && listed;
  });
  const nodes = pods.map(getNode).filter(Boolean);
  assert.ok(nodes.length > 0 && new Set(nodes).size === nodes.length, `the members are on ${nodes.join(', ')}`);
  assert.match(JSON.stringify(pods[0]?.spec?.volumes), /etcd-peer-tls/);
}

/** Follows deploy/etcd/README.md in a copy of `deploy`. Its commands name the namespace etcd. */
async function deployExamples(site: Site): Promise<void> {
  const {
    terminal,
    etcd: { cluster },
  } = site;
  const example = new RepairedEtcd(cluster, 'etcd', 'etcd', 3);
  const isGone = async (): Promise<boolean> => (await cluster.find(example.path)) === undefined;
  assert.ok(await isGone(), 'the namespace etcd exists already');
  const remove = async (): Promise<void> => {
    await example.remove();
    await waitUntil('the namespace etcd is gone', isGone);
  };
  defer(remove);
  cpSync(join(ROOT, 'deploy'), join(terminal.directory, 'deploy'), { recursive: true });
  const deploy = async (directory: string, members: number): Promise<void> => {
    await terminal.paste(readBlock('deploy/etcd/README.md:deploy').replace('deploy/etcd', directory));
    await awaitHealthy(site, members);
  };

  for (const directory of ['deploy/etcd', 'deploy/overlays/etcd/auto-protect']) {
    await deploy(directory, 3);
    await awaitGuarded(example);
    await remove();
  }
  await deploy('deploy/overlays/etcd/five', 5);
  await remove();
  await terminal.paste(readBlock('deploy/etcd/README.md:certificates'));
  await deploy('deploy/overlays/etcd/tls', 3);
  await addMemberWithTls(site, example);
  await remove();
  await combineVariants(site, example);
}

export const example: Scenario = {
  name: 'example',
  summary: 'commands run by the alias; deploy/etcd and its variants start, in the namespace etcd',
  keeps: ['first'],
  async run(site) {
    await install(site.etcd);
    await useAlias(site);
    await deployExamples(site);
  },
};
