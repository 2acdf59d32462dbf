import type { Container, Pod } from '../../objects/pod.ts';
import { getLongRunningContainers } from '../../pods/containers.ts';
import { getHost, isLoopback } from '../../pods/etcd-config/hosts.ts';
import { withImageClientUrls } from '../../pods/etcd-config/image-defaults.ts';
import { guessEtcdOptions } from '../../pods/etcd-config/options.ts';
import { formatAddress } from '../../webhook/server/listen.ts';
import { getEtcdContainers } from './data-retention.ts';
import { getMemberPort, type LivePod } from './live-pod.ts';
import { findMember } from './member.ts';

const PLAIN_URL = /^\s*http:\/\/.*:(?<port>\d{1,5})\/?\s*$/;

/**
 * Returns the port on which the pod's spec shows that etcd serves /metrics and /health without TLS, or null. A sidecar's
 * ports don't count. Neither does a pod on the host network, whose ports are those of a node.
 */
export function findMetricsPort(pod: LivePod): number | null {
  const { object } = pod;
  if (object === undefined || pod.hostNetwork) return null;
  const names = new Set(getEtcdContainers(pod, getMemberPort({ members: {} }, pod)).map(({ name }) => name));
  const containers = getLongRunningContainers(object.spec).filter(({ name }) => names.has(name));
  return (
    containers.flatMap((container) => listPorts(container, object)).find((port) => port >= 1 && port <= 65_535) ?? null
  );
}

/** Returns IP:port of the pod's metrics, or null if it has no IP or shows no listener. */
export function findMetricsAddress(pod: LivePod): string | null {
  const [host] = pod.podIps;
  const port = findMetricsPort(pod);
  return host === undefined || port === null ? null : formatAddress({ host, port });
}

/** True if the pod's spec shows an etcd member, and no listener. */
export function isEtcdWithoutListener(pod: LivePod): boolean {
  return pod.object !== undefined && findMetricsPort(pod) === null && findMember(pod.object, new Map()) !== null;
}

/** False for a pod that only has the labels of etcd's pods, such as a client. */
export function mayRunMember(pod: LivePod): boolean {
  return pod.object === undefined || findMetricsPort(pod) !== null || isEtcdWithoutListener(pod);
}

/** The client port comes first, because a NetworkPolicy is likelier to admit it. */
function listPorts(container: Container, pod: Pod): readonly number[] {
  const { getValue } = withImageClientUrls(guessEtcdOptions(container, pod), container);
  const metricsUrls = getValue('listen-metrics-urls');
  const ofUrls = [getValue('listen-client-http-urls') ?? getValue('listen-client-urls'), metricsUrls]
    .flatMap((urls) => urls?.split(',') ?? [])
    .filter((url) => !isLoopback(getHost(url)))
    .map((url) => Number(PLAIN_URL.exec(url)?.groups?.['port']));
  // The name of a port is the only sign if etcd's flags are hidden, as in a script on a ConfigMap.
  const named = metricsUrls?.includes('://') ? [] : (container.ports ?? []).filter(({ name }) => name === 'metrics');
  return [...ofUrls, ...named.flatMap(({ containerPort }) => containerPort ?? [])];
}
