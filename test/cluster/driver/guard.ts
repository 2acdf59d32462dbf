import type { V1Pod } from '@kubernetes/client-node';
import { readPage } from '../../harness/docs/pages.ts';
import type { Cluster } from './cluster.ts';
import { getName, isReady, isTerminating, type Pods } from './pods.ts';
import { kubectl, QUIET, run } from './programs.ts';
import { followReplicaLogs } from './replica-logs.ts';
import { waitUntil } from './wait.ts';

export const NAMESPACE = 'etcd-guard';
export const REPLICAS = 2;

/** etcd-guard's Deployment, however it was installed. What its replicas print goes into the log. */
export class Guard {
  readonly cluster: Cluster;
  readonly pods: Pods;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.pods = cluster.watchPods(NAMESPACE, 'app.kubernetes.io/name=etcd-guard');
    followReplicaLogs(this.pods);
  }

  /** The pods that are Ready and not being deleted. */
  get replicas(): V1Pod[] {
    return [...this.pods.values()].filter((pod) => isReady(pod) && !isTerminating(pod));
  }

  /** Replaces both replicas, and waits until the new ones are Ready. */
  async rollOut(): Promise<void> {
    const old = new Set(this.pods.keys());
    await kubectl('rollout', 'restart', 'deployment/etcd-guard', '-n', NAMESPACE);
    await this.awaitReplicas((pod) => !old.has(getName(pod)));
  }

  /** Waits until there are two replicas, both of which meet the condition. */
  async awaitReplicas(condition: (pod: V1Pod) => boolean = () => true): Promise<V1Pod[]> {
    return waitUntil('etcd-guard has its replicas', () => {
      const { replicas } = this;
      return replicas.length === REPLICAS && replicas.every(condition) && replicas;
    });
  }

  /** Fetches a replica's metrics inside its pod, since the NetworkPolicy admits only Prometheus. */
  readMetrics(replica: V1Pod): Promise<string> {
    const script = "fetch('http://127.0.0.1:8080/metrics').then((response) => response.text()).then(console.log)";
    return run(
      'kubectl',
      ['exec', '-n', NAMESPACE, getName(replica), '--', '/usr/local/bin/node', '-e', script],
      QUIET,
    );
  }
}

/** Returns the arguments after `helm install` in the README. */
export function readInstallArguments(): string[] {
  const line = /^helm install (.+)$/m.exec(readPage('README.md'))?.[1];
  if (line === undefined) throw new Error('README.md has no line that begins with "helm install"');
  return line.split(' ');
}
