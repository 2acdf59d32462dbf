import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import type { CommandResult } from '../harness/etcd/etcd-cluster.ts';
import { waitUntilGone } from '../harness/kubernetes/gone.ts';
import { GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { StatefulEtcd } from '../harness/workloads/stateful-etcd.ts';
import { until } from '../harness/processes/until.ts';

const REFUSED = 'admission webhook "statefulsets.etcd-guard.io" denied the request: ';
const COLLECTOR = 'system:serviceaccount:kube-system:generic-garbage-collector';
const STATEFUL_SET = '/apis/apps/v1/namespaces/default/statefulsets/db';
const GUARD = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards/db';

describe('a StatefulSet that would lose pods', { timeout: 180_000 }, () => {
  let cluster: GuardedCluster;
  let api: KubeApiserver;
  let db: StatefulEtcd;

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
    ({ api } = cluster);
    await cluster.registerFrom('60-webhook.yaml');
    db = await StatefulEtcd.start(api, {
      name: 'db',
      firstHost: 171,
      podManagementPolicy: 'Parallel',
    });
    await api.startControllerManager(['statefulset', 'garbagecollector']);
    await db.apply();
    await until('StatefulSets are judged', async () => {
      const asked = api.admin.delete(STATEFUL_SET, { dryRun: ['All'] });
      return (await asked.then(() => '', String)).includes(REFUSED);
    });
  });

  afterAll(async () => {
    await db?.stop();
    await cluster?.stop();
  });

  function scale(to: number): Promise<CommandResult> {
    return api.kubectl('scale', 'statefulset', 'db', `--replicas=${to}`);
  }

  async function suspend(value: boolean): Promise<void> {
    await api.admin.patch(GUARD, { spec: { suspend: value } });
  }

  async function readReplicas(): Promise<unknown> {
    return (await api.admin.get(STATEFUL_SET)).spec?.['replicas'];
  }

  test('is refused an accidental scale to zero at once', async () => {
    const { exitCode, stderr } = await scale(0);
    expect(exitCode).toBe(1);
    expect(stderr).toContain(
      `${REFUSED}Scaling StatefulSet db from 3 to 0 would stop etcd cluster default/db.\nAll of its data would be lost: it is in its container, on no volume.\nNext: if you mean to stop etcd and lose its data, `,
    );
    expect(stderr.trim().split('\n').slice(5)).toEqual(['Reason: QuorumAtRisk']);
    expect(await readReplicas()).toBe(3);
    expect(await db.listPods()).toHaveLength(3);
    const fields = 'involvedObject.kind=StatefulSet,reason=QuorumAtRisk';
    await until('an Event tells of it', async () => {
      const path = `/api/v1/namespaces/default/events?fieldSelector=${fields}`;
      return (await api.admin.requestText('GET', path)).includes('Scale-down of StatefulSet db by');
    });
  });

  test("can't be deleted with its pods or edited below the quorum, but accepts other changes", async () => {
    const deleted = await api.kubectl('delete', 'statefulset', 'db');
    expect(deleted.stderr).toContain(`${REFUSED}Deleting StatefulSet db with its pods`);
    const patch = (change: object): Promise<CommandResult> =>
      api.kubectl('patch', 'statefulset', 'db', '-p', JSON.stringify(change));
    expect((await patch({ spec: { replicas: 1 } })).stderr).toContain(`${REFUSED}Scaling`);
    const labels = { changed: 'yes' };
    expect(await patch({ metadata: { labels }, spec: { replicas: 3 } })).toMatchObject({
      exitCode: 0,
      stderr: '',
    });
    expect(await db.listPods()).toHaveLength(3);
  });

  function setOrdinalsStart(start: number, ...more: readonly string[]): Promise<CommandResult> {
    const patch = JSON.stringify({ spec: { ordinals: { start } } });
    return api.kubectl('patch', 'statefulset', 'db', '-p', patch, ...more);
  }

  test("can't have its ordinals shifted so far that all pods are removed", async () => {
    const refused = await setOrdinalsStart(3);
    expect(refused.exitCode).toBe(1);
    expect(refused.stderr).toContain(`${REFUSED}Changing the ordinals of StatefulSet db from 0-2 to 3-5 would stop `);
    const allowed = await setOrdinalsStart(1, '--dry-run=server');
    expect(allowed).toMatchObject({ exitCode: 0 });
    expect(allowed.stderr).toContain('still counts db-0');
    expect(await db.listPods()).toHaveLength(3);
  });

  test("can't be given an invalid EtcdGuard, which would refuse everything", async () => {
    const patch = JSON.stringify({
      spec: { policy: { exempt: ['“system:serviceaccount:op:op”'] } },
    });
    const { stderr } = await api.kubectl('patch', 'etcdguard', 'db', '--type=merge', '-p', patch);
    expect(stderr).toContain('spec.policy.exempt[0]: has a typographic quote');
  });

  test('may be deleted without its pods', async () => {
    const args = ['delete', 'statefulset', 'db', '--cascade=orphan', '--dry-run=server'];
    expect(await api.kubectl(...args)).toMatchObject({ exitCode: 0, stderr: '' });
  });

  test('scales from three to two, with a warning that etcd still counts the third', async () => {
    const scaled = await scale(2);
    expect(scaled).toMatchObject({ exitCode: 0 });
    expect(scaled.stderr).toContain('Warning: etcd cluster default/db still counts db-2');
    await until('two pods are left', async () => (await db.listPods()).length === 2);
    expect((await scale(1)).stderr).toContain('[1 of 3 voters would stay healthy; it needs 2]');
  });

  test('is shut down on purpose with two commands, and its EtcdGuard shows Suspended', async () => {
    await suspend(true);
    const scaled = await scale(0);
    expect(scaled).toMatchObject({ exitCode: 0 });
    expect(scaled.stderr).toContain('Warning: Scaling StatefulSet db from 2 to 0 is allowed');
    await until('no pod is left', async () => (await db.listPods()).length === 0);
    expect(db.refusals).toStrictEqual([]);
    const row = await until('the guard says so', async () => {
      const { stdout } = await api.kubectl('get', 'eg', 'db', '--no-headers');
      return stdout.includes('Suspended') && stdout;
    });
    expect(row).toMatch(/^db .* Suspended /);
    const { status } = await api.admin.get(GUARD);
    expect(JSON.stringify(status)).not.toContain('disruptedPods');
  });

  test('keeps running when its owner is deleted, until its EtcdGuard is suspended', async () => {
    await suspend(false);
    await db.apply();
    const owner = { apiVersion: 'v1', kind: 'ConfigMap', name: 'owner' };
    const { name, ...type } = owner;
    await api.apply({ ...type, metadata: { name } });
    const path = `/api/v1/namespaces/default/configmaps/${name}`;
    const { uid } = (await api.admin.get(path)).metadata;
    await api.admin.patch(STATEFUL_SET, { metadata: { ownerReferences: [{ ...owner, uid }] } });
    await api.admin.delete(path);
    await until('the garbage collector is refused the StatefulSet', () =>
      cluster.replicas
        .flatMap(({ log }) => log)
        .some(({ statefulSet, user, decision }) => statefulSet === 'db' && user === COLLECTOR && decision === 'deny'),
    );
    expect(await db.listPods()).toHaveLength(3);

    await suspend(true);
    await waitUntilGone(api, STATEFUL_SET, 90_000);
    await until('its pods are gone', async () => (await db.listPods()).length === 0, {
      timeoutMs: 90_000,
    });
  });
});
