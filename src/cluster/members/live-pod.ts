import type { Node } from '../../objects/kinds.ts';
import type { Pod, PodSpec, PodStatus } from '../../objects/pod.ts';
import { getOwn, nonEmpty } from '../../text/json.ts';
import { lastingContainers } from '../../pods/containers.ts';
import { toPodSnapshot, type PodSnapshot, isFinished } from '../../pods/pod.ts';
import type { PodFacts } from '../../decision/situation.ts';
import { hostOf, withPort } from '../connections/address.ts';
import type { GuardSpec } from '../guards/guard-resource.ts';
import { formatAddress } from '../../webhook/server/listen.ts';
import { explanationOf, type Explained } from './stopped-member.ts';

/** The port of etcd if neither the guard nor the pod says. */
const CLIENT_PORT = 2379;

/** The default of kubelets and DNS; where it is another, certificates mostly have the name without it as well. */
const CLUSTER_DOMAIN = 'cluster.local';

/** A pod with what it takes to reach its member, and to tell why that is silent. */
export interface LivePod extends PodSnapshot {
  /** The one at which it is asked first; IPv4 and IPv6 where it has both. */
  readonly podIps: readonly string[];
  /** What a headless Service gives it, shortest last; none: its spec has no hostname and subdomain. */
  readonly dnsNames: readonly string[];
  /** The number of a container port that is named `client`. */
  readonly namedPort: number | null;
  /** As the API server has it; undefined: nothing is known. */
  readonly status: PodStatus | undefined;
  /** The types of conditions that its readiness waits for besides. */
  readonly readinessGates?: readonly string[];
  /** Its IPs are those of its node. */
  readonly hostNetwork?: true;
}

/** Decodes a pod; null for an object without a name, which the API server does not send. */
export function livePod(object: Pod): LivePod | null {
  const pod = toPodSnapshot(object);
  if (pod === null) return null;
  const { spec = {}, status } = object;
  return {
    ...pod,
    podIps: listPodIps(status),
    namedPort: namedPortOf(spec),
    dnsNames: dnsNamesOf(spec, pod.namespace),
    status,
    readinessGates: (spec.readinessGates ?? []).map(({ conditionType }) => conditionType),
    ...(spec.hostNetwork && { hostNetwork: true }),
  };
}

function listPodIps({ podIP, podIPs = [] }: PodStatus = {}): readonly string[] {
  const ips = [podIP, ...podIPs.map(({ ip }) => ip)];
  return [...new Set(ips.flatMap((ip) => nonEmpty(ip) ?? []))];
}

function dnsNamesOf(
  { hostname = '', subdomain = '' }: PodSpec,
  namespace: string,
): readonly string[] {
  if (hostname === '' || subdomain === '') return [];
  const name = `${hostname}.${subdomain}`;
  const inNamespace = `${name}.${namespace}`;
  const service = `${inNamespace}.svc`;
  return [`${service}.${CLUSTER_DOMAIN}`, service, inNamespace, name];
}

/** Reads a condition of a pod or a node; null: its status has no such condition. */
export function conditionOf({ status }: Pod | Node | LivePod, type: string) {
  const condition = status?.conditions?.find((candidate) => candidate.type === type);
  return condition === undefined
    ? null
    : { status: condition.status, reason: condition.reason ?? '' };
}

/** The port that the guard names; else what the pod says; else etcd's own. */
export function memberPort(
  { members }: Pick<GuardSpec, 'members'>,
  { containers, namedPort }: LivePod,
): number {
  const [listensAt] = containers.flatMap(({ etcd }) => portsIn(etcd.listenClientUrls));
  return members.port ?? listensAt ?? namedPort ?? CLIENT_PORT;
}

/** Tells whether its condition Ready is not True, as of all pods on a node that is lost. */
export function isUnready(pod: LivePod): boolean {
  const ready = conditionOf(pod, 'Ready');
  return ready !== null && ready.status !== 'True';
}

/** What a decision needs of any guarded pod; of its node nothing is known. */
export function podFacts(pod: LivePod, spec: GuardSpec): PodFacts {
  const { name, terminating } = pod;
  const port = memberPort(spec, pod);
  const given = givenAddress(pod, spec);
  const [ip] = pod.podIps;
  const own = ip === undefined ? null : formatAddress({ host: ip, port });
  const host = given === null ? null : hostOf(given);
  return {
    name,
    address: given === null ? own : withPort(given, port),
    hosts: [...new Set([...pod.podIps, ...(host === null ? [] : [host]), name])],
    terminating,
    cordoned: false,
    ...(spec.members.runOn === 'Nodes' && pod.phase !== 'Running' && { pending: true }),
  };
}

