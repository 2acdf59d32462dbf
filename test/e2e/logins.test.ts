import { afterAll, beforeAll, expect, inject, test } from 'vitest';
import { bindClaim, getClaimName, CLAIMS } from '../harness/kubernetes/claims.ts';
import { GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import { findLoginEtcd } from '../harness/programs/login-etcd.ts';
import { StatefulEtcd } from '../harness/workloads/stateful-etcd.ts';
import { until } from '../harness/processes/until.ts';

const ROOT = { username: 'root', password: 'root-secret' };
const DENIED = 'admission webhook "other-claims.etcd-guard.io" denied the request: ';

let cluster: GuardedCluster;
let db: StatefulEtcd;

beforeAll(async () => {
  cluster = await GuardedCluster.start(inject('program'));
  const { api } = cluster;
  await cluster.registerFrom('60-webhook.yaml');
  const metadata = { name: 'db-login', namespace: 'default' };
  const rbac = 'rbac.authorization.k8s.io';
  await api.apply(
    { apiVersion: 'v1', kind: 'Secret', metadata, stringData: ROOT },
    {
      apiVersion: `${rbac}/v1`,
      kind: 'Role',
      metadata,
      rules: [{ apiGroups: [''], resources: ['secrets'], verbs: ['get'] }],
    },
    {
      apiVersion: `${rbac}/v1`,
      kind: 'RoleBinding',
      metadata,
      roleRef: { apiGroup: rbac, kind: 'Role', name: metadata.name },
      subjects: [{ kind: 'ServiceAccount', namespace: 'etcd-guard', name: 'etcd-guard' }],
    },
  );
  db = await StatefulEtcd.start(api, {
    name: 'db',
    firstHost: 237,
    claims: true,
    etcd: { binaries: await findLoginEtcd(), auth: ROOT, args: ['--bcrypt-cost=4'] },
    guard: { members: { auth: { secretName: metadata.name } } },
  });
  await api.startControllerManager(['statefulset']);
  await db.apply();
  for (const claim of await api.admin.list(CLAIMS)) await bindClaim(api, claim);
}, 300_000);

afterAll(async () => {
  await db?.stop();
  await cluster?.stop();
});

/** Returns the API server's error for a dry run, or 'allowed'. */
function tryDelete(path: string): Promise<string> {
  return cluster.api.admin.delete(path, { dryRun: ['All'] }).then(() => 'allowed', String);
}

test("keeps the PVC of a healthy member that has forgotten etcd-guard's token", async () => {
  const { name = '' } = (await db.etcd.listFollowers())[0] ?? {};
  const claim = `${CLAIMS}/${getClaimName(name)}`;
  await until('the guard has logged in', async () => {
    expect(await tryDelete(claim)).toContain('to replace the member');
    return true;
  });
  await db.etcd.restartMember(name);
  await db.etcd.waitHealthy();

  expect(await tryDelete(claim)).toContain(DENIED);
  // The guard counts on the restarted member again, so a rollout goes on.
  const other = (await db.etcd.listFollowers()).find((member) => member.name !== name);
  const pod = `/api/v1/namespaces/default/pods/${other?.name}`;
  await until('another follower may go', async () => (await tryDelete(pod)) === 'allowed');
}, 120_000);
