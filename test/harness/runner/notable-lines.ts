/* Keeps the last denials and elections that child processes have logged, to explain a failed test. */

const MAX_LINES = 8;
const MAX_LINE_LENGTH = 700;
const NOTABLE = /"decision":"(?:deny|error)"|became leader at term/;

let kept: readonly string[] = [];

export function keepNotableLines(processName: string, output: string): void {
  if (!NOTABLE.test(output)) return;
  const lines = output.split('\n').filter((line) => NOTABLE.test(line));
  kept = [...kept, ...lines.map((line) => `${processName}: ${line.slice(0, MAX_LINE_LENGTH)}`)].slice(-MAX_LINES);
}

/** Returns the lines that were kept since the last call. */
export function takeNotableLines(): readonly string[] {
  const lines = kept;
  kept = [];
  return lines;
}
