// What the status, the denials and the commands say about an EtcdGuard that asks etcd by its metrics.
import { describe, expect, test } from 'vitest';
import { checkNode, planDrainOrder } from '../../../../src/cli/check/check-nodes.ts';
import { dryRunByName, toCheckResult } from '../../../../src/cli/check/dry-run.ts';
import type { GuardAccess } from '../../../../src/cli/guards/access.ts';
import { formatStatusTables } from '../../../../src/cli/status/output.ts';
import { readStatusReport } from '../../../../src/cli/status/read-report.ts';
import { checkPodHealth } from '../../../../src/cli/wait/wait.ts';
import { KubernetesSource } from '../../../../src/kubernetes/guards/kubernetes-source.ts';
import { parsePodSnapshot } from '../../../../src/pods/pod.ts';
import { buildGuardSnapshot } from '../../../../src/status/guard-snapshot.ts';
import { METRICS_VERSIONS } from '../../../fakes/etcd-metrics.ts';
import { PODS } from '../../../faults/guarded-stateful-set.ts';
import { finish, start, type SecuredEtcd } from './secured-etcd.ts';

/** What holds only for the etcd client, and the id that stands for a leader that no follower names. */
const UNTRUE =
  /\bterm\b|moves leadership|would transfer|never (reached|seen) a quorum|handoff etcd|cluster id|spec\.members|f{16}/;

/** Returns the access of a command whose user may read the password. */
function openCommand(site: SecuredEtcd) {
  site.stop();
  site.mayReadPassword = true;
  const reader = site.createReader(true);
  const readSnapshot = async () => {
    const resolved = await reader.resolve(site.api.at('EtcdGuard', 'etcd'), () => 10_000);
    return buildGuardSnapshot({ ...resolved, namespaceGuards: [], protectionGap: null });
  };
  const guards: GuardAccess = {
    namespace: 'default',
    api: null,
    source: new KubernetesSource(reader),
    find: async () => [await readSnapshot()],
    readPod: (name) => Promise.resolve(parsePodSnapshot(site.api.at('Pod', name))),
    recordEvent: () => Promise.resolve(null),
    close: () => undefined,
  };
  const context = { guards, via: 'direct', printNote: () => undefined } as const;
  return {
    context,
    readSnapshot,
    check: (pod: string, operation: 'delete' | 'eviction') => finish(dryRunByName(pod, { ...context, operation })),
    readReport: () => finish(readStatusReport(guards, { name: 'etcd', namespace: null, via: 'direct' })),
  };
}

describe.each(METRICS_VERSIONS)('on etcd %s', (version) => {
  test('the status names the leader, has no failing condition, and gives no alert a cause', async () => {
    const site = await start(version);
    expect(site.status).toMatchObject({ leader: 'etcd-0', health: '3/3', disruptionsAllowed: 1 });
    expect(site.status.conditions?.filter(({ status }) => status !== 'True')).toEqual([]);
    expect(site.gauges).toMatchObject({ inForce: true, voters: 3, view: { leader: { kind: 'confirmed' } } });
    expect(/estimate/.test(site.findCondition('MetricsReachable')?.message ?? '')).toBe(version === '3.5');
  });

  test('the status and the denial name a member that is down by its pod', async () => {
    const site = await start(version);
    site.crash('etcd-2');
    await site.settle();
    const { message } = await site.delete('etcd-1');
    expect(site.status.members).toMatchObject(PODS.map((pod) => ({ pod })));
    for (const text of [message, site.findCondition('Healthy')?.message]) {
      expect(text).toContain('etcd-2');
      expect(text).not.toContain(site.etcd.member('etcd-2').id);
    }
  });

  test.each<[string, (site: SecuredEtcd) => void]>([
    ['all is well', () => undefined],
    ['a member is down', (site) => site.crash('etcd-2')],
    ['the quorum is lost', (site) => site.crash('etcd-1', 'etcd-2')],
    ["the leader's metrics do not answer", ({ metrics }) => metrics.reachByPod.set('etcd-0', 'refuses')],
    ['no metrics answer', ({ metrics }) => (metrics.reach = 'hangs')],
    ['/health fails', ({ metrics }) => (metrics.reach = 'failsHealth')],
    ['the pods are three clusters', ({ etcd }) => etcd.members.map((member) => (member.isAlone = true))],
  ])("while %s, the commands give the webhook's verdicts, and all texts are true", async (_, disturb) => {
    const site = await start(version);
    disturb(site);
    await site.settle();
    const command = openCommand(site);
    const report = await command.readReport();
    const texts = [JSON.stringify(site.status), formatStatusTables(report)];
    for (const [at, pod] of PODS.entries()) {
      const { outcome, message, warnings } = await site.delete(pod, { dryRun: true });
      const verdict = outcome === 'allowed' ? { decision: 'allow' } : { decision: 'deny', reason: outcome };
      const checks = [await command.check(pod, 'delete'), await command.check(pod, 'eviction')];
      expect([checks[0], report.guards[0]?.item.pods[at]]).toMatchObject([verdict, verdict]);
      texts.push(message, ...warnings, ...checks.map((result) => result?.message ?? ''));
    }
    expect(texts.flatMap((text) => text.split('\n')).filter((line) => UNTRUE.test(line))).toEqual([]);
    expect(site.etcd.calls).toEqual([]);
  });
});

test('status says once what credentials would add', async () => {
  const text = formatStatusTables(await openCommand(await start('3.6')).readReport());
  expect(text.match(/Credentials would add leadership transfers, alarms, .* replace and handoff/g)).toHaveLength(1);
});

test('check advises draining one node at a time, and that of the leader last', async () => {
  const { context, readSnapshot } = openCommand(await start('3.6'));
  const checks = (await readSnapshot()).pods.map((pod) => {
    const pods = [{ pod, guard: 'etcd', standIn: false, isRecordedLeader: false }];
    return checkNode(pod.name, { pods, hasMemberWithoutPod: false }, context);
  });
  const order = await finish(planDrainOrder(await finish(Promise.all(checks)), context));
  expect(order.map((batch) => batch.map(({ node }) => node))).toEqual([['etcd-1'], ['etcd-2'], ['etcd-0']]);
});

test('wait sees that a member is healthy only once it is', async () => {
  const site = await start('3.5');
  const { guards } = openCommand(site).context;
  site.crash('etcd-2');
  expect(await finish(checkPodHealth(guards, 'etcd-2'))).toMatchObject({ reached: false });
  site.etcd.start('etcd-2');
  expect(await finish(checkPodHealth(guards, 'etcd-2'))).toMatchObject({ reached: true });
});

test('check and wait approve nothing once a pod has lost its listener', async () => {
  const site = await start('3.6');
  site.requireTls('etcd-2');
  await site.settle();
  const command = openCommand(site);
  const result = await command.check('etcd-1', 'eviction');
  expect([result?.decision, result && toCheckResult(result)]).toEqual(['allow', 'unknown']);
  expect(await finish(checkPodHealth(command.context.guards, 'etcd-1'))).toMatchObject({ reached: false });
});
