import type { ConfigOf } from '../options.ts';
import {
  isSkippedByDrain,
  planDrainBatches,
  reviewAfterEvictions,
  runsLeader,
  simulateDrain,
} from '../../status/drain.ts';
import type { DryRunResult } from '../../status/dry-run.ts';
import { Semaphore } from '../../concurrency/semaphore.ts';
import { SEATS } from '../../webhook/admission/flow-control.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import { toSingleLine, stripControlCharacters } from '../../text/sanitize.ts';
import { defineCommand } from '../command.ts';
import { openKubernetes } from '../guards/from-kubernetes.ts';
import { formatDocument } from '../format-document.ts';
import { formatTable } from '../table.ts';
import { dryRunPod, EXIT_CODES, toCheckResult, type CheckResult, type DryRunRequest } from './dry-run.ts';
import { createNodeReader, formatNamespacedName, type NodeContents, type EtcdPod } from './etcd-on-nodes.ts';

/** `etcd-guard check node/NAME…` */
export const checkNodes = defineCommand(openKubernetes, async (config: ConfigOf<'check-nodes'>, guards, streams) => {
  const { nodes: names, namespace, via, output } = config;
  const printedNotes = new Set<string>();
  // Members of one cluster produce the same note, so print each note once.
  const printNote = (text: string): void => {
    if (!printedNotes.has(text)) streams.err(text);
    printedNotes.add(text);
  };
  const context = { guards, via, printNote };
  const readNode = await createNodeReader(guards.api, namespace);
  const nodes: CheckedNode[] = [];
  for (const name of names) nodes.push(await checkNode(name, await readNode(name), context));
  const order = await planDrainOrder(nodes, context);
  const text =
    output === 'text'
      ? formatNodes(nodes, order, streams.terminal?.size().columns)
      : formatDocument(buildNodesReport(nodes, order), output);
  streams.out(text);
  return Math.max(...nodes.map(({ decision }) => EXIT_CODES[decision]));
});

/** Batches of nodes. The nodes of one batch can be drained at the same time. */
type DrainOrder = readonly (readonly CheckedNode[])[];

const COLUMNS = [
  { title: 'NODE', wraps: true },
  { title: 'ETCD POD', wraps: true },
  { title: 'DRAIN NOW' },
  { title: 'LEADERSHIP TO', wraps: true },
];

const MEMBER_OUTSIDE_POD_NOTE =
  'it runs an etcd member of the control plane outside any pod, so a reboot stops that member without a check (docs/protect/control-plane.md).';

const RESULT_LABELS = { allow: 'yes', deny: 'no', unknown: '?' } as const;

/** Formats the text output: a row per pod, then the denials and warnings, then the drain order. */
function formatNodes(nodes: readonly CheckedNode[], order: DrainOrder, width?: number): string {
  const rows = nodes.flatMap(({ node, pods, decision }) =>
    pods.length === 0 ? [[node, '', RESULT_LABELS[decision], '']] : pods.map((pod) => buildRow(node, pod)),
  );
  const details = nodes.flatMap(({ node, pods, hasMemberWithoutPod }) => [
    ...(hasMemberWithoutPod ? [`${node}: ${MEMBER_OUTSIDE_POD_NOTE}\n`] : []),
    ...pods.flatMap(formatPodDetails),
  ]);
  const parts = [formatTable(COLUMNS, rows, width), details.join(''), formatOrder(nodes, order)];
  return parts.filter((part) => part !== '').join('\n');
}

function buildRow(node: string, pod: CheckedPod): readonly string[] {
  const { reason, successor = '' } = pod.dryRun;
  const label = RESULT_LABELS[toCheckResult(pod.dryRun)];
  return [node, formatNamespacedName(pod), reason === null ? label : `${label} (${reason})`, successor];
}

function formatPodDetails(pod: CheckedPod): readonly string[] {
  const { message, warnings } = pod.dryRun;
  return [
    ...(toCheckResult(pod.dryRun) === 'allow'
      ? []
      : [`${formatNamespacedName(pod)}: ${stripControlCharacters(message).replaceAll('\n', '\n  ')}\n`]),
    ...warnings.map((warning) => `Warning: ${toSingleLine(warning)}\n`),
  ];
}

