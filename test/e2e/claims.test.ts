import { rm } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { bindClaim, CLAIM_PROTECTION, CLAIMS, onClaims } from '../harness/kubernetes/claims.ts';
import type { EtcdCluster } from '../harness/etcd/etcd-cluster.ts';
import { createMemberRunner } from '../harness/workloads/etcd-pods.ts';
import { GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../harness/kubernetes/kube-client.ts';
import type { KubeletOptions } from '../harness/kubernetes/kubelet.ts';
import { addMember, readMemberList, removeMember } from '../harness/etcd/member-list.ts';
import { StatefulEtcd } from '../harness/workloads/stateful-etcd.ts';
import { until } from '../harness/processes/until.ts';

/** The names of these PVCs lack `etcd`. */
const REFUSED = 'admission webhook "other-claims.etcd-guard.io" denied the request: ';
/** How often somebody deletes all claims. */
const MISTAKES = 8;
/** A step that takes this long hangs. The limit leaves room for etcd's elections on an overloaded machine. */
const HANGS_MS = 300_000;
const PODS = '/api/v1/namespaces/default/pods';
const STATEFUL_SETS = '/apis/apps/v1/namespaces/default/statefulsets';
const GUARDS = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
const DRY_RUN = { dryRun: ['All'] };
const CONFIGURATION = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/etcd-guard';
const configurationSchema = z.object({ webhooks: z.array(z.looseObject({ name: z.string() })) });

function buildEtcdctl(etcd: EtcdCluster) {
  return async (...args: readonly string[]): Promise<string> => {
    const { exitCode, stdout, stderr } = await etcd.etcdctl(...args);
    if (exitCode !== 0) throw new Error(stderr);
    return stdout;
  };
}

/**
 * Removes a member and adds it again, as charts' start scripts do. An empty member with its old id would exit at once,
 * because the leader remembers how long its log was.
 */
async function rejoin(etcd: EtcdCluster, name: string): Promise<void> {
  const etcdctl = buildEtcdctl(etcd);
  const listed = (await readMemberList(etcdctl)).find((one) => one.name === name);
  // The code that removed the member also adds it again.
  if (listed === undefined) return;
  await removeMember(etcdctl, listed.id);
  await until(`${name} is added`, () => addMember(etcdctl, listed), { timeoutMs: 60_000 });
}

describe('the PVCs of an etcd', { timeout: 3 * HANGS_MS }, () => {
  let cluster: GuardedCluster;
  let api: KubeApiserver;
  let db: StatefulEtcd;
  const ended = new AbortController();

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
    ({ api } = cluster);
    await cluster.registerFrom('60-webhook.yaml');
    db = await StatefulEtcd.start(api, {
      name: 'db',
      firstHost: 221,
      claims: true,
      run: (etcd) => (pod) => run(etcd)(pod),
    });
    await api.startControllerManager(['statefulset', CLAIM_PROTECTION]);
    bindClaims();
    await db.apply();
    await until('claims are judged', async () => (await remove('data-db-0')).includes(REFUSED));
  });

  afterAll(async () => {
    ended.abort();
    await db?.stop();
    await cluster?.stop();
  });

  let running: KubeletOptions['run'] | undefined;
  function run(etcd: EtcdCluster): KubeletOptions['run'] {
    const replace = async (name: string): Promise<void> => {
      await etcd.killMember(name);
      await rm(etcd.member(name).dataDir, { recursive: true, force: true });
      await rejoin(etcd, name);
    };
    running ??= onClaims({ api, replace, start: createMemberRunner(etcd) });
    return running;
  }

  function bindClaims(): void {
    const bind = (claim: KubeObject): void => {
      if (claim.status?.['phase'] !== 'Lost') void bindClaim(api, claim);
    };
    const synced = (claims: readonly KubeObject[]): void => claims.forEach(bind);
    const handlers = { synced, changed: bind, deleted: () => undefined };
    void api.admin.watch(CLAIMS, handlers, ended.signal).catch(() => undefined);
  }

  /** Deletes the PVC as a dry run. Returns the denial, or an empty string. */
  function remove(claim: string): Promise<string> {
    return api.admin.delete(`${CLAIMS}/${claim}`, DRY_RUN).then(() => '', String);
  }

  // The command needs a real kubelet, so the test takes its steps.
  test('are refused with etcd-guard replace, and can be replaced once their member is removed', async () => {
    const [follower] = await db.etcd.listFollowers();
    if (follower === undefined) throw new Error('etcd has no follower');
    const { name, id } = follower;
    await db.etcd.put('before', 'kept');
    await expect
      .poll(() => remove(`data-${name}`), { timeout: HANGS_MS })
      .toContain(`\n  etcd-guard replace ${name} -n default\n`);
    const etcdctl = buildEtcdctl(db.etcd);
    // etcd rejects the removal of a member during the cluster's first five seconds.
    await until('the member is removed', () => etcdctl('member', 'remove', id), { timeoutMs: 60_000 });
    await api.admin.delete(`${CLAIMS}/data-${name}`);
    await api.admin.delete(`${PODS}/${name}`, { gracePeriodSeconds: 1 });
    await until('the member is added', () => addMember(etcdctl, follower), { timeoutMs: 60_000 });
    await until('the new member runs', () => db.etcd.member(name).id !== id, { timeoutMs: HANGS_MS });
    await db.etcd.waitHealthy();
    await db.waitForRollout();
    expect(db.etcd.member(name).id).not.toBe(id);
    expect(await db.etcd.get('before')).toBe('kept');
  });

  test('survive kubectl delete pvc --all in a loop during rolling updates and drains', async () => {
    // Checked first, because once the rollout has begun a member may be down at each deletion.
    await expect
      .poll(() => remove('data-db-0'), { timeout: HANGS_MS })
      .toContain('it would be lost as soon as the pod ends');
    const written: string[] = [];
    const said: string[] = [];
    const over = new AbortController();
    const write = async (): Promise<void> => {
      const hosts = db.etcd.members.map(({ clientUrl }) => clientUrl);
      const client = new Etcd3({
        hosts,
        // Longer than etcd's own timeout of 7 s, so that a slow write still counts.
        defaultCallOptions: () => ({ deadline: Date.now() + 10_000 }),
      });
      for (let n = 0; !over.signal.aborted; n += 1) {
        const putting = client.put(`key-${n}`).value('value').exec();
        await putting.then(
          () => written.push(`key-${n}`),
          () => undefined,
        );
        await delay(100);
      }
      client.close();
    };
    const deleteClaimsByMistake = async (): Promise<void> => {
      for (let n = 0; n < MISTAKES; n += 1) {
        const { stdout, stderr } = await api.kubectl('delete', 'pvc', '--all', '--wait=false');
        said.push(stdout, stderr);
        await delay(500);
      }
    };
    const keepReplacing = async (): Promise<void> => {
      while (!over.signal.aborted) {
        await replaceThose(await api.admin.list(CLAIMS));
        // Wake the StatefulSet controller. Each Terminating PVC increases its backoff, up to a quarter of an hour.
        const annotations = { at: `${Date.now()}` };
        await api.admin.patch(`${STATEFUL_SETS}/db`, { metadata: { annotations } });
        await delay(1_000);
      }
    };
    const beside = [write(), keepReplacing()];
    try {
      const mistakes = deleteClaimsByMistake();
      await api.kubectl('rollout', 'restart', 'statefulset/db');
      for (const { name } of db.etcd.members) {
        await until(`${name} is evicted`, () => evict(name), { timeoutMs: HANGS_MS });
      }
      await mistakes;
      await until('enough is written', () => written.length > 20, { timeoutMs: HANGS_MS });
      await until('all is well again', isWell, { timeoutMs: HANGS_MS });
    } finally {
      over.abort();
      await Promise.all(beside);
    }
    expect(said.join('\n')).toContain(REFUSED);
    const { stdout } = await db.etcd.etcdctl('get', 'key-', '--prefix', '--keys-only');
    const kept = new Set(stdout.split('\n'));
    expect(written.filter((key) => !kept.has(key))).toEqual([]);
  });

  test('are protected from the deletion of a StatefulSet that was stopped under suspend', async () => {
    const stopped = await StatefulEtcd.start(api, {
      name: 'stopped',
      firstHost: 217,
      claims: true,
      podManagementPolicy: 'Parallel',
    });
    const [set, guard] = [`${STATEFUL_SETS}/stopped`, `${GUARDS}/stopped`];
    const setPolicy = (whenDeleted: string) =>
      api.admin.patch(set, { spec: { persistentVolumeClaimRetentionPolicy: { whenDeleted } } });
    const isOwned = async () =>
      (await api.admin.requestText('GET', `${CLAIMS}/data-stopped-0`)).includes('"kind":"StatefulSet"');
    try {
      await stopped.apply();
      await setPolicy('Delete');
      await until('its claims are owned', isOwned);
      await until('a quorum was seen', async () => (await api.admin.get(guard)).status?.['voters']);
      await api.admin.patch(guard, { spec: { suspend: true } });
      await api.admin.patch(set, { spec: { replicas: 0 } });
      await until('no pod is left', async () => (await stopped.listPods()).length === 0);
      await api.admin.patch(guard, { spec: { suspend: false } });
      for (const whenDeleted of ['Delete', 'Retain']) {
        await setPolicy(whenDeleted);
        await expect(api.admin.delete(set, DRY_RUN)).rejects.toThrow('it has no replicas');
      }
      expect(await isOwned()).toBe(true);
    } finally {
      await stopped.stop();
    }
  });

  function canDelete(pod: string): Promise<boolean> {
    return api.admin.delete(`${PODS}/${pod}`, DRY_RUN).then(
      () => true,
      () => false,
    );
  }

  describe('after the quorum is lost', () => {
    let down: StatefulEtcd;

    beforeAll(async () => {
      down = await StatefulEtcd.start(api, {
        name: 'down',
        firstHost: 225,
        claims: true,
        podManagementPolicy: 'Parallel',
      });
      await down.apply();
      await down.etcd.killMember('down-1');
      await down.etcd.killMember('down-2');
      await until('dead members may be replaced', async () => (await canDelete('down-1')) && canDelete('down-2'));
      // Imitate an outage of etcd-guard, in which requests for PVCs and StatefulSets are not reviewed.
      const { webhooks } = configurationSchema.parse(await api.admin.get(CONFIGURATION));
      await api.admin.patch(CONFIGURATION, {
        webhooks: webhooks.filter(({ name }) => !/^(other-)?(claims|statefulsets)\./.test(name)),
      });
    });

    afterAll(() => down?.stop());

    test("a dead member's pod is kept when a scale-down would delete its PVC too", async () => {
      const since = new Date();
      const spec = { replicas: 2, persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } };
      await until('it passes unjudged', () => api.admin.patch(`${STATEFUL_SETS}/down`, { spec }));
      expect(await cluster.waitForDecision('down-2', since)).toMatchObject({
        user: 'system:serviceaccount:kube-system:statefulset-controller',
        decision: 'deny',
      });
    });

    test("a dead member's pod is kept when its PVC is Terminating", async () => {
      expect(await canDelete('down-1')).toBe(true);
      await until('it passes unjudged', () => api.admin.requestText('DELETE', `${CLAIMS}/data-down-1`));
      expect(await api.kubectl('delete', 'pod', 'down-1')).toMatchObject({
        exitCode: 1,
        stderr: expect.stringContaining('PVC data-down-1'),
      });
    });
  });

  async function isWell(): Promise<boolean> {
    const claims = await api.admin.list(CLAIMS);
    if (claims.some(({ metadata }) => metadata.deletionTimestamp !== undefined)) return false;
    const args = ['rollout', 'status', 'statefulset/db', '--timeout=5s'];
    return (await api.kubectl(...args)).exitCode === 0;
  }

  /** Follows the alert's advice: deletes the pods whose PVC is Terminating, one at a time. */
  async function replaceThose(claims: readonly KubeObject[]): Promise<void> {
    for (const { metadata } of claims) {
      if (metadata.deletionTimestamp === undefined) continue;
      // Refused while another one is being replaced.
      await api.admin.delete(`${PODS}/${metadata.name.replace('data-', '')}`).catch(() => undefined);
    }
  }

  async function evict(name: string): Promise<boolean> {
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
    await api.admin.requestText('POST', `${PODS}/${name}/eviction`, eviction);
    return true;
  }
});
