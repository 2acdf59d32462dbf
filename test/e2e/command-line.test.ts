import { execa } from 'execa';
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { parse, parseAllDocuments, stringify } from 'yaml';
import { z } from 'zod';
import { PROTECTED, REFUSED, webhookConfiguration } from '../harness/guard/admission-webhook.ts';
import { runCommand, runProgram } from '../harness/guard/command-line.ts';
import {
  startEtcdCluster,
  type CommandResult,
  type EtcdCluster,
  type EtcdMember,
} from '../harness/etcd/etcd-cluster.ts';
import { etcdPod } from '../harness/workloads/etcd-pods.ts';
import { startGuard, type GuardProcess } from '../harness/guard/guard-process.ts';
import { GUARD_USER, install } from '../harness/installations/guarded-cluster.ts';
import { startKubeApiserver, type KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { startGate, findFreePort, type Gate } from '../harness/network/loopback.ts';
import { ManagedProcess } from '../harness/processes/managed-process.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../harness/processes/reaper.ts';
import { requireBinary } from '../harness/programs/require-binary.ts';
import { until } from '../harness/processes/until.ts';

const NAMESPACE = 'shop';
const PODS = `/api/v1/namespaces/${NAMESPACE}/pods`;
const GUARDS = `/apis/etcd-guard.io/v1alpha1/namespaces/${NAMESPACE}/etcdguards`;
const NOT_LABELLED =
  'Namespace bare is not labelled etcd-guard.io/protect=enabled, so the API server does not ask etcd-guard about its pods: kubectl label namespace bare etcd-guard.io/protect=enabled.';

const reportSchema = z.looseObject({
  decision: z.string(),
  reason: z.string().nullable(),
  message: z.string(),
  warnings: z.array(z.string()),
});
const eventsSchema = z.object({
  items: z.array(
    z.object({
      reason: z.string(),
      message: z.string(),
      involvedObject: z.looseObject({ kind: z.string(), name: z.string() }),
    }),
  ),
});
const nodesSchema = z.object({
  nodes: z.array(z.object({ pods: z.array(z.looseObject({ successor: z.string().nullable() })) })),
  order: z.array(z.array(z.string())),
});
const itemsSchema = z.object({
  items: z.array(
    z.looseObject({
      metadata: z.looseObject({ name: z.string(), uid: z.string() }),
      spec: z.looseObject({}),
      status: z.looseObject({
        conditions: z
          .array(z.looseObject({ type: z.string(), reason: z.string(), lastTransitionTime: z.string() }))
          .optional(),
      }),
      pods: z.array(z.looseObject({ pod: z.string(), message: z.string() })),
    }),
  ),
});

describe('the command line against a cluster', () => {
  let etcd: EtcdCluster;
  let api: KubeApiserver;
  let guard: GuardProcess;
  let home: TemporaryDirectory;
  let doors: readonly Gate[];
  /** The administrator's kubeconfig. Its current context is in the pods' namespace, and another context is not. */
  let kubeconfig: string;

  beforeAll(async () => {
    [etcd, api, home] = await Promise.all([
      startEtcdCluster({
        hosts: ['127.0.0.31', '127.0.0.32', '127.0.0.33'],
        clientPort: await findFreePort('127.0.0.31'),
      }),
      startKubeApiserver(),
      createTemporaryDirectory('command-line-home'),
    ]);
    await install(api, []);
    await api.apply(namespace(NAMESPACE, PROTECTED), namespace('bare', {}));
    await api.apply(buildGuard('etcd', 'etcd'), ...etcd.members.map((one) => buildPod(one)));
    for (const member of etcd.members) await markRunning(member);
    guard = await startGuard({
      program: inject('program'),
      guards: null,
      args: [`--kubeconfig=${await api.writeKubeconfig({ user: GUARD_USER })}`],
    });
    const port = Number(guard.https.split(':').at(-1));
    await api.apply(webhookConfiguration(port, guard.ca));
    kubeconfig = join(home.path, 'config');
    await contexts(api.kubeconfig, kubeconfig);
    const { name } = await etcd.waitForLeader();
    await until('the webhook is in force', async () => {
      const { stderr } = await api.kubectl('delete', 'pod', name, `--namespace=${NAMESPACE}`, '--dry-run=server');
      return stderr.includes(REFUSED);
    });
  });

  afterAll(async () => {
    await Promise.all((doors ?? []).map((one) => one.close()));
    await guard?.stop();
    await api?.stop();
    await etcd?.stop();
    await home?.remove();
  });

  /** There is no kubelet here, since nothing is really deleted. */
  async function markRunning({ name, host }: EtcdMember, of = NAMESPACE): Promise<void> {
    await api.admin.patch(`/api/v1/namespaces/${of}/pods/${name}/status`, {
      status: {
        phase: 'Running',
        podIP: host,
        podIPs: [{ ip: host }],
        containerStatuses: [
          {
            name: 'etcd',
            image: 'etcd:test',
            imageID: '',
            ready: true,
            restartCount: 0,
            state: { running: {} },
          },
        ],
      },
    });
  }

  function runEtcdGuard(
    args: readonly string[],
    environment: Readonly<Record<string, string>> = { KUBECONFIG: kubeconfig },
  ): Promise<CommandResult> {
    return runCommand(args, { HOME: home.path, ...environment });
  }

  /** Returns the kubeconfig of a new user who has only these RBAC rules, in the pods' namespace. */
  async function createUserWith(user: string, ...rules: readonly unknown[]): Promise<string> {
    await api.apply(
      {
        apiVersion: 'rbac.authorization.k8s.io/v1',
        kind: 'Role',
        metadata: { name: user, namespace: NAMESPACE },
        rules,
      },
      {
        apiVersion: 'rbac.authorization.k8s.io/v1',
        kind: 'RoleBinding',
        metadata: { name: user, namespace: NAMESPACE },
        roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: user },
        subjects: [{ apiGroup: 'rbac.authorization.k8s.io', kind: 'User', name: user }],
      },
    );
    if (rules.length > 0) {
      const client = await api.createClient({ user });
      await until(`${user} may list pods`, () => client.list(PODS)).finally(() => client.close());
    }
    const file = join(home.path, `${user}.kubeconfig`);
    await contexts(await api.writeKubeconfig({ user }), file);
    return file;
  }

  async function readRoles(): Promise<{ leader: EtcdMember; follower: EtcdMember }> {
    const leader = await etcd.waitForLeader();
    const follower = etcd.members.find(({ id }) => id !== leader.id);
    if (follower === undefined) throw new Error('three members are needed');
    return { leader, follower };
  }

  /** Reads what a dry run must not change: the pods, the EtcdGuard's spec, and its reservations. */
  async function readEverything(): Promise<unknown> {
    const { spec, status } = await api.admin.get(`${GUARDS}/etcd`);
    const pods = etcd.members.map(({ name }) => api.admin.get(`${PODS}/${name}`));
    return { pods: await Promise.all(pods), spec, reserved: status?.['disruptedPods'] };
  }

  async function readUid(name: string): Promise<string> {
    return (await api.admin.get(`${PODS}/${name}`)).metadata.uid ?? '';
  }

  async function reserve(name: string, more: object = {}): Promise<void> {
    const entry = { pod: name, time: new Date().toISOString(), by: 'alice', reason: 'Spared' };
    await api.admin.patch(`${GUARDS}/etcd/status`, {
      status: { disruptedPods: { [await readUid(name)]: { ...entry, ...more } } },
    });
  }

  async function readLedger(): Promise<unknown> {
    return (await api.admin.get(`${GUARDS}/etcd`)).status?.['disruptedPods'] ?? {};
  }

  async function clearLedger(): Promise<void> {
    await api.admin.patch(`${GUARDS}/etcd/status`, { status: { disruptedPods: null } });
  }

  describe('status', () => {
    test('prints EtcdGuards with their metadata and spec, and the live state of etcd', async () => {
      const { leader } = await readRoles();
      const since = '2020-01-02T03:04:05Z';
      const conditions = [
        {
          type: 'Reachable',
          status: 'True',
          reason: 'Old',
          message: 'old',
          lastTransitionTime: since,
        },
        {
          type: 'Healthy',
          status: 'False',
          reason: 'Old',
          message: 'old',
          lastTransitionTime: since,
        },
      ];
      await api.admin.patch(`${GUARDS}/etcd/status`, { status: { conditions } });
      const object = await api.admin.get(`${GUARDS}/etcd`);
      const result = await runEtcdGuard(['status', '-o', 'json']);
      expect(result).toMatchObject({ exitCode: 0, stderr: '' });
      const { items } = itemsSchema.parse(JSON.parse(result.stdout));
      expect(items).toMatchObject([
        {
          apiVersion: 'etcd-guard.io/v1alpha1',
          kind: 'EtcdGuard',
          metadata: { name: 'etcd', namespace: NAMESPACE, uid: object.metadata.uid },
          spec: object.spec,
          status: { leader: leader.name, voters: 3, healthyVoters: 3, quorum: 2 },
          pods: etcd.members.map(({ name }) => ({
            pod: name,
            decision: name === leader.name ? 'deny' : 'allow',
            reason: name === leader.name ? 'LeaderProtected' : 'Spared',
          })),
        },
      ]);
      expect(items[0]?.metadata).not.toHaveProperty('managedFields');
      const times = items[0]?.status.conditions?.map(({ lastTransitionTime }) => lastTransitionTime);
      expect(times?.[0]).toBe(since);
      expect(times?.[1]).not.toBe(since);
      expect(items[0]?.status.conditions?.[2]).toMatchObject({
        type: 'Accepted',
        status: 'True',
        reason: 'Accepted',
        message: 'protects 3 pods',
      });
    });

    test('takes namespace and context as kubectl does', async () => {
      const title = /^shop\/etcd +etcd-\d +3\/3 +2 +1 +Enforce$/m;
      expect((await runEtcdGuard(['status'])).stdout).toMatch(title);
      expect((await runEtcdGuard(['status', 'etcd', '-A', '--context=bare'])).stdout).toMatch(title);
      const named = await runEtcdGuard(['status', '-n', NAMESPACE, '--context=bare', `--kubeconfig=${kubeconfig}`], {});
      expect(named.stdout).toMatch(title);
      expect(await runEtcdGuard(['status', '--context=bare'])).toStrictEqual({
        exitCode: 0,
        stdout: '',
        stderr: 'etcd-guard: no EtcdGuard in namespace bare (-A for all)\n',
      });
      expect(await runEtcdGuard(['status', 'none'])).toStrictEqual({
        exitCode: 4,
        stdout: '',
        stderr: "etcd-guard: no EtcdGuard 'none' in namespace shop (-A for all)\n",
      });
    });

    test('finds ~/.kube/config', async () => {
      const directory = await createTemporaryDirectory('command-line-own-home');
      await mkdir(join(directory.path, '.kube'));
      await contexts(api.kubeconfig, join(directory.path, '.kube', 'config'));
      const result = await runEtcdGuard(['status'], { HOME: directory.path });
      expect(result).toMatchObject({ exitCode: 0, stderr: '' });
      await directory.remove();
    });

    test('--via=webhook asks the API server about each pod', async () => {
      const { leader } = await readRoles();
      const before = await readEverything();
      const result = await runEtcdGuard(['status', '--via=webhook', '-o', 'json']);
      expect(result).toMatchObject({ exitCode: 0, stderr: '' });
      const [item] = itemsSchema.parse(JSON.parse(result.stdout)).items;
      expect(item?.pods).toMatchObject(
        etcd.members.map(({ name }) =>
          name === leader.name
            ? { pod: name, decision: 'deny', reason: 'LeaderProtected' }
            : { pod: name, decision: 'allow', reason: 'Spared' },
        ),
      );
      expect(await readEverything()).toStrictEqual(before);
    });

    test('reports what is wrong with an EtcdGuard', async () => {
      await api.apply(buildGuard('empty', 'nobody'));
      const result = await runEtcdGuard(['status', 'empty']);
      expect(result).toMatchObject({ exitCode: 3, stderr: '' });
      expect(result.stdout).toContain('\nshop/empty: No pod of this namespace matches spec.selector (app=nobody).\n');
      await api.admin.delete(`${GUARDS}/empty`);
    });

    test('names an overlapping EtcdGuard and allows no disruption, as kubectl also shows', async () => {
      await api.apply(buildGuard('second', 'etcd'));
      const result = await runEtcdGuard(['status', 'etcd']);
      expect(result).toMatchObject({ exitCode: 0, stderr: '' });
      expect(result.stdout).toMatch(/^shop\/etcd +etcd-\d +3\/3 +2 +0 +Enforce +OverlapsAnotherGuard$/m);
      expect(result.stdout).toContain(
        '\nshop/etcd: EtcdGuard second has some of its pods too, so their deletion is denied: only one EtcdGuard may select a pod.\n',
      );
      await until('kubectl says the same', async () => {
        const { stdout } = await api.kubectl('get', 'etcdguards', 'etcd', '-n', NAMESPACE);
        expect(stdout).toMatch(/^etcd +etcd-\d +3\/3 +2 +0 +\S+ +OverlapsAnotherGuard +\S+ +Enforce$/m);
        return true;
      });
      await api.admin.delete(`${GUARDS}/second`);
    });
  });

  describe('check', () => {
    test('denies the leader and allows a follower, in the same words as the webhook', async () => {
      const { leader, follower } = await readRoles();
      const before = await readEverything();
      for (const [{ name }, exitCode] of [
        [leader, 1],
        [follower, 0],
      ] as const) {
        const direct = await runEtcdGuard(['check', name, '-o', 'json']);
        expect(direct).toMatchObject({ exitCode, stderr: '' });
        expect(report(direct)).toMatchObject({
          pod: name,
          namespace: NAMESPACE,
          guard: 'etcd',
          operation: 'delete',
          leader: leader.id,
          healthy: 3,
          voters: 3,
          quorum: 2,
        });
        const through = await runEtcdGuard(['check', name, '-o', 'json', '--via=webhook']);
        expect(through).toMatchObject({ exitCode, stderr: '' });
        const { decision, reason, message, warnings } = report(direct);
        expect(report(through)).toStrictEqual({
          pod: name,
          namespace: NAMESPACE,
          guard: 'etcd',
          operation: 'delete',
          decision,
          reason,
          message: decision === 'deny' ? message : `The API server and its webhooks would allow removing ${name}.`,
          warnings,
          leader: null,
          term: null,
          healthy: null,
          voters: null,
          quorum: null,
          via: 'webhook',
        });
      }
      expect(await readEverything()).toStrictEqual(before);
      expect((await etcd.waitForLeader()).id).toBe(leader.id);
    });

    test('of an eviction says that leadership would be moved, directly and via the webhook', async () => {
      const { leader } = await readRoles();
      const before = await readEverything();
      for (const via of ['direct', 'webhook']) {
        const args = ['check', leader.name, '--eviction', '-o', 'json', `--via=${via}`];
        const result = await runEtcdGuard(args);
        expect(result).toMatchObject({ exitCode: 0, stderr: '' });
        expect(report(result).warnings.join(' ')).toContain('would be moved from');
      }
      expect(await readEverything()).toStrictEqual(before);
      expect((await etcd.waitForLeader()).id).toBe(leader.id);
    });

    test('reports a refusal by a PDB', async () => {
      const { follower } = await readRoles();
      // No controller computes the PodDisruptionBudget's status, so it allows no eviction.
      const budgets = `/apis/policy/v1/namespaces/${NAMESPACE}/poddisruptionbudgets`;
      await api.admin.create(budgets, {
        apiVersion: 'policy/v1',
        kind: 'PodDisruptionBudget',
        metadata: { name: 'etcd', namespace: NAMESPACE },
        spec: { minAvailable: 3, selector: { matchLabels: { app: 'etcd' } } },
      });
      const args = ['check', follower.name, '--eviction', '-o', 'json', '--via=webhook'];
      const result = await runEtcdGuard(args);
      await api.admin.delete(`${budgets}/etcd`);
      expect(result).toMatchObject({ exitCode: 1, stderr: '' });
      expect(report(result)).toMatchObject({
        decision: 'deny',
        reason: null,
        message: expect.stringContaining('disruption budget'),
      });
    });

    test('handles a missing, unprotected, break-glass or terminating pod', async () => {
      const { leader } = await readRoles();
      expect(await runEtcdGuard(['check', 'etcd-9'])).toStrictEqual({
        exitCode: 4,
        stdout: '',
        stderr: 'etcd-guard: there is no pod etcd-9 in namespace shop\n',
      });
      await api.apply(pod('web', 'web'), pod('going', 'etcd'));
      const web = await runEtcdGuard(['check', 'web', '-o', 'json']);
      expect(web.exitCode).toBe(0);
      expect(report(web)).toMatchObject({ reason: 'NotGuarded', guard: null, warnings: [] });

      const annotation = 'etcd-guard.io/break-glass';
      const annotate = (reason: string | null): Promise<unknown> =>
        api.admin.patch(`${PODS}/${leader.name}`, {
          metadata: { annotations: { [annotation]: reason } },
        });
      await annotate('the disk burns');
      const glass = await runEtcdGuard(['check', leader.name]);
      await annotate(null);
      expect(glass).toMatchObject({ exitCode: 0, stderr: '' });
      expect(glass.stdout).toContain('allow (BreakGlass): ');

      await api.admin.patch(`${PODS}/going`, {
        metadata: { annotations: { [annotation]: 'test' }, finalizers: ['example.com/hold'] },
      });
      await api.admin.delete(`${PODS}/going`);
      const going = await runEtcdGuard(['check', 'going']);
      await api.admin.patch(`${PODS}/going`, { metadata: { finalizers: null } });
      // No kubelet runs here to finish the pod's deletion.
      await api.admin.delete(`${PODS}/going`, { gracePeriodSeconds: 0 });
      expect(going).toMatchObject({ exitCode: 0, stderr: '' });
      expect(going.stdout).toContain('allow (AlreadyGoing): ');
    });

    test('answers Unverifiable in a namespace that no webhook covers', async () => {
      await api.apply(buildGuard('etcd', 'etcd', 'bare'), pod('etcd-0', 'etcd', 'bare'));
      const words = `etcd-0 is not protected, so it would be deleted. ${NOT_LABELLED}`;
      for (const via of ['webhook', 'direct', 'auto']) {
        const result = await runEtcdGuard(['check', 'etcd-0', '-n', 'bare', `--via=${via}`]);
        expect(result.exitCode).toBe(3);
        expect(result.stdout).toContain(`allow (Unverifiable): ${words}`);
      }
      // Confirm the answer: the API server really allows the deletion.
      const args = ['delete', 'pod', 'etcd-0', '--namespace=bare', '--dry-run=server'];
      expect(await api.kubectl(...args)).toMatchObject({ exitCode: 0 });
      for (const via of ['webhook', 'direct', 'auto']) {
        const { stdout, exitCode } = await runEtcdGuard(['status', '-n', 'bare', `--via=${via}`]);
        expect(exitCode).toBe(3);
        expect(stdout).toMatch(/^etcd-0 .* allow \(Unverifiable\)$/m);
        expect(stdout.split(`bare/etcd: ${NOT_LABELLED}\n`)).toHaveLength(2);
      }
      const asJson = await runEtcdGuard(['status', '-n', 'bare', '-o', 'json']);
      const [item] = itemsSchema.parse(JSON.parse(asJson.stdout)).items;
      expect(item?.status.conditions?.[2]).toMatchObject({
        type: 'Accepted',
        status: 'False',
        reason: 'NamespaceNotLabelled',
      });
      await api.admin.delete('/apis/etcd-guard.io/v1alpha1/namespaces/bare/etcdguards/etcd');
    });

    test('reports a namespace that does not exist', async () => {
      expect(await runEtcdGuard(['status', '-n', 'nowhere'])).toStrictEqual({
        exitCode: 0,
        stdout: '',
        stderr: 'etcd-guard: there is no namespace nowhere (-A for all)\n',
      });
    });
  });

  /** Returns the node names for a namespace in which each member has its own node. */
  function listNodes(of: string): readonly string[] {
    return etcd.members.map(({ name }) => `${of}-${name}`);
  }

  function checkNodes(nodes: readonly string[], ...more: readonly string[]): Promise<CommandResult> {
    return runEtcdGuard(['check', ...nodes.map((node) => `node/${node}`), ...more]);
  }

  async function readNodesReport(nodes: readonly string[], ...more: readonly string[]) {
    return nodesSchema.parse(JSON.parse((await checkNodes(nodes, ...more, '-o', 'json')).stdout));
  }

  describe('check node/NAME', () => {
    /** Namespaces whose pods stand for the same members, each on a node of its own. */
    const SPREAD = ['east', 'west'];

    beforeAll(async () => {
      const nodes = ['node', ...SPREAD.flatMap(listNodes)];
      await api.apply(
        ...nodes.map((name) => ({ apiVersion: 'v1', kind: 'Node', metadata: { name } })),
        ...SPREAD.flatMap((of) => [
          namespace(of, PROTECTED),
          buildGuard('etcd', 'etcd', of),
          ...etcd.members.map((one) => etcdPod(one, { nodeName: `${of}-${one.name}`, namespace: of })),
        ]),
      );
      for (const of of SPREAD) for (const member of etcd.members) await markRunning(member, of);
    });

    afterAll(() => api.kubectl('delete', 'etcdguards', '-A', '--field-selector=metadata.namespace!=shop'));

    test("names the next leader, puts the leader's node last, and does not move leadership", async () => {
      const { name: leader } = await etcd.waitForLeader();
      const followers = (await etcd.listFollowers()).map(({ name }) => name).toSorted();
      const { exitCode, stdout } = await checkNodes(listNodes('east'));
      expect(exitCode).toBe(0);
      expect(stdout).toContain(
        `Order: east-${followers[0]}, then east-${followers[1]}, then east-${leader}, each once all members are healthy again.`,
      );
      const [only] = (await readNodesReport([`east-${leader}`])).nodes[0]?.pods ?? [];
      expect(only).toMatchObject({ pod: leader, reason: 'Spared' });
      expect(followers).toContain(only?.successor);
      expect((await etcd.waitForLeader()).name).toBe(leader);
    });

    test('puts nodes of different etcd clusters in the same step', async () => {
      const { order } = await readNodesReport(SPREAD.flatMap(listNodes));
      expect(order.map(({ length }) => length)).toEqual([2, 2, 2]);
    });

    test('orders the nodes one at a time with --via=webhook', async () => {
      const { leader, follower } = await readRoles();
      // Without asking the members, the command knows the leader only from the status.
      await until('the status names the leader', async () => {
        const { status } = await api.admin.get('/apis/etcd-guard.io/v1alpha1/namespaces/east/etcdguards/etcd');
        return status?.['leader'] === leader.name;
      });
      const nodes = [leader, follower].map(({ name }) => `east-${name}`);
      expect((await readNodesReport(nodes, '--via=webhook')).order).toEqual([[nodes[1]], [nodes[0]]]);
    });

    test('does not count a refused pod as gone when all members share a node', async () => {
      const message: unknown = expect.stringMatching(/2(\/| of )3 /);
      const { nodes } = await readNodesReport(['node'], '-n', NAMESPACE);
      expect(nodes[0]?.pods).toMatchObject([{ reason: 'Spared' }, { message }, { message }]);
      const { exitCode, stdout } = await checkNodes(['node'], '-n', NAMESPACE);
      expect(exitCode).toBe(1);
      expect(stdout).toContain('no (QuorumAtRisk)');
    });
  });

  describe("in etcd-guard's pod, with its service account and the shipped permissions", () => {
    let own: Readonly<Record<string, string>>;

    beforeAll(async () => {
      const file = join(home.path, 'pod.kubeconfig');
      await contexts(await api.writeKubeconfig({ user: GUARD_USER }), file, 'etcd-guard');
      // The heap limit in the image: a quarter of the container's 384 MiB.
      own = { KUBECONFIG: file, NODE_OPTIONS: '--max-old-space-size=96' };
    });

    test.each([
      ['status -A', 0, /^shop\/etcd +LEADER +3\/3 +2 +1 +Enforce$/m],
      ['check LEADER -n shop', 1, /^deny \(LeaderProtected\): LEADER leads/],
      ['check node/node -n shop', 1, /^node +shop\/LEADER +no /m],
      ['wait FOLLOWER -n shop --for=deletable', 0, /^allow \(Spared\): FOLLOWER follows/],
      ['wait LEADER -n shop --for=healthy', 0, /^LEADER is healthy; 3\/3 voters are healthy\n$/],
      ['handoff LEADER -n shop --yes', 0, /^shop\/etcd: leadership moved from LEADER to /],
    ])('%s', async (line, exitCode, printed) => {
      const { leader, follower } = await readRoles();
      const fillInNames = (text: string): string =>
        text.replaceAll('LEADER', leader.name).replaceAll('FOLLOWER', follower.name);
      const result = await runProgram(fillInNames(line).split(' '), own);
      expect(result).toMatchObject({ exitCode, stderr: '' });
      expect(result.stdout).toMatch(new RegExp(fillInNames(printed.source), printed.flags));
    });

    test('points to the kubectl plugin when more permissions are needed', async () => {
      const result = await runEtcdGuard(['check', 'etcd-0', '-n', NAMESPACE, '--via=webhook'], own);
      expect(result).toMatchObject({ exitCode: 3, stdout: '' });
      expect(result.stderr).toMatch(
        /^etcd-guard: missing permission "delete" .*"\. Run it with your own permissions \(the plugin: kubectl etcd-guard\); /,
      );
    });

    test('init prints an EtcdGuard, and says what it could not read', async () => {
      await api.apply(namespace('vault', {}), ...['kv-0', 'kv-1', 'kv-2'].map(podWithTls));
      const { exitCode, stdout, stderr } = await runProgram(['init', '-n', 'vault'], own);
      expect(exitCode).toBe(0);
      expect(parseAllDocuments(stdout).map((one) => one.get('kind'))).toContain('EtcdGuard');
      expect(stderr).toContain(
        'etcd-guard: no permission to read secrets, so references to certificates and passwords are taken from the pods, and not tested\n',
      );
    });
  });

  describe('a user with few permissions', () => {
    const READS = [
      { apiGroups: ['etcd-guard.io'], resources: ['etcdguards'], verbs: ['list'] },
      { apiGroups: [''], resources: ['pods'], verbs: ['get', 'list'] },
    ];

    test('who may read EtcdGuards and pods gets answers from status and check', async () => {
      const { leader } = await readRoles();
      const reader = { KUBECONFIG: await createUserWith('reader', ...READS) };
      expect(await runEtcdGuard(['status'], reader)).toMatchObject({ exitCode: 0, stderr: '' });
      expect(await runEtcdGuard(['check', leader.name], reader)).toMatchObject({ exitCode: 1 });
      const through = await runEtcdGuard(['check', leader.name, '--via=webhook'], reader);
      expect(through).toMatchObject({ exitCode: 3, stdout: '' });
      expect(through.stderr).toMatch(
        /^etcd-guard: missing permission "delete" on "pods" in namespace shop: .* docs\/reference\/command-line\.md lists/,
      );
    });

    test('is impersonated by --as and --as-group, or by the kubeconfig', async () => {
      const { leader } = await readRoles();
      const check = ['check', leader.name, '--via=webhook'];
      await createUserWith('Zoë', ...READS);
      const alone = await runEtcdGuard([...check, '--as=Zoë']);
      expect(alone).toMatchObject({ exitCode: 3, stderr: expect.stringContaining('User "Zoë" cannot delete') });
      const groups = ['--as-group=sre', '--as-group=system:masters'];
      expect(await runEtcdGuard([...check, '--as=Zoë', ...groups])).toMatchObject({ exitCode: 1 });

      const config = parse(await readFile(kubeconfig, 'utf8'));
      Object.assign(config.users[0].user, { as: 'Zoë', 'as-groups': ['system:masters'] });
      await writeFile(`${kubeconfig}.as`, JSON.stringify(config));
      expect(await runEtcdGuard(check, { KUBECONFIG: `${kubeconfig}.as` })).toMatchObject({ exitCode: 1 });
    });

    test('needs the permission to impersonate the uid of --as-uid', async () => {
      const rule = { apiGroups: [''], resources: ['serviceaccounts'], verbs: ['impersonate'] };
      const deputy = { KUBECONFIG: await createUserWith('deputy', rule, ...READS) };
      const { stderr } = await runEtcdGuard(['status', '--as=system:serviceaccount:shop:ci', '--as-uid=7'], deputy);
      expect(stderr).toContain('cannot impersonate resource "uids"');
    });

    test('selects EtcdGuards with -l, and sees the requests from -v 6 on', async () => {
      const matching = await runEtcdGuard(['status', '-oname', '-l', 'team notin (a,b)', '-v5', '--request-timeout=0']);
      expect(matching).toMatchObject({ exitCode: 0, stdout: expect.stringContaining('/etcd'), stderr: '' });
      const other = await runEtcdGuard(['status', '-oname', '-l', 'team=a', '-v6']);
      expect(other).toMatchObject({ exitCode: 0, stdout: '' });
      expect(other.stderr).toContain("no EtcdGuard with the labels 'team=a' in namespace shop");
      expect(other.stderr).toMatch(/^GET https:\S+\/etcdguards\?\S*labelSelector=team%3Da\S* 200 in \d+ ms$/m);
    });

    test('waits for the API server no longer than --request-timeout', async () => {
      const result = await runEtcdGuard(['status', '--request-timeout=1us']);
      expect(result).toMatchObject({ exitCode: 3, stderr: expect.stringContaining('Try again once it answers') });
    });

    test('who may read nothing is told which permission is missing', async () => {
      const nobody = { KUBECONFIG: await createUserWith('nobody') };
      const status = await runEtcdGuard(['status'], nobody);
      expect(status).toMatchObject({ exitCode: 3, stdout: '' });
      expect(status.stderr).toMatch(
        /^etcd-guard: missing permission "list" on "etcdguards" of API group etcd-guard\.io in namespace shop: /,
      );
      const check = await runEtcdGuard(['check', 'etcd-0'], nobody);
      expect(check).toMatchObject({ exitCode: 3, stdout: '' });
      expect(check.stderr).toMatch(/^etcd-guard: missing permission "get" on "pods" in namespace shop: /);
    });

    test('who may not read the Secret gets the answer through the API server', async () => {
      const { leader } = await readRoles();
      await api.apply({
        apiVersion: 'v1',
        kind: 'Secret',
        metadata: { name: 'etcd-auth', namespace: NAMESPACE },
        stringData: { username: 'guard', password: 'CANARY' },
      });
      await api.admin.patch(`${GUARDS}/etcd`, {
        spec: { members: { auth: { secretName: 'etcd-auth' } } },
      });
      const deletes = { apiGroups: [''], resources: ['pods'], verbs: ['delete'] };
      const one = { KUBECONFIG: await createUserWith('deleter', ...READS, deletes) };
      const cause =
        'Secret shop/etcd-auth (spec.members.auth) can\'t be read: no permission "get" on it (docs/reference/etcdguard.md#members has the Role for etcd-guard)';
      const check = await runEtcdGuard(['check', leader.name, '-o', 'json'], one);
      // The webhook lacks the same read permission here, so it gives the same answer.
      expect(check.exitCode).toBe(3);
      expect(check.stderr).toBe(
        'etcd-guard: the direct check was inconclusive, and a server-side dry run gives the same result:\n',
      );
      expect(report(check)).toMatchObject({
        reason: 'Unverifiable',
        message: expect.stringContaining(cause),
        via: 'webhook',
      });

      const without = { KUBECONFIG: await createUserWith('reader-again', ...READS) };
      const neither = await runEtcdGuard(['check', leader.name], without);
      expect(neither.exitCode).toBe(3);
      expect(neither.stdout).toContain(cause);
      expect(neither.stderr).toContain('missing permission "delete" on "pods"');
      const direct = await runEtcdGuard(['status', '--via=direct'], without);
      expect(direct.exitCode).toBe(3);
      expect(direct.stdout).toContain(cause);
      await api.admin.patch(`${GUARDS}/etcd`, { spec: { members: { auth: null } } });
    });
  });

  describe('an unusable configuration', () => {
    test.each<[string, string[], Readonly<Record<string, string>>, RegExp]>([
      [
        'no configuration at all',
        ['status'],
        { HOME: '/nowhere' },
        /^etcd-guard: no Kubernetes configuration: give --kubeconfig FILE, set KUBECONFIG, or use --guards FILE\n$/,
      ],
      [
        'a kubeconfig that does not exist',
        ['check', 'etcd-0', '--kubeconfig=/nowhere/config'],
        {},
        /^etcd-guard: can't use the kubeconfig \/nowhere\/config: there is no such file; give --kubeconfig FILE, set KUBECONFIG, or use --guards FILE\n$/,
      ],
    ])('%s: exit code 2', async (_, args, environment, stderr) => {
      const result = await runEtcdGuard(args, environment);
      expect(result).toMatchObject({ exitCode: 2, stdout: '' });
      expect(result.stderr).toMatch(stderr);
    });

    test('an unreachable API server: exit code 3', async () => {
      const file = join(home.path, 'away.kubeconfig');
      const server = `https://127.0.0.1:${await findFreePort()}`;
      await writeFile(
        file,
        JSON.stringify({
          clusters: [{ name: 'test', cluster: { server } }],
          contexts: [{ name: 'test', context: { cluster: 'test', user: '' } }],
          'current-context': 'test',
        }),
      );
      for (const args of [['status'], ['check', 'etcd-0'], ['check', 'etcd-0', '--via=webhook']]) {
        const result = await runEtcdGuard(args, { KUBECONFIG: file });
        expect(result).toMatchObject({ exitCode: 3, stdout: '' });
        expect(result.stderr).toMatch(
          /^etcd-guard: can't reach the API server at https:\/\/127\.0\.0\.1:\d+ .*ECONNREFUSED.*\. Is it up, and is it the right cluster\?/,
        );
      }
    });
  });

  test('runs as the plugin kubectl etcd-guard', async () => {
    const { leader } = await readRoles();
    const bin = join(home.path, 'bin');
    await mkdir(bin);
    await symlink(inject('program'), join(bin, 'kubectl-etcd_guard'));
    const path = [bin, dirname(process.execPath), process.env['PATH'] ?? ''].join(delimiter);
    const kubectl = (...args: readonly string[]) =>
      execa(requireBinary('kubectl', api.binaries), args, {
        reject: false,
        extendEnv: false,
        env: { PATH: path, HOME: home.path, KUBECONFIG: kubeconfig },
      });
    const check = await kubectl('etcd-guard', 'check', leader.name, '-n', NAMESPACE);
    expect(check).toMatchObject({ exitCode: 1, stderr: '' });
    expect(check.stdout).toContain(`deny (LeaderProtected): ${leader.name} leads`);
  });

  describe('handoff', () => {
    test('moves leadership, and leaves no entry in the ledger', async () => {
      const { leader, follower } = await readRoles();
      const result = await runEtcdGuard(['handoff', leader.name, `--to=${follower.name}`, '--yes']);
      expect(result).toStrictEqual({
        exitCode: 0,
        stdout: `shop/etcd: leadership moved from ${leader.name} to ${follower.name}\n`,
        stderr: '',
      });
      expect((await etcd.waitForLeader()).id).toBe(follower.id);
      expect(await readLedger()).toStrictEqual({});
      const getEvents = ['get', 'events', '-n', NAMESPACE, '-o', 'json'];
      const { items } = eventsSchema.parse(JSON.parse((await api.kubectl(...getEvents)).stdout));
      const words = `was moved from ${leader.name} to ${follower.name} by hand (etcd-guard handoff).`;
      const moved = items.filter(({ message }) => message.endsWith(words));
      expect(moved.map(({ reason, involvedObject }) => [reason, involvedObject])).toEqual(
        expect.arrayContaining([
          ['LeadershipMoved', expect.objectContaining({ kind: 'Pod', name: leader.name })],
          ['LeadershipMoved', expect.objectContaining({ kind: 'EtcdGuard', name: 'etcd' })],
        ]),
      );
    });

    test('refuses a target whose deletion was allowed, and a second concurrent hand-off', async () => {
      const { leader, follower } = await readRoles();
      await reserve(follower.name);
      const to = await runEtcdGuard(['handoff', `--to=${follower.name}`, '-y']);
      expect(to).toMatchObject({ exitCode: 1, stdout: '' });
      expect(to.stderr).toMatch(
        new RegExp(
          `^etcd-guard: leadership of shop/etcd was not transferred: ${follower.name} \\(its deletion was allowed \\d+ s ago; if it stays, it counts as healthy again in \\d+ s\\) is not eligible to lead\n$`,
        ),
      );
      await clearLedger();
      await reserve(leader.name, { handOffTo: follower.id });
      const beside = await runEtcdGuard(['handoff', '-y']);
      expect(beside).toMatchObject({ exitCode: 1, stdout: '' });
      expect(beside.stderr).toMatch(
        new RegExp(
          `a leadership transfer from ${leader.name} is already in progress \\(for \\d+ s\\); try again later\n$`,
        ),
      );
      expect((await etcd.waitForLeader()).id).toBe(leader.id);
      await clearLedger();
    });

    test('needs the permission to write the ledger, and names it', async () => {
      const { leader } = await readRoles();
      const file = await createUserWith(
        'looker',
        { apiGroups: ['etcd-guard.io'], resources: ['etcdguards'], verbs: ['get', 'list'] },
        { apiGroups: [''], resources: ['pods'], verbs: ['get', 'list'] },
      );
      const result = await runEtcdGuard(['handoff', '-y'], { KUBECONFIG: file });
      expect(result).toMatchObject({ exitCode: 1, stdout: '' });
      expect(result.stderr).toMatch(
        /^etcd-guard: leadership was not moved: .*etcdguards\/status.*docs\/reference\/command-line\.md/,
      );
      expect((await etcd.waitForLeader()).id).toBe(leader.id);
    });
  });

  test('wait times out for a pod that does not exist', async () => {
    const none = await runEtcdGuard(['wait', 'etcd-9', '--for=deletable', '--timeout=0']);
    expect(none).toStrictEqual({
      exitCode: 1,
      stdout: '',
      stderr:
        'etcd-guard: waiting: there is no pod etcd-9 in namespace shop now\netcd-guard: etcd-9 was not deletable within 0 s\n',
    });
  });

  test.each([
    ['check', 'etcd-0\netcd-1\netcd-2'],
    ['status', 'etcd'],
    ['init', 'etcd'],
    ['restore', 'etcd'],
  ])('completes the names that %s takes', async (command, names) => {
    const { stdout } = await runProgram(['__complete', command, 'e'], { KUBECONFIG: kubeconfig });
    expect(stdout).toBe(`${names}\n:4\n`);
  });

  describe('when the members can’t be reached from the command line', () => {
    beforeAll(async () => {
      doors = await Promise.all(etcd.members.map(({ address }) => startGate(address)));
      const addresses = Object.fromEntries(etcd.members.map(({ name }, index) => [name, doors[index]?.address]));
      await api.admin.patch(`${GUARDS}/etcd`, { spec: { members: { addresses } } });
      // Let etcd-guard connect before the gates reject new connections.
      const { leader } = await readRoles();
      await until('the guard has connected', async () => {
        const result = await runEtcdGuard(['check', leader.name, '--via=webhook']);
        return result.exitCode === 1 && doors.every((one) => one.connections() > 0);
      });
      for (const one of doors) one.shut();
    });

    afterAll(() => api.admin.patch(`${GUARDS}/etcd`, { spec: { members: { addresses: null } } }));

    test('check asks the API server, and says so', async () => {
      const { leader, follower } = await readRoles();
      const refused = await runEtcdGuard(['check', leader.name, '-o', 'json']);
      expect(refused.exitCode).toBe(1);
      expect(refused.stderr).toMatch(
        /^etcd-guard: the direct check was inconclusive: etcd-guard can't reach etcd cluster shop\/etcd \(.+\), so etcd-\d stays\.\netcd-guard: result of a server-side dry run instead:\n$/,
      );
      expect(report(refused)).toMatchObject({
        guard: 'etcd',
        decision: 'deny',
        reason: 'LeaderProtected',
        message: expect.stringContaining(`${leader.name} leads etcd cluster shop/etcd.\nNext: evict it`),
        via: 'webhook',
      });
      const allowed = await runEtcdGuard(['check', follower.name]);
      expect(allowed.exitCode).toBe(0);
      expect(allowed.stdout).toMatch(
        /^allow \(Spared\): The API server .*\nWarning: Don't delete another member of etcd cluster shop\/etcd/,
      );
      const direct = await runEtcdGuard(['check', leader.name, '--via=direct']);
      expect(direct).toMatchObject({ exitCode: 3, stderr: '' });
    });

    test('status shows what etcd-guard has recorded, and says so', async () => {
      const { leader } = await readRoles();
      const status = {
        leader: leader.name,
        voters: 3,
        healthyVoters: 3,
        quorum: 2,
        disruptionsAllowed: 1,
        members: etcd.members.map(({ name, id }) => ({
          pod: name,
          name,
          id,
          role: id === leader.id ? 'Leader' : 'Follower',
          health: 'Healthy',
        })),
      };
      await api.admin.patch(`${GUARDS}/etcd/status`, { status });
      const shown = await runEtcdGuard(['status']);
      expect(shown).toMatchObject({ exitCode: 3, stderr: '' });
      expect(shown.stdout).toMatch(new RegExp(`^shop/etcd +${leader.name} +3/3 +2 +1 +Enforce$`, 'm'));
      expect(shown.stdout).toMatch(new RegExp(`^${leader.name} +Leader +Healthy +\\S+ +\\?$`, 'm'));
      expect(shown.stdout).toMatch(
        /\nshop\/etcd: No member answers from here \(etcd-0: .+\)\. This is what etcd-guard has recorded, \d+ s ago\.\n/,
      );
      expect(shown.stdout).toContain('etcd-guard status --via=webhook');
      const asJson = await runEtcdGuard(['status', '-o', 'json']);
      const [item] = itemsSchema.parse(JSON.parse(asJson.stdout)).items;
      expect(item).toMatchObject({
        status,
        recorded: {
          lastWritten: expect.stringMatching(/^20/),
          why: expect.stringContaining('no member answers'),
        },
        pods: etcd.members.map(({ name }) => ({
          pod: name,
          decision: null,
          reason: 'Unverifiable',
        })),
      });
      const through = await runEtcdGuard(['status', '--via=webhook']);
      expect(through).toMatchObject({ exitCode: 0, stderr: '' });
      expect(through.stdout).toMatch(
        new RegExp(`^${leader.name} +Leader +Healthy +\\S+ +deny \\(LeaderProtected\\)$`, 'm'),
      );
    });

    test('handoff prints what to run instead, and wait reports that no member answers', async () => {
      const { leader } = await readRoles();
      const result = await runEtcdGuard(['handoff', '--yes']);
      expect(result).toMatchObject({ exitCode: 3, stdout: '' });
      expect(result.stderr).toMatch(
        new RegExp(
          `^etcd-guard: shop/etcd .*: kubectl -n shop exec ${leader.name} -c etcd -- etcdctl .*move-leader [0-9a-f]+, which moves leadership to etcd-\\d\\.\n$`,
        ),
      );
      const args = ['wait', leader.name, '--for=healthy', '--timeout=0'];
      const waited = await runEtcdGuard(args);
      expect(waited).toMatchObject({ exitCode: 1, stdout: '' });
      expect(waited.stderr).toMatch(/^etcd-guard: waiting: no member answers from here /);
    });
  });

  test('status --watch survives a restart of the API server', async () => {
    const watching = await ManagedProcess.start(process.execPath, [inject('program'), 'status', '--watch'], {
      env: { ...process.env, KUBECONFIG: kubeconfig },
    });
    await watching.waitForOutput(/DELETE NOW/);
    await api.restart(async () => {
      await watching.waitForOutput(/etcd-guard: .*can't reach/);
    });
    await watching.waitForOutput(/etcd-guard: .*can't reach[^]*Z no change\n/, 60_000);
    await expect(watching.kill('SIGINT')).resolves.toStrictEqual({ code: 130, signal: null });
  });

  test('shows what is left of a cluster that has lost its quorum', async () => {
    const [survivor, ...others] = etcd.members;
    for (const { name } of others) await etcd.member(name).process.stop();
    const lost = await until('nobody leads', async () => {
      const result = await runEtcdGuard(['status']);
      // `status` reads the cluster before it checks each pod, so that first read may still show a leader.
      return /names no leader.*QuorumLost/.test(result.stdout) ? result : undefined;
    });
    expect(lost).toMatchObject({ exitCode: 3, stderr: '' });
    expect(lost.stdout).toMatch(/^shop\/etcd +none +0\/3 +2 +0 +Enforce +NoAgreedMemberList$/m);
    expect(lost.stdout).toContain(
      '\nshop/etcd: Voters and quorum are those of the last member list that a quorum agreed on',
    );
    expect(lost.stdout).toMatch(new RegExp(`^${survivor?.name ?? ''} +names no leader +deny \\(QuorumLost\\)$`, 'm'));
    expect(lost.stdout).toMatch(/^etcd-2 +connection refused +deny \(QuorumLost\)$/m);
    expect(lost.stdout).toContain(
      'shop/etcd: No quorum of voters agrees on a member list. Voters answer, but none reports a leader.\n',
    );
  });

  test('reports Unverifiable while the webhook is down', async () => {
    await guard.stop();
    const result = await runEtcdGuard(['check', 'etcd-0', '--via=webhook', '-o', 'json']);
    expect(result).toMatchObject({ exitCode: 3, stderr: '' });
    expect(report(result)).toMatchObject({
      decision: 'deny',
      reason: 'Unverifiable',
      message: expect.stringContaining('failed calling webhook'),
    });
    expect(report(result).message).toContain('What to look at: kubectl -n etcd-guard get pods; ');
  });
});

/** Copies a kubeconfig, with contexts for the namespaces `shop`, `bare` and `current`. The last is selected. */
async function contexts(from: string, to: string, current = NAMESPACE): Promise<void> {
  const all = [...new Set(['bare', NAMESPACE, current])].map((name) => ({
    name,
    context: { cluster: 'test', user: 'test', namespace: name },
  }));
  const config = z.looseObject({}).parse(parse(await readFile(from, 'utf8')));
  await writeFile(to, stringify({ ...config, contexts: all, 'current-context': current }));
}

function report({ stdout }: CommandResult): z.infer<typeof reportSchema> {
  return reportSchema.parse(JSON.parse(stdout));
}

function namespace(name: string, labels: Readonly<Record<string, string>>): unknown {
  return { apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } };
}

function buildPod(member: EtcdMember): unknown {
  return etcdPod(member, { nodeName: 'node', namespace: NAMESPACE });
}

function pod(name: string, app: string, of = NAMESPACE): unknown {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, namespace: of, labels: { app } },
    spec: { nodeName: 'node', containers: [{ name: 'main', image: 'none' }] },
  };
}

/** A member that wants a client certificate. It does not run, so nothing is tried. */
function podWithTls(name: string): unknown {
  const command = [
    'etcd',
    `--name=${name}`,
    '--listen-client-urls=https://0.0.0.0:2379',
    '--initial-cluster=kv-0=http://kv-0:2380,kv-1=http://kv-1:2380,kv-2=http://kv-2:2380',
    '--client-cert-auth',
    '--trusted-ca-file=/tls/ca.crt',
    '--cert-file=/tls/tls.crt',
    '--key-file=/tls/tls.key',
  ];
  const volumeMounts = [{ name: 'tls', mountPath: '/tls' }];
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, namespace: 'vault', labels: { app: 'kv' } },
    spec: {
      containers: [{ name: 'etcd', image: 'etcd:test', command, volumeMounts }],
      volumes: [{ name: 'tls', secret: { secretName: 'kv-tls' } }],
    },
  };
}

function buildGuard(name: string, app: string, of = NAMESPACE): unknown {
  return {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name, namespace: of },
    spec: { selector: { matchLabels: { app } } },
  };
}
