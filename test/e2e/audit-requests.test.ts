import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { getField, toRecord } from '../../src/text/json.ts';
import { runCommand } from '../harness/guard/command-line.ts';
import { PROMISE } from '../harness/guard/promises.ts';
import type { CommandResult } from '../harness/etcd/etcd-cluster.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { until } from '../harness/processes/until.ts';
import { UpgradedCluster } from '../harness/installations/upgraded-cluster.ts';

// One table of requests runs against the default installation: enforcing, in audit mode, and in audit mode while
// etcd-guard is stopped. Each request gets a new namespace, whose pods point to one real etcd that etcd-0 leads.

interface Row {
  readonly title: string;
  /** Commands of kubectl that lead to the starting state. */
  readonly before?: readonly string[];
  readonly request: string;
  /** Why enforcing denies the request. Absent if it is allowed. */
  readonly reason?: string;
  /** The label `kind` of the counter, or `policy` if the API server denies the request without asking etcd-guard. */
  readonly kind?: 'Pod' | 'PersistentVolumeClaim' | 'StatefulSet' | 'ExclusiveLock' | 'policy';
  /** Set if the StatefulSet owns its PVCs, so that the garbage collector tries to delete them after the request. */
  readonly ownsClaims?: true;
}

const deletePod = (pod: string): string => `delete pod ${pod} --wait=false`;
const evict = (pod: string): string => `create --raw /api/v1/namespaces/NS/pods/${pod}/eviction -f -`;
/** Gives the pod an address at which nothing listens. */
const disconnect = (pod: string): string =>
  `patch pod ${pod} --subresource=status --type=merge -p {"status":{"podIP":"127.0.0.250","podIPs":[{"ip":"127.0.0.250"}]}}`;
const DELETE_STATEFUL_SET = 'delete statefulset etcd --wait=false';
const DENY_SHUTDOWN = 'patch etcdguard etcd --type=merge -p {"spec":{"policy":{"shutdown":"Deny"}}}';
const deleteClaims = (when: 'whenDeleted' | 'whenScaled'): string =>
  `patch statefulset etcd -p {"spec":{"persistentVolumeClaimRetentionPolicy":{"${when}":"Delete"}}}`;
const CLAIMS = ['data-etcd-0', 'data-etcd-1', 'data-etcd-2'];

