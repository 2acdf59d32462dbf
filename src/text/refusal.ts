import { oneLine } from './plain.ts';
import { upperFirst } from './sentence.ts';

/**
 * A suggested step (no initial capital, no full stop), and optionally the command that performs it.
 */
export type Advice = readonly [words: string, command?: string];

/** The parts of a denial message, in the order in which they are printed. */
export interface RefusalParts {
  /** What was denied and why, one line each. Empty lines are omitted. */
  readonly why: readonly string[];
  /** Suggested steps: the best first, the override last. */
  readonly next: readonly Advice[];
  readonly numbers?: string;
}

/**
 * Formats a denial message. Each command gets its own line so that it can be copied. Line breaks
 * inside a part are removed.
 */
export function refusalText({ why, next, numbers = '' }: RefusalParts): string {
  const steps = next.map(([words, command], at) => {
    const said = oneLine(at === 0 ? `Next: ${words}` : upperFirst(words));
    return command === undefined ? `${said}.` : `${said}:\n  ${oneLine(command)}`;
  });
  const lines = [...why.map(oneLine), ...steps, numbers && `[${oneLine(numbers)}]`];
  return lines.filter((line) => line !== '').join('\n');
}

/** Converts a denial message to a single line, with each command in backticks. */
export function unfolded(refusal: string): string {
  return oneLine(refusal.replaceAll(/\n {2}(.+)/g, ' `$1`.'));
}
