// The API server's audit log records the URL of each request. No command may put one of etcd's passwords there.
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { readBlock } from '../../../harness/docs/blocks.ts';
import { readInlineCode } from '../../../harness/docs/inline-code.ts';
import { quote } from '../../driver/context.ts';
import { Terminal } from '../../driver/terminal.ts';
import { enableAuthentication, grant } from '../access.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { installEtcdPrograms } from '../etcd-programs.ts';
import { installWithTls } from '../install.ts';
import { forwardPort, logInByForward, logInByShell, readForwardedLogin, saveClientFiles } from '../login.ts';
import { Page } from '../page.ts';
import { settle } from '../protection.ts';
import { retry } from '../retry.ts';
import type { Scenario, Site } from '../scenario.ts';
import { transferLeadership, VIA } from '../steps.ts';
import type { Variant } from '../variant.ts';

/** Both passwords contain this word, which the encoding of a URL does not change. */
const MARK = 'hunter2';
const OLD_PASSWORD = `old ${MARK} "it's" $HOME:%s`;
const NEW_PASSWORD = String.raw`new"${MARK}'$HOME\n:%s`;
const LOGIN = { SECRET: 'etcd-login', KEY: 'password' };
const LOG = 'kubectl.log';

/** Returns the site with a terminal whose kubectl runs with -v=6, and moves the lines that this adds into LOG. */
function recordRequests(site: Site): Site {
  const { directory } = site.terminal;
  const bin = join(directory, 'bin');
  const path = process.env['PATH'] ?? '';
  const script = `#!/usr/bin/env bash
PATH=${quote(path)}
exec 3>&1
kubectl -v=6 "$@" 2>&1 >&3 | tee -a ${quote(join(directory, LOG))} | grep -v '^I[0-9]\\{4\\} ' >&2
exit "\${PIPESTATUS[0]}"
`;
  mkdirSync(bin, { recursive: true });
  writeFileSync(join(bin, 'kubectl'), script, { mode: 0o755 });
  const terminal = new Terminal({ cwd: directory, env: { PATH: bin + delimiter + path } });
  return { ...site, terminal, page: new Page(site.etcd, terminal) };
}

/** `expected` are requests that must have been recorded, so that an empty log does not pass. */
function checkRequests({ terminal }: Site, expected: readonly RegExp[]): void {
  const log = readFileSync(join(terminal.directory, LOG), 'utf8');
  const urls = log.match(/https?:\/\/\S+/g) ?? [];
  for (const request of expected)
    assert.ok(
      urls.some((url) => request.test(url)),
      `no URL matches ${request}`,
    );
  assert.deepEqual(
    urls.filter((url) => url.includes(MARK)),
    [],
  );
}

async function installWithPassword(etcd: RepairedEtcd, variant: Variant): Promise<void> {
  await installWithTls(etcd, { ...variant, env: { ETCD_BCRYPT_COST: '4' } });
  await enableAuthentication(etcd, OLD_PASSWORD);
  etcd.etcdctlFlags.push(`--user=root:${OLD_PASSWORD}`);
  await settle(etcd);
}

async function hasSurplusMember(etcd: RepairedEtcd): Promise<boolean> {
  return (await etcd.etcdctl(VIA, ['member', 'list'])).includes('etcd-3');
}

/** Adds a member that gets no pod. Returns the command with which a denial advises removing that member. */
async function provokeDenial({ etcd, terminal }: Site): Promise<string> {
  const url = etcd.getPeerUrl('etcd-3').replace('http', 'https');
  await retry('etcd-3 is added', () => etcd.etcdctl(VIA, ['member', 'add', 'etcd-3', `--peer-urls=${url}`]));
  return retry('a denial advises removing etcd-3', async () => {
    const { output } = await terminal.attempt(`kubectl delete pod etcd-1 -n ${etcd.namespace} --dry-run=server`);
    return /#an-image-without-a-shell\):\n {2}(.+ member remove \w+)$/m.exec(output)?.[1] ?? assert.fail(output);
  });
}

/** Runs `handoff` as a user who may not read the Secrets. Returns the command that it prints instead. */
async function provokeHandoffAdvice({ etcd, terminal }: Site): Promise<string> {
  const { namespace } = etcd;
  const rule = ['--verb=get,list,patch', '--resource=etcdguards,pods,persistentvolumeclaims,statefulsets'];
  await grant(etcd, 'viewer', rule, `--serviceaccount=${namespace}:default`);
  const token = await etcd.kubectl('create', 'token', 'default');
  await terminal.paste(`cp "$KUBECONFIG" viewer && export KUBECONFIG=viewer
    kubectl config set-credentials viewer --token=${token} && kubectl config set-context --current --user=viewer`);
  await transferLeadership(etcd, VIA);
  return retry('handoff prints a command for the leader', async () => {
    const { output } = await terminal.attempt(`KUBECONFIG=viewer etcd-guard handoff ${VIA} -n ${namespace} --yes`);
    return /#an-image-without-a-shell\): (.+ -i etcd-0 .+ move-leader \w+), /.exec(output)?.[1] ?? assert.fail(output);
  });
}

/** Runs the commands that a denial and `handoff` print, in the given way. */
async function followAdvice(site: Site, follow: (command: string) => Promise<string>): Promise<void> {
  const { etcd } = site;
  const removal = await provokeDenial(site);
  await retry('etcd-3 is removed', () => follow(removal));
  assert.ok(!(await hasSurplusMember(etcd)));
  await settle(etcd);
  assert.match(await follow(await provokeHandoffAdvice(site)), /Leadership transferred/);
}

