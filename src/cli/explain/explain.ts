import type { ConfigOf } from '../options.ts';
import { editDistance } from '../../text/edit-distance.ts';
import type { Streams } from '../streams.ts';
import { table, wrap } from '../table.ts';
import { EXPLAINED, EXPLANATIONS } from './reasons.ts';
import { REPLACEMENT, STEPS_BELOW } from './replacement.ts';

const WIDTH = 100;
const NEAR = 3;

/** Runs `etcd-guard explain` and returns the exit code. */
export function explain({ reason }: ConfigOf<'explain'>, { out, err, terminal }: Streams): number {
  const width = Math.min(terminal?.size().columns ?? WIDTH, WIDTH);
  if (reason === null) {
    out(overview(width));
    return 0;
  }
  const found = EXPLANATIONS.filter((one) => one.reason.toLowerCase() === reason.toLowerCase());
  if (found.length > 0) {
    // Without a terminal (as under kubectl exec), don't wrap, so that commands stay on one line.
    out(found.map((one) => page(one, terminal ? width : Infinity)).join('\n'));
    return 0;
  }
  const near = nearTo(reason);
  const hint = near.length === 0 ? '' : `; did you mean ${near.join(' or ')}?`;
  err(`etcd-guard: no reason is called '${reason}'${hint}\n`);
  err('Try: etcd-guard explain\n');
  return 2;
}

function overview(width: number): string {
  const columns = [{ title: 'REASON' }, { title: 'RESULT', wraps: true }];
  const rows = EXPLANATIONS.map(({ reason, outcome }) => [reason, outcome]);
  return `${table(columns, rows, width)}\netcd-guard explain REASON has the details, and what to do.\n`;
}

function page(
  { reason, outcome, means, cases, next }: (typeof EXPLANATIONS)[number],
  width: number,
): string {
  const bullet = (text: string, indent: number): readonly string[] =>
    wrap(text, width - indent).map((line, at) => (at === 0 ? '- ' : '').padStart(indent) + line);
  const lines = [
    ...wrap(`${reason}: ${outcome}`, width),
    '',
    ...wrap(means, width),
    '',
    'What to do',
    ...cases.flatMap(([heading, cause, ...steps]) => [
      ...bullet(`"${heading}": ${cause}`, 4),
      ...steps.flatMap((step) => bullet(step, 6)),
      '',
    ]),
    ...next.flatMap((step) => bullet(step, 4)),
  ];
  if ([...cases.flat(), ...next].some((step) => step.includes(STEPS_BELOW))) {
    lines.push('', 'To replace a member', ...REPLACEMENT.flatMap((step) => bullet(step, 4)));
  }
  return `${lines.join('\n')}\n`;
}

/** Returns the reasons that contain the input, are contained in it, or are a few edits away. */
function nearTo(typed: string): readonly string[] {
  const word = typed.toLowerCase();
  const most = Math.max(2, Math.floor(word.length / 3));
  return EXPLAINED.map((reason) => {
    const other = reason.toLowerCase();
    const part = word.length > 2 && (other.includes(word) || word.includes(other));
    return { reason, distance: part ? 0 : editDistance(word, other) };
  })
    .filter(({ distance }) => distance <= most)
    .sort((a, b) => a.distance - b.distance)
    .slice(0, NEAR)
    .map(({ reason }) => reason);
}
