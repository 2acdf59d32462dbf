import { Etcd3 } from 'etcd3';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { z } from 'zod';
import { createMemberRunner } from '../harness/workloads/etcd-pods.ts';
import { GuardedCluster } from '../harness/installations/guarded-cluster.ts';
import type { KubeApiserver } from '../harness/kubernetes/kube-apiserver.ts';
import type { KubeObject } from '../harness/kubernetes/kube-client.ts';
import type { ManagedProcess } from '../harness/processes/managed-process.ts';
import { StatefulEtcd } from '../harness/workloads/stateful-etcd.ts';
import { until } from '../harness/processes/until.ts';

const PODS = '/api/v1/namespaces/default/pods';
const ASKING = { 'etcd-guard.io/inject': 'enabled' };
const INJECTED = { 'etcd-guard.io/injected': 'true' };
const VOLUME = {
  name: 'etcd-guard-hello',
  configMap: { name: 'hello', optional: true, defaultMode: 420 },
};
const MOUNT = { name: 'etcd-guard-hello', mountPath: '/etc/config', readOnly: true };
const GATE = { conditionType: 'etcd-guard.io/InSync' };

const podSchema = z.looseObject({
  spec: z.looseObject({
    containers: z.array(z.looseObject({ volumeMounts: z.array(z.looseObject({ name: z.string() })).default([]) })),
    initContainers: z.array(z.looseObject({ volumeMounts: z.array(z.unknown()).default([]) })).default([]),
    volumes: z.array(z.looseObject({ name: z.string() })).default([]),
    readinessGates: z.array(z.unknown()).default([]),
    terminationGracePeriodSeconds: z.number(),
  }),
});
const conditionsSchema = z.looseObject({
  conditions: z
    .array(z.looseObject({ type: z.string(), status: z.string(), reason: z.string().default('') }))
    .default([]),
});