async function saveSnapshot({ terminal, page }: Site): Promise<void> {
  writeFileSync(join(terminal.directory, 'old.txt'), `${OLD_PASSWORD}\n`);
  page.addOptions('etcd-guard restore NAME -n NS', '--password-file old.txt');
  await page.follow('docs/repair/README.md:save', { POD: VIA, FILE: 'backup.db' });
}

/** Returns the words for step 3 of "A new password". */
function prepareNewPassword({ terminal }: Site): Readonly<Record<string, string>> {
  writeFileSync(join(terminal.directory, 'new.txt'), `${NEW_PASSWORD}\n`);
  return { ...LOGIN, VIA, USER: 'root', FILE: 'new.txt' };
}

export const auditShell: Scenario = {
  name: 'audit-shell',
  summary: 'with a shell in the image, the commands of a denial, handoff and the manual put no password into a URL',
  keeps: ['first'],
  async run(unrecorded) {
    const site = recordRequests(unrecorded);
    const { etcd, terminal, page } = site;
    await installWithPassword(etcd, { shell: true });
    await followAdvice(site, (command) => terminal.paste(command));

    page.addOptions('etcdctl', readBlock('docs/repair/README.md:tls'));
    page.addEdit(logInByShell(site, LOGIN));
    // A member rejects the login's token until it has applied the login.
    assert.match(await page.repeat('docs/repair/alarms-and-credentials.md:hashes', { VIA }), /(etcd-\d\.etcd[^]*){3}/);
    await page.follow('docs/repair/alarms-and-credentials.md:password', prepareNewPassword(site));
    // The last --user counts.
    etcd.etcdctlFlags.push(`--user=root:${NEW_PASSWORD}`);
    checkRequests(site, [/command=remove/, /command=move-leader/, /command=hashkv/, /command=passwd/]);
  },
};

/** Pastes a printed command, which must fail, and then follows the link that is printed with it. */
async function followWithoutShell(site: Site, command: string): Promise<string> {
  const { terminal } = site;
  await assert.rejects(terminal.paste(command), /"sh": executable file not found/);
  const [, pod = '', args] = /exec -i (\S+) .* --key=\S+ (.+)/.exec(command) ?? assert.fail(command);
  const login = readForwardedLogin(site, LOGIN, await forwardPort(site, pod));
  return terminal.paste(`${login} ${await saveClientFiles(site)} ${args}`);
}

/** Compares and defragments one member at a time, in place of the option --cluster. */
async function visitEachMember(site: Site): Promise<void> {
  const { etcd, terminal } = site;
  const REVISION = await etcd.readStatus(VIA, 'Revision');
  const hashes = new Set<string>();
  for (const pod of etcd.members) {
    const page = new Page(etcd, terminal);
    page.addEdit(await logInByForward(site, LOGIN, pod));
    const table = await page.follow('docs/repair/alarms-and-credentials.md:hashes', { VIA: pod });
    hashes.add(/127\.0\.0\.1:\d+ \| +(\d+) /.exec(table)?.[1] ?? assert.fail(table));
    if (pod !== etcd.members.at(-1)) continue;
    const output = await page.follow('docs/repair/alarms-and-credentials.md:nospace', { VIA: pod, REVISION });
    assert.match(output, /Finished defragmenting/);
  }
  assert.equal(hashes.size, 1);
}

/** Without a password, a member that runs can be told from one that does not. */
async function askWithoutPassword({ etcd, terminal }: Site): Promise<void> {
  const certificates = readBlock('docs/repair/README.md:tls').replace(/--endpoints=\S+/, '');
  const ask = async (pod: string): Promise<string> => {
    const words = { VIA, NS: etcd.namespace, URL: `https://${pod}.etcd.${etcd.namespace}.svc:2379` };
    return (await terminal.attempt(readInlineCode('docs/repair/README.md', 'kubectl exec VIA', words) + certificates))
      .output;
  };
  assert.match(await ask('etcd-1'), /^https:\S+, [\da-f]+, |etcdserver: /m);
  assert.match(await ask('etcd-3'), /context deadline exceeded/);
}

export const auditForward: Scenario = {
  name: 'audit-forward',
  summary: 'the same without a shell, through a forwarded port, and a snapshot by `restore`',
  keeps: ['first'],
  async run(unrecorded) {
    const site = recordRequests(unrecorded);
    const { etcd, page } = site;
    await installWithPassword(etcd, { scripted: true });
    await installEtcdPrograms(site, 'etcdctl');
    await followAdvice(site, (command) => followWithoutShell(site, command));
    await visitEachMember(site);
    await askWithoutPassword(site);
    await saveSnapshot(site);

    const words = prepareNewPassword(site);
    await assert.rejects(page.follow('docs/repair/alarms-and-credentials.md:password', words), /"sh": executable/);
    await assert.rejects(forwardPort(site, 'etcd-3'), /not found/);
    page.addOptions('etcdctl', await saveClientFiles(site));
    const PORT = await forwardPort(site, VIA);
    await page.follow('docs/repair/alarms-and-credentials.md:password-forward', { ...words, PORT });
    etcd.etcdctlFlags.push(`--user=root:${NEW_PASSWORD}`);
    checkRequests(site, [/command=remove/, /command=move-leader/, /\/portforward/, /container=restore-/]);
  },
};
