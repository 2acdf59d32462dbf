import type { Reason } from '../../decision/situation.ts';
import { guardKey } from '../../cluster/guards/guard-name.ts';
import { figuresOf } from '../../status/cluster-status.ts';
import type { Observation, ListedGuard } from '../../status/observation.ts';
import { standingOf, type Standing } from '../../status/weaknesses.ts';
import { upperFirst } from '../../text/sentence.ts';
import { html, type Html, table } from './html.ts';
import type { LastLook } from './looks.ts';
import { picture } from './picture.ts';
import { onlyGuard } from './query.ts';
import { rowsOf, type PodRow } from './rows.ts';
import { headline, healthWords, lagWords, roleWords, shortReason } from './words.ts';

/** More than any etcd cluster has members. Further pods appear only in the JSON. */
const ROWS_SHOWN = 30;

/** Results are immutable and shared by all clients, so each card is rendered once. */
const made = new WeakMap<LastLook, Html>();

/** Renders a guard from its last observation. `looked` is null if it has not been observed yet. */
export function guardCard(guard: ListedGuard, looked: LastLook | null): Html {
  const card = (looked && made.get(looked)) ?? cardOf(guard, looked);
  if (looked !== null) made.set(looked, card);
  return card;
}

const STANDING = { fine: 'Healthy', trouble: 'Needs attention', unknown: 'Not seen yet' };

function cardOf(guard: ListedGuard, looked: LastLook | null): Html {
  const key = guardKey(guard);
  const id = `guard-${key}`;
  const { kind, standing, mayGo = '', more } = contentOf(guard, looked);
  return html`<article
    class="card ${kind}"
    id="${id}"
    data-news="${key}: ${standing} ${mayGo}"
    aria-labelledby="${id}-name"
  >
    <header>
      <h3 id="${id}-name">
        <a href="${onlyGuard(key)}"><bdi>${guard.namespace}</bdi>/<bdi>${guard.name}</bdi></a>
      </h3>
      <p class="standing ${kind}">${STANDING[kind]}</p>
    </header>
    <p class="headline">${standing} <strong>${mayGo}</strong></p>
    ${more}
    <footer>
      ${looked !== null && html`<p>Asked at ${clock(looked.atMs)}</p>`}
      <p><a href="api/status${onlyGuard(key)}">as JSON</a></p>
      <p>
        <a href="metrics">metrics</a> with
        <code>{namespace="<bdi>${guard.namespace}</bdi>",guard="<bdi>${guard.name}</bdi>"}</code>
      </p>
    </footer>
  </article>`;
}

/** Renders a time of day in UTC, as in the log. */
export function clock(atMs: number): Html {
  const iso = new Date(atMs).toISOString();
  return html`<time datetime="${iso}">${iso.slice(11, 19)} UTC</time>`;
}

interface Content {
  readonly kind: Standing;
  /** A sentence on the cluster's state. */
  readonly standing: string;
  readonly mayGo?: string;
  readonly more?: Html;
}

function contentOf(guard: ListedGuard, looked: LastLook | null): Content {
  if (looked === null) {
    return {
      kind: guard.standing,
      standing: 'Its etcd is being asked; this takes a moment.',
      more: html`<noscript><p>Load the page again to see the answer.</p></noscript>`,
    };
  }
  const { look, failure } = looked;
  if (look !== null) return seen(look);
  return failure === null
    ? { kind: 'unknown', standing: 'This guard has gone.' }
    : { kind: 'trouble', standing: `It can't be looked at: ${failure}` };
}

function seen(look: Observation): Content {
  const key = guardKey(look.guard);
  const rows = rowsOf(look);
  const [standing, mayGo] = headline(look, rows);
  const described = { id: `guard-${key}-picture`, text: `Cluster ${key}. ${standing}` };
  const figures = figuresOf(look.status, look.view?.leader.kind === 'leaderless');
  const more = html`<p class="aside">
      ${figures.map(([title, figure]) => `${title}: ${figure}`).join(' · ')}
    </p>
    ${notesOn(look).map((note) => html`<p class="note">${note}</p>`)}
    ${
      rows.length > 0 &&
      html`<div class="cluster-and-pods">
        ${picture(rows, described)} ${podTable(key, look, rows)}
      </div>`
    }`;
  // A cluster that appears healthy but cannot be verified also needs attention.
  const unsure =
    look.status.conditions.some(({ type, status }) => UNSAFE.has(type) && status === 'False') ||
    look.unprotected !== null ||
    look.pods.some(({ reason }) => UNSURE.has(reason));
  return { kind: unsure ? 'trouble' : standingOf(look.view), standing, mayGo, more };
}