describe('injection, with two replicas and the shipped permissions', { timeout: 240_000 }, () => {
  let cluster: GuardedCluster;
  let api: KubeApiserver;

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'), {
      args: ['--injection'],
      manifests: ['components/injection/rbac.yaml'],
    });
    ({ api } = cluster);
    await cluster.register('injection');
    await api.apply(
      {
        apiVersion: 'v1',
        kind: 'ConfigMap',
        metadata: { name: 'hello', namespace: 'default' },
        data: { 'hello.txt': 'hello' },
      },
      guard('web', {
        files: [{ configMap: 'hello', mountPath: '/etc/config' }],
        readinessGate: true,
        terminationGracePeriodSeconds: 60,
      }),
    );
    await until('the webhook is in force', async () => {
      const made = await api.admin.requestText('POST', `${PODS}?dryRun=All`, buildPod('probe', { app: 'web' }));
      return made.includes('etcd-guard.io/injected');
    });
  });

  afterAll(async () => {
    await cluster?.stop();
  });

  /** kubectl create, which shows warnings. */
  async function create(...given: Parameters<typeof buildPod>) {
    const pod = JSON.stringify(buildPod(...given));
    const args = ['create', '--validate=false', '-o', 'json', '-f', '-'];
    const { exitCode, stdout, stderr } = await api.kubectlWith(pod, ...args);
    expect({ exitCode, stderr: exitCode === 0 ? '' : stderr }).toEqual({
      exitCode: 0,
      stderr: '',
    });
    const object: KubeObject = JSON.parse(stdout);
    return { object, pod: podSchema.parse(object).spec, warnings: stderr.trim() };
  }

  test('a pod with the label is given the files, the gate, the grace period and a label', async () => {
    const { object, pod, warnings } = await create(
      'generated-',
      { app: 'web' },
      {
        initContainers: [{ name: 'init', image: 'web' }],
        containers: [
          { name: 'main', image: 'web' },
          { name: 'sidecar', image: 'web' },
        ],
      },
    );
    expect(warnings).toBe('');
    expect(object.metadata.name).toMatch(/^generated-\w+$/);
    expect(object.metadata.labels).toEqual({ app: 'web', ...ASKING, ...INJECTED });
    expect(pod.volumes).toContainEqual(VOLUME);
    for (const { volumeMounts } of pod.containers) expect(volumeMounts).toContainEqual(MOUNT);
    expect(JSON.stringify(pod.initContainers)).not.toContain('etcd-guard');
    expect(pod.readinessGates).toEqual([GATE]);
    expect(pod.terminationGracePeriodSeconds).toBe(60);
  });

  test('a missing ConfigMap does not stop a pod from being created or started', async () => {
    const files = [{ configMap: 'none.such', mountPath: '/etc/none' }];
    await api.apply(guard('missing', { files }));
    const { pod, warnings } = await create('missing', { app: 'missing' });
    expect(warnings).toBe('Warning: ConfigMap default/none.such does not exist: /etc/none is empty until it does.');
    expect(pod.volumes).toContainEqual(
      expect.objectContaining({
        configMap: { name: 'none.such', optional: true, defaultMode: 420 },
      }),
    );
  });

  async function readCondition(pod: string, type: string) {
    const { status } = await api.admin.get(`${PODS}/${pod}`);
    return conditionsSchema.parse(status).conditions.find((one) => one.type === type);
  }

  async function waitForCondition(pod: string, status: string, reason: string): Promise<void> {
    await until(
      `${pod} is ${status} ${reason}`,
      async () => {
        const found = await readCondition(pod, GATE.conditionType);
        return found?.status === status && found.reason === reason;
      },
      LONG,
    );
  }

  async function readReadiness(pod: string) {
    const containers = (await readCondition(pod, 'ContainersReady'))?.status;
    return { containers, pod: (await readCondition(pod, 'Ready'))?.status };
  }

  describe('a rolling update of pods with the gate', () => {
    let db: StatefulEtcd;
    /** The processes that have not caught up yet, by member name. */
    const slow = new Map<string, ManagedProcess>();
    /** Members to pause as soon as they serve, before the kubelet reports their address. */
    const toBeSlow = new Set<string>();

    beforeAll(async () => {
      db = await StatefulEtcd.start(api, {
        name: 'db',
        firstHost: 201,
        podManagementPolicy: 'Parallel',
        labels: ASKING,
        guard: { policy: { maxRaftLag: LAG }, inject: { readinessGate: true } },
        run: (etcd) => async (pod) => {
          const running = await createMemberRunner(etcd)(pod);
          const { name } = pod.metadata;
          if (toBeSlow.delete(name)) {
            const { process } = etcd.member(name);
            process.pause();
            slow.set(name, process);
          }
          return running;
        },
      });
      await api.startControllerManager(['statefulset']);
      await db.apply();
    });

    afterAll(async () => {
      for (const process of slow.values()) process.resume();
      await db?.stop();
    });

    test('waits for a member that is slow to catch up, and then continues', async () => {
      for (const name of NAMES) await waitForCondition(name, 'True', 'HealthyVoter');
      const before = await readUids();
      const readOtherUids = async () => {
        const now = await readUids();
        return [now['db-1'], now['db-0']];
      };
      const untouched = [before['db-1'], before['db-0']];
      toBeSlow.add('db-2');
      expect(await api.kubectl('rollout', 'restart', 'statefulset/db')).toMatchObject({
        exitCode: 0,
      });
      const member = await until('db-2 runs again', () => slow.get('db-2'), LONG);

      // The container runs and its port accepts connections, so a TCP probe would succeed.
      await until('its container is ready', async () => (await readReadiness('db-2')).containers === 'True', LONG);
      await waitForCondition('db-2', 'False', 'NoAnswer');
      expect(await readReadiness('db-2')).toEqual({ containers: 'True', pod: 'False' });

      await writeMuch();
      expect(await readOtherUids()).toEqual(untouched);

      // The member runs only a few percent of the time, so it catches up slowly.
      const sluggish = throttle(member);
      const whileWaiting: unknown[] = [];
      await until(
        'db-2 is in sync',
        async () => {
          const seen = await readOtherUids();
          const found = await readCondition('db-2', GATE.conditionType);
          // The uids were read before the condition, so they date from a time when db-2 was not in sync.
          if (found?.status !== 'True') whileWaiting.push(seen);
          return found?.status === 'True';
        },
        LONG,
      );
      sluggish.stop();
      for (const seen of whileWaiting) expect(seen).toEqual(untouched);

      member.resume();
      await db.waitForRollout();
      const after = await readUids();
      for (const name of NAMES) {
        expect(after[name]).not.toBe(before[name]);
        await waitForCondition(name, 'True', 'HealthyVoter');
      }
      expect(db.refusals).toEqual([]);
    });

    async function readUids(): Promise<Readonly<Record<string, string | undefined>>> {
      const pods = await db.listPods();
      return Object.fromEntries(pods.map(({ metadata: { name, uid } }) => [name, uid]));
    }

    /** Writes many more entries than maxRaftLag, through the members that are not slow. */
    async function writeMuch(): Promise<void> {
      const hosts = db.etcd.members.filter(({ name }) => !slow.has(name));
      const client = new Etcd3({ hosts: hosts.map(({ clientUrl }) => clientUrl) });
      try {
        for (let written = 0; written < BEHIND; written += AT_ONCE) {
          await Promise.all(
            Array.from({ length: AT_ONCE }, (_, at) => client.put(`bulk/${at}`).value(Buffer.alloc(8 * 1024, at))),
          );
        }
      } finally {
        client.close();
      }
    }
  });

  test('pods are created unchanged while etcd-guard is down', async () => {
    await Promise.all(cluster.replicas.map((replica) => replica.process.stop()));
    const { object, pod, warnings } = await create('alone', { app: 'web' });
    expect(warnings).toBe('');
    expect(object.metadata.labels).toEqual({ app: 'web', ...ASKING });
    expect(JSON.stringify(pod)).not.toContain('etcd-guard-hello');
  });
});

const NAMES = ['db-2', 'db-1', 'db-0'];
const LONG = { timeoutMs: 90_000 };
/** maxRaftLag of the guard. */
const LAG = 5;
/** Entries that are written while a member is stopped. */
const BEHIND = 1_000;
const AT_ONCE = 50;

/** Returns a pod that opts in to injection, unless `labels` overrides that. */
function buildPod(name: string, labels: Readonly<Record<string, string>>, spec: object = {}): unknown {
  const metadata = name.endsWith('-') ? { generateName: name } : { name };
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { ...metadata, labels: { ...ASKING, ...labels } },
    spec: { containers: [{ name: 'main', image: 'web' }], ...spec },
  };
}

function guard(app: string, injection: object): unknown {
  return {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name: app, namespace: 'default' },
    spec: { selector: { matchLabels: { app } }, inject: injection },
  };
}

/** Lets a process run for a few milliseconds in a hundred, until it is stopped. */
function throttle(process: ManagedProcess): { stop(): void } {
  let timer: NodeJS.Timeout | undefined;
  const run = (): void => {
    process.resume();
    timer = setTimeout(() => {
      process.pause();
      timer = setTimeout(run, 97);
    }, 3);
  };
  run();
  return {
    stop: () => clearTimeout(timer),
  };
}
