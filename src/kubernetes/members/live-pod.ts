import type { Node } from '../../objects/kinds.ts';
import type { Pod, PodSpec, PodStatus } from '../../objects/pod.ts';
import { getOwn, nonEmpty } from '../../text/json.ts';
import { getLongRunningContainers } from '../../pods/containers.ts';
import { getHost, isLoopback } from '../../pods/etcd-config/hosts.ts';
import { listMemberSetups } from '../../pods/member-setup.ts';
import { toPodSnapshot, type PodSnapshot, hasController, isFinished } from '../../pods/pod.ts';
import type { PodFacts } from '../../decision/situation.ts';
import { parseHost, withDefaultPort } from '../connections/address.ts';
import type { GuardSpec } from '../guards/guard-resource.ts';
import { formatAddress } from '../../webhook/server/listen.ts';
import { getEtcdContainers } from './data-retention.ts';
import { explainStoppedMember } from './stopped-member.ts';
import type { PodCause } from '../../decision/cause.ts';
import { toCustomResourceOwner } from './custom-owner.ts';

/** The client port if neither the EtcdGuard nor the pod names one. */
export const CLIENT_PORT = 2379;

/**
 * The default cluster domain. In clusters with another domain, certificates usually also list the name ending in
 * `.svc`.
 */
const CLUSTER_DOMAIN = 'cluster.local';

/** A pod snapshot, plus what is needed to reach its member and to explain why the member does not answer. */
export interface LivePod extends PodSnapshot {
  /** The pod's IPs, primary first. A dual-stack pod has two. */
  readonly podIps: readonly string[];
  /** The pod's names under a headless Service, longest first. Empty without `hostname` and `subdomain`. */
  readonly dnsNames: readonly string[];
  /** The name of the headless Service that gives the pod those names, if it names one. */
  readonly subdomain?: string;
  /** The container port named `client`, or null. */
  readonly namedPort: number | null;
  /** The pod's status as the API server returned it. */
  readonly status: PodStatus | undefined;
  /** The condition types of the pod's readiness gates. */
  readonly readinessGates?: readonly string[];
  /** Set if the pod shares the IPs of its node. */
  readonly hostNetwork?: true;
  /** When the pod was created, in milliseconds since the epoch. */
  readonly createdAtMs?: number;
  /** How each container that looks like etcd is set up. Used to build the repair commands that messages suggest. */
  readonly setups?: ReturnType<typeof listMemberSetups>;
  readonly object?: Pod;
}

/** Builds a LivePod. Returns null if the name or namespace is missing, which never happens with a stored pod. */
export function toLivePod(object: Pod): LivePod | null {
  const pod = toPodSnapshot(object);
  if (pod === null) return null;
  const { spec = {}, status } = object;
  const createdAtMs = Date.parse(object.metadata?.creationTimestamp ?? '');
  return {
    ...pod,
    podIps: listPodIps(status),
    namedPort: findNamedPort(spec),
    dnsNames: buildDnsNames(spec, pod.namespace),
    ...(spec.subdomain && { subdomain: spec.subdomain }),
    status,
    readinessGates: (spec.readinessGates ?? []).map(({ conditionType }) => conditionType),
    ...(spec.hostNetwork && { hostNetwork: true }),
    ...(!Number.isNaN(createdAtMs) && { createdAtMs }),
    setups: listMemberSetups(object),
    object,
  };
}

function listPodIps({ podIP, podIPs = [] }: PodStatus = {}): readonly string[] {
  const ips = [podIP, ...podIPs.map(({ ip }) => ip)];
  return [...new Set(ips.flatMap((ip) => nonEmpty(ip) ?? []))];
}

function buildDnsNames({ hostname = '', subdomain = '' }: PodSpec, namespace: string): readonly string[] {
  if (hostname === '' || subdomain === '') return [];
  const name = `${hostname}.${subdomain}`;
  const inNamespace = `${name}.${namespace}`;
  const service = `${inNamespace}.svc`;
  return [`${service}.${CLUSTER_DOMAIN}`, service, inNamespace, name];
}

/** Returns a condition of a pod or a node, or null if it has none of this type. */
export function findCondition({ status }: Pod | Node | LivePod, type: string) {
  const condition = status?.conditions?.find((candidate) => candidate.type === type);
  return condition === undefined ? null : { status: condition.status, reason: condition.reason ?? '' };
}