const LEADER_EVICTION: Row = { title: 'evict the leader', request: evict('etcd-0') };
const ROWS: readonly Row[] = [
  { title: 'delete the leader', request: deletePod('etcd-0'), reason: 'LeaderProtected', kind: 'Pod' },
  {
    title: 'force-delete the leader',
    request: `${deletePod('etcd-0')} --force --grace-period=0`,
    reason: 'LeaderProtected',
    kind: 'Pod',
  },
  {
    title: 'delete the leader with break-glass',
    before: ['annotate pod etcd-0 etcd-guard.io/break-glass=drill'],
    request: deletePod('etcd-0'),
  },
  { title: 'delete a follower', request: deletePod('etcd-1') },
  {
    title: 'delete the second follower',
    before: [deletePod('etcd-1')],
    request: deletePod('etcd-2'),
    reason: 'QuorumAtRisk',
    kind: 'Pod',
  },
  {
    title: 'delete a pod of an unreachable cluster',
    before: ['etcd-0', 'etcd-1', 'etcd-2'].map(disconnect),
    request: deletePod('etcd-1'),
    reason: 'Unverifiable',
    kind: 'Pod',
  },
  { title: 'delete a pod that is not etcd', before: ['run web --image=web'], request: deletePod('web') },
  { title: 'evict a follower', request: evict('etcd-1') },
  {
    title: 'evict a follower while the other is unreachable',
    before: [disconnect('etcd-2')],
    request: evict('etcd-1'),
    reason: 'QuorumAtRisk',
    kind: 'Pod',
  },
  {
    title: 'evict the leader while a follower is unreachable',
    before: [disconnect('etcd-2')],
    request: evict('etcd-0'),
    reason: 'LeaderProtected',
    kind: 'Pod',
  },
  { title: 'restart a follower', request: 'set image pod/etcd-1 etcd=etcd:next' },
  {
    title: 'restart a follower while the other is unreachable',
    before: [disconnect('etcd-2')],
    request: 'set image pod/etcd-1 etcd=etcd:next',
    reason: 'QuorumAtRisk',
    kind: 'Pod',
  },
  { title: 'scale to two', request: 'scale statefulset etcd --replicas=2' },
  {
    title: 'scale to one',
    request: 'scale statefulset etcd --replicas=1',
    reason: 'QuorumAtRisk',
    kind: 'StatefulSet',
  },
  {
    title: 'delete the StatefulSet with shutdown: Deny',
    before: [DENY_SHUTDOWN],
    request: DELETE_STATEFUL_SET,
    reason: 'QuorumAtRisk',
    kind: 'StatefulSet',
  },
  {
    title: "delete a member's PVC",
    request: 'delete pvc data-etcd-1 --wait=false',
    reason: 'DataInUse',
    kind: 'PersistentVolumeClaim',
  },
  {
    title: 'delete a PVC while the EtcdGuard is suspended',
    before: ['patch etcdguard etcd --type=merge -p {"spec":{"suspend":true}}'],
    request: 'delete pvc data-etcd-1 --wait=false',
    reason: 'DeletionProtected',
    kind: 'PersistentVolumeClaim',
  },
  {
    title: 'delete a PVC of a deleted StatefulSet',
    before: [DELETE_STATEFUL_SET],
    request: 'delete pvc data-etcd-1 --wait=false',
    reason: 'DeletionProtected',
    kind: 'PersistentVolumeClaim',
  },
  {
    title: 'scale to zero with whenScaled: Delete',
    before: [deleteClaims('whenScaled')],
    request: 'scale statefulset etcd --replicas=0',
    reason: 'DeletionProtected',
    kind: 'StatefulSet',
  },
  {
    title: 'delete the StatefulSet with whenDeleted: Delete',
    before: [deleteClaims('whenDeleted')],
    request: DELETE_STATEFUL_SET,
    kind: 'StatefulSet',
    ownsClaims: true,
  },
  {
    title: 'delete the namespace',
    request: 'delete namespace NS --wait=false',
    reason: 'DeletionProtected',
    kind: 'policy',
  },
  {
    title: 'delete the EtcdGuard',
    request: 'delete etcdguard etcd --wait=false',
    reason: 'DeletionProtected',
    kind: 'policy',
  },
  {
    title: 'change a locked pod',
    before: ['label pod etcd-1 aura=red'],
    request: 'annotate pod etcd-1 note=changed',
    reason: 'Locked',
    kind: 'ExclusiveLock',
  },
  // It comes last, because enforcing moves the leadership of the etcd that all rows share.
  LEADER_EVICTION,
];

