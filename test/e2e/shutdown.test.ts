import { afterAll, beforeAll, beforeEach, describe, expect, inject, it } from 'vitest';
import type { CommandResult } from '../harness/etcd-cluster.ts';
import { GuardedCluster } from '../harness/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kube-apiserver.ts';
import { hasOrdinals } from '../harness/server-abilities.ts';
import { StatefulEtcd } from '../harness/stateful-etcd.ts';
import { until } from '../harness/until.ts';

const REFUSED = 'admission webhook "statefulsets.etcd-guard.io" denied the request: ';
const STATEFUL_SET = '/apis/apps/v1/namespaces/default/statefulsets/db';
const GUARD = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards/db';

describe('a StatefulSet that is to lose pods', { timeout: 180_000 }, () => {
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
    await api.startControllerManager();
    await db.apply();
    await until('StatefulSets are judged', async () => {
      const { stderr } = await scale(0, '--dry-run=server');
      return stderr.includes(REFUSED);
    });
  });

  afterAll(async () => {
    await db?.stop();
    await cluster?.stop();
  });

  beforeEach(async () => {
    await suspend(false);
    await db.apply();
  });

  function scale(to: number, ...more: readonly string[]): Promise<CommandResult> {
    return api.kubectl('scale', 'statefulset', 'db', `--replicas=${to}`, ...more);
  }

  async function suspend(value: boolean): Promise<void> {
    const patch = JSON.stringify({ spec: { suspend: value } });
    const patched = await api.kubectl('patch', 'etcdguard', 'db', '--type=merge', '-p', patch);
    expect(patched).toMatchObject({ exitCode: 0 });
  }

  async function replicas(): Promise<unknown> {
    return (await api.admin.get(STATEFUL_SET)).spec?.['replicas'];
  }

  it('is not scaled to zero by slip: that is refused at once', async () => {
    const { exitCode, stderr } = await scale(0);
    expect(exitCode).toBe(1);
    expect(stderr).toContain(
      `${REFUSED}Scaling StatefulSet db from 3 to 0 would stop etcd cluster default/db.\nNext: if you mean to stop etcd, `,
    );
    expect(stderr.trim().split('\n')).toHaveLength(4);
    expect(await replicas()).toBe(3);
    expect(await db.pods()).toHaveLength(3);
    const fields = 'involvedObject.kind=StatefulSet,reason=QuorumAtRisk';
    await until('an Event tells of it', async () => {
      const { stdout } = await api.kubectl('get', 'events', `--field-selector=${fields}`);
      return stdout.includes('Scale-down of StatefulSet db by');
    });
  });

  it('is not deleted with its pods, nor edited to fewer than etcd needs; other changes pass', async () => {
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
    expect(await db.pods()).toHaveLength(3);
  });

  it('is not renumbered as a whole: each pod whose ordinal goes would go', async () => {
    if (!(await hasOrdinals(api))) return;
    const from = (start: number, ...more: readonly string[]): Promise<CommandResult> => {
      const patch = JSON.stringify({ spec: { ordinals: { start } } });
      return api.kubectl('patch', 'statefulset', 'db', '-p', patch, ...more);
    };
    const refused = await from(3);
    expect(refused.exitCode).toBe(1);
    expect(refused.stderr).toContain(
      `${REFUSED}Changing the ordinals of StatefulSet db from 0-2 to 3-5 would stop `,
    );
    const allowed = await from(1, '--dry-run=server');
    expect(allowed).toMatchObject({ exitCode: 0 });
    expect(allowed.stderr).toContain('still counts db-0');
    expect(await db.pods()).toHaveLength(3);
  });

  it('is deleted without its pods, and adopts them when it is back', async () => {
    const before = (await db.pods()).map(({ metadata: { uid } }) => uid);
    const orphaned = await api.kubectl('delete', 'statefulset', 'db', '--cascade=orphan');
    expect(orphaned).toMatchObject({ exitCode: 0 });
    await db.apply();
    expect((await db.pods()).map(({ metadata: { uid } }) => uid)).toStrictEqual(before);
  });

  it('goes from three to two to the end, with a warning that etcd still counts the third', async () => {
    const scaled = await scale(2);
    expect(scaled).toMatchObject({ exitCode: 0 });
    expect(scaled.stderr).toContain('Warning: etcd cluster default/db still counts db-2');
    await until('two pods are left', async () => (await db.pods()).length === 2);
    expect((await scale(1)).stderr).toContain('[1 of 3 voters would stay healthy; it needs 2]');
    await scale(3);
    await db.rolledOut();
  });

  it('is shut down on purpose by two commands, and said to be suspended', async () => {
    await suspend(true);
    const scaled = await scale(0);
    expect(scaled).toMatchObject({ exitCode: 0 });
    expect(scaled.stderr).toContain('Warning: Scaling StatefulSet db from 3 to 0 is allowed');
    await until('no pod is left', async () => (await db.pods()).length === 0);
    expect(db.refusals).toStrictEqual([]);
    const row = await until('the guard says so', async () => {
      const { stdout } = await api.kubectl('get', 'eg', 'db', '--no-headers');
      return stdout.includes('Suspended') && stdout;
    });
    expect(row).toMatch(/^db .* Suspended /);
    const { status } = await api.admin.get(GUARD);
    expect(JSON.stringify(status)).not.toContain('disruptedPods');
  });
});
