import { createHash } from 'node:crypto';
import type { ListedGuard } from '../../status/observation.ts';
import { DECISIONS } from '../../telemetry/metric-definitions.ts';
import { MAX_DECISIONS } from './decisions.ts';
import { renderTime, renderGuardCard } from './guard-card.ts';
import { html, trustMarkup, type Html } from './html.ts';
import type { ObservationResult } from './observation-cache.ts';
import { DECISION_REASONS, formatQuery, type GuardPage, type PageQuery } from './query.ts';
import { SCRIPT } from './script.ts';
import { STYLE } from './style.ts';
import type { PageContext } from '../../serve/add-on.ts';

/** The data shown on every page. */
interface PageFrame extends Pick<PageContext, 'version' | 'replica' | 'mode'> {
  readonly query: PageQuery;
  /** The reason why the replica is not ready, or null if it is ready. */
  readonly unreadyReason: string | null;
}

/** The parts of the page that update live, by element id. */
export type LiveParts = Readonly<Record<'summary' | 'guards' | 'nodes' | 'decisions', Html>>;

const toCspHash = (text: string): string => `'sha256-${createHash('sha256').update(text).digest('base64')}'`;

/** Allows only the page's own style, script and icon, and forbids framing. */
export const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  `style-src ${toCspHash(STYLE)}`,
  `script-src ${toCspHash(SCRIPT)}`,
  "connect-src 'self'",
  "img-src 'self'",
  "base-uri 'none'",
  "form-action 'self'",
  "frame-ancestors 'none'",
].join('; ');

/** The content of these two elements must match the text hashed in the Content Security Policy byte for byte. */
const STYLE_ELEMENT = trustMarkup(`<style>${STYLE}</style>`);
const SCRIPT_ELEMENT = trustMarkup(`<script>${SCRIPT}</script>`);