/** What a message can say about the outcome of a request, and how to find out whether that is true. */
const STATEMENTS: readonly (readonly [RegExp, (namespace: string, name: string) => Promise<boolean>])[] = [
  [
    /(etcd-\d) (?:stays|has to wait|(?:leads .* and )?can't be (?:deleted|evicted))/,
    (namespace, pod) => isKept(namespace, 'pod', pod),
  ],
  [/(data-etcd-\d) holds .*(?:data stays|protection keeps it)/s, (namespace, claim) => isKept(namespace, 'pvc', claim)],
  [/protection keeps its PVCs/, async (namespace) => (await countKeptClaims(namespace)) === CLAIMS.length],
  [/data is deleted with its PVCs/, async (namespace) => (await countKeptClaims(namespace)) === 0],
  [/namespace has .* deletion protection/, (namespace) => isKept(namespace, 'namespace', namespace)],
  [/EtcdGuard keeps the PVCs/, (namespace) => isKept(namespace, 'etcdguard', 'etcd')],
  [/Leadership .* moved from/, async () => (await upgraded.etcd.waitForLeader()).name !== 'etcd-0'],
  [/transfers no leadership/, async () => (await upgraded.etcd.waitForLeader()).name === 'etcd-0'],
];

const VALUES = ['restarts.enabled=true', 'exclusiveLocks.enabled=true'];
const AUDIT_POLICY = {
  apiVersion: 'audit.k8s.io/v1',
  kind: 'Policy',
  omitStages: ['RequestReceived'],
  rules: [
    { level: 'Metadata', users: ['kubernetes-admin'], verbs: ['create', 'patch', 'update', 'delete'] },
    { level: 'Metadata', resources: [{ resources: ['persistentvolumeclaims'] }], verbs: ['delete'] },
    { level: 'None' },
  ],
};
/** This user name distinguishes a row's request from the setup requests in the audit log. */
const AS_REQUESTER = ['--as=requester', '--as-group=system:masters'];
const POLICY_ANNOTATION = 'validation.policy.admission.k8s.io/validation_failure';
const POLL = { timeout: 60_000, interval: 200 };
const auditEntrySchema = z.object({
  objectRef: z.object({ namespace: z.string().optional() }).optional(),
  annotations: z.record(z.string(), z.string()).default({}),
});

let upgraded: UpgradedCluster;
let api: KubeApiserver;
let directory: TemporaryDirectory;

beforeAll(async () => {
  directory = await createTemporaryDirectory('audit-requests');
  const policy = join(directory.path, 'policy.json');
  await writeFile(policy, JSON.stringify(AUDIT_POLICY));
  upgraded = await UpgradedCluster.start({
    program: inject('program'),
    values: VALUES,
    firstHost: 246,
    apiArgs: [
      `--audit-policy-file=${policy}`,
      `--audit-log-path=${join(directory.path, 'audit.log')}`,
      '--audit-log-mode=blocking-strict',
    ],
  });
  ({ api } = upgraded.cluster);
});

afterAll(async () => {
  await upgraded?.stop();
  await directory?.remove();
});

/** Runs kubectl in the namespace. An eviction reads its body from standard input. */
function kubectl(namespace: string, command: string, ...flags: readonly string[]): Promise<CommandResult> {
  const body = JSON.stringify({ metadata: { name: /pods\/(.+)\/eviction/.exec(command)?.[1] } });
  return api.kubectlWith(body, ...command.replace('NS', namespace).split(' '), '-n', namespace, ...flags);
}

/** Creates a namespace with a protected etcd. */
async function createNamespace(namespace: string): Promise<void> {
  await upgraded.runEtcd(namespace);
  await api.admin.create(`/api/v1/namespaces/${namespace}/serviceaccounts`, { metadata: { name: 'default' } });
  await until('etcd is protected', () => isProtected(namespace), { intervalMs: 1_000, timeoutMs: 180_000 });
}

/** Creates the namespace `PREFIX-INDEX` for each row. Auto-protect takes seconds, so they all wait together. */
async function createNamespaces(prefix: string, rows: readonly Row[]): Promise<void> {
  await Promise.all(rows.map((_, index) => createNamespace(`${prefix}-${index}`)));
}

/** Brings the namespace into the row's starting state. */
async function prepare(namespace: string, { before = [], request, kind, ownsClaims }: Partial<Row>): Promise<void> {
  if ([...before, request].includes(DELETE_STATEFUL_SET)) await waitUntilClaimsOwnGuard(namespace);
  for (const command of before) expect(await kubectl(namespace, command)).toMatchObject({ exitCode: 0 });
  if (kind === 'ExclusiveLock') await lock(namespace);
  if (ownsClaims) await setClaimOwners(namespace);
}

async function createAndPrepare(prefix: string, rows: readonly Row[]): Promise<void> {
  await createNamespaces(prefix, rows);
  for (const [index, row] of rows.entries()) await prepare(`${prefix}-${index}`, row);
}

async function removeGuards(prefix: string, rows: readonly Row[]): Promise<void> {
  for (const index of rows.keys()) await upgraded.cluster.removeGuards(`${prefix}-${index}`);
}

const getGuardPath = (namespace: string) => `/apis/etcd-guard.io/v1alpha1/namespaces/${namespace}/etcdguards/etcd`;
const readGuard = (namespace: string) => api.admin.get(getGuardPath(namespace));

/**
 * A PVC becomes an owner shortly after it is recorded. Until then, only the admission policy keeps the garbage
 * collector from deleting the EtcdGuard with its StatefulSet, and in audit mode that policy denies nothing.
 */
async function waitUntilClaimsOwnGuard(namespace: string): Promise<void> {
  const ownerReferences = ['etcd', ...CLAIMS].map((name) => ({ name }));
  await expect.poll(() => readGuard(namespace), POLL).toMatchObject({ metadata: { ownerReferences } });
}

/** Does what the StatefulSet controller does for `whenDeleted: Delete`. That controller would replace the test's pods. */
async function setClaimOwners(namespace: string): Promise<void> {
  const { metadata } = await api.admin.get(`/apis/apps/v1/namespaces/${namespace}/statefulsets/etcd`);
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'etcd', uid: metadata.uid }];
  for (const claim of CLAIMS) {
    await api.admin.patch(`/api/v1/namespaces/${namespace}/persistentvolumeclaims/${claim}`, {
      metadata: { ownerReferences },
    });
  }
}

