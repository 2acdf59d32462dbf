import type { ConfigOf } from '../options.ts';
import { assumingGone, drainRounds, outlastsDrain } from '../../status/drain.ts';
import { type DryRun, judgePod } from '../../status/dry-run.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import { oneLine, onlyLines } from '../../text/plain.ts';
import { command } from '../command.ts';
import { openCluster } from '../guards/from-cluster.ts';
import { printedDocument } from '../printed-document.ts';
import { table } from '../table.ts';
import {
  askAbout,
  EXIT_CODES,
  outcomeOf,
  type CheckResult,
  type DryRunQuestion,
} from './dry-run.ts';
import { findingEtcd, titleOf, type NodeContents, type EtcdPod } from './etcd-on-nodes.ts';

/** `etcd-guard check node/NAME…` */
export const checkNodes = command(
  openCluster,
  async (config: ConfigOf<'check-nodes'>, guards, streams) => {
    const { nodes: names, namespace, via, output } = config;
    const said = new Set<string>();
    // Members of one cluster produce the same note, so print each note once.
    const note = (text: string): void => {
      if (!said.has(text)) streams.err(text);
      said.add(text);
    };
    const context = { guards, via, note };
    const etcdOn = await findingEtcd(guards.api, namespace);
    const nodes: CheckedNode[] = [];
    for (const name of names) nodes.push(await checkNode(name, await etcdOn(name), context));
    const order = await orderOf(nodes, context);
    const text =
      output === 'text'
        ? nodesAsText(nodes, order, streams.terminal?.size().columns)
        : printedDocument(nodesReport(nodes, order), output);
    streams.out(text);
    return Math.max(...nodes.map(({ decision }) => EXIT_CODES[decision]));
  },
);

/** Batches of nodes. The nodes of one batch can be drained at the same time. */
type Order = readonly (readonly CheckedNode[])[];

const COLUMNS = [
  { title: 'NODE', wraps: true },
  { title: 'ETCD POD', wraps: true },
  { title: 'DRAIN NOW' },
  { title: 'LEADERSHIP TO', wraps: true },
];

const HIDDEN =
  'it runs an etcd member of the control plane outside of any pod, which a reboot stops unchecked (docs/control-plane.md).';

const WORDS = { allow: 'yes', deny: 'no', unknown: '?' } as const;

/** Formats the text output: a row per pod, then the denials and warnings, then the drain order. */
function nodesAsText(nodes: readonly CheckedNode[], order: Order, width?: number): string {
  const rows = nodes.flatMap(({ node, pods, decision }) =>
    pods.length === 0 ? [[node, '', WORDS[decision], '']] : pods.map((pod) => rowOf(node, pod)),
  );
  const said = nodes.flatMap(({ node, pods, hasHiddenMember }) => [
    ...(hasHiddenMember ? [`${node}: ${HIDDEN}\n`] : []),
    ...pods.flatMap(linesOn),
  ]);
  const parts = [table(COLUMNS, rows, width), said.join(''), orderWords(nodes, order)];
  return parts.filter((part) => part !== '').join('\n');
}

function rowOf(node: string, pod: CheckedPod): readonly string[] {
  const { reason, successor = '' } = pod.finding;
  const go = WORDS[outcomeOf(pod.finding)];
  return [node, titleOf(pod), reason === null ? go : `${go} (${reason})`, successor];
}

function linesOn(pod: CheckedPod): readonly string[] {
  const { message, warnings } = pod.finding;
  return [
    ...(outcomeOf(pod.finding) === 'allow'
      ? []
      : [`${titleOf(pod)}: ${onlyLines(message).replaceAll('\n', '\n  ')}\n`]),
    ...warnings.map((warning) => `Warning: ${oneLine(warning)}\n`),
  ];
}

function orderWords(nodes: readonly CheckedNode[], order: Order): string {
  if (nodes.length < 2 || order.length === 0) return '';
  const rounds = order.map((round) => round.map(({ node }) => node).join(' and '));
  const later = nodes.filter(({ decision }) => decision !== 'allow').map(({ node }) => node);
  const wait = order.length > 1 ? ', each once all members are healthy again' : '';
  const rest = later.length === 0 ? '' : `Not now: ${later.join(', ')}.\n`;
  return `Order: ${rounds.join(', then ')}${wait}.\n${rest}`;
}

/** Builds the JSON or YAML output. */
function nodesReport(nodes: readonly CheckedNode[], order: Order): object {
  return {
    nodes: nodes.map(({ node, decision, hasHiddenMember, pods }) => ({
      node,
      decision,
      hasHiddenMember,
      pods: pods.map(({ pod: { namespace, name }, guard, finding }) => {
        const { reason, message, warnings, successor = null } = finding;
        const said = { decision: finding.decision, reason, message, warnings, successor };
        return { namespace, pod: name, guard, ...said };
      }),
    })),
    order: order.map((round) => round.map(({ node }) => node)),
  };
}

