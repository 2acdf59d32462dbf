// The default installation with an etcd cluster whose password etcd-guard may not read, and which it asks by its metrics.
import type { V1PersistentVolumeClaim } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { MEMBERS, type Etcd } from '../../driver/etcd.ts';
import { getNode } from '../../driver/pods.ts';
import { attempt, kubectl } from '../../driver/programs.ts';
import { findPrintedInit, Terminal } from '../../driver/terminal.ts';
import { waitUntil } from '../../driver/wait.ts';
import { startDrain } from '../drain.ts';
import { writeEtcdManifests, type EtcdVariant } from '../etcd-manifests.ts';
import { BITNAMI_SETTINGS } from '../etcd-settings.ts';
import { awaitDenial, awaitProtection, expectDenied } from '../protection.ts';
import { keepingQuorum } from '../quorum.ts';
import type { Scenario, Stage } from '../scenario.ts';
import { enableAuthentication, ROOT_LOGIN } from '../secured-etcd.ts';
import { drainAtOnce, drainOneByOne } from './drains.ts';
import { expectTakeover, gatherLeaders } from './outages.ts';

const CLAIMS = MEMBERS.map((member) => `data-${member}`);

/** The variant's patch is applied after the chart's settings. */
export async function installLikeBitnami(
  etcd: Etcd,
  { withoutBudget = false, patch = [] }: EtcdVariant = {},
): Promise<void> {
  const { cluster, namespace, path } = etcd;
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const secrets = {
    etcd: { 'etcd-root-password': ROOT_LOGIN.password },
    'etcd-jwt-token': { 'jwt-token.pem': privateKey.export({ type: 'pkcs1', format: 'pem' }) },
  };
  await kubectl(
    'apply',
    '-k',
    writeEtcdManifests(namespace, { patch: [...BITNAMI_SETTINGS, ...patch], withoutBudget }),
  );
  for (const [name, stringData] of Object.entries(secrets)) {
    await cluster.request('POST', `${path}/secrets`, { metadata: { name }, stringData });
  }
  const budget = `/apis/policy/v1/namespaces/${namespace}/poddisruptionbudgets/etcd`;
  if (!withoutBudget) await cluster.patch(budget, { spec: { maxUnavailable: null, minAvailable: '51%' } });
  await etcd.admitApiServer();
  await etcd.awaitMembers();
  await enableAuthentication(etcd);
  await etcd.awaitMetricsInUse();
}

/** Without the chart's PDB, only etcd-guard can hold an eviction back. */
const installWithoutBudget = (etcd: Etcd): Promise<void> => installLikeBitnami(etcd, { withoutBudget: true });

/** Deletes the namespace and all PVCs, and throws unless each deletion is denied. */
export async function expectDataKept({ cluster, etcd }: Stage): Promise<void> {
  for (const what of [
    ['namespace', etcd.namespace],
    ['pvc', '--all'],
  ]) {
    const { output } = await attempt('kubectl', ['delete', ...what, '-n', etcd.namespace, '--wait=false']);
    assert.match(output, /Reason: (DeletionProtected|DataInUse)/);
  }
  const claims = await cluster.list<V1PersistentVolumeClaim>(`${etcd.path}/persistentvolumeclaims`);
  const intact = claims.flatMap(({ metadata }) => (metadata?.deletionTimestamp ? [] : [metadata?.name]));
  assert.deepEqual(intact, CLAIMS);
}

async function findLeaderNode({ etcd }: Stage): Promise<string> {
  return getNode(etcd.pods.get(await etcd.findLeader()));
}

/** `check` must advise draining one node at a time, and the leader's last. */
async function expectOneNodeAtATime(stage: Stage): Promise<void> {
  const { nodes } = stage;
  const check = `etcd-guard check ${nodes.active.map((node) => `node/${node}`).join(' ')}`;
  const output = await new Terminal().paste(check);
  const order = /^Order: (.+), each once all members are healthy again\.$/m.exec(output)?.[1]?.split(', then ');
  assert.deepEqual(order?.toSorted(), nodes.active, output);
  assert.equal(order.at(-1), await findLeaderNode(stage), output);
}

/** Pastes the `init` command with which `replace` refuses. */
async function giveCredentials({ etcd }: Stage): Promise<void> {
  const terminal = new Terminal();
  const { exitCode, output } = await terminal.attempt(`etcd-guard replace etcd-2 -n ${etcd.namespace}`);
  assert.equal(exitCode, 1, output);
  await terminal.paste(findPrintedInit(output));
}

async function protectUntilCredentials(stage: Stage): Promise<void> {
  const { etcd } = stage;
  for (const claim of CLAIMS) await awaitDenial(stage, `pvc/${claim}`, 'it has no credentials');
  await expectDataKept(stage);
  await expectOneNodeAtATime(stage);

  await drainOneByOne(stage);
  await awaitProtection(stage);
  for (const claim of CLAIMS) await awaitDenial(stage, `pvc/${claim}`, 'it has no credentials');

  await giveCredentials(stage);
  await expectDenied(stage, [await etcd.findLeader()]);
  await expectDataKept(stage);
  await etcd.awaitCredentialsInUse();
  await expectDataKept(stage);
}

/** Drains the nodes of both followers, and then those of the leader and a follower. */
async function drainTwoAtOnce(stage: Stage): Promise<void> {
  const { nodes } = stage;
  for (const includesLeader of [false, true]) {
    const leaderNode = await findLeaderNode(stage);
    const others = nodes.active.filter((node) => node !== leaderNode);
    await drainAtOnce(stage, includesLeader ? [leaderNode, ...others.slice(1)] : others);
    await nodes.scheduleOnlyOn(nodes.active);
    await awaitProtection(stage);
  }
}

/** The drain of a survivor's node has to wait for the node that is cut off, however long that takes. */
async function drainDuringPartition(stage: Stage): Promise<void> {
  const { nodes, etcd, writer } = stage;
  const lost = await gatherLeaders(stage);
  await nodes.cut(lost);
  await expectTakeover(stage, lost);
  const survivors = nodes.active.filter((node) => node !== lost).map((node) => etcd.getMemberOn(node));
  await expectDenied(stage, survivors);

  const drained = getNode(etcd.pods.get(await etcd.findLeader(survivors)));
  await keepingQuorum(stage, async (signal) => {
    const drain = startDrain(drained, signal);
    await waitUntil('an eviction is denied', () => drain.output.includes('denied the request') || drain.hasEnded);
    await writer.awaitWrite();
    assert.ok(!drain.hasEnded, drain.output);
    await nodes.join(lost);
    const { exitCode, output } = await drain.outcome;
    assert.equal(exitCode, 0, output);
    await writer.awaitWrite();
  });
  await nodes.uncordon(drained);
}

export const WITHOUT_CREDENTIALS: readonly Scenario[] = [
  { name: 'without-credentials', install: (etcd) => installLikeBitnami(etcd), run: protectUntilCredentials },
  { name: 'metrics-drains-one-by-one', install: installWithoutBudget, run: drainOneByOne },
  { name: 'metrics-drains-at-once', install: installWithoutBudget, run: drainTwoAtOnce },
];

export const PARTITION_WITHOUT_CREDENTIALS: Scenario = {
  name: 'metrics-partition',
  install: installWithoutBudget,
  run: drainDuringPartition,
};
