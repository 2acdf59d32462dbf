import { parse } from 'yaml';

type Json = Readonly<Record<string, unknown>>;

/** What the pods of one owner have alike; `default/etcd-0` to `-2` of the StatefulSet etcd unless told otherwise. */
export interface PodsOptions {
  readonly namespace?: string;
  readonly owner?: string;
  readonly names?: readonly string[];
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
}

/**
 * Pods as a StatefulSet makes them; `spec` is YAML, in which `{pod}` stands for the pod's name, `{peers}` for all
 * members.
 */
export function buildPods(spec: string, options: PodsOptions = {}) {
  const { namespace = 'default', owner = 'StatefulSet/etcd', labels = { app: 'etcd' } } = options;
  const [kind = '', called = ''] = owner.split('/');
  const { names = [0, 1, 2].map((ordinal) => `${called}-${ordinal}`), annotations = {} } = options;
  const peers = names.map((name) => `${name}=http://${name}.etcd:2380`).join(',');
  return names.map((name) => {
    const ownerReferences =
      kind === '' ? [] : [{ apiVersion: 'apps/v1', kind, name: called, uid: called, controller: true }];
    const own = kind === 'StatefulSet' && { 'statefulset.kubernetes.io/pod-name': name };
    const content: Json = parse(spec.replaceAll('{peers}', peers).replaceAll('{pod}', name));
    return {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: {
        name,
        namespace,
        labels: { ...labels, ...own },
        annotations,
        ownerReferences,
      },
      spec: { nodeName: `node-of-${name}`, hostname: name, subdomain: called, ...content },
    };
  });
}

/** Flags, a headless Service, no TLS. */
export const PLAIN_FLAGS = `
containers:
  - name: etcd
    image: registry.example/etcd
    command: [etcd, --name={pod}, '--listen-client-urls=http://0.0.0.0:2379']
    args: ['--initial-advertise-peer-urls=http://{pod}.etcd:2380', '--initial-cluster={peers}']
`;
