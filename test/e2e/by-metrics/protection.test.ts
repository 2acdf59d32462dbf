// The chart without values protects the leader and the quorum of an etcd cluster that it can't log in to.
import { afterAll, beforeAll, describe, inject, test } from 'vitest';
import { ALLOWED, DataOnlyCluster, POLL, PROTECTED } from '../../harness/installations/data-only-cluster.ts';
import {
  hasExactMemberList,
  IN_ORDER,
  LEADER_PROTECTED,
  LOGINS,
  QUORUM_AT_RISK,
  SecuredEtcd,
} from '../../harness/installations/secured-etcd.ts';
import { until } from '../../harness/processes/until.ts';

const BY_METRICS = "checks the deletions of its pods by etcd's metrics";
/** These would be true only of an EtcdGuard that can log in, or of one that can't ask etcd at all. */
const UNTRUE = /term \d|moves leadership|never reached a quorum|etcd-guard handoff|keeps only the data|NeedsSecrets/;

let cluster: DataOnlyCluster;

beforeAll(async () => {
  cluster = await DataOnlyCluster.start(inject('program'), '127.0.171');
});

afterAll(() => cluster?.stop());

const readPage = async (path: string) => (await fetch(`http://${cluster.guard.metricsAddress}${path}`)).text();

describe.concurrent.each(LOGINS)('three members with %s', (barrier) => {
  let secured: SecuredEtcd;

  beforeAll(async () => {
    secured = await SecuredEtcd.installProtected(cluster, { barrier, replicas: 3 });
  });

  afterAll(() => secured?.remove());

  test('kubectl shows the leader and no reason, and there is no Warning Event', IN_ORDER, async ({ expect }) => {
    const { leader } = await secured.readRoles();
    const row = new RegExp(`^etcd +${leader} +3/3 +2 +1 +\\d\\w+ +\\d\\w+ +Enforce$`, 'm');
    await expect.poll(() => secured.kubectl('get etcdguards'), POLL).toMatch(row);
    expect(await secured.listWarnings()).toEqual([]);
  });

  test('the status says if the voters are an estimate, and stores no seen quorum', IN_ORDER, async ({ expect }) => {
    const reason = (await hasExactMemberList()) ? 'MetricsAnswer' : 'MemberListEstimated';
    expect(await secured.readCondition('MetricsReachable')).toMatchObject({ status: 'True', reason });
    const status = await secured.readStatus();
    expect(status).toMatchObject({ expectedVoters: 3 });
    expect(status).not.toHaveProperty('voters');
    expect(status).not.toHaveProperty('quorumSeenTime');
    expect(JSON.stringify(status)).not.toMatch(UNTRUE);
  });

  test.for(['status', 'status --via=webhook'])(
    "%s shows the webhook's verdicts, and says once what credentials would add",
    IN_ORDER,
    async (command, { expect }) => {
      const { leader, follower } = await secured.readRoles();
      // On a busy machine, a request to the API server or to etcd can time out.
      const { exitCode, stdout } = await until(
        `${command} has all verdicts`,
        async () => {
          const result = await secured.run(command);
          return result.stdout.match(/ (allow \(Spared\)|deny \(LeaderProtected\))$/gm)?.length === 3
            ? result
            : undefined;
        },
        { timeoutMs: POLL.timeout },
      );
      expect(stdout).toMatch(new RegExp(`^${leader} +Leader +Healthy .* deny \\(LeaderProtected\\)$`, 'm'));
      expect(stdout).toMatch(new RegExp(`^${follower} +Follower +Healthy .* allow \\(Spared\\)$`, 'm'));
      // This user could read the Secret.
      expect(stdout).toContain(BY_METRICS);
      expect(stdout.match(/Credentials would add/g)).toHaveLength(1);
      expect(stdout).not.toMatch(UNTRUE);
      expect(exitCode).toBe(0);
    },
  );

  test("check and wait give the webhook's verdicts", IN_ORDER, async ({ expect }) => {
    const { leader, follower } = await secured.readRoles();
    const denied = await secured.run(`check ${leader}`);
    expect(denied).toMatchObject({ exitCode: 1, stdout: expect.stringContaining('deny (LeaderProtected)') });
    expect(denied.stdout).not.toMatch(UNTRUE);
    const allowed = await secured.run(`wait ${follower} --for=deletable`);
    expect(allowed).toMatchObject({ exitCode: 0, stdout: expect.stringContaining('allow (Spared)') });
  });

  test("check advises draining one node at a time, and the leader's last", IN_ORDER, async ({ expect }) => {
    const { leader, follower, otherFollower } = await secured.readRoles();
    const nodes = [follower, otherFollower, leader].map((pod) => secured.etcd.getNodeName(pod));
    const { exitCode, stdout } = await secured.run(`check node/${nodes.toSorted().join(' node/')}`);
    expect(stdout).toContain(`Order: ${nodes.join(', then ')},`);
    expect(stdout).not.toMatch(UNTRUE);
    expect(exitCode).toBe(0);
  });

  test("the status page shows the webhook's verdicts", IN_ORDER, async ({ expect }) => {
    const { leader } = await secured.readRoles();
    const { namespace, pods } = secured.etcd;
    const verdicts = pods.map((pod) => expect.objectContaining({ pod, decision: pod === leader ? 'deny' : 'allow' }));
    const item = expect.objectContaining({ metadata: expect.objectContaining({ namespace }), pods: verdicts });
    const readJson = async (): Promise<unknown> => JSON.parse(await readPage('/api/status'));
    await expect.poll(readJson, POLL).toMatchObject({ items: expect.arrayContaining([item]) });
    const page = await readPage('/');
    expect(page).toContain(`Cluster ${namespace}/etcd. ${leader} leads. 3 of 3 voters are healthy`);
    expect(page).toContain('Credentials would add');
    expect(UNTRUE.exec(page)?.[0]).toBeUndefined();
  });

  test("etcd-guard's metrics show a protected cluster with a leader", IN_ORDER, async ({ expect }) => {
    const metrics = await secured.readGuardMetrics();
    expect(metrics).toMatch(/^etcdguard_cluster_has_leader{.*} 1$/m);
    expect(metrics).toMatch(/^etcdguard_cluster_disruptions_allowed{.*} 1$/m);
    expect(metrics).toMatch(/^etcdguard_in_force{.*} 1$/m);
    expect(metrics).toMatch(/^etcdguard_guarded_pods{.*} 3$/m);
    expect(metrics).not.toMatch(/^etcdguard_unguarded_pods{.*} [^0]/m);
  });

  test.for([
    ['handoff', 'leader', 3],
    ['replace', 'follower', 1],
  ] as const)('%s changes nothing, and prints init', IN_ORDER, async ([command, role, exitCode], { expect }) => {
    const roles = await secured.readRoles();
    const stderr = expect.stringContaining('etcd-guard init etcd');
    expect(await secured.run(`${command} ${roles[role]} --yes`)).toMatchObject({ exitCode, stderr });
    expect(await secured.readRoles()).toEqual(roles);
  });

  test('the namespace and the PVCs stay protected', IN_ORDER, async ({ expect }) => {
    for (const verdict of await cluster.judgeData(secured.etcd)) expect(verdict).toMatch(PROTECTED);
  });

  test(
    "the leader's DELETE is denied, a follower's is allowed, and a second's is denied",
    IN_ORDER,
    async (context) => {
      const { expect } = context;
      const { leader, follower, otherFollower } = await secured.readRoles();
      await secured.setCordoned([follower], true);
      const denial = await secured.delete(leader);
      expect(denial).toMatch(LEADER_PROTECTED);
      expect(denial).not.toMatch(UNTRUE);
      expect(await secured.delete(follower)).toBe(ALLOWED);
      expect(await secured.delete(otherFollower)).toMatch(QUORUM_AT_RISK);

      await expect.poll(() => secured.kubectl(`get pod ${follower}`), POLL).toContain('Pending');
      expect(await secured.delete(otherFollower)).toMatch(QUORUM_AT_RISK);
      expect(await secured.judgeEviction(leader)).toMatch(LEADER_PROTECTED);
      await secured.setCordoned([follower], false);
    },
  );

  test('three deletions at once leave a quorum', IN_ORDER, async ({ expect }) => {
    await secured.awaitProtection();
    const { leader } = await secured.readRoles();
    const { pods } = secured.etcd;
    await secured.setCordoned(pods, true);
    const verdicts = await Promise.all(pods.map((pod) => secured.delete(pod)));
    await secured.setCordoned(pods, false);
    expect(verdicts.filter((verdict) => verdict === ALLOWED)).toHaveLength(1);
    expect(verdicts[pods.indexOf(leader)]).toMatch(LEADER_PROTECTED);
    expect(await secured.write(leader)).toBe('OK');
  });

  test('three drains at once finish one after another', IN_ORDER, async ({ expect }) => {
    await secured.awaitProtection();
    const { etcd } = secured;
    expect(await etcd.countFewestRunning(() => Promise.all(etcd.pods.map((pod) => secured.drain(pod))))).toBe(2);
    await secured.awaitProtection();
    expect(await etcd.hasData()).toBe(true);
  });
});
