import { podObject } from '../fakes/kubernetes-objects.ts';

type Labels = Readonly<Record<string, string>>;

/** Returns the reference to a custom resource that controls an object. */
export function controlledBy(kind: string, name: string) {
  return {
    apiVersion: 'example.com/v1',
    kind,
    name,
    uid: `uid-of-${kind}-${name}`,
    controller: true,
  };
}

/** The headless Service `default/NAME` of a KvCluster, which selects `store=NAME`. */
export function headlessService({ name = 'kv', metadata = {}, spec = {} } = {}) {
  const ownerReferences = [controlledBy('KvCluster', name)];
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name, namespace: 'default', uid: `service-${name}`, ownerReferences, ...metadata },
    spec: { clusterIP: 'None', selector: { store: name }, ports: [{ port: 2380 }], ...spec },
  };
}

export interface MemberPodOptions {
  readonly service?: string;
  readonly labels?: Labels;
  readonly ready?: 'True' | 'False';
  readonly args?: readonly string[];
  readonly metadata?: object;
  readonly spec?: object;
}

/** A bare pod that a KvMember of its own name owns. No label says etcd, and two are not shared by all members. */
export function memberPod(name: string, options: MemberPodOptions = {}) {
  const { service = 'kv', labels = { role: 'voter' }, ready = 'True' } = options;
  const { args = ['--listen-client-urls=http://0.0.0.0:2379'] } = options;
  const peering = [`--initial-advertise-peer-urls=http://${name}.${service}:2380`, '--initial-cluster=$(PEERS)'];
  const pod = podObject(name, {
    labels: { store: service, component: name, ...labels },
    spec: {
      hostname: name,
      subdomain: service,
      containers: [{ name: 'etcd', args: [...args, ...peering] }],
      ...options.spec,
    },
    status: { conditions: [{ type: 'Ready', status: ready }] },
  });
  const ownerReferences = [controlledBy('KvMember', name)];
  return { ...pod, metadata: { ...pod.metadata, ownerReferences, ...options.metadata } };
}
