import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { formatGuardCommand } from '../../decision/messages/guard-command.ts';
import type { BriefVerdict, Observation } from '../../status/observation.ts';
import { compareNames } from '../../text/compare-names.ts';
import type { Mode } from '../../webhook/admission/mode.ts';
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
  return [...Map.groupBy(observations.flatMap(listEvictions), ({ node }) => node)]
    .map(([node, nodeEntries]): NodeDrainVerdict => {
      const pods = nodeEntries.map(({ podVerdict }) => podVerdict);
      return { node, decision: pods.some(({ decision }) => decision === 'deny') ? 'deny' : 'allow', pods };
    })
    .toSorted((a, b) => compareNames(a.node, b.node));
}

function listEvictions({ guard, pods }: Observation) {
  return pods.flatMap(({ pod, node, drain }) =>
    node === null || drain === null ? [] : [{ node, podVerdict: { guard: toObjectKey(guard), pod, ...drain } }],
  );
}

/** The most nodes that the table shows. Further nodes appear only in `/api/status`. */
const MAX_NODES = 100;

const COLUMNS = {
  enforce: ['Node', 'May it be drained now?', 'Why'],
  audit: ['Node', 'May it be drained now?', 'Message when enforcing'],
};

/** Renders the node table. It is empty if no nodes are known, as with guards from files. */
export function renderNodeTable(nodes: readonly NodeDrainVerdict[], mode: Mode): Html {
  return html`<div id="nodes">${nodes.length > 0 && renderNodesSection(nodes, mode)}</div>`;
}

function renderNodesSection(nodes: readonly NodeDrainVerdict[], mode: Mode): Html {
  const omittedCount = nodes.length - MAX_NODES;
  return html`<section aria-labelledby="nodes-title">
    <h2 id="nodes-title">Nodes</h2>
    <p class="aside">
      Covers the EtcdGuards above. Each node is judged alone: to check draining several nodes in order, see
      <code>${formatGuardCommand('check node/NAME node/NAME')}</code>.
    </p>
    <div class="scrolls" role="region" aria-labelledby="nodes-title" tabindex="0">
      ${renderTable('decisions', COLUMNS[mode], { rows: nodes.slice(0, MAX_NODES).map((node) => renderRow(node, mode)) })}
    </div>
    ${omittedCount > 0 && html`<p class="aside">and ${omittedCount} more: see the JSON.</p>`}
  </section>`;
}

function renderRow({ node, decision, pods }: NodeDrainVerdict, mode: Mode): Html {
  const deciding = pods.filter((pod) => pod.decision === decision);
  const messages = deciding.map((pod) => html`<bdi class="by">${pod.guard}</bdi><bdi>${pod.message}</bdi>`);
  const reasons = new Set(deciding.map(({ reason }) => reason));
  return html`<tr role="row">
    <th scope="row" role="rowheader"><bdi>${node}</bdi></th>
    <td role="cell">${renderVerdictBadge(decision, [...reasons].join(', '), mode)}</td>
    <td role="cell" class="message">${messages}</td>
  </tr>`;
}
