import { createExpansionLimiter, UNKNOWN_VALUE } from '../environment.ts';
import type { Command } from './commands.ts';
import { expandToFields, expandToText, type ReadVariable } from './expansion.ts';

/** A command with its variables expanded. Whatever depends on how the script runs is UNKNOWN_VALUE. */
export interface TracedCommand extends Command {
  /** The program and its arguments, without `exec` and `env`. */
  readonly argv: readonly string[];
  /** The values of the assignments before the program. */
  readonly assigned: readonly string[];
  /** The watched variables as the program gets them, if the script changes them. Empty text stands for unset. */
  readonly environment: ReadonlyMap<string, string>;
}

/** Expands the commands of a script, without running anything. `initial` reads the container's variables. */
export function trace(
  commands: readonly Command[],
  initial: ReadVariable,
  watched: readonly string[],
): readonly TracedCommand[] {
  const shell = new Shell(commands, initial, watched);
  return commands.map((command, index) => shell.run(command, index));
}

const ASSIGNMENT = /^([A-Za-z_]\w*)(\+?)=(.*)$/s;
/** Matches a word that is `${NAME:=default}`, also in double quotes or as the value of a flag. */
const DEFAULT_ASSIGNMENT = /^(?:-[\w-]*=)?"?(\$\{(\w+):?=[^='"\\}]*\})"?$/;
const DECLARATIONS = new Set(['export', 'readonly']);
/** The builtins that change the variables which their arguments name. */
const SETTERS = /^(read|unset|for|getopts|local|declare|typeset|let|mapfile|readarray|printf -v\S*|env -\S+)( |$)/;
/** The builtins that run code which the script does not show. That code may also define functions. */
const LOADERS = new Set(['.', 'source', 'eval', 'alias']);

/** Splits a command into its leading assignments and the rest, without words that only pass on to the program. */
function splitWords({ words }: Command): { readonly assignments: readonly string[]; readonly rest: readonly string[] } {
  const isPrefix = (word: string, at: number): boolean =>
    ASSIGNMENT.test(word) || (/^(exec|command|builtin|(\/usr\/bin\/)?env)$/.test(word) && words[at + 1]?.[0] !== '-');
  const found = words.findIndex((word, at) => !isPrefix(word, at));
  const program = found === -1 ? words.length : found;
  return { assignments: words.slice(0, program).filter((word) => ASSIGNMENT.test(word)), rest: words.slice(program) };
}

