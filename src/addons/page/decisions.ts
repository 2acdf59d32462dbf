import type { Decided } from '../../webhook/admission/events.ts';
import { guardKey } from '../../cluster/guards/guard-name.ts';
import { verdictBadge } from './guard-card.ts';
import { html, table, type Html } from './html.ts';
import { isChosen, onlyGuard, type PageQuery } from './query.ts';

/** One of `decisions` in `/api/status`; docs/status-page.md describes it. */
export interface LoggedDecision extends Omit<Decided, 'guard'> {
  /** RFC 3339. */
  readonly time: string;
  /** For example `default/etcd`. Null if the request could not be judged. */
  readonly guard: string | null;
}

export const DECISIONS_KEPT = 50;

/** Clients of the webhook choose these, so their length is bounded. */
const LONGEST_NAME = 253;
const LONGEST_MESSAGE = 2_000;

export class DecisionLog {
  #entries: readonly LoggedDecision[] = [];

  add({ guard, ...decided }: Decided): void {
    const logged = {
      time: new Date().toISOString(),
      guard: guard && guardKey(guard),
      ...decided,
      namespace: cut(decided.namespace, LONGEST_NAME),
      pod: cut(decided.pod, LONGEST_NAME),
      message: cut(decided.message, LONGEST_MESSAGE),
    };
    this.#entries = [logged, ...this.#entries.slice(0, DECISIONS_KEPT - 1)];
  }

  /** Newest first. */
  get entries(): readonly LoggedDecision[] {
    return this.#entries;
  }
}

function cut(text: string, longest: number): string {
  return text.length <= longest ? text : `${text.slice(0, longest - 1)}…`;
}

/** Returns the decisions that match the query, in their original order. */
export function chosenDecisions(
  decisions: readonly LoggedDecision[],
  query: PageQuery,
): readonly LoggedDecision[] {
  const { decision, reason, dryRun } = query;
  return decisions.filter(
    (one) =>
      (decision === '' || one.decision === decision) &&
      (reason === '' || one.reason === reason) &&
      (dryRun === '' || one.dryRun === (dryRun === 'yes')) &&
      (one.guard === null ? query.guard === '' && query.search === '' : isChosen(one.guard, query)),
  );
}

const COLUMNS = ['Time', 'Pod', 'Asked', 'May it go?', 'What the caller read'];
const CAPTION = 'The last decisions of this replica, newest first';

/** Renders the filtered decisions. `all` is the count before filtering. */
export function decisionTable(chosen: readonly LoggedDecision[], all: number): Html {
  const [newest] = chosen;
  const none = all === 0 ? 'None yet.' : `None of the last ${all} is like that.`;
  const news = newest && `${verb(newest)} of ${newest.pod}: ${newest.decision}, ${newest.reason}.`;
  return html`<div
    class="scrolls"
    id="decisions"
    data-news="${news}"
    role="region"
    aria-label="Table of decisions"
    tabindex="0"
  >
    ${newest ? table('decisions', COLUMNS, { caption: CAPTION, rows: chosen.map(row) }) : html`<p class="nothing">${none}</p>`}
  </div>`;
}

function row(one: LoggedDecision): Html {
  const { time } = one;
  return html`<tr role="row">
    <td role="cell">
      <time datetime="${time}">${time.slice(0, 10)} ${time.slice(11, 19)} UTC</time>
    </td>
    <th scope="row" role="rowheader">
      <bdi>${one.namespace}</bdi>/<bdi>${one.pod}</bdi>${
        one.guard !== null &&
        html`<span class="by"
          >guard <a href="${onlyGuard(one.guard)}"><bdi>${one.guard}</bdi></a></span
        >`
      }
    </th>
    <td role="cell">${verb(one)}${one.dryRun && html` <span class="flag">dry run</span>`}</td>
    <td role="cell">${verdictBadge(one.decision, one.reason)}</td>
    <td role="cell" class="message" dir="auto">${one.message}</td>
  </tr>`;
}

function verb({ operation }: LoggedDecision): string {
  return operation === 'delete' ? 'Delete' : 'Eviction';
}