/** Returns the member's client port: the port in the EtcdGuard, or else the port in the pod, or else etcd's default. */
export function getMemberPort({ members }: Pick<GuardSpec, 'members'>, { containers, namedPort }: LivePod): number {
  const [listenPort] = containers.flatMap(({ etcd }) => parsePorts(etcd.listenClientUrls));
  return members.port ?? listenPort ?? namedPort ?? CLIENT_PORT;
}

export function isReady(pod: Pod | LivePod): boolean {
  return findCondition(pod, 'Ready')?.status === 'True';
}

export function areMostReady(pods: readonly LivePod[]): boolean {
  return 2 * pods.filter(isReady).length > pods.length;
}

/** True if the pod or node has a Ready condition that is not True. */
export function isUnready(object: LivePod | Node): boolean {
  const ready = findCondition(object, 'Ready');
  return ready !== null && ready.status !== 'True';
}

/** Returns what a decision needs to know about a guarded pod. The node is not consulted, so `cordoned` is false. */
export function getPodFacts(pod: LivePod, spec: GuardSpec): PodFacts {
  const { name, terminating } = pod;
  const port = getMemberPort(spec, pod);
  const configuredAddress = findConfiguredAddress(pod, spec);
  const [ip] = pod.podIps;
  const podAddress = ip === undefined ? null : formatAddress({ host: ip, port });
  const host = configuredAddress === null ? null : parseHost(configuredAddress);
  return {
    name,
    address: configuredAddress === null ? podAddress : withDefaultPort(configuredAddress, port),
    hosts: [...new Set([...pod.podIps, ...(host === null ? [] : [host]), name])],
    terminating,
    cordoned: false,
    ...getLifecycleFacts(pod),
    ...(spec.members.runOn === 'Nodes' && pod.phase !== 'Running' && { pending: true }),
    ...getSetupFacts(pod, port),
    ...getTlsFacts(pod, port),
  };
}

function getLifecycleFacts(pod: LivePod): Partial<PodFacts> {
  const ready = pod.status?.conditions?.find(({ type, status }) => type === 'Ready' && status === 'True');
  return {
    ...(ready && { ready: true }),
    ...(ready?.lastTransitionTime && { readySinceMs: Date.parse(ready.lastTransitionTime) }),
    ...(isUnready(pod) && { unready: true }),
    ...(pod.terminating && !hasController(pod) && { goesForGood: true }),
  };
}

/** Only listeners that can be reached from outside the pod count. With a config file, etcd ignores its flags. */
function getTlsFacts(pod: LivePod, port: number): Pick<PodFacts, 'servesTls' | 'servesPeerTls'> {
  const listUrls = (option: 'listenClientUrls' | 'listenPeerUrls') =>
    getEtcdContainers(pod, port)
      .flatMap(({ etcd }) => (etcd.configFile === null && etcd[option]?.split(',')) || [])
      .filter((url) => !isLoopback(getHost(url)));
  const servesTls = usesTls(listUrls('listenClientUrls').filter((url) => parsePorts(url).includes(port)));
  const servesPeerTls = usesTls(listUrls('listenPeerUrls'));
  return { ...(servesTls !== null && { servesTls }), ...(servesPeerTls !== null && { servesPeerTls }) };
}

/** Returns null unless all URLs show the same scheme. */
function usesTls(urls: readonly string[]): boolean | null {
  if (urls.length === 0) return null;
  if (urls.every((url) => url.startsWith('https:'))) return true;
  return urls.every((url) => url.startsWith('http:')) ? false : null;
}

function getSetupFacts(pod: LivePod, port: number): Pick<PodFacts, 'setup'> {
  const [setup] = getEtcdContainers(pod, port).flatMap(
    ({ name }) => pod.setups?.find(({ container }) => container === name) ?? [],
  );
  const { apiVersion, kind, name = null } = pod.owner ?? {};
  const statefulSet = apiVersion === 'apps/v1' && kind === 'StatefulSet' ? name : null;
  if (setup === undefined) return {};
  const customOwner = toCustomResourceOwner(pod.owner);
  return { setup: { ...setup, statefulSet, ...(customOwner && { customOwner }) } };
}

/**
 * Looks up the address in `spec.members.addresses`, by node name for a stand-in and otherwise by pod name. The lookup
 * by pod name returns null if the pod has stopped or not yet started, because a force-deleted pod of the same name
 * might still answer at that address.
 */