/** An etcd pod with the result of its dry-run eviction. */
interface CheckedPod extends EtcdPod {
  readonly finding: DryRun;
}

interface CheckedNode {
  readonly node: string;
  /** In the recommended eviction order, with a leader last. */
  readonly pods: readonly CheckedPod[];
  /** True if the node runs a member outside any pod, which a drain does not evict. */
  readonly hasHiddenMember: boolean;
  /** The most severe result among the pods. */
  readonly decision: CheckResult;
  /** True if one of the pods is a leader. */
  readonly leads: boolean;
}

type DrainContext = Pick<DryRunQuestion, 'guards' | 'via' | 'note'>;

/**
 * Checks the eviction of each etcd pod on the node. A second member of the same cluster is checked
 * as if the first had been evicted, provided that eviction is allowed.
 */
export async function checkNode(
  node: string,
  { pods: found, hasHiddenMember }: NodeContents,
  context: DrainContext,
): Promise<CheckedNode> {
  const alone = await Promise.all(
    found.map(async (one) => {
      const { pod } = one;
      const finding = outlastsDrain(pod)
        ? notEvicted(pod)
        : await askAbout({ ...context, operation: 'eviction', pod });
      return finding === null ? [] : [{ ...one, finding }];
    }),
  );
  const sorted = alone.flat().toSorted((a, b) => Number(isLeader(a)) - Number(isLeader(b)));
  const pods: CheckedPod[] = [];
  for (const pod of sorted) pods.push({ ...pod, finding: await after(pods, pod, context) });
  const decision = hasHiddenMember ? 'unknown' : gravest(pods);
  return { node, pods, hasHiddenMember, decision, leads: pods.some(isLeader) };
}

/** Groups the nodes that can be drained now into batches; see `drainRounds`. */
export function orderOf(nodes: readonly CheckedNode[], context: DrainContext): Promise<Order> {
  const possible = nodes.filter(({ decision }) => decision === 'allow');
  return drainRounds(possible, async (node, besides) => {
    const gone = besides.flatMap(({ pods }) => pods);
    for (const pod of node.pods) {
      if (outcomeOf(await after(gone, pod, context)) !== 'allow') return false;
      gone.push(pod);
    }
    return true;
  });
}

/**
 * Returns the verdict for a pod, assuming that the allowed pods of the same cluster among `others`
 * were evicted first. The API server cannot evaluate that assumption, so a verdict obtained through
 * it becomes a denial.
 */
async function after(
  others: readonly CheckedPod[],
  one: CheckedPod,
  { guards }: DrainContext,
): Promise<DryRun> {
  const { pod, finding } = one;
  const concerned = others
    .filter((other) => isSameCluster(other, one) && outcomeOf(other.finding) === 'allow')
    .map((other) => other.pod);
  const [first] = concerned;
  if (first === undefined || outcomeOf(finding) !== 'allow') return finding;
  if (finding.via === 'webhook') {
    const message = `${pod.name} may go now, but perhaps not once ${first.name} has gone: that can't be told from here.`;
    return { ...finding, decision: 'deny', reason: 'QuorumAtRisk', message };
  }
  return judgePod(pod, 'eviction', { source: assumingGone(guards.source, concerned) });
}

/**
 * Builds the result for a pod that a drain skips. A reboot after the drain still stops its member.
 */
function notEvicted({ name, mirror }: PodSnapshot): DryRun {
  const kind = mirror ? 'a static pod' : 'of a DaemonSet';
  return {
    decision: 'allow',
    reason: 'Unverifiable',
    message: `${name} is ${kind}: a drain leaves it running, and a reboot then stops its member unchecked (docs/control-plane.md).`,
    warnings: [],
    guard: null,
    view: null,
    via: 'direct',
  };
}

function isSameCluster(one: EtcdPod, other: EtcdPod): boolean {
  return (
    one.guard !== null && one.guard === other.guard && one.pod.namespace === other.pod.namespace
  );
}

function isLeader({ finding, recordedLeader }: CheckedPod): boolean {
  if (finding.view === null) return recordedLeader || finding.successor !== undefined;
  return finding.successor !== undefined || finding.reason === 'LeaderProtected';
}

function gravest(pods: readonly CheckedPod[]): CheckResult {
  const outcomes = new Set(pods.map(({ finding }) => outcomeOf(finding)));
  return (['unknown', 'deny'] as const).find((one) => outcomes.has(one)) ?? 'allow';
}
