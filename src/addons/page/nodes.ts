import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { formatGuardCommand } from '../../decision/messages/guard-command.ts';
import type { BriefVerdict, Observation } from '../../status/observation.ts';
import { compareNames } from '../../text/compare-names.ts';
import { html, type Html, renderTable } from './html.ts';
import { renderVerdictBadge } from './guard-card.ts';

/** An etcd pod with the verdict that its eviction would get now. */
interface PodDrainVerdict extends BriefVerdict {
  /** The pod's EtcdGuard, such as `default/etcd`. */
  readonly guard: string;
  readonly pod: string;
}

export interface NodeDrainVerdict {
  readonly node: string;
  /** `deny` if any pod's eviction would be denied, which blocks the drain. */
  readonly decision: 'allow' | 'deny';
  readonly pods: readonly PodDrainVerdict[];
}

/** Groups the observed pods by node, sorted by name. Omits pods that a drain skips. */
export function groupByNode(observations: readonly Observation[]): readonly NodeDrainVerdict[] {
  const entries = observations.flatMap(({ guard, pods }) =>
    pods.flatMap(({ pod, node, drain }) =>
      node === null || drain === null ? [] : [{ node, podVerdict: { guard: toObjectKey(guard), pod, ...drain } }],
    ),
  );
  return [...Map.groupBy(entries, ({ node }) => node)]
    .map(([node, nodeEntries]): NodeDrainVerdict => {
      const pods = nodeEntries.map(({ podVerdict }) => podVerdict);
      const isDenied = pods.some(({ decision }) => decision === 'deny');
      return { node, decision: isDenied ? 'deny' : 'allow', pods };
    })
    .toSorted((a, b) => compareNames(a.node, b.node));
}

/** The most nodes that the table shows. Further nodes appear only in `/api/status`. */
const MAX_NODES = 100;

const COLUMNS = ['Node', 'Pod', 'May it be drained now?', 'Eviction message'];

/** Renders the node table. It is empty if no nodes are known, as with guards from files. */
export function renderNodeTable(nodes: readonly NodeDrainVerdict[]): Html {
  return html`<div id="nodes">${nodes.length > 0 && renderNodesSection(nodes)}</div>`;
}

function renderNodesSection(nodes: readonly NodeDrainVerdict[]): Html {
  const omittedCount = nodes.length - MAX_NODES;
  const visibleNodes = nodes.slice(0, MAX_NODES);
  const rows = visibleNodes.flatMap(({ node, pods }) => pods.map((pod) => renderRow(node, pod)));
  return html`<section aria-labelledby="nodes-title">
    <h2 id="nodes-title">Nodes</h2>
    <p class="aside">
      Covers the EtcdGuards above. Each node is judged alone: to check draining several nodes in order, see
      <code>${formatGuardCommand('check node/NAME node/NAME')}</code>.
    </p>
    <div class="scrolls" role="region" aria-labelledby="nodes-title" tabindex="0">
      ${renderTable('decisions', COLUMNS, { rows })}
    </div>
    ${omittedCount > 0 && html`<p class="aside">and ${omittedCount} more: see the JSON.</p>`}
  </section>`;
}

function renderRow(node: string, { guard, pod, decision, reason, message }: PodDrainVerdict): Html {
  return html`<tr role="row">
    <th scope="row" role="rowheader"><bdi>${node}</bdi></th>
    <td role="cell">
      <bdi>${pod}</bdi> <span class="by">EtcdGuard <bdi>${guard}</bdi></span>
    </td>
    <td role="cell">${renderVerdictBadge(decision, reason)}</td>
    <td role="cell" class="message" dir="auto">${message}</td>
  </tr>`;
}
