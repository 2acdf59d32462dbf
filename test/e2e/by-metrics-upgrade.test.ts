// The latest release keeps only the data of these etcd clusters. Each test starts where the one above it ends.
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import packageJson from '../../package.json' with { type: 'json' };
import { DISCOVERED_ANNOTATION } from '../../src/kubernetes/guards/auto-made.ts';
import { readBlock } from '../harness/docs/blocks.ts';
import { Checkout } from '../harness/installations/checkout.ts';
import {
  ALLOWED,
  getGuardPath,
  getNamespacePath,
  listDataPaths,
  PROTECTED,
} from '../harness/installations/data-only-cluster.ts';
import { InstalledGuard } from '../harness/installations/installed-guard.ts';
import { allocateAddresses } from '../harness/kubernetes/pod-processes.ts';
import { buildEarlierCheckout, buildEarlierProgram } from '../harness/programs/earlier-program.ts';
import { findHelmBinary } from '../harness/programs/helm.ts';
import { findLoginEtcd } from '../harness/programs/login-etcd.ts';
import { LATEST_RELEASE, LATEST_VERSION } from '../harness/programs/releases.ts';
import { HelmEtcd } from '../harness/workloads/helm-etcd.ts';

const POLL = { timeout: 120_000, interval: 1_000 };
const TIMEOUT = { timeout: 900_000 };
const UPGRADE = `tag=${packageJson.version}\n${readBlock('docs/install/upgrading.md:helm-upgrade')}`;
const ROLLBACK = readBlock('docs/install/upgrading.md:helm-rollback', { REVISION: '1' });
const SETUPS = [
  { namespace: 'password', barrier: 'a password', replicas: 3 },
  { namespace: 'certificates', barrier: 'client certificates', replicas: 3, metricsUrl: true },
] as const;

let guard: InstalledGuard;
let checkout: Checkout;
const etcds: HelmEtcd[] = [];
/** What the release has stored, and after the upgrade also the cause that this version adds. */
let stored: readonly Stored[];

beforeAll(async () => {
  const program = inject('program');
  const released = await buildEarlierProgram(LATEST_RELEASE);
  guard = await InstalledGuard.start({ [LATEST_VERSION]: released, [packageJson.version]: program });
  checkout = await Checkout.create(guard.api, { program, helm: await findHelmBinary() });
  const chart = `${await buildEarlierCheckout(LATEST_RELEASE)}/deploy/chart`;
  await checkout.paste(
    `helm install etcd-guard '${chart}' -n etcd-guard --create-namespace --wait --set replicaCount=1`,
  );
  const [getAddress, binaries] = [allocateAddresses('127.0.61'), await findLoginEtcd()];
  for (const setup of SETUPS) {
    await guard.api.admin.create('/api/v1/namespaces', { metadata: { name: setup.namespace } });
    etcds.push(await HelmEtcd.start(guard.api, { ...setup, binaries, getAddress }));
  }
}, TIMEOUT.timeout);

afterAll(async () => {
  await Promise.all(etcds.map((etcd) => etcd.stop()));
  await checkout?.remove();
  await guard?.stop();
});

/** Sends the dry run of a deletion, and returns ALLOWED or the error. */
const judge = (path: string) => guard.api.admin.delete(path, { dryRun: ['All'] }).then(() => ALLOWED, String);
const judgePods = (etcd: HelmEtcd) =>
  Promise.all(etcd.pods.map((pod) => judge(`${getNamespacePath(etcd)}/pods/${pod}`)));
const listLabelled = () => checkout.paste('kubectl get namespaces -l etcd-guard.io/protect=auto -o name');
const LABELLED = 'namespace/certificates\nnamespace/password';

/** Returns each namespace and PVC that deletion protection does not keep now, with the answer to its deletion. */
async function listUnprotected(): Promise<readonly string[]> {
  const answers = await Promise.all(etcds.flatMap(listDataPaths).map(async (path) => `${path}: ${await judge(path)}`));
  return answers.filter((answer) => !PROTECTED.test(answer));
}

/** Keeps asking to delete the data while the work runs, and expects a denial each time. */
async function expectDataKeptDuring(work: () => Promise<void>): Promise<void> {
  const gaps = new Set<string>();
  const done = new AbortController();
  const probe = async (): Promise<void> => {
    while (!done.signal.aborted) {
      for (const gap of await listUnprotected()) gaps.add(gap);
      await delay(200);
    }
  };
  await Promise.all([probe(), work().finally(() => done.abort())]);
  expect([...gaps, ...(await listUnprotected())]).toEqual([]);
}

