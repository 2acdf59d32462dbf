interface PodOfBench {
  readonly name: string;
  readonly namespace: string;
  readonly app: string;
}

const ETCD = {
  name: 'etcd',
  image: 'etcd:bench',
  ports: [{ name: 'client', containerPort: 2379 }],
};
const SHOP = { name: 'shop', image: 'shop:bench', ports: [{ name: 'http', containerPort: 8080 }] };

/**
 * Returns a pod of about 10 KB that is bound to a node; nothing runs it. Unless its app is etcd, it has no sign of
 * etcd.
 */
export function podManifest({ name, namespace, app }: PodOfBench): unknown {
  const annotations = { 'example.com/notes': 'All is well. '.repeat(650) };
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, namespace, labels: { app }, annotations },
    spec: {
      nodeName: 'node-of-the-bench',
      containers: [app === 'etcd' ? ETCD : SHOP],
    },
  };
}

/** What a kubelet would report of it: a merge patch of its status. */
export function runningStatus(): unknown {
  const since = new Date().toISOString();
  const conditions = ['Initialized', 'Ready', 'ContainersReady', 'PodScheduled'].map((type) => ({
    type,
    status: 'True',
    lastTransitionTime: since,
  }));
  const container = {
    name: 'etcd',
    image: 'etcd:bench',
    imageID: '',
    ready: true,
    started: true,
    restartCount: 0,
    state: { running: { startedAt: since } },
  };
  return {
    status: {
      phase: 'Running',
      podIP: '127.0.0.1',
      podIPs: [{ ip: '127.0.0.1' }],
      conditions,
      containerStatuses: [container],
    },
  };
}