function formatOrder(nodes: readonly CheckedNode[], order: DrainOrder): string {
  if (nodes.length < 2 || order.length === 0) return '';
  const batches = order.map((batch) => batch.map(({ node }) => node).join(' and '));
  const blockedNodes = nodes.filter(({ decision }) => decision !== 'allow').map(({ node }) => node);
  const waitSuffix = order.length > 1 ? ', each once all members are healthy again' : '';
  const blockedLine = blockedNodes.length === 0 ? '' : `Not now: ${blockedNodes.join(', ')}.\n`;
  return `Order: ${batches.join(', then ')}${waitSuffix}.\n${blockedLine}`;
}

/** Builds the JSON or YAML output. */
function buildNodesReport(nodes: readonly CheckedNode[], order: DrainOrder): object {
  return {
    nodes: nodes.map(({ node, decision, hasMemberWithoutPod, pods }) => ({
      node,
      decision,
      hasMemberWithoutPod,
      pods: pods.map(({ pod: { namespace, name }, guard, dryRun }) => {
        const { reason, message, warnings, successor = null } = dryRun;
        const verdict = { decision: dryRun.decision, reason, message, warnings, successor };
        return { namespace, pod: name, guard, ...verdict };
      }),
    })),
    order: order.map((batch) => batch.map(({ node }) => node)),
  };
}

/** An etcd pod with the result of its dry-run eviction. */
interface CheckedPod extends EtcdPod {
  readonly dryRun: DryRunResult;
}

interface CheckedNode {
  readonly node: string;
  /** In the recommended eviction order, with a leader last. */
  readonly pods: readonly CheckedPod[];
  /** True if the node runs a member outside any pod, which a drain does not evict. */
  readonly hasMemberWithoutPod: boolean;
  /** The most severe result among the pods. */
  readonly decision: CheckResult;
  /** True if one of the pods runs the leader of its cluster. */
  readonly hostsLeader: boolean;
}

type DrainContext = Pick<DryRunRequest, 'guards' | 'via' | 'printNote'>;

/** How many dry runs are in flight at once. A replica has as many seats, and would let further ones wait. */
const MAX_DRY_RUNS = SEATS;

/** Checks the eviction of each etcd pod on the node; see `simulateDrain`. */
export async function checkNode(
  node: string,
  { pods: etcdPods, hasMemberWithoutPod }: NodeContents,
  context: DrainContext,
): Promise<CheckedNode> {
  const dryRuns = new Semaphore(MAX_DRY_RUNS);
  const individualResults = await Promise.all(
    etcdPods.map(async (etcdPod) => {
      const { pod } = etcdPod;
      const result = isSkippedByDrain(pod)
        ? buildNotEvictedResult(pod)
        : await dryRuns.run(() => dryRunPod({ ...context, operation: 'eviction', pod }));
      return result === null ? [] : [{ ...etcdPod, dryRun: result }];
    }),
  );
  const pods = await simulateDrain(individualResults.flat(), { source: context.guards.source });
  const decision = hasMemberWithoutPod ? 'unknown' : getWorstResult(pods);
  return { node, pods, hasMemberWithoutPod, decision, hostsLeader: pods.some(runsLeader) };
}

/** Groups the nodes that can be drained now into batches; see `planDrainBatches`. */
export function planDrainOrder(nodes: readonly CheckedNode[], context: DrainContext): Promise<DrainOrder> {
  const { source } = context.guards;
  const drainable = nodes.filter(({ decision }) => decision === 'allow');
  return planDrainBatches(drainable, async (node, sameBatch) => {
    const evicted = sameBatch.flatMap(({ pods }) => pods);
    for (const pod of node.pods) {
      if (toCheckResult(await reviewAfterEvictions(evicted, pod, { source })) !== 'allow') return false;
      evicted.push(pod);
    }
    return true;
  });
}

/**
 * Builds the result for a pod that a drain skips. The result is `Unverifiable`, because a reboot after the drain stops
 * the pod's member without a review.
 */
function buildNotEvictedResult({ name, mirror }: PodSnapshot): DryRunResult {
  const kind = mirror ? 'a static pod' : 'a DaemonSet pod';
  return {
    decision: 'allow',
    reason: 'Unverifiable',
    message: `${name} is ${kind}: a drain leaves it running, and a reboot then stops its member without a check (docs/protect/control-plane.md).`,
    warnings: [],
    guard: null,
    view: null,
    via: 'direct',
  };
}

function getWorstResult(pods: readonly CheckedPod[]): CheckResult {
  const outcomes = new Set(pods.map(({ dryRun }) => toCheckResult(dryRun)));
  return (['unknown', 'deny'] as const).find((outcome) => outcomes.has(outcome)) ?? 'allow';
}
