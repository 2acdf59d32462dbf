// The default installation, with etcd clusters that have no "etcd" in the names and labels of their pods and PVCs.
import { afterAll, beforeAll, describe, expect, inject, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { parseTrialRecord } from '../../src/kubernetes/guards/trial-record.ts';
import { parseVolumeRecords } from '../../src/kubernetes/guards/volume-records.ts';
import { ReplaceKubectl } from '../../src/replace/io/kubectl.ts';
import { listCommandsToAskEtcd } from '../../src/replace/plan/held-claims.ts';
import { readBlock, type BlockId } from '../harness/docs/blocks.ts';
import { readOffSwitchArguments } from '../harness/docs/off-switch.ts';
import { runInShell } from '../harness/docs/shell.ts';
import { AutoProtected } from '../harness/installations/auto-protected.ts';
import { bindClaim, CLAIMS } from '../harness/kubernetes/claims.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import type { KubeClient } from '../harness/kubernetes/kube-client.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';
import { claim } from '../harness/workloads/etcd-pods.ts';
import { RecoverableEtcd } from '../harness/workloads/recoverable-etcd.ts';

const NAMESPACE = '/api/v1/namespaces/default';
const PODS = `${NAMESPACE}/pods`;
const SETS = '/apis/apps/v1/namespaces/default/statefulsets';
const GUARDS = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
const ALL = [0, 1, 2];
/** Enough that an empty etcd does not reach the same raft index by starting and electing leaders. */
const KEYS = 50;
/** As long as the manual says to retry. */
const POLL = { timeout: 60_000, interval: 250 };
const WAIT = { timeoutMs: POLL.timeout, intervalMs: POLL.interval };
const ALLOWED = 'allowed';
const DOWN = 'failed calling webhook';
const WAS_HEALTHY = /Policy 'deletion-protection.* was healthy at etcd-guard's last check.* retry for a minute/;
const DRY_RUN = { dryRun: ['All'] };
const eventsSchema = z.array(z.object({ message: z.string() }));
const selectorSchema = z.object({ matchExpressions: z.array(z.unknown()).default([]) });
const webhooksSchema = z.object({ webhooks: z.array(z.looseObject({ namespaceSelector: selectorSchema })) });

let cluster: AutoProtected;
let admin: KubeClient;
let nextHost = 151;

beforeAll(async () => {
  const controllers = ['statefulset', 'ephemeral-volume'];
  cluster = await AutoProtected.start(inject('program'), { controllers });
  ({ admin } = cluster.api);
}, 180_000);

afterAll(() => cluster?.stop());

const getAnswer = (request: Promise<unknown>) => request.then(() => ALLOWED, String);
const deleteClaim = (pod: string, options = {}) => getAnswer(admin.delete(`${CLAIMS}/data-${pod}`, options));
const deletePod = (pod: string, options = {}) => getAnswer(admin.delete(`${PODS}/${pod}`, options));
const labelClaim = (pod: string) =>
  admin.patch(`${CLAIMS}/data-${pod}`, { metadata: { labels: { chart: 'my-etcd-1.0' } } });
const scale = (name: string, replicas: number) =>
  getAnswer(admin.patch(`${SETS}/${name}/scale`, { spec: { replicas } }));
const evict = (name: string) =>
  getAnswer(admin.requestText('POST', `${PODS}/${name}/eviction`, { metadata: { name } }));
const readEvents = async (name: string) =>
  eventsSchema.parse(await admin.list(`${NAMESPACE}/events?fieldSelector=involvedObject.name=${name}`));
const readGuard = ({ name }: RecoverableEtcd) => admin.get(`${GUARDS}/${name}`);

/** Starts three members that hold some keys, and waits until their PVCs have deletion protection. */
async function startEtcd(name: string): Promise<RecoverableEtcd> {
  // etcd-guard starts last, so that its first status already records the keys.
  await cluster.stopReplica();
  const etcd = await RecoverableEtcd.start(cluster.api, { name, firstHost: nextHost, volumes: 'claims' });
  nextHost += ALL.length;
  await etcd.install();
  await etcd.writeKeys(KEYS);
  await cluster.startReplica();
  await waitForHealth(etcd, '3/3');
  const isReviewed = async (ordinal: number): Promise<boolean> => {
    const { stderr } = await cluster.api.kubectl('delete', 'pod', etcd.getPodName(ordinal), '--dry-run=server');
    return stderr.includes('LeaderProtected');
  };
  await until('reviews begin', async () => (await Promise.all(ALL.map(isReviewed))).includes(true), WAIT);
  return etcd;
}

async function startForTest(name: string): Promise<RecoverableEtcd> {
  const etcd = await startEtcd(name);
  onTestFinished(() => etcd.stop());
  return etcd;
}

/** Waits until the status has a leader, this health and three records, and the policy knows that status. */
async function waitForHealth(etcd: RecoverableEtcd, health: string): Promise<void> {
  const hasHealth = async (): Promise<true> => {
    const guard = await readGuard(etcd);
    expect(guard.status).toMatchObject({ health, leader: expect.any(String) });
    expect(Object.keys(parseVolumeRecords(guard))).toHaveLength(ALL.length);
    return true;
  };
  await until(`${etcd.name} has the health ${health}`, hasHealth, WAIT);
  // The policy sees the changes of an EtcdGuard in order, and its message shows whether a tool manages the EtcdGuard.
  const guard = `${GUARDS}/${etcd.name}`;
  const showsTool = async () => (await getAnswer(admin.delete(guard, DRY_RUN))).includes('a tool manages');
  for (const instance of ['marker', null]) {
    await admin.patch(guard, { metadata: { annotations: { 'argocd.argoproj.io/instance': instance } } });
    await until('the policy sees the change', async () => (await showsTool()) === (instance !== null), WAIT);
  }
}

/** Runs a block of the manual for the PVC of this pod. */
async function follow(block: BlockId, pod: string) {
  const home = await createTemporaryDirectory('other-names');
  const { binaries, kubeconfig } = cluster.api;
  const env = { PATH: `${binaries}:${process.env['PATH']}`, HOME: home.path, KUBECONFIG: kubeconfig };
  onTestFinished(() => home.remove());
  return runInShell(readBlock(block, { NS: 'default', PVC: `data-${pod}` }), { extendEnv: false, env });
}

/** Deletes the pod's PVC as `etcd-guard replace` does, and returns who denies that. */
async function deleteAsReplace(pod: string, mode?: 'dry-run'): Promise<string> {
  const { binaries, kubeconfig } = cluster.api;
  const home = await createTemporaryDirectory('other-names');
  onTestFinished(() => home.remove());
  const kubectl = new ReplaceKubectl({
    command: [`${binaries}/kubectl`, `--kubeconfig=${kubeconfig}`, `--cache-dir=${home.path}`],
    context: { name: '', server: '', namespace: 'default' },
    statefulSet: '',
    signal: AbortSignal.timeout(POLL.timeout),
  });
  const { name, uid = '' } = (await admin.get(`${CLAIMS}/data-${pod}`)).metadata;
  try {
    await kubectl.deleteClaim({ metadata: { name, uid } }, mode);
    return ALLOWED;
  } catch (error) {
    if (!kubectl.isDenial(error)) throw error;
    return kubectl.isPolicyDenial(error) ? 'policy' : 'webhook';
  }
}

async function listTerminatingClaims({ name }: RecoverableEtcd): Promise<readonly string[]> {
  const claims = await admin.list(`${CLAIMS}?labelSelector=app%3D${name}`);
  expect(claims).toHaveLength(ALL.length);
  return claims.flatMap(({ metadata }) => (metadata.deletionTimestamp === undefined ? [] : metadata.name));
}

/** Adds AKS's requirements to each webhook's selector, and gives the namespace a label that they exclude. */
async function excludeAsAks(): Promise<void> {
  const path = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/etcd-guard';
  const { webhooks } = webhooksSchema.parse(await admin.get(path));
  const requirements = [
    { key: 'control-plane', operator: 'NotIn', values: ['true'] },
    { key: 'kubernetes.azure.com/managedby', operator: 'NotIn', values: ['aks'] },
  ];
  const changed = webhooks.map((webhook) => ({
    ...webhook,
    namespaceSelector: { matchExpressions: [...webhook.namespaceSelector.matchExpressions, ...requirements] },
  }));
  onTestFinished(async () => {
    await admin.patch(NAMESPACE, { metadata: { labels: { 'control-plane': null } } });
    await admin.patch(path, { webhooks });
  });
  await admin.patch(path, { webhooks: changed });
  await admin.patch(NAMESPACE, { metadata: { labels: { 'control-plane': 'true' } } });
}

/** Creates a running pod of another workload. No kubelet has to finish its deletion. */
async function createPod(name: string, spec: object = {}, pods = PODS): Promise<void> {
  const containers = [{ name: 'web', image: 'web:test' }];
  await admin.create(pods, { metadata: { name }, spec: { containers, terminationGracePeriodSeconds: 0, ...spec } });
  await admin.patch(`${pods}/${name}/status`, { status: { phase: 'Running' } });
}

describe('a healthy etcd', { timeout: 180_000 }, () => {
  let etcd: RecoverableEtcd;

  beforeAll(async () => {
    etcd = await startEtcd('kv');
    await labelClaim('kv-0');
  }, 180_000);

  afterAll(() => etcd?.stop());

  test('is not reported as NoEtcdInName', async () => {
    expect((await readGuard(etcd)).status?.['conditions']).toContainEqual(
      expect.objectContaining({ type: 'Accepted', reason: 'Accepted' }),
    );
  });

  test('has the deletion of a PVC with "etcd" in a label denied by the webhook, with an Event and a metric', async () => {
    expect(await deleteClaim('kv-0')).toMatch(/"claims\.etcd-guard\.io" denied the request.*DataInUse/s);
    await expect
      .poll(() => readEvents('data-kv-0'), POLL)
      .toContainEqual({ message: expect.stringContaining('it would be lost') });
    expect(await cluster.readMetrics()).toMatch(/^etcdguard_claim_reviews_total{.*reason="DataInUse".*} 1$/m);
  });

  describe('while etcd-guard is down', () => {
    beforeAll(() => cluster.stopReplica());

    test('keeps the PVC that has "etcd" only in a label', async () => {
      expect(await deleteClaim('kv-0')).toContain(DOWN);
    });

    test('keeps its other PVCs, also if a collection is deleted', async () => {
      for (const pod of ['kv-1', 'kv-2']) expect(await deleteClaim(pod)).toMatch(WAS_HEALTHY);
      expect(await getAnswer(admin.delete(`${CLAIMS}?labelSelector=app%3Dkv,!chart`))).toMatch(WAS_HEALTHY);
      expect(await listTerminatingClaims(etcd)).toEqual([]);
    });

    test('lets a PVC with break-glass be deleted, with or without the label', async () => {
      for (const pod of ['kv-0', 'kv-1']) {
        const annotate = (reason: string | null) =>
          admin.patch(`${CLAIMS}/data-${pod}`, { metadata: { annotations: { 'etcd-guard.io/break-glass': reason } } });
        await annotate('the disk is broken');
        expect(await deleteClaim(pod, DRY_RUN)).toBe(ALLOWED);
        await annotate(null);
      }
    });

    test('has none of its three members evicted', async () => {
      expect(await Promise.all(['kv-0', 'kv-1', 'kv-2'].map(evict))).toEqual(
        ALL.map(() => expect.stringContaining(DOWN)),
      );
    });

    test("does not hold up another StatefulSet's deletions, or the eviction of a Deployment's pod", async () => {
      await createPod('postgres-0');
      await bindClaim(cluster.api, await admin.create(CLAIMS, claim('data-postgres-0')));
      expect(await getAnswer(admin.delete(`${PODS}/postgres-0`))).toBe(ALLOWED);
      expect(await deleteClaim('postgres-0')).toBe(ALLOWED);
      // The random suffix may consist of digits.
      await createPod('web-7d4b9c8f6-24567');
      expect(await evict('web-7d4b9c8f6-24567')).toBe(ALLOWED);
    });

    test("does not hold up the deletion of a Job's ephemeral volume", async () => {
      const volumes = [{ name: 'scratch', ephemeral: { volumeClaimTemplate: { spec: claim('scratch')['spec'] } } }];
      await createPod('backup-x7k2p', { volumes, restartPolicy: 'Never' });
      const path = `${CLAIMS}/backup-x7k2p-scratch`;
      await bindClaim(cluster.api, await until('the volume is created', () => admin.get(path), WAIT));
      await admin.delete(`${PODS}/backup-x7k2p`);
      await expect.poll(() => getAnswer(admin.get(path)), POLL).toContain('not found');
    });

    test('holds up nothing in another namespace, whatever the names', async () => {
      const other = '/api/v1/namespaces/other';
      await admin.create('/api/v1/namespaces', { metadata: { name: 'other' } });
      for (const name of ['etcd-0', 'etcd-1']) await createPod(name, {}, `${other}/pods`);
      await admin.create(`${other}/persistentvolumeclaims`, {
        ...claim('data-etcd-0'),
        metadata: { name: 'data-etcd-0' },
      });
      const requests = [
        admin.requestText('POST', `${other}/pods/etcd-0/eviction`, { metadata: { name: 'etcd-0' } }),
        admin.delete(`${other}/pods/etcd-1`),
        admin.delete(`${other}/persistentvolumeclaims/data-etcd-0`),
      ];
      expect(await Promise.all(requests.map(getAnswer))).toEqual(requests.map(() => ALLOWED));
      expect(await getAnswer(admin.delete(other))).toBe(ALLOWED);
    });

    test('is drained once the webhooks are removed, and keeps the PVCs without the label even then', async () => {
      onTestFinished(() => cluster.upgrade());
      expect(await cluster.api.kubectl(...readOffSwitchArguments())).toMatchObject({ exitCode: 0 });
      await expect.poll(() => deleteClaim('kv-0', DRY_RUN), POLL).toBe(ALLOWED);
      expect(await deleteClaim('kv-1')).toMatch(WAS_HEALTHY);
      const drain = ['drain', 'kv', '--pod-selector=statefulset.kubernetes.io/pod-name=kv-2', '--timeout=60s'];
      expect(await cluster.api.kubectl(...drain)).toMatchObject({ exitCode: 0 });
    });
  });
});

describe('the PVC of a member', { timeout: 300_000 }, () => {
  test('is kept while etcd-guard is down if it has the last good copy', async () => {
    const etcd = await startForTest('wiped');
    await etcd.crash(...ALL);
    await etcd.wipe(0, 1);
    await etcd.restart([0, 1]);
    await waitForHealth(etcd, '2/3');
    await cluster.stopReplica();
    expect(await deleteClaim('wiped-2')).toContain('may hold the last good copy');
    expect(await listTerminatingClaims(etcd)).toEqual([]);
  });

  describe.each([
    { kind: 'without "etcd" in a label', isLabelled: false, denial: WAS_HEALTHY },
    { kind: 'with "etcd" in a label', isLabelled: true, denial: /"claims\.etcd-guard\.io" denied the request/ },
  ])('$kind', ({ isLabelled, denial }) => {
    async function startOfKind(name: string): Promise<RecoverableEtcd> {
      const etcd = await startForTest(isLabelled ? `${name}-labelled` : name);
      if (isLabelled) await Promise.all(ALL.map((ordinal) => labelClaim(etcd.getPodName(ordinal))));
      return etcd;
    }

    test('can be deleted within a minute after the member has crashed, and the others cannot', async () => {
      const etcd = await startOfKind('crashed');
      await etcd.crash(2);
      await expect.poll(() => deleteClaim(etcd.getPodName(2)), POLL).toBe(ALLOWED);
      for (const ordinal of [0, 1]) expect(await deleteClaim(etcd.getPodName(ordinal))).toMatch(denial);
    });

    test('can be deleted within a minute after a removal and a scale-down', async () => {
      const etcd = await startOfKind('shrunk');
      const pod = etcd.getPodName(2);
      await etcd.removeMember(2);
      await expect.poll(() => scale(etcd.name, 2), POLL).toBe(ALLOWED);
      await expect.poll(() => deleteClaim(pod), POLL).toBe(ALLOWED);
      await waitUntilGone(cluster.api, `${CLAIMS}/data-${pod}`, WAIT.timeoutMs);
    });
  });

  test('is kept until the member has crashed, in a namespace that AKS excludes from the webhooks', async () => {
    const etcd = await startForTest('aks');
    await Promise.all(ALL.map((ordinal) => labelClaim(etcd.getPodName(ordinal))));
    await excludeAsAks();
    const deletePods = () => Promise.all(ALL.map((ordinal) => deletePod(etcd.getPodName(ordinal), DRY_RUN)));
    await expect.poll(deletePods, POLL).toEqual(ALL.map(() => ALLOWED));
    for (const ordinal of ALL) expect(await deleteClaim(etcd.getPodName(ordinal))).toMatch(WAS_HEALTHY);

    await etcd.crash(2);
    await expect.poll(() => deleteClaim('aks-2'), POLL).toBe(ALLOWED);
    expect(await listTerminatingClaims(etcd)).toEqual(['data-aks-2']);
  });

  test("is deleted by the manual's steps if the status shows the removal only during their wait", async () => {
    const etcd = await startForTest('late');
    await cluster.stopReplica();
    await etcd.removeMember(2);
    expect(await scale('late', 2)).toBe(ALLOWED);
    expect(await deleteAsReplace('late-2')).toBe('policy');

    const [waited] = await Promise.all([
      follow('docs/repair/members.md:wait-for-pvc', 'late-2'),
      cluster.startReplica(),
    ]);
    expect(waited.stdout).toContain('(server dry run)');
    expect(await listTerminatingClaims(etcd)).toEqual([]);
    await follow('docs/repair/members.md:delete-pvc', 'late-2');
    await waitUntilGone(cluster.api, `${CLAIMS}/data-late-2`, WAIT.timeoutMs);
  });

  test('is deleted right after the removal once it has the label that `replace` prints', async () => {
    const etcd = await startForTest('scripted');
    // `replace` removes only a follower, because an election would delay the deletion.
    const ordinal = (await readGuard(etcd)).status?.['leader'] === 'scripted-2' ? 1 : 2;
    const pod = etcd.getPodName(ordinal);
    expect(await deleteAsReplace(pod, 'dry-run')).toBe('policy');
    const { name, labels = {} } = (await admin.get(`${CLAIMS}/data-${pod}`)).metadata;
    for (const command of listCommandsToAskEtcd({ metadata: { name, labels } }))
      expect(await cluster.api.kubectl(...command.split(' '))).toMatchObject({ exitCode: 0 });
    expect(await deleteAsReplace(pod, 'dry-run')).toBe('webhook');

    await etcd.removeMember(ordinal);
    expect(await deleteAsReplace(pod, 'dry-run')).toBe(ALLOWED);
    expect(await listTerminatingClaims(etcd)).toEqual([]);
    expect(await deleteAsReplace(pod)).toBe(ALLOWED);
    expect(await listTerminatingClaims(etcd)).toEqual([`data-${pod}`]);
  });

  test('is deleted in audit mode, with a warning of the policy, and counts once in the report', async () => {
    const etcd = await startForTest('tried');
    await cluster.install('mode=audit');
    const remove = (flag: string) => cluster.api.kubectl('delete', 'pvc', 'data-tried-1', flag);
    const warnings = expect.stringMatching(/^(?=.*\(DeletionProtected\))(?=.*\(DataInUse\))/s);
    await expect.poll(() => remove('--dry-run=server'), POLL).toMatchObject({ exitCode: 0, stderr: warnings });
    expect(await deleteAsReplace('tried-1', 'dry-run')).toBe(ALLOWED);
    const readTrial = async () => parseTrialRecord(await readGuard(etcd));
    await expect.poll(readTrial, POLL).not.toBeNull();

    expect(await remove('--wait=false')).toMatchObject({ exitCode: 0, stderr: warnings });
    expect(await listTerminatingClaims(etcd)).toEqual(['data-tried-1']);
    await expect
      .poll(readTrial, POLL)
      .toMatchObject({ wouldDeny: [{ kind: 'PersistentVolumeClaim', reason: 'DataInUse', count: 1 }] });
  });
});
