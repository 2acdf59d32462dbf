import leven from 'leven';
import type { ConfigOf } from '../options.ts';
import type { Streams } from '../streams.ts';
import { formatTable, wrapParagraph } from '../table.ts';
import { EXPLAINED_REASONS, EXPLANATIONS } from './reasons.ts';
import { REPLACEMENT_STEPS, SEE_REPLACEMENT_STEPS } from './replacement.ts';

const WIDTH = 100;
const MAX_SUGGESTIONS = 3;

/** Runs `etcd-guard explain` and returns the exit code. */
export function explain({ reason }: ConfigOf<'explain'>, { out, err, terminal }: Streams): number {
  const width = Math.min(terminal?.size().columns ?? WIDTH, WIDTH);
  if (reason === null) {
    out(formatOverview(width));
    return 0;
  }
  const matches = EXPLANATIONS.filter((explanation) => explanation.reason.toLowerCase() === reason.toLowerCase());
  if (matches.length > 0) {
    // Without a terminal (as under kubectl exec), don't wrap, so that commands stay on one line.
    out(matches.map((explanation) => formatExplanation(explanation, terminal ? width : Infinity)).join('\n'));
    return 0;
  }
  const suggestions = findSimilarReasons(reason);
  const hint = suggestions.length === 0 ? '' : `; did you mean ${suggestions.join(' or ')}?`;
  err(`etcd-guard: unknown reason '${reason}'${hint}\n`);
  err('Try: etcd-guard explain\n');
  return 2;
}

function formatOverview(width: number): string {
  const columns = [{ title: 'REASON' }, { title: 'RESULT', wraps: true }];
  const rows = EXPLANATIONS.map(({ reason, outcome }) => [reason, outcome]);
  return `${formatTable(columns, rows, width)}\nIn audit mode, denials are only reported, and nothing is protected.\netcd-guard explain REASON has the details, and what to do.\n`;
}

function formatExplanation(
  { reason, outcome, meaning, denialKinds, next }: (typeof EXPLANATIONS)[number],
  width: number,
): string {
  const formatBullet = (text: string, indent: number): readonly string[] =>
    wrapParagraph(text, width - indent).map((line, index) => (index === 0 ? '- ' : '').padStart(indent) + line);
  const lines = [
    ...wrapParagraph(`${reason}: ${outcome}`, width),
    '',
    ...wrapParagraph(meaning, width),
    '',
    'What to do',
    ...denialKinds.flatMap(([heading, cause, ...steps]) => [
      ...formatBullet(`"${heading}": ${cause}`, 4),
      ...steps.flatMap((step) => formatBullet(step, 6)),
      '',
    ]),
    ...next.flatMap((step) => formatBullet(step, 4)),
  ];
  if ([...denialKinds.flat(), ...next].some((step) => step.includes(SEE_REPLACEMENT_STEPS))) {
    lines.push('', 'To replace a member', ...REPLACEMENT_STEPS.flatMap((step) => formatBullet(step, 4)));
  }
  return `${lines.join('\n')}\n`;
}

/** Returns the reasons that contain the input, are contained in it, or are a few edits away. */
function findSimilarReasons(input: string): readonly string[] {
  const lowerInput = input.toLowerCase();
  const maxDistance = Math.max(2, Math.floor(lowerInput.length / 3));
  return EXPLAINED_REASONS.map((reason) => {
    const candidate = reason.toLowerCase();
    const isSubstring = lowerInput.length > 2 && (candidate.includes(lowerInput) || lowerInput.includes(candidate));
    return { reason, distance: isSubstring ? 0 : leven(lowerInput, candidate) };
  })
    .filter(({ distance }) => distance <= maxDistance)
    .sort((a, b) => a.distance - b.distance)
    .slice(0, MAX_SUGGESTIONS)
    .map(({ reason }) => reason);
}
