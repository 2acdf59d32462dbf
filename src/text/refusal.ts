import { oneLine } from './plain.ts';
import { upperFirst } from './sentence.ts';

/** Something to do, without capital letter and full stop, and the command that does it. */
export type Advice = readonly [words: string, command?: string];

/** What whoever is refused reads, in this order. */
export interface RefusalParts {
  /** What is refused and why, a line each; empty ones are left out. */
  readonly why: readonly string[];
  /** The best first, the override last. */
  readonly next: readonly Advice[];
  readonly numbers?: string;
}

/** A command stands on a line of its own, to be copied whole. No part can break its line, whatever it quotes. */
export function refusalText({ why, next, numbers = '' }: RefusalParts): string {
  const steps = next.map(([words, command], at) => {
    const said = oneLine(at === 0 ? `Next: ${words}` : upperFirst(words));
    return command === undefined ? `${said}.` : `${said}:\n  ${oneLine(command)}`;
  });
  const lines = [...why.map(oneLine), ...steps, numbers && `[${oneLine(numbers)}]`];
  return lines.filter((line) => line !== '').join('\n');
}

/** For where there is only one line: backticks show where a command ends. */
export function unfolded(refusal: string): string {
  return oneLine(refusal.replaceAll(/\n {2}(.+)/g, ' `$1`.'));
}
