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
/** The pages that etcd serves beside /metrics. A service mesh redirects probes to other paths on its sidecar's port. */
const ETCD_PATH = /^\/(health|livez|readyz|metrics|version)([/?]|$)/;
/** A tenant writes the spec, and each port may cost a request. */
const MAX_PORTS = 4;

/**
 * Returns the ports on which the pod's spec shows that etcd may serve /metrics and /health without TLS. A sidecar's
 * ports don't count. Neither does a pod on the host network, whose ports are those of a node.
 */
function listMetricsPorts(pod: LivePod): readonly number[] {
  const { object } = pod;
  if (object === undefined || pod.hostNetwork) return [];
  const names = new Set(getEtcdContainers(pod, getMemberPort({ members: {} }, pod)).map(({ name }) => name));
  const containers = getLongRunningContainers(object.spec).filter(({ name }) => names.has(name));
  const ports = containers.flatMap((container) => listPorts(container, object));
  return [...new Set(ports.filter((port) => port >= 1 && port <= 65_535))].slice(0, MAX_PORTS);
}

export function hasMetricsListener(pod: LivePod): boolean {
  return listMetricsPorts(pod).length > 0;
}

/** Returns IP:port of each of the pod's listeners. Returns none if the pod has no IP. */
export function listMetricsAddresses(pod: LivePod): readonly string[] {
  const [host] = pod.podIps;
  return host === undefined ? [] : listMetricsPorts(pod).map((port) => formatAddress({ host, port }));
}

/** True if the pod's spec shows an etcd member, and no listener. */
export function isEtcdWithoutListener(pod: LivePod): boolean {
  return pod.object !== undefined && !hasMetricsListener(pod) && findMember(pod.object, new Map()) !== null;
}

/** False for a pod that only has the labels of etcd's pods, such as a client. */
export function mayRunMember(pod: LivePod): boolean {
  return pod.object === undefined || hasMetricsListener(pod) || isEtcdWithoutListener(pod);
}

/** The client port comes first, because a NetworkPolicy is likelier to admit it. */
function listPorts(container: Container, pod: Pod): readonly number[] {
  const { getValue } = withImageClientUrls(guessEtcdOptions(container, pod), container);
  const metricsUrls = getValue('listen-metrics-urls');
  const ofUrls = [getValue('listen-client-http-urls') ?? getValue('listen-client-urls'), metricsUrls]
    .flatMap((urls) => urls?.split(',') ?? [])
    .filter((url) => !isLoopback(getHost(url)))
    .map((url) => Number(PLAIN_URL.exec(url)?.groups?.['port']));
  if (metricsUrls?.includes('://')) return ofUrls;
  // These are the only signs if etcd's flags are hidden, as by a launcher or a script on a ConfigMap.
  return [...ofUrls, ...resolvePort('metrics', container), ...listProbedPorts(container)];
}

function listProbedPorts(container: Container): readonly number[] {
  return [container.readinessProbe, container.livenessProbe, container.startupProbe].flatMap((probe) => {
    const { port, path = '', host, scheme } = probe?.httpGet ?? {};
    return ETCD_PATH.test(path) && !host && scheme !== 'HTTPS' ? resolvePort(port, container) : [];
  });
}

/** `port` is a number, or the name of one of the container's ports. */
function resolvePort(port: unknown, { ports = [] }: Container): readonly number[] {
  if (typeof port === 'number') return [port];
  return ports.flatMap(({ name = null, containerPort }) => (name === port ? (containerPort ?? []) : []));
}
