import { z } from 'zod';
import type { EtcdCluster, EtcdMember } from '../etcd/etcd-cluster.ts';
import type { KubeApiserver } from '../kubernetes/kube-apiserver.ts';
import type { KubeletOptions } from '../kubernetes/kubelet.ts';
import { until } from '../processes/until.ts';

const readinessSchema = z.looseObject({
  conditions: z.array(z.looseObject({ type: z.string(), status: z.string() })).default([]),
});

export interface EtcdPodOptions {
  readonly nodeName: string;
  /** The headless Service that gives the pod a DNS name, as in a StatefulSet. */
  readonly subdomain?: string | undefined;
  readonly namespace?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  /** The PVC that holds the data. By default the data is on the node. */
  readonly claimName?: string | undefined;
}

/** Returns a pod manifest with the member's name, its client port, and a data volume that outlives the pod. */
export function etcdPod(member: Pick<EtcdMember, 'name' | 'port'>, options: EtcdPodOptions): Record<string, unknown> {
  const { nodeName, namespace = 'default', labels = { app: 'etcd' }, annotations = {} } = options;
  const { subdomain, claimName } = options;
  const data =
    claimName === undefined ? { hostPath: { path: '/var/lib/etcd' } } : { persistentVolumeClaim: { claimName } };
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: member.name, namespace, labels, annotations },
    spec: {
      nodeName,
      ...(subdomain !== undefined && { hostname: member.name, subdomain }),
      containers: [
        {
          name: 'etcd',
          image: 'etcd:test',
          args: ['--data-dir=/var/lib/etcd'],
          ports: [{ name: 'client', containerPort: member.port }],
          volumeMounts: [{ name: 'data', mountPath: '/var/lib/etcd' }],
        },
      ],
      volumes: [{ name: 'data', ...data }],
    },
  };
}

/** The manifest of a claim that pods may keep data on. */
export function claim(name: string, namespace = 'default'): Record<string, unknown> {
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name, namespace },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  };
}

/**
 * Lets a stand-in kubelet run the cluster's members. A member stops with its pod, and a new pod of the same name
 * restarts it with its old data.
 */
export function createMemberRunner(cluster: EtcdCluster): KubeletOptions['run'] {
  return async ({ metadata: { name } }) => {
    if (!cluster.member(name).process.running) await cluster.restartMember(name);
    const { host, process } = cluster.member(name);
    return { podIP: host, exit: process.exit, stop: (graceMs) => process.stop(graceMs) };
  };
}

/** Waits until the pods at these paths of the API are ready. */
export async function waitUntilReady({ admin }: KubeApiserver, ...paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    const isReady = async (): Promise<boolean> => {
      const { status = {} } = await admin.get(path);
      const { conditions } = readinessSchema.parse(status);
      return conditions.some((one) => one.type === 'Ready' && one.status === 'True');
    };
    await until(`${path} is ready`, isReady, { timeoutMs: 40_000 });
  }
}
