import { guardKey } from '../../cluster/guards/guard-name.ts';
import { guardCommand } from '../../decision/words/guard-command.ts';
import type { BriefVerdict, Observation } from '../../status/observation.ts';
import { byName } from '../../text/by-name.ts';
import { html, type Html, table } from './html.ts';
import { verdictBadge } from './guard-card.ts';

/** An etcd pod with the verdict that its eviction would get now. */
interface DrainedPod extends BriefVerdict {
  /** `default/etcd` */
  readonly guard: string;
  readonly pod: string;
}

export interface DrainedNode {
  readonly node: string;
  /** `deny` if any pod's eviction would be denied, which blocks the drain. */
  readonly decision: 'allow' | 'deny';
  readonly pods: readonly DrainedPod[];
}

/** Groups the observed pods by node, sorted by name. Omits pods that a drain skips. */
export function nodesOf(looks: readonly Observation[]): readonly DrainedNode[] {
  const found = looks.flatMap(({ guard, pods }) =>
    pods.flatMap(({ pod, node, drain }) =>
      node === null || drain === null
        ? []
        : [{ node, drained: { guard: guardKey(guard), pod, ...drain } }],
    ),
  );
  return [...Map.groupBy(found, ({ node }) => node)]
    .map(([node, all]): DrainedNode => {
      const pods = all.map(({ drained }) => drained);
      const isRefused = pods.some(({ decision }) => decision === 'deny');
      return { node, decision: isRefused ? 'deny' : 'allow', pods };
    })
    .toSorted((a, b) => byName(a.node, b.node));
}

/** Further nodes appear only in the JSON. */
const ROWS_SHOWN = 100;

const COLUMNS = ['Node', 'Pod', 'May it be drained now?', 'What the drain would read'];

/** Renders the node table. It is empty if no nodes are known, as with guards from files. */
export function nodeTable(nodes: readonly DrainedNode[]): Html {
  return html`<div id="nodes">${nodes.length > 0 && nodesSection(nodes)}</div>`;
}

function nodesSection(nodes: readonly DrainedNode[]): Html {
  const more = nodes.length - ROWS_SHOWN;
  const shown = nodes.slice(0, ROWS_SHOWN);
  const rows = shown.flatMap(({ node, pods }) => pods.map((pod) => row(node, pod)));
  return html`<section aria-labelledby="nodes-title">
    <h2 id="nodes-title">Nodes</h2>
    <p class="aside">
      Of the guards above. Each node is judged alone: for the order of several, see
      <code>${guardCommand('check node/NAME node/NAME')}</code>.
    </p>
    <div class="scrolls" role="region" aria-labelledby="nodes-title" tabindex="0">
      ${table('decisions', COLUMNS, { rows })}
    </div>
    ${more > 0 && html`<p class="aside">and ${more} more: see the JSON.</p>`}
  </section>`;
}

function row(node: string, { guard, pod, decision, reason, message }: DrainedPod): Html {
  return html`<tr role="row">
    <th scope="row" role="rowheader"><bdi>${node}</bdi></th>
    <td role="cell">
      <bdi>${pod}</bdi> <span class="by">guard <bdi>${guard}</bdi></span>
    </td>
    <td role="cell">${verdictBadge(decision, reason)}</td>
    <td role="cell" class="message" dir="auto">${message}</td>
  </tr>`;
}