/** Renders the HTML document of the status page. */
export function renderPage(
  { version, replica, mode, query, unreadyReason }: PageFrame,
  { summary, guards, nodes, decisions }: LiveParts,
): string {
  const title = query.guard === '' ? 'etcd-guard' : `${query.guard} · etcd-guard`;
  return html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta name="color-scheme" content="light dark" />
        <title>${title}</title>
        <link rel="icon" href="icon.svg" type="image/svg+xml" />
        ${STYLE_ELEMENT}
      </head>
      <body>
        <a class="skip" href="#guards-title">To the EtcdGuards</a>
        <header class="top">
          <div>
            <h1><a href="./">etcd-guard</a> <small>${version}</small></h1>
            <p>${TAGLINES[mode]}</p>
          </div>
          <p class="live" id="live" data-state="static">
            <span class="mark" aria-hidden="true"></span><span id="live-status">As of ${renderTime(Date.now())}</span>
          </p>
        </header>
        <main>
          ${unreadyReason !== null && html`<p class="alarm" role="status"><strong>This replica answers no reviews:</strong> ${unreadyReason}</p>`}
          ${mode === 'audit' && AUDIT_MODE_BANNER}
          <noscript
            ><p class="note">
              Without JavaScript this page does not update.
              <a href="${buildPageUrl(query)}">Reload it</a> to see the current state.
            </p></noscript
          >
          ${summary}
          <section aria-labelledby="guards-title">
            <div class="section-head">
              <h2 id="guards-title" tabindex="-1">EtcdGuards</h2>
              ${renderSearchForm(query)}
            </div>
            ${SCOPE_NOTE} ${EXPLANATION} ${guards}
          </section>
          ${nodes}
          <section aria-labelledby="decisions-title">
            <div class="section-head">
              <h2 id="decisions-title">Last decisions</h2>
              ${renderDecisionForm(query)}
            </div>
            <p class="aside">
              The last ${MAX_DECISIONS} that this replica (<bdi>${replica}</bdi>) made about etcd pods since it started;
              other replicas have their own. What all of them decided is in their logs and metrics.
            </p>
            ${decisions}
          </section>
        </main>
        <footer class="bottom">
          <nav aria-label="Elsewhere on this port">
            <a href="metrics">Metrics</a><a href="api/status${formatQuery(query)}">This page as JSON</a
            ><a href="readyz">Readiness</a><a href="healthz">Health</a>
          </nav>
          <p>Read-only. Replica <bdi>${replica}</bdi>.</p>
        </footer>
        <p class="hidden" id="announcer" role="status" aria-live="polite"></p>
        ${SCRIPT_ELEMENT}
      </body>
    </html> `.toString();
}

function buildPageUrl(query: PageQuery): string {
  return formatQuery(query) === '' ? './' : formatQuery(query);
}

const TAGLINES = {
  enforce: 'Keeps etcd pods from being deleted while they lead or are needed for the quorum.',
  audit: 'Reports the deletion of etcd pods that lead or are needed for the quorum.',
};

const AUDIT_MODE_BANNER = html`<p class="note">
  <strong>Audit mode: nothing is protected.</strong> etcd-guard allows every request. This page shows what it would
  answer when enforcing.
</p>`;

const SCOPE_NOTE = html`<p class="aside">
  This page shows only the etcd clusters that have an EtcdGuard. To find the others, run
  <code>etcd-guard init -A</code>, which changes nothing.
</p>`;

const EXPLANATION = html`<details class="explanation">
  <summary>How to read this</summary>
  <p>
    etcd keeps the same data on several <em>members</em>, each in a pod. One of them <em>leads</em>, the others
    <em>follow</em>. The cluster works as long as more than half of the <em>voters</em> are healthy: that number is the
    <em>quorum</em>. <em>Learners</em> don't vote.
  </p>
  <p>
    “May it be deleted now?” is what etcd-guard would answer to a <code>kubectl delete pod</code> at the time shown
    below the table: it has asked the members themselves. <em>Reserved</em> means that a deletion was allowed a moment
    ago, so that the pod counts as gone already.
  </p>
</details>`;

function renderSearchForm(query: PageQuery): Html {
  const { search, guard } = query;
  const clearedQuery = { ...query, search: '', guard: '', page: 1 };
  return html`<form class="filters" role="search" action="./" method="get">
    ${renderHiddenInputs(clearedQuery)}
    <label
      >Namespace or name
      <input
        type="search"
        name="q"
        value="${search || guard}"
        maxlength="320"
        autocomplete="off"
        spellcheck="false"
        dir="auto"
    /></label>
    <button>Find</button>
    ${(search || guard) !== '' && html`<a href="${buildPageUrl(clearedQuery)}">All EtcdGuards</a>`}
  </form>`;
}

function renderDecisionForm(query: PageQuery): Html {
  const clearedQuery = { ...query, decision: '', reason: '', dryRun: '' } as const;
  const filtered = query.decision !== '' || query.reason !== '' || query.dryRun !== '';
  return html`<form class="filters" action="./#decisions-title" method="get">
    ${renderHiddenInputs(clearedQuery)}
    <label>Decision ${renderSelect('decision', query.decision, DECISIONS)}</label>
    <label>Reason ${renderSelect('reason', query.reason, DECISION_REASONS)}</label>
    <label>Dry run ${renderSelect('dryRun', query.dryRun, ['yes', 'no'])}</label>
    <button>Show</button>
    ${filtered && html`<a href="${buildPageUrl(clearedQuery)}#decisions-title">All decisions</a>`}
  </form>`;
}

/** Renders hidden inputs that preserve the other form's filters. */
function renderHiddenInputs(query: PageQuery): readonly Html[] {
  return [...new URLSearchParams(formatQuery(query))].map(
    ([name, value]) => html`<input type="hidden" name="${name}" value="${value}" />`,
  );
}

function renderSelect(name: string, selected: string, values: readonly string[]): Html {
  return html`<select name="${name}">
    <option value="">any</option>
    ${values.map((value) => html`<option${trustMarkup(value === selected ? ' selected' : '')}>${value}</option>`)}
  </select>`;
}

/** Renders the page's guard cards, or a message if there are none, and the pagination. */
export function renderGuardList(
  page: GuardPage,
  query: PageQuery,
  getLastResult: (guard: ListedGuard) => ObservationResult | null,
): Html {
  return html`<div id="guards">
    <div class="guards">${page.guards.map((guard) => renderGuardCard(guard, getLastResult(guard)))}</div>
    ${page.matching === 0 && html`<p class="nothing">${describeEmptyList(page, query)}</p>`}
    ${renderPagination(page, query)}
  </div>`;
}

function describeEmptyList({ counts: { trouble, unknown, fine } }: GuardPage, query: PageQuery): string {
  return trouble + unknown + fine > 0
    ? `No EtcdGuard is called “${query.guard || query.search}”.`
    : 'There are no EtcdGuards yet: nothing is protected. An EtcdGuard names the pods to protect.';
}

function renderPagination({ page: current, pages: last }: GuardPage, query: PageQuery): Html | null {
  if (last === 1) return null;
  const renderLink = (page: number, label: string): Html =>
    html`<a href="${buildPageUrl({ ...query, page })}#guards-title">${label}</a>`;
  return html`<nav class="pages" aria-label="Pages of EtcdGuards">
    ${current > 1 && html`${renderLink(1, 'First')}${renderLink(current - 1, 'Previous')}`}
    <span>Page ${current} of ${last}</span>
    ${current < last && html`${renderLink(current + 1, 'Next')}${renderLink(last, 'Last')}`}
  </nav>`;
}

/** Renders the number of guards in each state of health. */
export function renderGuardSummary({ counts: { trouble, unknown, fine } }: GuardPage): Html {
  const total = trouble + unknown + fine;
  return html`<ul class="summary" id="summary" aria-label="All EtcdGuards">
    <li><strong>${total}</strong> ${total === 1 ? 'EtcdGuard' : 'EtcdGuards'}</li>
    <li class="${trouble > 0 ? 'trouble' : 'none'}">
      <span class="mark" aria-hidden="true">!</span><strong>${trouble}</strong> need${trouble === 1 && 's'} attention
    </li>
    <li class="${fine > 0 ? 'fine' : 'none'}">
      <span class="mark" aria-hidden="true">✓</span><strong>${fine}</strong> healthy
    </li>
    ${unknown > 0 && html`<li class="unknown"><span class="mark" aria-hidden="true">?</span><strong>${unknown}</strong> not seen yet</li>`}
  </ul>`;
}
