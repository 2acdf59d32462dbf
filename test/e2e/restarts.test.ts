import { afterAll, beforeAll, beforeEach, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import type { CommandResult } from '../harness/etcd/etcd-cluster.ts';
import { GuardedCluster, getNode, type GuardedEtcd } from '../harness/installations/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import { hasPodResize, hasResize } from '../harness/kubernetes/server-abilities.ts';
import { until } from '../harness/processes/until.ts';

const REQUESTS = { cpu: '100m', memory: '64Mi' };
const restartPolicy = 'RestartContainer';
const statusSchema = z.looseObject({ containerStatuses: z.array(z.looseObject({})) });

describe('an update of a pod that restarts its etcd', { timeout: 120_000 }, () => {
  let cluster: GuardedCluster;
  let api: KubeApiserver;
  let db: GuardedEtcd;
  let images = 0;

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
    ({ api } = cluster);
    await cluster.extend('restarts');
    db = await cluster.addEtcd({
      name: 'db',
      firstHost: 181,
      data: {
        volumes: [{ name: 'data', hostPath: { path: '/var/lib/etcd' } }],
        container: {
          volumeMounts: [{ name: 'data', mountPath: '/var/lib/etcd' }],
          resources: { requests: REQUESTS },
          resizePolicy: [{ resourceName: 'cpu', restartPolicy }],
        },
      },
    });
    const { first } = await db.readRoles();
    await until('updates of pods are judged', async () => {
      const { stderr } = await setImage(first.name, '--dry-run=server');
      return stderr.includes('etcd-guard would let');
    });
  });

  afterAll(async () => {
    await cluster?.stop();
  });

  beforeEach(async () => {
    await db.clearLedger();
  });

  /** Reports the status of a kubelet that can resize containers. */
  async function reportResizeSupport(pod: string): Promise<void> {
    const { status } = await api.admin.get(db.podPath(pod));
    const { containerStatuses } = statusSchema.parse(status);
    const resources = { requests: REQUESTS };
    await api.admin.patch(`${db.podPath(pod)}/status`, {
      status: { containerStatuses: containerStatuses.map((one) => ({ ...one, resources })) },
    });
  }

  function setImage(pod: string, ...more: readonly string[]): Promise<CommandResult> {
    images += 1;
    return api.kubectl('set', 'image', `pod/${pod}`, `etcd=etcd:${images}`, ...more);
  }

  test('moves leadership first, and is allowed for one member at a time', async () => {
    const { leader, first } = await db.readRoles();
    const since = new Date();
    expect(await setImage(leader.name)).toMatchObject({ exitCode: 0 });
    expect((await db.etcd.waitForLeader()).name).not.toBe(leader.name);
    expect(await cluster.waitForDecision(leader.name, since)).toMatchObject({
      operation: 'eviction',
      restart: true,
      handOff: 'moved',
    });
    const next = await setImage(first.name);
    expect(next.exitCode).toBe(1);
    expect(next.stderr).toMatch(/denied the request: db-\d .+\nWithout .+ would keep 1 healthy voter/);
  });

  test('does not include a label change, which is not reviewed', async () => {
    const since = new Date();
    const { leader } = await db.readRoles();
    const labelled = await api.kubectl('label', 'pod', leader.name, `seen=${images}`, '--overwrite');
    expect(labelled).toMatchObject({ exitCode: 0, stderr: '' });
    expect(cluster.listDecisions(leader.name, since)).toStrictEqual([]);
  });

  function endAfter(pod: string, activeDeadlineSeconds: number): Promise<CommandResult> {
    return api.kubectl('patch', 'pod', pod, '-p', JSON.stringify({ spec: { activeDeadlineSeconds } }));
  }

  test('includes setting a deadline that ends the pod', async () => {
    const { leader, first } = await db.readRoles();
    const since = new Date();
    await api.admin.patch(db.guardPath, { spec: { policy: { handOff: [] } } });
    const refused = await endAfter(leader.name, 1);
    expect(refused.exitCode).toBe(1);
    expect(refused.stderr).toContain(`denied the request: ${leader.name} leads etcd cluster`);
    await api.admin.patch(db.guardPath, { spec: { policy: null } });

    const later = await endAfter(first.name, 100_000_000);
    expect(later.stderr).toContain('would end the pod later, without a check');
    expect(await endAfter(first.name, 1)).toMatchObject({ exitCode: 0 });
    expect(await cluster.waitForDecision(first.name, since)).toMatchObject({ deadline: true });
    expect((await endAfter(leader.name, 1)).stderr).toContain('denied the request');
  });

  test('includes a resize whose policy is to restart the container', async () => {
    const { leader, first } = await db.readRoles();
    const resize = (pod: string, requests: object): Promise<CommandResult> => {
      const spec = { containers: [{ name: 'etcd', resources: { requests } }] };
      return api.kubectl('patch', 'pod', pod, '--subresource=resize', '-p', JSON.stringify({ spec }));
    };
    await reportResizeSupport(leader.name);
    await reportResizeSupport(first.name);
    const since = new Date();
    const resized = await resize(leader.name, { cpu: '200m' });
    expect(resized).toMatchObject({ exitCode: (await hasResize(api)) ? 0 : 1 });
    if (resized.exitCode !== 0) return;
    expect(await cluster.waitForDecision(leader.name, since)).toMatchObject({ handOff: 'moved' });
    expect(await resize(first.name, { memory: '65Mi' })).toMatchObject({ exitCode: 0 });
    expect((await resize(first.name, { cpu: '200m' })).stderr).toContain('denied the request');
  });

  test('includes a resize of the pod-level memory limit if the container has none', async () => {
    const whole = await cluster.addEtcd({
      name: 'whole',
      firstHost: 184,
      guard: { policy: { handOff: [] } },
      data: {
        volumes: [{ name: 'data', hostPath: { path: '/var/lib/etcd' } }],
        resources: { limits: { memory: '1Gi' } },
        container: {
          volumeMounts: [{ name: 'data', mountPath: '/var/lib/etcd' }],
          resources: { requests: REQUESTS },
          resizePolicy: [{ resourceName: 'memory', restartPolicy }],
        },
      },
    });
    for (const { name } of whole.etcd.members) {
      await api.admin.patch(`/api/v1/nodes/${getNode(name)}/status`, {
        status: { declaredFeatures: ['InPlacePodLevelResourcesVerticalScaling'] },
      });
    }
    const resize = async (pod: string): Promise<string> => {
      await reportResizeSupport(pod);
      const spec = { resources: { limits: { memory: '2Gi' } } };
      return api.admin.patch(`${whole.podPath(pod)}/resize`, { spec }).then(() => 'resized', String);
    };
    const { leader, first, second } = await whole.readRoles();
    const answers = [await resize(leader.name), await resize(first.name), await resize(second.name)];
    // Before 1.36 the API server itself rejects the resize, so no member restarts without a review.
    const expected = (await hasPodResize(api))
      ? [/denied the request: whole-\d leads/, /^resized$/, /denied the request: whole-\d has to wait/]
      : answers.map(() => /pod-level resources|could not find the requested resource/);
    expect(answers).toEqual(expected.map((text): unknown => expect.stringMatching(text)));
  });
});
