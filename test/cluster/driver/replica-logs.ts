import { getName, isRunning, type Pods } from './pods.ts';
import { attempt } from './programs.ts';
import { getScope } from './scope.ts';

/** Copies what each replica prints into the log, until the scope ends. A pod's own log is deleted with it. */
export function followReplicaLogs(pods: Pods): void {
  const followed = new Set<string | undefined>();
  const followNewContainers = (): void => {
    for (const pod of [...pods.values()].filter(isRunning)) {
      const container = pod.status?.containerStatuses?.[0]?.containerID;
      if (followed.has(container)) continue;
      followed.add(container);
      void attempt('kubectl', ['logs', '--follow', '--tail=50', '-n', 'etcd-guard', getName(pod)], { timeoutMs: 0 });
    }
  };
  const timer = setInterval(followNewContainers, 1_000);
  getScope().signal.addEventListener('abort', () => clearInterval(timer));
}