const UNSAFE: ReadonlySet<string> = new Set(['Accepted', 'DataKept']);
const UNSURE: ReadonlySet<Reason> = new Set(['Unverifiable', 'AmbiguousGuard']);

function notesOn({ view, unprotected, status }: Observation): readonly string[] {
  const overlap = status.conditions.find(({ reason }) => reason === 'OverlapsAnotherGuard');
  const weak = status.conditions.find(({ type }) => type === 'Resilient');
  const losing = status.conditions.find(({ type }) => type === 'DataKept');
  const full = (view?.members ?? []).filter(({ id }) => view?.noSpace.includes(id));
  return [
    ...(losing === undefined ? [] : [`${upperFirst(losing.message)}.`]),
    ...(unprotected === null ? [] : [`Any of them can be deleted: ${unprotected.message}`]),
    ...(overlap === undefined ? [] : [`${overlap.message}.`]),
    ...(weak?.status === 'False' ? [`${upperFirst(weak.message)}.`] : []),
    ...full.map(
      ({ name, pods }) =>
        `${pods[0] ?? name} is out of space (NOSPACE alarm): the cluster refuses writes until that is fixed.`,
    ),
  ];
}

function podTable(key: string, look: Observation, rows: readonly PodRow[]): Html {
  const more = rows.length - ROWS_SHOWN;
  const last = html`<tr role="row">
    <td role="cell" colspan="3">and ${more} more: see the JSON.</td>
  </tr>`;
  return table('pods', ['Pod', 'What it is', 'May it be deleted now?'], {
    caption: `Pods of ${key}, and what a delete of each would get now`,
    rows: [
      ...rows.slice(0, ROWS_SHOWN).map((row) => podRow(key, row, look)),
      ...(more > 0 ? [last] : []),
    ],
  });
}

function podRow(key: string, row: PodRow, look: Observation): Html {
  const flags = [
    row.verdict?.terminating === true && 'Terminating',
    row.verdict?.reserved === true && 'Reserved',
  ];
  return html`<tr role="row" id="pod-${key}/${row.name}">
    <th scope="row" role="rowheader"><bdi>${row.name}</bdi></th>
    <td role="cell">
      <span class="role">${roleWords(row)}</span
      ><span class="health ${row.health}">${healthWords(row)}</span
      >${lagWords(row) !== '' && html`<span class="lag">${lagWords(row)}</span>`}${flags.map((flag) => flag !== false && html`<span class="flag">${flag}</span>`)}
    </td>
    <td role="cell">${verdictCell(row, look)}</td>
  </tr>`;
}

function verdictCell({ verdict, name }: PodRow, look: Observation): Html {
  const { policy } = look.guard;
  if (verdict === null)
    return html`<span class="lag">No pod is known that could be deleted.</span>`;
  const { decision, reason, message } = verdict;
  const drained =
    reason === 'LeaderProtected' &&
    (policy.leader === 'HandOff' || policy.handOff.includes('Evictions'));
  return html`${verdictBadge(decision, reason)}
    <p>
      ${shortReason(verdict, look)}${drained && ' For kubectl drain, etcd-guard moves leadership away first, if it can.'}
    </p>
    <details>
      <summary>What the caller would read<span class="hidden"> about ${name}</span></summary>
      <p class="message" dir="auto">${message}</p>
    </details>`;
}

/** Renders a verdict with text and a symbol, so that it does not depend on colour. */
export function verdictBadge(decision: 'allow' | 'deny' | 'error', reason: string): Html {
  const { kind, sign, words } = BADGES[decision];
  return html`<p class="verdict ${kind}">
    <span class="mark" aria-hidden="true">${sign}</span>${words} <code>${reason}</code>
  </p>`;
}

const BADGES = {
  allow: { kind: 'goes', sign: '✓', words: 'Yes' },
  deny: { kind: 'stays', sign: '✕', words: 'No' },
  error: { kind: 'asks', sign: '!', words: 'Failed' },
};
