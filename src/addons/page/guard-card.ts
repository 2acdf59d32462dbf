import { isDataOnly, usesMetrics } from '../../decision/etcd-access.ts';
import type { Reason } from '../../decision/situation.ts';
import { describeMissingPods } from '../../decision/messages/missing-pods.ts';
import { toSentence } from '../../text/sentence.ts';
import { hasVotersWithoutPod, MAY_RUN_ELSEWHERE } from '../../decision/messages/out-of-reach.ts';
import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { formatStatusColumns } from '../../status/cluster-status.ts';
import type { Observation, ListedGuard } from '../../status/observation.ts';
import { describeDeletionProtection } from '../../status/deletion-protection.ts';
import { describeLeftovers, hasLeftovers } from '../../status/leftovers/leftovers.ts';
import { MODE_NAMES } from '../../status/mode.ts';
import { describeMetricsAccess } from '../../status/metrics-condition.ts';
import { describeProblems } from '../../status/problems.ts';
import { describeWeaknesses, getOverallHealth, type OverallHealth } from '../../status/weaknesses.ts';
import type { Mode } from '../../webhook/admission/mode.ts';
import { html, type Html, renderTable } from './html.ts';
import type { ObservationResult } from './observation-cache.ts';
import { renderDiagram } from './diagram.ts';
import { formatGuardQuery } from './query.ts';
import { buildRows, type PodRow } from './rows.ts';
import { buildHeadline, formatHealth, formatLag, formatRole, describeReason } from './messages.ts';

/** The row limit of a card's pod table, far above the size of an etcd cluster. `/api/status` lists all pods. */
const MAX_ROWS = 30;

/** Results are immutable and shared by all clients, so each card is rendered once. */
const cardCache = new WeakMap<ObservationResult, Html>();

/** Renders a guard's card from its last observation. `lastResult` is null if it has not been observed yet. */
export function renderGuardCard(guard: ListedGuard, lastResult: ObservationResult | null): Html {
  const card = (lastResult && cardCache.get(lastResult)) ?? renderUncachedCard(guard, lastResult);
  if (lastResult !== null) cardCache.set(lastResult, card);
  return card;
}

const HEALTH_LABELS = { fine: 'Healthy', trouble: 'Needs attention', unknown: 'Not seen yet' };

/** The page's script announces changes of the card's `data-announcement` to screen readers. */
function renderUncachedCard(guard: ListedGuard, lastResult: ObservationResult | null): Html {
  const key = toObjectKey(guard);
  const id = `guard-${key}`;
  const { health, stateText, deletableText = '', details } = buildContent(guard, lastResult);
  return html`<article
    class="card ${health}"
    id="${id}"
    data-announcement="${key}: ${stateText} ${deletableText}"
    aria-labelledby="${id}-name"
  >
    <header>
      <h3 id="${id}-name">
        <a href="${formatGuardQuery(key)}"><bdi>${guard.namespace}</bdi>/<bdi>${guard.name}</bdi></a>
      </h3>
      <p class="health-badge ${health}">${HEALTH_LABELS[health]}</p>
    </header>
    <p class="headline">${stateText} <strong>${deletableText}</strong></p>
    ${details}
    <footer>
      ${lastResult !== null && html`<p>Asked at ${renderTime(lastResult.atMs)}</p>`}
      <p><a href="api/status${formatGuardQuery(key)}">as JSON</a></p>
      <p>
        <a href="metrics">metrics</a> with
        <code>{namespace="<bdi>${guard.namespace}</bdi>",guard="<bdi>${guard.name}</bdi>"}</code>
      </p>
    </footer>
  </article>`;
}

/** Renders a time of day in UTC, as in the log. */
export function renderTime(atMs: number): Html {
  const iso = new Date(atMs).toISOString();
  return html`<time datetime="${iso}">${iso.slice(11, 19)} UTC</time>`;
}

