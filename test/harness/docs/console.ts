/** A command on a page of the docs, and the output (stdout or stderr) that the page shows for it. */
export interface ConsoleStep {
  readonly command: string;
  readonly output: string;
}

/** Every `$ command` with its output in the `console` blocks of a Markdown page, in order. */
export function parseConsoleSteps(markdown: string): readonly ConsoleStep[] {
  return listBlocks(markdown, 'console').flatMap((block) =>
    block
      .split(/^\$ /m)
      .slice(1)
      .map((step) => {
        const [command = '', ...output] = step.trimEnd().split('\n');
        return { command, output: output.join('\n') };
      }),
  );
}

/** The contents of all fenced blocks of this language. */
export function listBlocks(markdown: string, language: string): readonly string[] {
  const fenced = new RegExp(String.raw`^\`\`\`${language}(?: \S+)?\n(.*?)^\`\`\`$`, 'gms');
  return [...markdown.matchAll(fenced)].map(([, text]) => text ?? '');
}
