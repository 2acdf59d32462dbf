import { styleText } from 'node:util';

/** The result differs from what the demo announced. */
export class UnexpectedOutcome extends Error {}

/** Throws unless the claim that the demo is about to print is true. */
export function check(holds: boolean, otherwise: string): asserts holds {
  if (!holds) throw new UnexpectedOutcome(otherwise);
}

let chapters = 0;
let silent = false;

/** Suppresses output: the story may go on for a moment during cleanup. */
export function silence(): void {
  silent = true;
}

/** Prints the heading of the next chapter. */
export function printChapter(title: string): void {
  chapters += 1;
  printHeading(`${chapters}. ${title}`);
}

/** Prints a heading without a number. */
export function printHeading(title: string): void {
  write(`\n${style('bold', title)}\n`);
}

/** Prints a command as a user would type it. */
export function printCommand(text: string): void {
  write(`${style('cyan', `$ ${text}`)}\n`);
}

/** Prints a request that the demo sends itself. */
export function request(text: string): void {
  write(`${style('cyan', `> ${text}`)}\n`);
}

/** Prints a program's output unchanged. */
export function printOutput(line: string): void {
  write(`${line}\n`);
}

/** Prints the result of a check, as a shell comment. */
export function printRemark(text: string): void {
  write(`${style('green', `# ${text}`)}\n`);
}

export function printPlain(text: string): void {
  write(`${text}\n`);
}

type Style = 'bold' | 'cyan' | 'green';

/** Plain where stdout is no terminal, and with NO_COLOR. */
function style(format: Style, text: string): string {
  return styleText(format, text, { stream: process.stdout });
}

function write(text: string): void {
  if (!silent) process.stdout.write(text);
}
