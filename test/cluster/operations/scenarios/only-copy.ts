import assert from 'node:assert/strict';
import { encode } from '../../driver/etcd.ts';
import { getNode } from '../../driver/pods.ts';
import { Invocation, kubectl } from '../../driver/programs.ts';
import { defer, getScope } from '../../driver/scope.ts';
import { Terminal } from '../../driver/terminal.ts';
import { waitUntil } from '../../driver/wait.ts';
import { ON_EMPTY_DIRS, writeEtcdManifests } from '../../nodes/etcd-manifests.ts';
import { CHART } from '../installations.ts';
import type { Scenario, Stage } from '../scenario.ts';

const MEMBER = 'etcd-0';
const DENIAL = `The data of ${MEMBER} would be lost with its pod: it is on an emptyDir.`;
const INITIAL_CLUSTER = '/spec/template/spec/containers/0/env/10';
const ONE_MEMBER = [
  { op: 'replace', path: '/spec/replicas', value: 1 },
  { op: 'test', path: `${INITIAL_CLUSTER}/name`, value: 'ETCD_INITIAL_CLUSTER' },
  { op: 'replace', path: `${INITIAL_CLUSTER}/value`, value: 'etcd-0=$(SCHEME)://etcd-0.$(DOMAIN):2380' },
];

/** Drains the member's node until it has been denied twice, and then pastes the printed command that starts so. */
async function drainUntilOverride({ cluster, etcd }: Stage, commandStart: string): Promise<void> {
  await etcd.awaitMembers([MEMBER]);
  await etcd.ask(MEMBER, 'kv/put', { key: encode('orders/1'), value: encode('paid') });
  await waitUntil(`${MEMBER} is protected`, () =>
    cluster.request('DELETE', `${etcd.path}/pods/${MEMBER}?dryRun=All`).then(
      () => false,
      (error: unknown) => String(error).includes(DENIAL),
    ),
  );
  const node = getNode(etcd.pods.get(MEMBER));
  defer(() => kubectl('uncordon', node));
  const flags = ['--pod-selector=app.kubernetes.io/name=etcd', '--delete-emptydir-data', '--timeout=3m'];
  const drain = new Invocation('kubectl', ['drain', node, ...flags], { signal: getScope().signal });
  await waitUntil('the drain has retried', () => drain.output.split(DENIAL).length > 2 || drain.hasEnded);
  assert.ok(!drain.hasEnded, `the drain has not waited:\n${drain.output}`);
  assert.deepEqual([...(await etcd.readFolder(MEMBER, 'orders'))], [['orders/1', 'paid']]);

  const commands = new Set(drain.output.match(/(?<=^ {2})kubectl .*/gm)?.map((line) => line.replace(/-until=.*/, '')));
  assert.equal(commands.size, 2, 'the denial prints a command that this scenario does not run');
  const command = drain.output.split('\n').findLast((line) => line.startsWith(`  ${commandStart}`));
  assert.ok(command, drain.output);
  await new Terminal().paste(command);
  assert.equal((await drain.outcome).exitCode, 0, drain.output);
  await kubectl('uncordon', node);
  await etcd.awaitMembers([MEMBER]);
}

async function drainOnlyMember(stage: Stage): Promise<void> {
  const variant = { withoutBudget: true, patch: [...ON_EMPTY_DIRS, ...ONE_MEMBER] };
  await kubectl('apply', '-k', writeEtcdManifests(stage.etcd.namespace, variant));
  await stage.etcd.admitApiServer();
  // Break-glass ends with its pod, so the second drain is denied again.
  await drainUntilOverride(stage, 'kubectl annotate pod');
  await drainUntilOverride(stage, 'kubectl patch etcdguard');
}

export const ONLY_COPY: Scenario = {
  name: 'only-copy',
  purpose: 'the drain of an only member on an emptyDir waits, and finishes after either printed override',
  installation: CHART,
  changesInstallation: true,
  run: drainOnlyMember,
};