/** True once the quorum is enforced, all PVCs are recorded, and the API server applies the webhooks and the policy. */
async function isProtected(namespace: string): Promise<boolean> {
  const guard = await readGuard(namespace).catch(() => null);
  const volumes = toRecord(guard?.status?.['volumes']);
  if (Object.keys(volumes).length < 3 || getField(guard?.spec?.['policy'], 'quorum') !== 'Enforce') return false;
  const byWebhook = await api.admin.tryDelete(`/api/v1/namespaces/${namespace}/pods/etcd-0`);
  const byPolicy = await api.admin.tryDelete(getGuardPath(namespace));
  return byWebhook.includes('etcd-0 leads') && byPolicy.includes('ValidatingAdmissionPolicy');
}

async function lock(namespace: string): Promise<void> {
  await api.apply({
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'ExclusiveLock',
    metadata: { name: 'red', namespace },
    spec: { operations: ['UPDATE'], selector: { matchLabels: { aura: 'red' } }, exclusive: [] },
  });
  // The label comes last: the webhook for locks denies writes while `createNamespaces` slows the API server down.
  await api.admin.patch(`/api/v1/namespaces/${namespace}`, {
    metadata: { labels: { 'etcd-guard.io/lock': 'enabled' } },
  });
  await expect.poll(() => tryDryRun(namespace, 'annotate pod etcd-1 note=tried'), POLL).toContain('Locked');
}

