/** A command on a page of the docs, and the output (stdout or stderr) that the page shows for it. */
export interface ConsoleStep {
  readonly command: string;
  readonly output: string;
}

/** Returns every `$ command` of a `console` block with its output, in order. */
export function parseConsoleSteps(block: string): readonly ConsoleStep[] {
  return block
    .split(/^\$ /m)
    .slice(1)
    .map((step) => {
      const [command = '', ...output] = step.trimEnd().split('\n');
      return { command, output: output.join('\n') };
    });
}
