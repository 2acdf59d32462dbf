import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { AutoProtected } from '../harness/installations/auto-protected.ts';
import { runProgram } from '../harness/guard/command-line.ts';
import { startEtcdCluster, type EtcdCluster, type EtcdClusterOptions } from '../harness/etcd/etcd-cluster.ts';
import { GUARD_USER } from '../harness/installations/guarded-cluster.ts';
import { findFreePort } from '../harness/network/loopback.ts';

const PASSWORD = 'canary-7d20c1aa';
const POLL = { timeout: 60_000, interval: 500 };
const SKIPPED_ROW = /^NOT PROTECTED +KIND +REASON\nlocked\/etcd +StatefulSet +NeedsSecrets$/m;

let cluster: AutoProtected;
let open: EtcdCluster;
let locked: EtcdCluster;

async function startEtcd(members: number, options: EtcdClusterOptions = {}): Promise<EtcdCluster> {
  const hosts = Array.from({ length: members }, (_, at) => `127.0.0.${241 + at}`);
  return startEtcdCluster({ ...options, members, hosts, clientPort: await findFreePort(hosts[0]) });
}

/** Creates a StatefulSet that is configured by variables, as Bitnami's chart does it. */
async function install(namespace: string, etcd: EtcdCluster, variables: readonly object[] = []): Promise<void> {
  const labels = { 'app.kubernetes.io/name': 'etcd', 'app.kubernetes.io/component': 'etcd' };
  const scheme = etcd === locked ? 'https' : 'http';
  const env = [
    { name: 'ETCD_LISTEN_CLIENT_URLS', value: `${scheme}://0.0.0.0:${etcd.members[0]?.port}` },
    ...variables,
  ];
  const template = { metadata: { labels }, spec: { containers: [{ name: 'etcd', image: 'bitnami/etcd:3.5', env }] } };
  const spec = { replicas: etcd.members.length, serviceName: 'etcd', selector: { matchLabels: labels }, template };
  await cluster.api.admin.create('/api/v1/namespaces', { metadata: { name: namespace } });
  await cluster.run(namespace, { metadata: { name: 'etcd', labels }, spec }, etcd);
}

async function runStatus(user: string, ...args: readonly string[]) {
  return runProgram(['status', ...args], { KUBECONFIG: await cluster.api.writeKubeconfig({ user }) });
}

const readOutput = async (user: string, ...args: readonly string[]) => (await runStatus(user, ...args)).stdout;

async function kubectl(command: string): Promise<string> {
  const { exitCode, stdout, stderr } = await cluster.api.kubectl(...command.split(' '));
  if (exitCode !== 0) throw new Error(stderr);
  return stdout;
}

beforeAll(async () => {
  cluster = await AutoProtected.start(inject('program'), { controllers: ['clusterrole-aggregation'] });
  await cluster.install('mode=audit');
  // With TLS on its only listener, etcd-guard can't read this etcd's metrics either.
  [open, locked] = await Promise.all([
    startEtcd(3),
    startEtcd(1, { selfSigned: true, auth: { username: 'root', password: PASSWORD } }),
  ]);
  const password = { name: 'ETCD_ROOT_PASSWORD', valueFrom: { secretKeyRef: { name: 'etcd', key: 'password' } } };
  await install('locked', locked, [password, { name: 'ETCD_AUTO_TLS', value: 'true' }]);
  await kubectl(`create secret generic etcd -n locked --from-literal=password=${PASSWORD}`);
  await kubectl('create rolebinding viewer -n locked --clusterrole=view --user=viewer');
}, 240_000);

afterAll(async () => {
  await cluster?.stop();
  await Promise.all([open?.stop(), locked?.stop()]);
});