/** Sends the row's request. Returns kubectl's result, and the annotations in the audit log without the webhooks' names. */
async function send(namespace: string, { request }: Row) {
  const result = await kubectl(namespace, request, ...AS_REQUESTER);
  const entries = (await readAuditLog())
    .filter((line) => line.includes('"requester"'))
    .map((line) => auditEntrySchema.parse(JSON.parse(line)))
    .filter(({ objectRef }) => objectRef?.namespace === namespace);
  expect(entries).toHaveLength(1);
  const annotations = Object.entries(entries[0]?.annotations ?? {}).map(
    ([key, value]) => [key.replace(/^.*etcd-guard\.io\//, ''), value] as const,
  );
  return { ...result, annotations };
}

async function readAuditLog(): Promise<readonly string[]> {
  return (await readFile(join(directory.path, 'audit.log'), 'utf8')).trim().split('\n');
}

/** True if the object exists, and is not being deleted. */
async function isKept(namespace: string, kind: string, name: string): Promise<boolean> {
  const { exitCode, stdout } = await kubectl(
    namespace,
    `get ${kind} ${name} -o=jsonpath={.metadata.deletionTimestamp}`,
  );
  return exitCode === 0 && stdout === '';
}

/** Counts the PVCs that remain once the garbage collector has tried to delete each of them. */
async function countKeptClaims(namespace: string): Promise<number> {
  await until(
    'the garbage collector has tried each PVC',
    async () => {
      const deletions = (await readAuditLog()).filter((line) => line.includes('"verb":"delete"')).join();
      return CLAIMS.every((claim) => deletions.includes(`/${namespace}/persistentvolumeclaims/${claim}`));
    },
    { timeoutMs: POLL.timeout },
  );
  const kept = await Promise.all(CLAIMS.map((claim) => isKept(namespace, 'pvc', claim)));
  return kept.filter(Boolean).length;
}

/** Compares what the messages say with what has become of the objects. */
async function expectTrueStatements(namespace: string, row: Row, messages: readonly string[]): Promise<void> {
  const text = messages.join('\n');
  const statements = STATEMENTS.filter(([pattern]) => pattern.test(text));
  // These requests are allowed in both modes, but their effects differ, so the caller must be told which applies.
  expect(statements.length).toBeGreaterThanOrEqual(row.ownsClaims || row === LEADER_EVICTION ? 1 : 0);
  for (const [pattern, isTrue] of statements) {
    const [statement, name = ''] = pattern.exec(text) ?? [];
    expect({ statement, isTrue: await isTrue(namespace, name) }).toStrictEqual({ statement, isTrue: true });
  }
}

async function listCounts(metric: string, namespace: string): Promise<readonly string[]> {
  const lines = (await upgraded.cluster.readMetrics()).split('\n');
  return lines.filter(
    (line) => line.startsWith(`${metric}{`) && line.includes(`"${namespace}"`) && !line.endsWith(' 0'),
  );
}

async function listEvents(namespace: string, selector: string): Promise<readonly string[]> {
  const events = await api.admin.list(`/api/v1/namespaces/${namespace}/events?fieldSelector=${selector}`);
  return events.map((event) => String(Object(event).message));
}

function listLoggedReasons(namespace: string): readonly string[] {
  const lines = upgraded.cluster.log.split('\n').filter((line) => line.includes('"wouldDeny":true'));
  return lines
    .map((line) => JSON.parse(line))
    .filter((line) => line.namespace === namespace && line.user === 'requester')
    .map(({ reason }) => String(reason));
}

/** Returns the exit codes of `check` and `wait` for the leader and a follower, by every route. */
async function readExitCodes(namespace: string): Promise<readonly number[]> {
  const environment = { KUBECONFIG: api.kubeconfig };
  const codes: number[] = [];
  for (const via of ['direct', 'webhook', 'auto']) {
    for (const command of [['check'], ['wait', '--for=deletable', '--timeout=0']]) {
      for (const pod of ['etcd-0', 'etcd-1']) {
        codes.push((await runCommand([...command, pod, '-n', namespace, `--via=${via}`], environment)).exitCode);
      }
    }
  }
  return codes;
}

/** Sends the requests at once, each in the namespace `PREFIX-INDEX`. Returns the errors. */
async function listDenials(prefix: string, rows: readonly Row[]): Promise<readonly string[]> {
  const results = await Promise.all(rows.map(({ request }, index) => kubectl(`${prefix}-${index}`, request)));
  return results.filter(({ exitCode }) => exitCode !== 0).map(({ stderr }) => stderr);
}

/** Returns what kubectl prints to standard error for a dry run. */
async function tryDryRun(namespace: string, command: string): Promise<string> {
  // kubectl ignores --dry-run together with --raw.
  const dryRun = command.includes('--raw')
    ? command.replace('/eviction', '/eviction?dryRun=All')
    : `${command} --dry-run=server`;
  return (await kubectl(namespace, dryRun)).stderr;
}

const EXIT_CODES = [1, 0, 1, 0, 1, 0, 1, 0, 1, 0, 1, 0];
const NUMBERED = ROWS.map((row, index) => [row.title, index, row] as const);

describe('enforcing', () => {
  beforeAll(() => createNamespaces('enforce', ROWS));

  test('check and wait deny the leader and allow a follower', async () => {
    await createNamespace('enforce-check');
    expect(await readExitCodes('enforce-check')).toStrictEqual(EXIT_CODES);
  });

  test.each(NUMBERED)('%s', async (_title, index, row) => {
    const namespace = `enforce-${index}`;
    onTestFinished(() => upgraded.cluster.removeGuards(namespace));
    await prepare(namespace, row);
    const dryRun = await tryDryRun(namespace, row.request);
    const { exitCode, stderr, annotations } = await send(namespace, row);
    expect({ exitCode, stderr }).toMatchObject({ exitCode: row.reason === undefined ? 0 : 1 });
    expect(stderr).not.toContain('audit mode');
    const byWebhook = exitCode === 0 ? undefined : annotations.find(([key]) => key === 'reason')?.[1];
    expect(stderr.includes("Policy 'deletion-protection") ? 'DeletionProtected' : byWebhook).toBe(row.reason);
    expect((await upgraded.etcd.waitForLeader()).name === 'etcd-0').toBe(row !== LEADER_EVICTION);
    await expectTrueStatements(namespace, row, [dryRun, stderr]);
  });
});

describe('in audit mode', () => {
  beforeAll(async () => {
    await upgraded.etcd.moveLeader('etcd-0');
    await upgraded.cluster.install(...VALUES, 'mode=audit');
    await until(
      'the policy only warns',
      async () => (await tryDryRun('enforce-check', 'delete etcdguard etcd')).startsWith('Warning: '),
      { timeoutMs: POLL.timeout },
    );
    await createNamespaces('audit', ROWS);
  });
  // The EtcdGuards stay until the end, because the last test reads the metrics of all rows.
  afterAll(() => removeGuards('audit', ROWS));

  test('check and wait keep their exit codes, and check names the mode', async () => {
    await createNamespace('audit-check');
    expect(await readExitCodes('audit-check')).toStrictEqual(EXIT_CODES);
    for (const via of ['direct', 'webhook']) {
      const args = ['check', 'etcd-0', '-n=audit-check', `--via=${via}`];
      expect((await runCommand(args, { KUBECONFIG: api.kubeconfig })).stderr).toContain('audit mode');
      const eviction = await runCommand([...args, '--eviction'], { KUBECONFIG: api.kubeconfig });
      expect(eviction).toMatchObject({ exitCode: 0, stderr: expect.stringContaining('transfers no leadership') });
    }
  });

  test('an invalid EtcdGuard is still rejected', async () => {
    const patch = 'patch etcdguard etcd --type=merge -p {"spec":{"selector":{"matchLabels":{"-":"x"}}}}';
    const { exitCode, stderr } = await kubectl('audit-check', patch);
    expect({ exitCode, stderr }).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('advice.etcd-guard.io'),
    });
  });

  test.each(NUMBERED)('%s', async (_title, index, row) => {
    const namespace = `audit-${index}`;
    const reasons = row.reason === undefined ? [] : [row.reason];
    const reasonsOfWebhook = row.kind === 'policy' ? [] : reasons;
    await prepare(namespace, row);
    const dryRun = await tryDryRun(namespace, row.request);
    const { exitCode, stderr, annotations } = await send(namespace, row);
    expect({ exitCode, stderr }).toMatchObject({ exitCode: 0 });
    await expectTrueStatements(namespace, row, [dryRun, stderr]);

    const warned = [...stderr.matchAll(/would deny this request \((\w+)\): \S/g)].map(([, reason]) => reason);
    expect(warned).toStrictEqual(reasons);
    expect(stderr).not.toMatch(/kubectl|would let/);
    expect(annotations.flatMap(([key, value]) => (key === 'would-deny' ? [value] : []))).toStrictEqual(
      reasonsOfWebhook,
    );
    expect(annotations.some(([key]) => key === POLICY_ANNOTATION)).toBe(row.kind === 'policy');
    expect(annotations).not.toContainEqual(['decision', 'deny']);
    expect((await upgraded.etcd.waitForLeader()).name).toBe('etcd-0');

    // After a StatefulSet is deleted, the garbage collector's requests for its pods are reported too.
    // The API server may review one request twice.
    const isOfRow = (line: string): boolean => row.kind !== 'StatefulSet' || line.includes('StatefulSet');
    expect((await listCounts('etcdguard_audited_denials_total', namespace)).filter(isOfRow)).toStrictEqual(
      reasonsOfWebhook.map((reason) => expect.stringMatching(`kind="${row.kind}",reason="${reason}",.* [12]$`)),
    );
    await expect.poll(() => listLoggedReasons(namespace).slice(0, 1), POLL).toStrictEqual(reasonsOfWebhook);
    const readEvents = async () => [...new Set((await listEvents(namespace, 'reason=WouldDeny')).filter(isOfRow))];
    await expect
      .poll(readEvents, POLL)
      .toStrictEqual(reasonsOfWebhook.map((reason) => expect.stringMatching(`by requester .*\\(${reason}\\)`)));
    expect([dryRun, stderr, ...(await listEvents(namespace, 'source=etcd-guard'))].join('\n')).not.toMatch(PROMISE);
  });

  test('no Event says that an eviction was allowed if a PodDisruptionBudget rejects it', async () => {
    const namespace = 'audit-budget';
    const before = [
      'label pod etcd-1 budget=none',
      'create pdb none --selector=budget=none --min-available=1',
      'patch pdb none --subresource=status --type=merge -p {"status":{"observedGeneration":1}}',
      disconnect('etcd-2'),
    ];
    await createNamespace(namespace);
    await prepare(namespace, { before });
    expect((await kubectl(namespace, evict('etcd-1'))).stderr).toContain('disruption budget');
    expect(await isKept(namespace, 'pod', 'etcd-1')).toBe(true);
    const readEvents = async () => (await listEvents(namespace, 'reason=WouldDeny')).join('\n');
    await expect.poll(readEvents, POLL).toContain('(QuorumAtRisk)');
    expect(await readEvents()).not.toMatch(/allowed|evicted/);
  });

  test('nothing has counted as a denial or a transfer', async () => {
    const counted = (await upgraded.cluster.readMetrics())
      .split('\n')
      .filter((line) => /^etcdguard_.* [1-9]/.test(line));
    expect(counted).toContain('etcdguard_audit_mode 1');
    expect(counted.filter((line) => /decision="deny"|^etcdguard_(lock_)?denials|handoffs/.test(line))).toStrictEqual(
      [],
    );
    const events = await api.admin.list('/api/v1/events');
    const refused = events.filter((event) => Object(event).action === 'Refused');
    const namespaces = new Set(refused.map(({ metadata }) => metadata.namespace?.replace(/-.*/, '')));
    expect([...namespaces]).toStrictEqual(['enforce']);
    const locks = await api.admin.list('/apis/etcd-guard.io/v1alpha1/exclusivelocks');
    expect(locks.map(({ status }) => status?.['denials'] ?? 0)).toStrictEqual([0, 1]);
  });
});

