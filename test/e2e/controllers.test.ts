import { afterAll, beforeAll, beforeEach, describe, expect, inject, onTestFinished, test } from 'vitest';
import { readBlock } from '../harness/docs/blocks.ts';
import { RunbookShell } from '../harness/docs/runbook-shell.ts';
import { REFUSED, PROTECTED } from '../harness/guard/admission-webhook.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import { GuardedCluster, getNode, type GuardedEtcd } from '../harness/installations/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import type { ManagedProcess } from '../harness/processes/managed-process.ts';
import { StatefulEtcd } from '../harness/workloads/stateful-etcd.ts';
import { until } from '../harness/processes/until.ts';

const COLLECTOR = 'system:serviceaccount:kube-system:generic-garbage-collector';
const TAINTS = 'system:serviceaccount:kube-system:node-controller';
const NAMESPACE_CONTROLLER = 'system:serviceaccount:kube-system:namespace-controller';

describe('deletions by controllers', { timeout: 180_000 }, () => {
  let cluster: GuardedCluster;
  let api: KubeApiserver;

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
    ({ api } = cluster);
  });

  afterAll(async () => {
    await cluster?.stop();
  });

  describe('a namespace', () => {
    test('does not get stuck when its pods are deleted before its EtcdGuard, as in Kubernetes 1.33 and later', async () => {
      const namespace = 'ordered';
      await api.apply({
        apiVersion: 'v1',
        kind: 'Namespace',
        metadata: { name: namespace, labels: PROTECTED },
      });
      const guarded = await cluster.addEtcd({ name: 'etcd', firstHost: 141, namespace });
      const { leader } = await guarded.readRoles();
      const controller = await api.createClient({ user: NAMESPACE_CONTROLLER });
      const pods = `/api/v1/namespaces/${namespace}/pods`;
      // Even the namespace controller is denied while the namespace is not being deleted.
      await expect(controller.delete(`${pods}/${leader.name}`)).rejects.toMatchObject({
        code: 403,
        message: expect.stringContaining(`${REFUSED}${leader.name} leads`),
      });

      // No namespace controller runs yet: the guard stays as long as the test wants.
      await api.kubectl('delete', 'namespace', namespace, '--wait=false');
      await controller.delete(pods);
      for (const { name } of guarded.etcd.members) await guarded.waitUntilGone(name);
      expect(guarded.refusals).toStrictEqual([]);
      const { metadata } = await api.admin.get(guarded.guardPath);
      expect(metadata.deletionTimestamp).toBeUndefined();

      const manager = await api.startControllerManager(['namespace']);
      await waitUntilGone(api, `/api/v1/namespaces/${namespace}`, 60_000);
      await manager.kill();
    });
  });

  /** While it starts, the taint controller deletes a pod twice: once for the Node's event and once for the pod's. */
  async function waitForTaintController(): Promise<void> {
    const pods = '/api/v1/namespaces/default/pods';
    const metadata = { name: 'probe' };
    await api.admin.create('/api/v1/nodes', { metadata, spec: { taints: [{ key: 'retired', effect: 'NoExecute' }] } });
    const spec = { nodeName: 'probe', terminationGracePeriodSeconds: 0, containers: [{ name: 'app', image: 'app' }] };
    await api.admin.create(pods, { metadata, spec });
    await waitUntilGone(api, `${pods}/probe`, 60_000);
  }

  async function taint(pod: string, taints: string): Promise<void> {
    const changed = await api.kubectl('taint', 'node', getNode(pod), taints, '--overwrite');
    expect(changed).toMatchObject({ exitCode: 0 });
  }

  describe('a node with a taint that its pods do not tolerate', () => {
    let guarded: GuardedEtcd;
    let manager: ManagedProcess;

    beforeAll(async () => {
      guarded = await cluster.addEtcd({ name: 'tainted', firstHost: 146 });
      // The taint controller needs an index that the DaemonSet controller creates.
      manager = await api.startControllerManager(['taint-eviction-controller', 'daemonset-controller']);
      await waitForTaintController();
    });

    afterAll(async () => {
      await manager?.kill();
    });

    test("loses the leader's pod after leadership is handed over", async () => {
      const { leader } = await guarded.readRoles();
      const since = new Date();
      await taint(leader.name, 'retired=yes:NoExecute');
      await guarded.waitUntilGone(leader.name);
      expect((await guarded.etcd.waitForLeader()).id).not.toBe(leader.id);
      // The first attempt must succeed, because the controller makes only five, within 50 ms.
      expect(cluster.listDecisions(leader.name, since)[0]).toMatchObject({
        user: TAINTS,
        decision: 'allow',
        handOff: 'moved',
      });
      await taint(leader.name, 'retired-');
      await guarded.bringBack(leader);
    });

    test('keeps a member that the quorum needs, until the taint is changed', async () => {
      const { first, second } = await guarded.readRoles();
      await guarded.etcd.killMember(second.name);
      const since = new Date();
      await taint(first.name, 'retired=yes:NoExecute');
      // The controller retries within milliseconds. Some API servers send two reviews for each attempt.
      let before = 0;
      const hasGivenUp = (): boolean => {
        const { length } = cluster.listDecisions(first.name, since);
        const isOver = length >= 5 && length === before;
        before = length;
        return isOver;
      };
      await until('the controller has given up', hasGivenUp, { intervalMs: 1_000 });
      await guarded.etcd.restartMember(second.name);
      await guarded.etcd.waitHealthy();
      const { metadata } = (await guarded.readPod(first.name)) ?? {};
      expect(metadata).toMatchObject({ name: first.name });
      expect(metadata?.deletionTimestamp).toBeUndefined();
      const shell = await RunbookShell.open(api, guarded.etcd, inject('program'));
      onTestFinished(() => shell.close());
      const again = readBlock('docs/operate/refused.md:taint-again', { NODE: getNode(first.name), KEY: 'retired' });
      expect(await shell.run(again, '')).toMatchObject({ exitCode: 0 });
      await guarded.waitUntilGone(first.name);
      await taint(first.name, 'retired-');
    });
  });

  /** Why each of the garbage collector's tries since then was refused, in order. */
  function listRefusals(pod: string, since: Date): readonly unknown[] {
    return cluster
      .listDecisions(pod, since)
      .filter(({ user }) => user === COLLECTOR)
      .map(({ decision, reason }) => (decision === 'deny' ? reason : decision));
  }

  describe('a StatefulSet', () => {
    let db: StatefulEtcd;

    beforeAll(async () => {
      db = await StatefulEtcd.start(api, {
        name: 'db',
        firstHost: 131,
        podManagementPolicy: 'Parallel',
      });
      await api.startControllerManager(['statefulset', 'garbagecollector']);
    });

    afterAll(async () => {
      await db?.stop();
    });

    beforeEach(async () => {
      await db.apply();
    });

    /** Waits until the garbage collector has deleted one pod and was denied the others. Returns the remaining pods. */
    async function waitForOneEviction(since: Date): Promise<readonly string[]> {
      await until('one of three pods is gone', async () => (await db.listPods()).length === 2);
      const left = (await db.listPods()).map(({ metadata: { name } }) => name);
      const { name: leader } = await db.etcd.waitForLeader();
      expect(left).toContain(leader);
      for (const name of left) {
        const reason = name === leader ? 'LeaderProtected' : 'QuorumAtRisk';
        await until(`${name} is refused with ${reason}`, () => listRefusals(name, since).includes(reason));
        const reasons = listRefusals(name, since);
        const first = reasons.indexOf(reason);
        // The first denials may be Unverifiable, because the quorum check meets the deleted member while it stops.
        const before = name === leader ? [] : reasons.slice(0, first).map(() => 'Unverifiable');
        const after = reasons.slice(first).map(() => reason);
        expect({ name, reasons }).toStrictEqual({ name, reasons: [...before, ...after] });
      }
      for (const { metadata } of await db.listPods()) expect(metadata.deletionTimestamp).toBeUndefined();
      await db.etcd.put('still', 'writable');
      return left;
    }

    test('that is deleted by mistake loses one member, and recovers when it is applied again', async () => {
      const since = new Date();
      expect(await api.kubectl('delete', 'statefulset', 'db')).toMatchObject({ exitCode: 0 });
      const left = await waitForOneEviction(since);
      // The garbage collector keeps trying to delete the two remaining pods, and no controller replaces the third.
      const remove = JSON.stringify([{ op: 'remove', path: '/metadata/ownerReferences' }]);
      const disowned = await api.kubectl('patch', 'pod', ...left, '--type=json', '-p', remove);
      expect(disowned).toMatchObject({ exitCode: 0 });
      await db.apply();
      expect((await db.listPods()).map(({ metadata: { name } }) => name).toSorted()).toStrictEqual([
        'db-0',
        'db-1',
        'db-2',
      ]);
    });

    test('that is deleted with --cascade=orphan leaves its pods for a new one to adopt', async () => {
      const before = (await db.listPods()).map(({ metadata: { uid } }) => uid);
      const orphaned = await api.kubectl('delete', 'statefulset', 'db', '--cascade=orphan');
      expect(orphaned).toMatchObject({ exitCode: 0 });
      await db.apply();
      expect((await db.listPods()).map(({ metadata: { uid } }) => uid)).toStrictEqual(before);
    });

    test('that is deleted in the foreground waits until its EtcdGuard is deleted, then finishes', async () => {
      const since = new Date();
      const cascade = ['--cascade=foreground', '--wait=false'];
      await api.kubectl('delete', 'statefulset', 'db', ...cascade);
      await waitForOneEviction(since);
      const path = '/apis/apps/v1/namespaces/default/statefulsets/db';
      const { metadata } = await api.admin.get(path);
      expect(metadata.deletionTimestamp).toBeDefined();

      await api.kubectl('delete', 'etcdguard', 'db');
      await waitUntilGone(api, path, 90_000);
      expect(await db.listPods()).toStrictEqual([]);
      expect(db.refusals).toStrictEqual([]);
    });
  });
});
