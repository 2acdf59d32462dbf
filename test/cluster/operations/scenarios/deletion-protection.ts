import assert from 'node:assert/strict';
import { MEMBERS } from '../../driver/etcd.ts';
import { attempt, kubectl, run } from '../../driver/programs.ts';
import { Terminal } from '../../driver/terminal.ts';
import { waitUntil } from '../../driver/wait.ts';
import { awaitNone, awaitProtected, expectLeaderKept } from '../checks.ts';
import { AUTO_PROTECT } from '../installations.ts';
import type { Scenario, Stage } from '../scenario.ts';

const TLS_FLAGS = [
  '--endpoints=https://127.0.0.1:2379',
  '--cacert=/etc/etcd/server/ca.crt',
  '--cert=/etc/etcd/server/tls.crt',
  '--key=/etc/etcd/server/tls.key',
];

function etcdctl(...words: readonly string[]): Promise<string> {
  return kubectl('exec', '-n', 'etcd', 'etcd-0', '-c', 'etcd', '--', 'etcdctl', ...TLS_FLAGS, ...words);
}

async function deleteStatefulSet(): Promise<void> {
  await kubectl('delete', 'statefulset', 'etcd', '-n', 'etcd');
  await awaitNone('pods');
}

/** Throws unless deletion protection denies `kubectl delete` of this object. Returns the denial. */
async function expectDenied(object: string): Promise<string> {
  const { exitCode, output } = await attempt('kubectl', ['delete', object, '-n', 'etcd', '--wait=false']);
  assert.ok(exitCode !== 0 && output.includes('has deletion protection'), `not denied: delete ${object}: ${output}`);
  return output;
}

/** The EtcdGuard outlives the StatefulSet, and keeps the data for the next one. */
async function recreateStatefulSet(stage: Stage): Promise<void> {
  const values = ['1', '2', '3'];
  for (const value of values) await etcdctl('put', `kept/${value}`, value);
  const manifest = await kubectl('apply', 'view-last-applied', 'statefulset', 'etcd', '-n', 'etcd');
  await kubectl('wait', '-n', 'etcd', 'etcdguard/etcd', '--for=condition=DeletionProtected');
  await deleteStatefulSet();
  for (const member of MEMBERS) await expectDenied(`pvc/data-${member}`);
  await expectDenied('etcdguard/etcd');
  await expectDenied('namespace/etcd');

  await run('kubectl', ['apply', '-f', '-'], { input: manifest });
  await awaitProtected(stage);
  await expectLeaderKept(stage);
  assert.equal(await etcdctl('get', 'kept/', '--prefix', '--print-value-only'), values.join('\n'));
}

/** After the command in the denial the PVCs can be deleted, and the EtcdGuard is deleted with them. */
async function deleteData(): Promise<void> {
  await deleteStatefulSet();
  const [command] = /kubectl patch etcdguard .*'/.exec(await expectDenied('namespace/etcd')) ?? [];
  assert.ok(command, 'the denial has no command');
  await new Terminal().paste(command);
  await waitUntil('the protection is lifted', () =>
    kubectl('delete', 'pvc', '--all', '-n', 'etcd', '--dry-run=server'),
  );
  await kubectl('delete', 'pvc', '--all', '-n', 'etcd');
  await awaitNone('pvc,etcdguards');
  await kubectl('delete', 'namespace', 'etcd');
}

export const DELETION_PROTECTION: Scenario = {
  name: 'deletion-protection',
  purpose: "a deleted StatefulSet's data is kept, until the printed command lifts the protection",
  installation: AUTO_PROTECT,
  changesInstallation: true,
  async run(stage) {
    await recreateStatefulSet(stage);
    await deleteData();
  },
};