interface CardContent {
  readonly health: OverallHealth;
  /** A sentence on the cluster's state. */
  readonly stateText: string;
  /** A sentence on which pods may be deleted. */
  readonly deletableText?: string;
  readonly details?: Html;
}

function buildContent(guard: ListedGuard, lastResult: ObservationResult | null): CardContent {
  if (lastResult === null) {
    return {
      health: guard.overallHealth,
      stateText: 'Its etcd is being asked; this takes a moment.',
      details: html`<noscript><p>Reload the page to see the answer.</p></noscript>`,
    };
  }
  const { observation, failure } = lastResult;
  if (observation !== null) return buildObservedContent(observation);
  // With neither an observation nor a failure, the guard has been deleted.
  return failure === null
    ? { health: 'unknown', stateText: 'This EtcdGuard no longer exists.' }
    : { health: 'trouble', stateText: `Its state can't be read: ${failure}` };
}

function buildObservedContent(observation: Observation): CardContent {
  const key = toObjectKey(observation.guard);
  const mode = getMode(observation);
  const rows = buildRows(observation);
  const [stateText, deletableText] = buildHeadline(observation, rows);
  const description = { id: `guard-${key}-picture`, text: `Cluster ${key}. ${stateText}` };
  const columns = formatStatusColumns(observation.status, observation.view?.leader.kind === 'leaderless');
  const details = html`<p class="aside">${columns.map(([title, value]) => `${title}: ${value}`).join(' · ')}</p>
    ${describeDeletionProtection(observation.status).map((text) => html`<p class="aside">${text}</p>`)}
    ${listNotes(observation).map((note) => html`<p class="note">${note}</p>`)}
    ${
      rows.length > 0 &&
      html`<div class="cluster-and-pods">
        ${renderDiagram(rows, description, mode)} ${renderPodTable(key, observation, rows)}
      </div>`
    }`;
  // A cluster that appears healthy but cannot be verified also needs attention.
  const needsAttention =
    observation.status.conditions.some(({ type, status }) => type === 'Accepted' && status === 'False') ||
    hasLeftovers(observation.status.conditions) ||
    describeProblems(observation.status).length > 0 ||
    describeWeaknesses(observation.status).length > 0 ||
    observation.protectionGap !== null ||
    observation.pods.some(({ reason }) => UNVERIFIED_REASONS.has(reason));
  return {
    health: needsAttention ? 'trouble' : getOverallHealth(observation.view),
    stateText,
    deletableText: mode === 'audit' ? `Not protected in audit mode. When enforcing: ${deletableText}` : deletableText,
    details,
  };
}

function getMode({ status }: Observation): Mode {
  return status.mode === MODE_NAMES.audit ? 'audit' : 'enforce';
}

const UNVERIFIED_REASONS: ReadonlySet<Reason> = new Set(['Unverifiable', 'AmbiguousGuard']);

function describeVotersWithoutPod({ answers, pods, statefulSets = [] }: Observation): readonly string[] {
  const names = pods.map(({ pod }) => ({ name: pod }));
  const missingPods = describeMissingPods(statefulSets, names);
  if (missingPods !== null) return [toSentence(missingPods)];
  return hasVotersWithoutPod({ answers, pods }) ? [`Its ${MAY_RUN_ELSEWHERE}.`] : [];
}

function describeProtectionGap({ guard, protectionGap, status }: Observation): readonly string[] {
  if (protectionGap === null) return [];
  if (!isDataOnly(guard)) return [`Any of them can be deleted: ${protectionGap.message}`];
  // In audit mode, only the condition says that the data is not kept either.
  return status.conditions.flatMap(({ type, message }) => (type === 'Accepted' ? toSentence(message) : []));
}