describe('in audit mode, every request is allowed', () => {
  /** The first row of each kind. */
  const samples = [...Map.groupBy(ROWS, ({ kind }) => kind).values()].flatMap((rows) => rows.slice(0, 1));

  beforeAll(async () => {
    await upgraded.cluster.install(...VALUES, 'mode=audit');
    await createNamespace('starting');
  });

  test('while etcd-guard hangs', async () => {
    await createAndPrepare('hanging', samples);
    onTestFinished(() => removeGuards('hanging', samples));
    await upgraded.cluster.withReplicaPaused(async () => {
      expect(await listDenials('hanging', samples)).toStrictEqual([]);
    });
  });

  test('while etcd-guard may read nothing, and the errors that enforcing would deny are counted', async () => {
    await createAndPrepare('failing', samples);
    onTestFinished(() => removeGuards('failing', samples));
    await api.kubectl('delete', 'clusterrolebindings', '-l', 'helm.sh/chart');
    await expect.poll(() => tryDryRun('failing-0', deletePod('etcd-0')), POLL).toContain('(InternalError)');
    expect(await listDenials('failing', samples)).toStrictEqual([]);
    const counted = (await upgraded.cluster.readMetrics()).matchAll(/kind="(\w+)",reason="InternalError"/g);
    const kinds = new Set(Array.from(counted, ([, kind]) => kind));
    expect(kinds).toStrictEqual(new Set(['Pod', 'PersistentVolumeClaim', 'ExclusiveLock']));
    await upgraded.cluster.install(...VALUES, 'mode=audit');
  });

  test('while etcd-guard is stopped', async () => {
    await createAndPrepare('stopped', ROWS);
    await upgraded.cluster.stopReplica();
    expect(await listDenials('stopped', ROWS)).toStrictEqual([]);
  });

  // For a moment after its start, an API server can't find EtcdGuards. Deleting their CRD makes that moment last.
  test('while an API server starts', async () => {
    const crd = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions/etcdguards.etcd-guard.io';
    await api.admin.delete(crd);
    await waitUntilGone(api, crd, POLL.timeout);
    await api.restart();
    for (const request of [
      deletePod('etcd-0'),
      'delete pvc data-etcd-0 --wait=false',
      'delete namespace NS --wait=false',
    ]) {
      expect(await kubectl('starting', request)).toMatchObject({ exitCode: 0 });
    }
  });
});
