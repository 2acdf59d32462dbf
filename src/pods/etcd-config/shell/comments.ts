/** Matches a comment, and captures the escapes and quotes in which `#` starts none. */
const COMMENT = /(\\.#?|'[^'\n]*'|"(?:[^"\\\n]|\\.)*")|(?<![^\s;&])#[^\n]*/g;

/** Removes the comments from a script. It works line by line, and so also on text that can't be parsed. */
export function stripComments(script: string): string {
  return script.includes('#') ? script.replaceAll(COMMENT, '$1') : script;
}