/** Returns the parts of the EtcdGuard that every version must keep. A quorum in the status would be a new one. */
async function readStoredOf(etcd: HelmEtcd) {
  const { metadata, spec, status = {} } = await guard.api.admin.get(getGuardPath(etcd));
  const { uid, labels, ownerReferences } = metadata;
  const { [DISCOVERED_ANNOTATION]: text = '', ...annotations } = metadata.annotations ?? {};
  const discovered: object = JSON.parse(text);
  const { volumes, voters, quorumSeenTime } = status;
  return { uid, labels, annotations, discovered, ownerReferences, spec, volumes, voters, quorumSeenTime };
}

type Stored = Awaited<ReturnType<typeof readStoredOf>>;

const readStored = () => Promise.all(etcds.map(readStoredOf));

/** A mark without a cause means `NeedsSecrets`, so only the etcd cluster with a password gets one. */
function withCause(one: Stored, at: number): Stored {
  if (SETUPS[at]?.barrier !== 'a password') return one;
  return { ...one, discovered: { ...one.discovered, dataOnlyCause: 'NeedsPassword' } };
}

/** Runs Helm's commands, and waits until only the new replica is left. */
async function replaceReplica(commands: string): Promise<void> {
  await checkout.paste(commands);
  await expect.poll(() => guard.api.admin.list('/api/v1/namespaces/etcd-guard/pods'), POLL).toHaveLength(1);
}

async function expectOnlyDataKept(): Promise<void> {
  for (const etcd of etcds) {
    await expect
      .poll(async () => (await guard.api.admin.get(getGuardPath(etcd))).status?.['reason'], POLL)
      .toBe('NeedsSecrets');
    expect(await judgePods(etcd)).toEqual([ALLOWED, ALLOWED, ALLOWED]);
  }
}

async function expectLeadersProtected(): Promise<void> {
  for (const etcd of etcds) {
    const listDenials = async () => (await judgePods(etcd)).filter((answer) => answer !== ALLOWED);
    await expect.poll(listDenials, POLL).toEqual([expect.stringContaining('Reason: LeaderProtected')]);
  }
}

test('the release keeps only the data, and labels no namespace', TIMEOUT, async () => {
  await expect.poll(listUnprotected, POLL).toEqual([]);
  // The StatefulSet and each PVC.
  const owned = expect.objectContaining({ ownerReferences: Array(4).fill(expect.anything()) });
  await expect.poll(readStored, POLL).toEqual([owned, owned]);
  await expectOnlyDataKept();
  expect(await listLabelled()).toBe('');
  stored = await readStored();
});

test('the upgrade protects the leaders, keeps the data throughout, and keeps what was stored', TIMEOUT, async () => {
  await expectDataKeptDuring(async () => {
    await replaceReplica(UPGRADE);
    await expectLeadersProtected();
  });
  stored = stored.map(withCause);
  await expect.poll(readStored, POLL).toEqual(stored);
  expect(await listLabelled()).toBe(LABELLED);
  // Nobody has removed these labels.
  expect(await checkout.paste('kubectl get events -A --field-selector=reason=LabelRestored -o name')).toBe('');
});

test('a rollback keeps the data throughout, what was stored, and the labels', TIMEOUT, async () => {
  await expectDataKeptDuring(async () => {
    await replaceReplica(ROLLBACK);
    await expectOnlyDataKept();
  });
  expect(await readStored()).toEqual(stored);
  expect(await listLabelled()).toBe(LABELLED);
});

test('after the rollback, a drain finishes', TIMEOUT, async () => {
  for (const etcd of etcds) {
    expect(await checkout.show(`kubectl drain ${etcd.nodeName} --timeout=120s`)).toContain(`${etcd.nodeName} drained`);
    // The pods name their node, so they come back on it.
    await checkout.paste(`kubectl uncordon ${etcd.nodeName}`);
    await etcd.awaitRollout();
    expect(await etcd.hasData()).toBe(true);
  }
  await expect.poll(readStored, POLL).toEqual(stored);
});

test('a second upgrade protects the leaders again', TIMEOUT, async () => {
  await expect.poll(listUnprotected, POLL).toEqual([]);
  await expectDataKeptDuring(async () => {
    await replaceReplica(UPGRADE);
    await expectLeadersProtected();
  });
  expect(await readStored()).toEqual(stored);
});