function listNotes(observation: Observation): readonly string[] {
  const { status } = observation;
  const overlap = status.conditions.find(({ reason }) => reason === 'OverlapsAnotherGuard');
  return [
    ...describeLeftovers(observation.leftovers),
    ...describeProblems(status),
    ...describeVotersWithoutPod(observation),
    ...describeProtectionGap(observation),
    ...(overlap === undefined ? [] : [`${overlap.message}.`]),
    ...describeWeaknesses(status),
    ...describeMetricsAccess(status),
  ];
}

function renderPodTable(key: string, observation: Observation, rows: readonly PodRow[]): Html {
  const omittedCount = rows.length - MAX_ROWS;
  const overflowRow = html`<tr role="row">
    <td role="cell" colspan="3">and ${omittedCount} more: see the JSON.</td>
  </tr>`;
  return renderTable('pods', ['Pod', 'What it is', 'May it be deleted now?'], {
    caption: `Pods of ${key}, and what a delete of each would get now`,
    rows: [
      ...rows.slice(0, MAX_ROWS).map((row) => renderPodRow(key, row, observation)),
      ...(omittedCount > 0 ? [overflowRow] : []),
    ],
  });
}

function renderPodRow(key: string, row: PodRow, observation: Observation): Html {
  const flags = [row.verdict?.terminating === true && 'Terminating', row.verdict?.reserved === true && 'Reserved'];
  return html`<tr role="row" id="pod-${key}/${row.name}">
    <th scope="row" role="rowheader"><bdi>${row.name}</bdi></th>
    <td role="cell">
      <span class="role">${formatRole(row)}</span
      ><span class="health ${row.health}">${formatHealth(row)}</span
      >${formatLag(row) !== '' && html`<span class="lag">${formatLag(row)}</span>`}${flags.map((flag) => flag !== false && html`<span class="flag">${flag}</span>`)}
    </td>
    <td role="cell">${renderVerdictCell(row, observation)}</td>
  </tr>`;
}

function renderVerdictCell({ verdict, name }: PodRow, observation: Observation): Html {
  const { policy } = observation.guard;
  if (verdict === null) return html`<span class="lag">No pod is known that could be deleted.</span>`;
  const { decision, reason, message } = verdict;
  const mode = getMode(observation);
  const drainNote = usesMetrics(observation.guard)
    ? ' kubectl drain may evict it, because etcd transfers leadership when it stops.'
    : ' For kubectl drain, etcd-guard moves leadership away first, if it can.';
  const handsOffOnDrain =
    mode === 'enforce' &&
    reason === 'LeaderProtected' &&
    (policy.leader === 'HandOff' || policy.handOff.includes('Evictions'));
  return html`${renderVerdictBadge(decision, reason, mode)}
    <p>${describeReason(verdict, observation)}${handsOffOnDrain && drainNote}</p>
    <details>
      <summary>
        What the caller would read${mode === 'audit' && ' when enforcing'}<span class="hidden"> about ${name}</span>
      </summary>
      <p class="message" dir="auto">${message}</p>
    </details>`;
}

/** Renders a verdict with text and a symbol, so that it does not depend on colour. */
export function renderVerdictBadge(decision: 'allow' | 'deny' | 'error', reason: string, mode: Mode): Html {
  const verdict = mode === 'audit' && decision !== 'allow' ? 'wouldDeny' : decision;
  const { kind, sign, label } = BADGES[reason === 'KnownDown' ? 'down' : verdict];
  return html`<p class="verdict ${kind}">
    <span class="mark" aria-hidden="true">${sign}</span>${label} <code>${reason}</code>
  </p>`;
}

/** The badge for each decision. `kind` is the CSS class of its colour: green would make a dead etcd look well. */
const BADGES = {
  allow: { kind: 'ok', sign: '✓', label: 'Yes' },
  down: { kind: 'warning', sign: '!', label: 'Yes' },
  deny: { kind: 'danger', sign: '✕', label: 'No' },
  wouldDeny: { kind: 'danger', sign: '!', label: 'Would deny' },
  error: { kind: 'warning', sign: '!', label: 'Failed' },
};
