// The latest release gives up metrics that have been silent for two minutes. Each test starts where the one above it ends.
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { z } from 'zod';
import packageJson from '../../package.json' with { type: 'json' };
import { readBlock } from '../harness/docs/blocks.ts';
import { Checkout } from '../harness/installations/checkout.ts';
import {
  ALLOWED,
  getGuardPath,
  getNamespacePath,
  listDataPaths,
  PROTECTED,
  type Setup,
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
const SILENT = { status: 'False', reason: 'MetricsSilent' };
const LONG_AGO = '2020-01-01T00:00:00Z';

const guardSchema = z.object({
  metadata: z.object({
    uid: z.string(),
    generation: z.number(),
    resourceVersion: z.string(),
    ownerReferences: z.array(z.unknown()),
  }),
  spec: z.looseObject({ policy: z.looseObject({ maxRaftLag: z.number() }) }),
  status: z.looseObject({ conditions: z.array(z.looseObject({ type: z.string() })) }),
});

let guard: InstalledGuard;
let checkout: Checkout;
const etcds: HelmEtcd[] = [];
/** Its metrics always answer. */
let answering: HelmEtcd;
/** Its ports get blocked. */
let blocked: HelmEtcd;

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
  const install = async (namespace: string, setup: Setup): Promise<HelmEtcd> => {
    await guard.api.admin.create('/api/v1/namespaces', { metadata: { name: namespace } });
    const etcd = await HelmEtcd.start(guard.api, { ...setup, namespace, binaries, getAddress });
    etcds.push(etcd);
    return etcd;
  };
  answering = await install('answering', { barrier: 'client certificates', replicas: 3, metricsUrl: true });
  blocked = await install('blocked', { barrier: 'a password', replicas: 3, hasFirewall: true });
}, TIMEOUT.timeout);

afterAll(async () => {
  await Promise.all(etcds.map((etcd) => etcd.stop()));
  await checkout?.remove();
  await guard?.stop();
});

/** Sends the dry run of a deletion, and returns ALLOWED or the error. */
const judge = (path: string) => guard.api.admin.delete(path, { dryRun: ['All'] }).then(() => ALLOWED, String);

async function listPodDenials(etcd: HelmEtcd): Promise<readonly string[]> {
  const answers = await Promise.all(etcd.pods.map((pod) => judge(`${getNamespacePath(etcd)}/pods/${pod}`)));
  return answers.filter((answer) => answer !== ALLOWED);
}

/** Returns each namespace and PVC that deletion protection does not keep now, with the answer to its deletion. */
async function listUnprotectedData(): Promise<readonly string[]> {
  const answers = await Promise.all(etcds.flatMap(listDataPaths).map(async (path) => `${path}: ${await judge(path)}`));
  return answers.filter((answer) => !PROTECTED.test(answer));
}

const readGuard = async (etcd: HelmEtcd) => guardSchema.parse(await guard.api.admin.get(getGuardPath(etcd)));

const isMetricsCondition = ({ type }: { readonly type: string }) => type === 'MetricsReachable';
const readMetricsCondition = async (etcd: HelmEtcd) =>
  (await readGuard(etcd)).status.conditions.find(isMetricsCondition);

/** Returns the parts of the EtcdGuards that a change of version must keep. */
async function readStored() {
  return (await Promise.all(etcds.map(readGuard))).map(({ metadata: { uid, ownerReferences }, spec, status }) => {
    const { volumes, voters, expectedVoters, quorumSeenTime } = status;
    return { uid, ownerReferences, spec, volumes, voters, expectedVoters, quorumSeenTime };
  });
}

/** Changes the spec and changes it back, and waits for the status that the running replica then writes. */
async function awaitNewStatus(etcd: HelmEtcd): Promise<void> {
  const { metadata, spec } = await readGuard(etcd);
  for (const maxRaftLag of [spec.policy.maxRaftLag + 1, spec.policy.maxRaftLag]) {
    await guard.api.admin.patch(getGuardPath(etcd), { spec: { policy: { maxRaftLag } } });
  }
  await expect.poll(() => readGuard(etcd), POLL).toHaveProperty('status.observedGeneration', metadata.generation + 2);
}