/**
 * Looks in `spec.members.addresses`, by the node of a stand-in or by the pod. There is none for a pod that does not run any more,
 * or that has not begun to: then its predecessor answers there, deleted by force and about to end.
 */
function givenAddress(pod: LivePod, { members }: GuardSpec): string | null {
  const { name, nodeName, phase, podIps } = pod;
  const { addresses, runOn } = members;
  // Without an IP another pod stands for the member on its node, or will.
  const isOnNode = runOn === 'Nodes' && podIps.length > 0;
  const ofNode = isOnNode ? getOwn(addresses, nodeName ?? '') : undefined;
  if (ofNode !== undefined) return ofNode;
  if (hasEnded(pod) || (phase === 'Pending' && podIps.length === 0)) return null;
  return getOwn(addresses, name) ?? null;
}

/**
 * The pods as they can be asked: the IP of one that is finished may be another's by now, inside this cluster
 * or not, who would answer for both. That of a stand-in is its node's, which stays.
 */
export function withoutReusedIps(
  pods: readonly LivePod[],
  membersRunOnNodes = false,
): readonly LivePod[] {
  const used = new Set(pods.flatMap((pod) => (isFinished(pod) ? [] : pod.podIps)));
  return pods.map((pod) => {
    if (!isFinished(pod)) return pod;
    return {
      ...pod,
      podIps: hasEnded(pod) && !membersRunOnNodes ? [] : pod.podIps.filter((ip) => !used.has(ip)),
    };
  });
}

/** Pods of a node that is gone are marked Failed while their containers may still run: those are asked. */
function hasEnded(pod: LivePod): boolean {
  return isFinished(pod) && !pod.containerStatuses.some(({ state }) => state === 'running');
}

/**
 * The container that declares the member's port, else every container, is waiting or terminated.
 * A container without a status has not been reported on, and may run.
 */
export function containersAreDown(pod: LivePod, port: number): boolean {
  const matter = containersAt(pod, port);
  return (
    matter.length > 0 &&
    matter.every(({ name }) => {
      const state = pod.containerStatuses.find((status) => status.name === name)?.state;
      return state === 'waiting' || state === 'terminated';
    })
  );
}

function containersAt({ containers }: PodSnapshot, port: number): PodSnapshot['containers'] {
  const declaring = containers.filter(({ ports }) => ports.includes(port));
  return declaring.length > 0 ? declaring : containers;
}

/** Why the member of each pod is silent if it is, by the pod's name, as far as the pods' status says it. */
export function explanationsOf(
  pods: readonly LivePod[],
  spec: GuardSpec,
  nowMs: number,
): ReadonlyMap<string, Explained> {
  const found = new Map<string, Explained>();
  for (const pod of pods) {
    const port = memberPort(spec, pod);
    // The containers of a stand-in are not its member's.
    const hasStopped = spec.members.runOn !== 'Nodes' && containersAreDown(pod, port);
    const stopped = hasStopped ? containersAt(pod, port).map(({ name }) => name) : [];
    const explained = explanationOf(pod.status, new Set(stopped), nowMs);
    if (explained !== null) found.set(pod.name, explained);
  }
  return found;
}

/** `status.conditions` of a Node says Ready. */
export function isReady(node: Node): boolean {
  return conditionOf(node, 'Ready')?.status === 'True';
}

/** Whether the node has the taint by which an operator states that it is shut down, and nothing runs there. */
export function isOutOfService(node: Node): boolean {
  return (node.spec?.taints ?? []).some(({ key }) => key === 'node.kubernetes.io/out-of-service');
}

/** `kubectl cordon` and drains set it. */
export function isCordoned(node: Node): boolean {
  return node.spec?.unschedulable === true;
}

/** Gives the ports of these URLs, first those that are not on loopback, where only the pod itself reaches it. */
function portsIn(urls: string | null): readonly number[] {
  const all = urls?.split(',') ?? [];
  const outside = all.filter((url) => !/\/\/(127\.|localhost\b|\[::1\])/.test(url));
  return [...outside, ...all]
    .map((url) => Number(/:(\d{1,5})\/?$/.exec(url.trim())?.[1]))
    .filter((port) => port >= 1 && port <= 65_535);
}

function namedPortOf(spec: PodSpec): number | null {
  const numbers = lastingContainers(spec)
    .flatMap(({ ports = [] }) => ports)
    .filter(({ name }) => name === 'client')
    .flatMap(({ containerPort }) => containerPort ?? []);
  return numbers[0] ?? null;
}