describe('etcd-guard status', { timeout: 180_000 }, () => {
  test("lists an etcd that requires a password and TLS, with etcd-guard's own permissions and no EtcdGuard", async () => {
    await expect.poll(() => readOutput(GUARD_USER, '-A'), POLL).toMatch(SKIPPED_ROW);
    expect(await runStatus(GUARD_USER, '-A')).toStrictEqual({
      exitCode: 0,
      stdout: expect.stringMatching(
        /--reset-then-reuse-values --set autoProtect\.secrets=true, or .*kubectl etcd-guard init etcd -n locked \| kubectl apply -f -/,
      ),
      stderr: 'etcd-guard: no EtcdGuard in any namespace, so no etcd cluster is protected\n',
    });
    expect(JSON.parse(await readOutput(GUARD_USER, '-A', '-o', 'json'))).toMatchObject({
      items: [],
      skipped: [{ namespace: 'locked', name: 'etcd', kind: 'StatefulSet', reason: 'NeedsSecrets' }],
    });
    expect(await readOutput(GUARD_USER, '-A', '-o', 'name')).toBe('');
  });

  test('lists it for a user with the role view in its namespace', async () => {
    await expect.poll(() => readOutput('viewer', '-n', 'locked'), POLL).toMatch(SKIPPED_ROW);
  });

  test('prints a note for a user who may not list Events', async () => {
    await kubectl('create clusterrole few --verb=get,list,delete --resource=pods,etcdguards.etcd-guard.io');
    await kubectl('create clusterrolebinding few --clusterrole=few --user=few');
    await expect
      .poll(() => runStatus('few', '-A'), POLL)
      .toStrictEqual({
        exitCode: 0,
        stdout: expect.stringMatching(/^locked\/etcd +StatefulSet +NoEtcdGuard$/m),
        stderr: expect.stringMatching(/skipping etcd clusters are not shown: missing permission "list" on "events"/),
      });
  });

  test("shows audit mode by every --via, also to a user who can't read the webhook configuration", async () => {
    await install('open', open);
    await expect.poll(() => kubectl('get etcdguards -n open'), POLL).toMatch(/^etcd +etcd-\d +3\/3 .* Audit$/m);
    await kubectl('wait etcdguard/etcd -n open --for=condition=InForce');
    for (const via of ['auto', 'direct', 'webhook']) {
      const { exitCode, stdout, stderr } = await runStatus('few', '-n', 'open', `--via=${via}`);
      expect({ via, exitCode, stderr }).toEqual({
        via,
        exitCode: 0,
        stderr: expect.stringMatching(/^.*"events".*\n$/),
      });
      expect(stdout).toMatch(/^open\/etcd +etcd-\d +3\/3 +2 +1 +Audit\b/m);
      expect(stdout).toMatch(/ Leader .* would deny \(LeaderProtected\)$/m);
      expect(stdout).toContain('open/etcd: Not protected: etcd-guard is in audit mode');
      const json = await readOutput('few', '-n', 'open', `--via=${via}`, '-o', 'json');
      expect(JSON.parse(json)).toMatchObject({ items: [{ status: { mode: 'Audit' } }] });
      expect(json).not.toContain('"protects');
    }
    const events = () => kubectl('get events -n open --field-selector=reason=AutoProtected');
    await expect.poll(events, POLL).toContain('Not enforced in audit mode.');
  });

  test('shows enforcing after the switch, and no longer lists the etcd once it is protected', async () => {
    await cluster.install('autoProtect.secrets=true');
    const rows = /^locked\/etcd +etcd-0 +1\/1 .* Enforce\b.*^open\/etcd +etcd-\d +3\/3 +2 +1 +Enforce\b/ms;
    await expect.poll(() => readOutput(GUARD_USER, '-A'), POLL).toMatch(rows);
    expect(await kubectl('get events -n locked')).toContain('NeedsSecrets');
    const [current, trial] = (await readOutput(GUARD_USER, '-A')).split('open/etcd: The trial recorded ');
    expect(current).not.toMatch(/NeedsSecrets|audit|would/);
    expect(trial).toMatch(/^no would-be denials/);
  });
});
