/* What a command may do to the shell's variables. */
import type { Command } from './commands.ts';

export const ASSIGNMENT = /^([A-Za-z_]\w*)(\+?)=(.*)$/s;
export const DECLARATIONS = new Set(['export', 'readonly']);
/** The builtins that change the variables which their arguments name. */
const SETTERS = /^(read|unset|for|getopts|local|declare|typeset|let|mapfile|readarray|printf -v\S*|env -\S+)( |$)/;
/** The builtins that run code which the script does not show. That code may also define functions. */
const LOADERS = new Set(['.', 'source', 'eval', 'alias']);

/** Splits a command into its leading assignments and the rest, without words that only pass on to the program. */
export function splitWords({ words }: Command): {
  readonly assignments: readonly string[];
  readonly rest: readonly string[];
} {
  const isPrefix = (word: string, at: number): boolean =>
    ASSIGNMENT.test(word) || (/^(exec|command|builtin|(\/usr\/bin\/)?env)$/.test(word) && words[at + 1]?.[0] !== '-');
  const found = words.findIndex((word, at) => !isPrefix(word, at));
  const program = found === -1 ? words.length : found;
  return { assignments: words.slice(0, program).filter((word) => ASSIGNMENT.test(word)), rest: words.slice(program) };
}

/** Returns the names of the variables that a command may change. */
export function listChanges(command: Command): readonly string[] {
  const { rest } = splitWords(command);
  const isSetter = SETTERS.test(rest.slice(0, 2).join(' '));
  const takesNames = isSetter || DECLARATIONS.has(rest[0] ?? '');
  // The assignments in text that is evaluated, and those in `${NAME:=default}`.
  const nested = mayChangeAnyVariable(command) ? /\b\w+(?=:?=)/g : /(?<=\$\{)\w+(?=:?=)/g;
  return command.words.flatMap((word) => {
    const name = (isSetter ? /^\w+/ : /^\w+(?=[+[=])/).exec(takesNames ? word.replaceAll(/["']/g, '') : word);
    return [...(name ?? []), ...(word.match(nested) ?? [])];
  });
}

/** True if a command may change variables whose names the script does not show, as `export $(cat file)` does. */
export function mayChangeAnyVariable(command: Command): boolean {
  const [program = '', ...args] = splitWords(command).rest;
  const takesNames = DECLARATIONS.has(program) || /^(unset|read|declare|typeset|local)$/.test(program);
  const clearsEnvironment = /(^|\/)env$/.test(program);
  return LOADERS.has(program) || clearsEnvironment || (takesNames && args.some((word) => /^[^=]*[$`]/.test(word)));
}

export function sourcesFile(command: Command): boolean {
  return ['.', 'source'].includes(splitWords(command).rest[0] ?? '');
}