function findConfiguredAddress(pod: LivePod, { members }: GuardSpec): string | null {
  const { name, nodeName, phase, podIps } = pod;
  const { addresses, runOn } = members;
  // A stand-in without an IP does not represent the member on its node; another pod does, or will.
  const representsNode = runOn === 'Nodes' && podIps.length > 0;
  const nodeAddress = representsNode ? getOwn(addresses, nodeName ?? '') : undefined;
  if (nodeAddress !== undefined) return nodeAddress;
  if (hasEnded(pod) || (phase === 'Pending' && podIps.length === 0)) return null;
  return getOwn(addresses, name) ?? null;
}

/**
 * Removes a finished pod's IPs if they may have been reassigned. Otherwise an answer from an IP's new owner would be
 * attributed to the finished pod. A stand-in has its node's IP, so it keeps the IP unless an unfinished pod has it too.
 */
export function withoutReusedIps(pods: readonly LivePod[], membersRunOnNodes = false): readonly LivePod[] {
  const ipsInUse = new Set(pods.flatMap((pod) => (isFinished(pod) ? [] : pod.podIps)));
  return pods.map((pod) => {
    if (!isFinished(pod)) return pod;
    return {
      ...pod,
      podIps: hasEnded(pod) && !membersRunOnNodes ? [] : pod.podIps.filter((ip) => !ipsInUse.has(ip)),
    };
  });
}

/**
 * True if the pod is finished and no container runs. Pods of a deleted node are marked Failed while they may still
 * run.
 */
function hasEnded(pod: LivePod): boolean {
  return isFinished(pod) && !pod.containerStatuses.some(({ state }) => state === 'running');
}

/** True if the containers that serve the member's port are down. */
export function areContainersDown(pod: LivePod, port: number): boolean {
  const containers = getMemberContainers(pod, port);
  return containers.length > 0 && containers.every(({ name }) => isContainerDown(pod, name));
}

/** True if the container is waiting, is terminated or only idles. Any other without a status may be running. */
export function isContainerDown(pod: LivePod, name: string): boolean {
  const state = pod.containerStatuses.find((status) => status.name === name)?.state;
  const isIdle = pod.containers.some((container) => container.name === name && container.onlyIdles);
  return state === 'waiting' || state === 'terminated' || isIdle;
}

/** Returns etcd's containers if they are down, else those that declare the port, else all. */
function getMemberContainers(pod: LivePod, port: number): PodSnapshot['containers'] {
  const members = getEtcdContainers(pod, port);
  // A data directory is not enough to tell etcd by: a backup sidecar has one, too.
  if (members.every(({ name, etcd }) => etcd.listenClientUrls !== null && isContainerDown(pod, name))) return members;
  const declaringPort = pod.containers.filter(({ ports }) => ports.includes(port));
  return declaringPort.length > 0 ? declaringPort : pod.containers;
}

/** Returns, by pod name, the reasons in the pods' status why their members might not answer. */
export function explainStoppedMembers(
  pods: readonly LivePod[],
  spec: GuardSpec,
  nowMs: number,
): ReadonlyMap<string, PodCause> {
  const explanations = new Map<string, PodCause>();
  for (const pod of pods) {
    const port = getMemberPort(spec, pod);
    // A stand-in's containers do not run the member.
    const hasStopped = spec.members.runOn !== 'Nodes' && areContainersDown(pod, port);
    const explanation = explainStoppedMember(pod.status, hasStopped ? getMemberContainers(pod, port) : [], nowMs);
    if (explanation !== null) explanations.set(pod.name, explanation);
  }
  return explanations;
}

/** True if the node's Ready condition is True. */
export function isNodeReady(node: Node): boolean {
  return findCondition(node, 'Ready')?.status === 'True';
}

/** True if the node has the out-of-service taint, by which an administrator declares it shut down. */
export function isOutOfService(node: Node): boolean {
  return (node.spec?.taints ?? []).some(({ key }) => key === 'node.kubernetes.io/out-of-service');
}

/**
 * Returns the ports of a comma-separated URL list. Non-loopback ports come first, since only they are reachable
 * from outside the pod.
 */
function parsePorts(urls: string | null): readonly number[] {
  const allUrls = urls?.split(',') ?? [];
  const externalUrls = allUrls.filter((url) => !isLoopback(getHost(url)));
  return [...externalUrls, ...allUrls]
    .map((url) => Number(/:(\d{1,5})\/?$/.exec(url.trim())?.[1]))
    .filter((port) => port >= 1 && port <= 65_535);
}

function findNamedPort(spec: PodSpec): number | null {
  const numbers = getLongRunningContainers(spec)
    .flatMap(({ ports = [] }) => ports)
    .filter(({ name }) => name === 'client')
    .flatMap(({ containerPort }) => containerPort ?? []);
  return numbers[0] ?? null;
}
