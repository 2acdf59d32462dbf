import { formatMessageWithoutReason } from '../../decision/rules/break-glass.ts';
import type { DecisionRecord } from '../../webhook/admission/events.ts';
import type { Mode } from '../../webhook/admission/mode.ts';
import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { renderVerdictBadge } from './guard-card.ts';
import { html, renderTable, type Html } from './html.ts';
import { matchesQuery, formatGuardQuery, type PageQuery } from './query.ts';

/** An entry of the `decisions` list in the response of `/api/status`. See docs/reference/observability.md#status-page. */
export interface LoggedDecision extends Omit<DecisionRecord, 'guard'> {
  /** When the decision was made, in RFC 3339. */
  readonly time: string;
  /** The EtcdGuard, such as `default/etcd`. Null if the request could not be judged. */
  readonly guard: string | null;
}

export const MAX_DECISIONS = 50;

/** Names and messages are truncated, because they contain input from clients of the webhook. */
const MAX_NAME_LENGTH = 253;
const MAX_MESSAGE_LENGTH = 2_000;

/** Keeps the most recent decisions of this replica in memory, for the status page. */
export class DecisionLog {
  #entries: readonly LoggedDecision[] = [];

  add({ guard, ...record }: DecisionRecord): void {
    const message = record.reason === 'BreakGlass' ? formatMessageWithoutReason(record.pod) : record.message;
    const logged = {
      time: new Date().toISOString(),
      guard: guard && toObjectKey(guard),
      ...record,
      namespace: truncate(record.namespace, MAX_NAME_LENGTH),
      pod: truncate(record.pod, MAX_NAME_LENGTH),
      message: truncate(message, MAX_MESSAGE_LENGTH),
    };
    this.#entries = [logged, ...this.#entries.slice(0, MAX_DECISIONS - 1)];
  }

  /** Newest first. */
  get entries(): readonly LoggedDecision[] {
    return this.#entries;
  }
}

function truncate(text: string, maxLength: number): string {
  return text.length <= maxLength ? text : `${text.slice(0, maxLength - 1)}…`;
}

/** Returns the decisions that match the query, in their original order. */
export function filterDecisions(decisions: readonly LoggedDecision[], query: PageQuery): readonly LoggedDecision[] {
  const { decision, reason, dryRun } = query;
  return decisions.filter(
    (entry) =>
      (decision === '' || entry.decision === decision) &&
      (reason === '' || entry.reason === reason) &&
      (dryRun === '' || entry.dryRun === (dryRun === 'yes')) &&
      (entry.guard === null ? query.guard === '' && query.search === '' : matchesQuery(entry.guard, query)),
  );
}

const COLUMNS = {
  enforce: ['Time', 'Pod', 'Asked', 'Allowed?', 'Message to the caller'],
  audit: ['Time', 'Pod', 'Asked', 'Allowed?', 'Message when enforcing'],
};
const CAPTION = 'The last decisions of this replica, newest first';

/** Renders the filtered decisions. `totalCount` is the count before filtering. */
export function renderDecisionTable(filtered: readonly LoggedDecision[], totalCount: number, mode: Mode): Html {
  const [newest] = filtered;
  const emptyText = totalCount === 0 ? 'None yet.' : `None of the last ${totalCount} matches the filter.`;
  // The page's script announces this text to screen readers when it changes.
  const announcement =
    newest && `${formatOperation(newest)} of ${newest.pod}: ${formatDecision(newest, mode)}, ${newest.reason}.`;
  return html`<div
    class="scrolls"
    id="decisions"
    data-announcement="${announcement}"
    role="region"
    aria-label="Table of decisions"
    tabindex="0"
  >
    ${newest ? renderTable('decisions', COLUMNS[mode], { caption: CAPTION, rows: filtered.map((entry) => renderRow(entry, mode)) }) : html`<p class="nothing">${emptyText}</p>`}
  </div>`;
}

function renderRow(entry: LoggedDecision, mode: Mode): Html {
  const { time } = entry;
  return html`<tr role="row">
    <td role="cell">
      <time datetime="${time}">${time.slice(0, 10)} ${time.slice(11, 19)} UTC</time>
    </td>
    <th scope="row" role="rowheader">
      <bdi>${entry.namespace}</bdi>/<bdi>${entry.pod}</bdi>${
        entry.guard !== null &&
        html`<span class="by"
          >EtcdGuard <a href="${formatGuardQuery(entry.guard)}"><bdi>${entry.guard}</bdi></a></span
        >`
      }
    </th>
    <td role="cell">${formatOperation(entry)}${entry.dryRun && html` <span class="flag">dry run</span>`}</td>
    <td role="cell">${renderVerdictBadge(entry.decision, entry.reason, mode)}</td>
    <td role="cell" class="message" dir="auto">${entry.message}</td>
  </tr>`;
}

function formatDecision({ decision }: LoggedDecision, mode: Mode): string {
  return mode === 'audit' && decision !== 'allow' ? 'would deny' : decision;
}

function formatOperation({ operation }: LoggedDecision): string {
  return operation === 'delete' ? 'Delete' : 'Eviction';
}
