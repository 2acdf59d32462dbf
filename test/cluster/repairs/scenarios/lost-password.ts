// "The root password is lost" in docs/repair/alarms-and-credentials.md.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { readBlock } from '../../../harness/docs/blocks.ts';
import { Terminal } from '../../driver/terminal.ts';
import { waitUntil } from '../../driver/wait.ts';
import { Writer } from '../../driver/writer.ts';
import type { RepairedEtcd } from '../etcd.ts';
import { installEtcdPrograms } from '../etcd-programs.ts';
import { Page } from '../page.ts';
import { UNCHANGED } from '../restore.ts';
import type { Scenario, Site } from '../scenario.ts';
import { copyDatabase, readStartReader } from '../unused-claim.ts';
import { RARE_COMMITS } from '../variant.ts';
import {
  applyChart,
  awaitGuardedByMetrics,
  installChart,
  prepareChart,
  ROOT_PASSWORD,
} from '../without-credentials.ts';

const NEW_PASSWORD = String.raw`new"pass'$HOME\n:%s`;

type Variables = Readonly<Record<string, string>>;

/** The application has a user of its own, so it writes on while root's password is wrong. */
async function startApplication(etcd: RepairedEtcd): Promise<Writer> {
  await etcd.etcdctl('etcd-0', ['user', 'add', 'application:own']);
  await etcd.etcdctl('etcd-0', ['role', 'add', 'application']);
  await etcd.etcdctl('etcd-0', ['role', 'grant-permission', 'application', '--prefix', 'readwrite', 'write/']);
  await etcd.etcdctl('etcd-0', ['user', 'grant-role', 'application', 'application']);
  etcd.login = { name: 'application', password: 'own' };
  const writer = new Writer(etcd);
  writer.start();
  await writer.awaitWrite();
  return writer;
}

/** Takes step 2. Returns the copy with the highest revision. */
async function copyDatabases(site: Site, env: Variables): Promise<string> {
  const copies = [];
  for (const PVC of site.etcd.members.map((pod) => `data-${pod}`)) {
    await copyDatabase(site, readStartReader(site, PVC));
    const table = await site.page.follow('docs/repair/alarms-and-credentials.md:revision', { PVC }, { env });
    const [, revision] = /^\| +[\da-f]+ \| +(\d+) \|/m.exec(table) ?? assert.fail(table);
    copies.push({ file: `${PVC}.db`, revision: Number(revision) });
  }
  return copies.reduce((best, copy) => (copy.revision > best.revision ? copy : best)).file;
}

/** Takes steps 3 and 4. */
async function resetPassword({ terminal, page }: Site, FILE: string, env: Variables): Promise<void> {
  const start = readBlock('docs/repair/alarms-and-credentials.md:local-etcd', { FILE });
  const local = terminal.start(['bash', '--norc', '-c', start], { env });
  await waitUntil(
    'the local etcd serves',
    () => /serving client (traffic|requests)/.test(local.output) || local.hasEnded,
  );
  assert.ok(!local.hasEnded, local.output);

  const reset = (words: Variables) =>
    page.attempt('docs/repair/alarms-and-credentials.md:reset-password', words, { env });
  for (const mistake of [{ KEY: 'another-key' }, { SECRET: 'another-secret' }]) {
    const { output } = await reset({ ...ROOT_PASSWORD, ...mistake });
    assert.ok(!terminal.listFiles().includes('new.db'), output);
  }
  const { exitCode, output } = await reset(ROOT_PASSWORD);
  assert.equal(exitCode, 0, output);
  local.kill('SIGINT');
  await local.outcome;
}

/** Takes step 5. Returns false if the page says to start again, because a member has newer data. */
async function restore({ page }: Site): Promise<boolean> {
  const attempt = () =>
    page.attempt('docs/repair/alarms-and-credentials.md:restore-password', { COUNT: '3' }, { input: 'yes\n' });
  let { exitCode, output } = await attempt();
  if (exitCode === UNCHANGED && output.includes('has newer data')) return false;
  // The members may not have elected a leader by the time that the command asks them.
  if (exitCode !== 0) {
    assert.match(output, /These risks require --force:\n {2}- [^\n]*These members have a leader[^\n]*\n(?! {2}- )/);
    page.addOptions('--password-file password.txt', '--force');
    ({ exitCode, output } = await attempt());
  }
  assert.equal(exitCode, 0, output);
  assert.match(output, /^Restored/m);
  return true;
}

/** Takes steps 1 to 5 in a new directory, and returns what `restore` does. The writer runs until etcd has stopped. */
async function repair(site: Site, directory: string, writer: Writer, env: Variables): Promise<boolean> {
  const { etcd } = site;
  const terminal = new Terminal({ cwd: join(site.terminal.directory, directory) });
  const inDirectory = { ...site, terminal, page: new Page(etcd, terminal) };
  await inDirectory.page.follow('docs/operate/remove-etcd.md:scale-to-zero', { STATEFULSET: etcd.name });
  await etcd.awaitPodsGone();
  await writer.stop();
  await resetPassword(inDirectory, await copyDatabases(inDirectory, env), env);
  return restore(inDirectory);
}

export const lostPassword: Scenario = {
  name: 'lost-password',
  summary: "a reinstallation replaces root's password in its Secret, and the password is reset while a client writes",
  keeps: ['first'],
  async run(site) {
    const { etcd } = site;
    // With rare commits, only a member that has stopped cleanly has the latest writes in its database.
    const chart = await prepareChart(etcd, { env: RARE_COMMITS, pod: { terminationGracePeriodSeconds: 30 } });
    await installChart(etcd, chart, 'old');
    const env = await installEtcdPrograms(site, 'etcd', 'etcdctl', 'etcdutl');
    const writer = await startApplication(etcd);

    await etcd.kubectl('delete', 'statefulset/etcd', `secret/${ROOT_PASSWORD.SECRET}`);
    await etcd.awaitPodsGone();
    await applyChart(etcd, chart, NEW_PASSWORD);
    // The last --user counts.
    etcd.etcdctlFlags.push(`--user=root:${NEW_PASSWORD}`);
    await writer.awaitWrite();
    await assert.rejects(etcd.etcdctl('etcd-0', ['get', 'any']), /authentication failed/);

    // A write that was under way at the stop can be in the WALs only, and is committed when the members start again.
    const isRepaired = (await repair(site, 'first', writer, env)) || (await repair(site, 'second', writer, env));
    assert.ok(isRepaired, 'a member has newer data than the second copy, although no client has written');

    await etcd.kubectl('rollout', 'status', 'statefulset/etcd', '--timeout=10m');
    await writer.verify();
    await awaitGuardedByMetrics(etcd);
  },
};