/** Returns the names of the variables that a command may change. */
function listChanges(command: Command): readonly string[] {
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
function mayChangeAnyVariable(command: Command): boolean {
  const [program = '', ...args] = splitWords(command).rest;
  const takesNames = DECLARATIONS.has(program) || /^(unset|read|declare|typeset|local)$/.test(program);
  const clearsEnvironment = /(^|\/)env$/.test(program);
  return LOADERS.has(program) || clearsEnvironment || (takesNames && args.some((word) => /^[^=]*[$`]/.test(word)));
}

/** The variables of a shell while it goes through a script. */
class Shell {
  readonly #initial: ReadVariable;
  readonly #watched: readonly string[];
  readonly #limit = createExpansionLimiter();
  /** By name, the last assignment so far, and the index of the first command that can't rely on it. */
  readonly #values = new Map<string, { readonly value: string; readonly end: number }>();
  /** By name, the index of the first command that can't rely on the variable being exported. */
  readonly #exported = new Map<string, number>();
  /** By name, the index of the last command that changes the variable. */
  readonly #lastChanges = new Map<string, number>();
  /** The variables that a loop or a function changes. */
  readonly #volatile = new Set<string>();
  /** The index of the first command that may have run after code that the script does not show. */
  readonly #hiddenCodeFrom: number;
  /** True once such code may have changed the container's variables. */
  #isForgotten = false;

  constructor(commands: readonly Command[], initial: ReadVariable, watched: readonly string[]) {
    this.#initial = initial;
    this.#watched = watched;
    for (const [index, command] of commands.entries()) {
      for (const name of listChanges(command)) {
        this.#lastChanges.set(name, index);
        if (command.mayRepeat) this.#volatile.add(name);
      }
    }
    const first = commands.findIndex(mayChangeAnyVariable);
    this.#hiddenCodeFrom = first === -1 ? Infinity : first;
  }

  run(command: Command, index: number): TracedCommand {
    const { assignments, rest } = splitWords(command);
    const [program = '', ...args] = rest;
    const read = (name: string) => this.#read(name, command, index);
    // A program's arguments are expanded before the assignments that precede it.
    const argv = rest.flatMap((word) => this.#expandWord(word, command, read));
    const isDeclaration = DECLARATIONS.has(program);
    const own = evaluateAssignments(isDeclaration ? args : assignments, read);
    const environment = this.#getEnvironment(own, command, index);
    const onlyAssigns = program === '' || (isDeclaration && !mayChangeAnyVariable(command));
    if (!onlyAssigns && index >= this.#hiddenCodeFrom) this.#forgetAll();
    this.#applyChanges(command, onlyAssigns ? own : new Map());
    if (program === 'export') this.#export(args, command);
    return { ...command, argv: isDeclaration ? [] : argv, assigned: [...own.values()], environment };
  }

  #expandWord(word: string, command: Command, read: ReadVariable): readonly string[] {
    const [, parameter, name = ''] = DEFAULT_ASSIGNMENT.exec(word) ?? [];
    if (parameter !== undefined) this.#assign(name, expandToText(parameter, read), command);
    return expandToFields(word, read);
  }

  /** Keeps the values of plain assignments. Each variable that the command changes in another way becomes unknown. */
  #applyChanges(command: Command, values: ReadonlyMap<string, string>): void {
    const words = command.words.filter((word) => !DEFAULT_ASSIGNMENT.test(word));
    for (const name of listChanges({ ...command, words }))
      this.#assign(name, values.get(name) ?? UNKNOWN_VALUE, command);
  }

  #assign(name: string, value: string, { scope }: Command): void {
    this.#values.set(name, { value, end: scope.end });
  }

  #export(words: readonly string[], { scope }: Command): void {
    for (const word of words) this.#exported.set(word.replace(/=.*/s, ''), scope.end);
  }

  #read(name: string, { mayRepeat }: Command, index: number): string | undefined {
    const mayChangeLater = (this.#lastChanges.get(name) ?? -1) > index || this.#hiddenCodeFrom !== Infinity;
    if (this.#volatile.has(name) || (mayRepeat && mayChangeLater)) return UNKNOWN_VALUE;
    const value = this.#readLast(name, index);
    return value && this.#limit(value);
  }

  #readLast(name: string, index: number): string | undefined {
    const last = this.#values.get(name);
    if (last !== undefined) return index < last.end ? last.value : UNKNOWN_VALUE;
    return this.#isForgotten ? UNKNOWN_VALUE : this.#initial(name);
  }

  #getEnvironment(own: ReadonlyMap<string, string>, command: Command, index: number): ReadonlyMap<string, string> {
    const getValue = (name: string): string => {
      const value = this.#read(name, command, index) ?? '';
      const isInherited = (this.#initial(name) ?? UNKNOWN_VALUE) !== UNKNOWN_VALUE;
      const isExported = index < (this.#exported.get(name) ?? 0);
      return isInherited || isExported || value === '' ? value : UNKNOWN_VALUE;
    };
    const changed = this.#watched.filter((name) => this.#lastChanges.has(name));
    return new Map(changed.map((name) => [name, own.get(name) ?? getValue(name)]));
  }

  #forgetAll(): void {
    this.#values.clear();
    this.#isForgotten = true;
  }
}

/** Returns the values of the assignments among the words. */
function evaluateAssignments(words: readonly string[], read: ReadVariable): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  // Shells disagree on whether an assignment sees the ones before it in the same command.
  const readEarlier = (name: string) => (values.has(name) ? UNKNOWN_VALUE : read(name));
  for (const word of words) {
    const [, name, plus, value = ''] = ASSIGNMENT.exec(word) ?? [];
    // The text of an array or of an appended part is no value, but it may contain a flag.
    const prefix = plus === '+' || value.startsWith('(') ? `${UNKNOWN_VALUE} ` : '';
    if (name !== undefined) values.set(name, prefix + expandToText(value, readEarlier));
  }
  return values;
}
