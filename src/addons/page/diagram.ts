import type { Mode } from '../../webhook/admission/mode.ts';
import { html, trustMarkup, type Html } from './html.ts';
import type { PodRow } from './rows.ts';

const WIDTH = 340;
const CENTRE_X = WIDTH / 2;
const TOP_Y = 58;
/** The distance between two rows of members with their labels. */
const ROW_HEIGHT = 112;
const RADIUS_X = 112;
/** More voters would clutter the diagram. The table next to it lists all members. */
const MAX_VOTERS = 9;
const MAX_LEARNERS = 3;
const MAX_LABEL_LENGTH = 13;

interface Point {
  readonly x: number;
  readonly y: number;
}

/**
 * Renders the cluster as SVG, with voters around the leader and learners below. Screen readers announce the diagram as
 * one image, labelled with `description`. The details are in the table next to the diagram.
 */
export function renderDiagram(rows: readonly PodRow[], description: { id: string; text: string }, mode: Mode): Html {
  const leader = rows.find(({ role }) => role === 'Leader') ?? null;
  const voters = rows.filter((row) => row !== leader && row.role !== 'Learner').slice(0, MAX_VOTERS);
  const learners = rows.filter(({ role }) => role === 'Learner').slice(0, MAX_LEARNERS);
  const centre = { x: CENTRE_X, y: voters.length > 2 ? TOP_Y + ROW_HEIGHT : TOP_Y };
  const points = layOutVoters(centre, voters.length);
  const bottom = Math.max(centre.y, ...points.map(({ y }) => y)) + 62;
  const height = learners.length > 0 ? bottom + ROW_HEIGHT + 20 : bottom;
  const drawnCount = voters.length + learners.length + (leader === null ? 0 : 1);
  return html`<svg class="cluster" viewBox="0 0 ${WIDTH} ${height}" role="img" aria-labelledby="${description.id}">
    <title id="${description.id}">${description.text}</title>
    ${leader !== null && voters.map((row, index) => renderLink(row, centre, points[index] ?? centre))}
    ${leader === null ? renderNoLeader(centre) : renderMember(leader, centre, mode)}
    ${voters.map((row, index) => renderMember(row, points[index] ?? centre, mode))}
    ${learners.length > 0 && renderLearners(learners, bottom, mode)}
    ${rows.length > drawnCount && html`<text class="more" x="${WIDTH - 8}" y="16" text-anchor="end">and ${rows.length - drawnCount} more</text>`}
  </svg>`;
}

/**
 * Places voters on an ellipse around the centre. One or two voters are placed level with the
 * leader.
 */
function layOutVoters({ x, y }: Point, count: number): readonly Point[] {
  const ellipseStartAngle = count % 2 === 1 && count > 1 ? -Math.PI / 2 : Math.PI / Math.max(count, 1);
  const startAngle = count <= 2 ? Math.PI : ellipseStartAngle;
  return Array.from({ length: count }, (_, index) => {
    const angle = startAngle + (2 * Math.PI * index) / count;
    return {
      x: Math.round(x + RADIUS_X * Math.cos(angle)),
      y: Math.round(y + (count > 2 ? ROW_HEIGHT * Math.sin(angle) : 0)),
    };
  });
}

function renderLink({ health }: PodRow, from: Point, to: Point): Html {
  return html`<line class="link ${health}" x1="${from.x}" y1="${from.y}" x2="${to.x}" y2="${to.y}" />`;
}

function renderNoLeader({ x, y }: Point): Html {
  return html`<g transform="translate(${x} ${y})"
    ><circle class="no-leader" r="25" /><text class="label" y="-2">no</text><text class="label" y="12">leader</text></g
  >`;
}

const CROWN = trustMarkup('<path class="crown" d="M-13 -29 L-15 -43 L-7 -36 L0 -46 L7 -36 L15 -43 L13 -29 Z"/>');

/** Icons that differ by shape as well as by colour: a check, an exclamation mark, a question mark. */
const HEALTH_ICONS: Readonly<Record<PodRow['health'], Html>> = {
  Healthy: trustMarkup('<path class="sign" d="M-9 0 L-3 7 L10 -7"/>'),
  Unhealthy: trustMarkup('<path class="sign" d="M0 -10 L0 2 M0 8.5 L0 9.5"/>'),
  Unknown: trustMarkup('<text class="question" y="8">?</text>'),
};

function renderMember(row: PodRow, { x, y }: Point, mode: Mode): Html {
  const { health, role } = row;
  const caption = getVerdictLabel(row, mode);
  return html`<g transform="translate(${x} ${y})">
    ${role === 'Leader' && CROWN}
    <circle class="member ${health}" r="${role === 'Leader' ? 27 : 23}" />
    <g class="${health}">${HEALTH_ICONS[health]}</g>
    <text class="label" y="43">${shortenName(row.name)}</text>
    <text class="caption ${caption.cssClass}" y="58">${caption.text}</text>
  </g>`;
}

/** Returns the caption below a member, with the CSS class that sets its colour. */
function getVerdictLabel({ verdict }: PodRow, mode: Mode) {
  if (verdict === null) return { cssClass: '', text: 'no known pod' };
  if (verdict.terminating) return { cssClass: 'warning', text: 'terminating' };
  if (verdict.reserved) return { cssClass: 'warning', text: 'reserved' };
  if (verdict.reason === 'KnownDown') return { cssClass: 'warning', text: 'down' };
  return verdict.decision === 'allow'
    ? { cssClass: 'ok', text: '✓ deletable' }
    : { cssClass: 'danger', text: mode === 'audit' ? '! would deny' : '✕ must stay' };
}

function renderLearners(learners: readonly PodRow[], y: number, mode: Mode): Html {
  const step = WIDTH / (learners.length + 1);
  return html`<line class="border" x1="12" y1="${y + 10}" x2="${WIDTH - 12}" y2="${y + 10}" />
    <text class="more" x="12" y="${y + 26}">learners, without a vote</text>
    ${learners.map((row, index) => renderMember(row, { x: Math.round(step * (index + 1)), y: y + 66 }, mode))}`;
}

/** Truncates a name at the start, because the end distinguishes the pods of a StatefulSet. */
function shortenName(name: string): string {
  const letters = Array.from(name);
  return letters.length <= MAX_LABEL_LENGTH ? name : `…${letters.slice(1 - MAX_LABEL_LENGTH).join('')}`;
}