/** Blocks the ports, and makes the status say that the metrics have been silent for years. */
async function silenceForLong(etcd: HelmEtcd): Promise<void> {
  await etcd.blockPort();
  await expect.poll(() => readMetricsCondition(etcd), POLL).toMatchObject(SILENT);
  const backdate = async () => {
    const { metadata, status } = await readGuard(etcd);
    const conditions = status.conditions.map((condition) =>
      isMetricsCondition(condition) ? { ...condition, lastTransitionTime: LONG_AGO } : condition,
    );
    const patch = { metadata: { resourceVersion: metadata.resourceVersion }, status: { conditions } };
    return guard.api.admin.patch(`${getGuardPath(etcd)}/status`, patch);
  };
  // The patch fails if the replica has written the status in between.
  await expect.poll(backdate, POLL).toBeDefined();
  await awaitNewStatus(etcd);
}

async function expectLeaderProtected(etcd: HelmEtcd): Promise<void> {
  await expect.poll(() => readMetricsCondition(etcd), POLL).toMatchObject({ status: 'True' });
  await expect.poll(() => listPodDenials(etcd), POLL).toEqual([expect.stringContaining('Reason: LeaderProtected')]);
}

async function expectGivenUp(etcd: HelmEtcd): Promise<void> {
  await expect.poll(() => readGuard(etcd), POLL).toHaveProperty('status.reason', 'NeedsSecrets');
  expect(await readMetricsCondition(etcd)).toBeUndefined();
  expect(await listPodDenials(etcd)).toEqual([]);
}

/** Returns what is unprotected now, of all data and of the pods whose metrics answer. */
async function listGaps(): Promise<readonly string[]> {
  const isPodDenied = (await listPodDenials(answering)).some((denial) => denial.includes('denied the request'));
  return [...(await listUnprotectedData()), ...(isPodDenied ? [] : ['etcd-guard denies the deletion of no pod'])];
}

/** Runs Helm's commands. Returns the faults that appear until the new replica has written both statuses. */
async function changeVersion(commands: string, listFaults: () => Promise<readonly string[]>): Promise<string[]> {
  const faults = new Set<string>();
  const done = new AbortController();
  const probe = async (): Promise<void> => {
    while (!done.signal.aborted) {
      for (const fault of await listFaults()) faults.add(fault);
      await delay(200);
    }
  };
  const change = async (): Promise<void> => {
    await checkout.paste(commands);
    await expect.poll(() => guard.api.admin.list('/api/v1/namespaces/etcd-guard/pods'), POLL).toHaveLength(1);
    for (const etcd of etcds) await awaitNewStatus(etcd);
  };
  await Promise.all([probe(), change().finally(() => done.abort())]);
  return [...faults, ...(await listFaults())];
}

test('the release protects both leaders, and gives up the metrics that stay silent', TIMEOUT, async () => {
  for (const etcd of etcds) await expectLeaderProtected(etcd);
  await expect.poll(listUnprotectedData, POLL).toEqual([]);
  // The StatefulSet and each PVC.
  const owned = expect.objectContaining({ ownerReferences: Array(4).fill(expect.anything()) });
  await expect.poll(readStored, POLL).toEqual([owned, owned]);

  await silenceForLong(blocked);
  await expectGivenUp(blocked);
});

test('the upgrade keeps each protection throughout, and denies no pod that was given up', TIMEOUT, async () => {
  const stored = await readStored();
  const listFaults = async () => [...(await listGaps()), ...(await listPodDenials(blocked))];
  expect(await changeVersion(UPGRADE, listFaults)).toEqual([]);
  await expectLeaderProtected(answering);
  await expectGivenUp(blocked);
  expect(await readStored()).toEqual(stored);
});

test('the protection that was given up begins again once the metrics answer', TIMEOUT, async () => {
  await blocked.openPort();
  await expectLeaderProtected(blocked);
  expect((await readGuard(blocked)).status['reason']).not.toBe('NeedsSecrets');
});

test('after that, a long silence denies the deletion of each pod', TIMEOUT, async () => {
  await silenceForLong(blocked);
  expect(await readMetricsCondition(blocked)).toMatchObject({ ...SILENT, lastTransitionTime: LONG_AGO });
  expect(await listPodDenials(blocked)).toEqual(Array(3).fill(expect.stringContaining('Reason: Unverifiable')));
});

test('a rollback gives up the silent metrics again, and keeps each other protection throughout', TIMEOUT, async () => {
  expect(await changeVersion(ROLLBACK, listGaps)).toEqual([]);
  await expectLeaderProtected(answering);
  await expectGivenUp(blocked);
});
