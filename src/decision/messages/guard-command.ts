import type { Advice } from '../../text/denial.ts';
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

/**
 * Returns advice to protect an etcd cluster with `init` on the user's machine, as a lower-case clause that ends with the
 * command. In etcd-guard's pod, `init` can't read Secrets, and has to guess which client certificate etcd accepts.
 */
export function describeLocalInit({ namespace, name }: Pick<Guard, 'namespace' | 'name'>): string {
  return `install etcd-guard on your own machine (docs/reference/command-line.md#install), where it can read the Secrets, and run \`kubectl etcd-guard init ${name} -n ${namespace} | kubectl apply -f -\``;
}

/** Returns the command that runs `init` in etcd-guard's pod, and applies its manifests. */
export function formatInitCommand({ namespace, name }: Pick<Guard, 'namespace' | 'name'>): string {
  return `${formatGuardCommand(`init ${name} -n ${namespace}`)} | kubectl apply -f -`;
}

/** Like `describeLocalInit`, for an etcd cluster that needs only the password which its pods take from a Secret. */
export function describeInitInPod(guard: Pick<Guard, 'namespace' | 'name'>): string {
  return `let etcd-guard read only the Secret with the password: \`${formatInitCommand(guard)}\``;
}

/** Returns the command that suspends an EtcdGuard, so that its cluster can be shut down. */
export function formatSuspendCommand({ namespace, name }: Pick<Guard, 'namespace' | 'name'>): string {
  return `kubectl patch etcdguard ${name} -n ${namespace} --type=merge -p '{"spec":{"suspend":true}}'`;
}

/** The risk of suspending an EtcdGuard while a drain or a controller retries what it denies. */
export const SUSPEND_WARNING =
  'Warning: this denial may be what keeps etcd running, and a suspended EtcdGuard checks nothing';

/** Advises suspending the EtcdGuard of an etcd cluster that the user may want to keep running. */
export function buildSuspendWithWarning(text: string, guard: Pick<Guard, 'namespace' | 'name' | 'podsFrom'>): Advice {
  const warned = `${text}. ${SUSPEND_WARNING}`;
  // An EtcdGuard from a file can't be suspended with kubectl.
  return guard.podsFrom === 'addresses' ? [warned] : [warned, formatSuspendCommand(guard)];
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
