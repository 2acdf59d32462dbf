// The default installation beside an etcd cluster whose password etcd-guard may not read.
import type { CoreV1Event, V1PersistentVolumeClaim } from '@kubernetes/client-node';
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { MEMBERS, type Etcd } from '../../driver/etcd.ts';
import { attempt, kubectl } from '../../driver/programs.ts';
import { Terminal } from '../../driver/terminal.ts';
import { waitUntil } from '../../driver/wait.ts';
import { writeEtcdManifests } from '../etcd-manifests.ts';
import { BITNAMI_SETTINGS } from '../etcd-settings.ts';
import { awaitDenial, awaitProtection, awaitReason } from '../protection.ts';
import type { Scenario, Stage } from '../scenario.ts';
import { enableAuthentication, ROOT_LOGIN } from '../secured-etcd.ts';
import { drainOneByOne } from './drains.ts';

const CLAIMS = MEMBERS.map((member) => `data-${member}`);

async function installLikeBitnami(etcd: Etcd): Promise<void> {
  const { cluster, namespace, path } = etcd;
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const secrets = {
    etcd: { 'etcd-root-password': ROOT_LOGIN.password },
    'etcd-jwt-token': { 'jwt-token.pem': privateKey.export({ type: 'pkcs1', format: 'pem' }) },
  };
  await kubectl('apply', '-k', writeEtcdManifests(namespace, { patch: BITNAMI_SETTINGS }));
  for (const [name, stringData] of Object.entries(secrets)) {
    await cluster.request('POST', `${path}/secrets`, { metadata: { name }, stringData });
  }
  const budget = `/apis/policy/v1/namespaces/${namespace}/poddisruptionbudgets/etcd`;
  await cluster.patch(budget, { spec: { maxUnavailable: null, minAvailable: '51%' } });
  await etcd.admitApiServer();
  await etcd.awaitMembers();
  await enableAuthentication(etcd);
}

/** Deletes the namespace and all PVCs, and throws unless each deletion is denied. */
async function expectDataKept({ cluster, etcd }: Stage): Promise<void> {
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

function readPrintedInit({ cluster, etcd }: Stage): Promise<string> {
  return waitUntil('the Event NeedsSecrets prints a command', async () => {
    const events = await cluster.list<CoreV1Event>(`${etcd.path}/events?fieldSelector=reason=NeedsSecrets`);
    return /kubectl etcd-guard init [^`]*/.exec(events.at(-1)?.message ?? '')?.[0];
  });
}

async function run(stage: Stage): Promise<void> {
  await awaitReason(stage, 'NeedsSecrets');
  for (const claim of CLAIMS) await awaitDenial(stage, `pvc/${claim}`, 'it has no credentials');
  await expectDataKept(stage);

  await drainOneByOne(stage);
  await stage.etcd.awaitMembers();
  for (const claim of CLAIMS) await awaitDenial(stage, `pvc/${claim}`, 'it has no credentials');

  await new Terminal().paste(await readPrintedInit(stage));
  await expectDataKept(stage);
  await awaitProtection(stage);
  await expectDataKept(stage);
}

export const WITHOUT_CREDENTIALS: Scenario = {
  name: 'without-credentials',
  withoutCredentials: true,
  install: installLikeBitnami,
  run,
};
