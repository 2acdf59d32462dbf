import type { Guard } from '../situation.ts';

/**
 * Formats an etcd-guard command that runs in etcd-guard's own pod, so that the user needs only kubectl. Omits
 * `kubectl exec` for an EtcdGuard loaded from a file: there might be no such pod, but the user has the binary.
 */
export function formatGuardCommand(args: string, guard: Pick<Guard, 'podsFrom'> | null = null): string {
  // `podsFrom` is 'addresses' only if the EtcdGuard was loaded from a file.
  const inPod = guard?.podsFrom !== 'addresses';
  return `${inPod ? 'kubectl exec -n etcd-guard deploy/etcd-guard -- ' : ''}etcd-guard ${args}`;
}

/** Returns the command that suspends an EtcdGuard, so that its cluster can be shut down. */
export function formatSuspendCommand({ namespace, name }: Pick<Guard, 'namespace' | 'name'>): string {
  return `kubectl patch etcdguard ${name} -n ${namespace} --type=merge -p '{"spec":{"suspend":true}}'`;
}

/** Returns the command that undoes `formatSuspendCommand`. */
export function formatResumeCommand({ namespace, name }: Pick<Guard, 'namespace' | 'name'>): string {
  return `kubectl patch etcdguard ${name} -n ${namespace} --type=merge -p '{"spec":{"suspend":false}}'`;
}

/**
 * Returns the command that makes a pod's controller retry a denied deletion now. The controller's backoff
 * grows to 1,000 s, but any change to one of its pods ends the wait. The command annotates the pod and not the pod
 * template, so no further rollout starts.
 */
export function formatRetryCommand({ namespace, name }: Pick<Guard, 'namespace' | 'name'>): string {
  return `kubectl annotate pod ${name} -n ${namespace} --overwrite etcd-guard.io/retry="$(date +%s)"`;
}
