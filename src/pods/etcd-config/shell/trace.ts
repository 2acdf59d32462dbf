import { createExpansionLimiter, UNKNOWN_VALUE } from '../environment.ts';
import { ISOLATED, type Command } from './commands.ts';
import { ASSIGNMENT, DECLARATIONS, listChanges, mayChangeAnyVariable, splitWords } from './effects.ts';
import { expandToFields, expandToText, type ReadVariable } from './expansion.ts';

/** A command with its variables expanded. Whatever depends on how the script runs is UNKNOWN_VALUE. */
export interface TracedCommand extends Command {
  /** The program and its arguments, without `exec` and `env`. */
  readonly argv: readonly string[];
  /** The values of the assignments before the program. */
  readonly assigned: readonly string[];
  /** The watched variables as the program gets them, if the script may change them. Empty text stands for unset. */
  readonly environment: ReadonlyMap<string, string>;
}

/** Decides what a variable holds when a command runs. `index` is the command's position in the script. */
export interface Variables {
  /** Reads the container's variables. */
  readonly initial: ReadVariable;
  read(name: string, command: Command, index: number): string | undefined;
  assign(name: string, value: string, command: Command, index: number): void;
  /** Called after each command that does more than assign variables. */
  afterProgram?(index: number): void;
  /** True if programs are taken to get the variable as the container sets it. */
  isPassedOn(name: string): boolean;
}

/** Expands the commands of a script, without running anything. */
export function trace(
  commands: readonly Command[],
  variables: Variables,
  watched: readonly string[],
): readonly TracedCommand[] {
  const shell = new Shell(variables, watched);
  return commands.map((command, index) => shell.run(command, index));
}

/** Matches a word that is `${NAME:=default}`, also in double quotes or as the value of a flag. */
const DEFAULT_ASSIGNMENT = /^(?:-[\w-]*=)?"?(\$\{(\w+):?=[^='"\\}]*\})"?$/;

/** A shell while it goes through a script. */
class Shell {
  readonly #variables: Variables;
  readonly #watched: readonly string[];
  readonly #limit = createExpansionLimiter();
  /** By name, the index of the first command that can't rely on the variable being exported. */
  readonly #exported = new Map<string, number>();

  constructor(variables: Variables, watched: readonly string[]) {
    this.#variables = variables;
    this.#watched = watched.filter((name) => !variables.isPassedOn(name));
  }

  run(command: Command, index: number): TracedCommand {
    const { assignments, rest } = splitWords(command);
    const [program = '', ...args] = rest;
    const read = (name: string) => {
      const value = this.#variables.read(name, command, index);
      return value && this.#limit(value);
    };
    // A program's arguments are expanded before the assignments that precede it.
    const argv = rest.flatMap((word) => {
      const [, parameter, name = ''] = DEFAULT_ASSIGNMENT.exec(word) ?? [];
      if (parameter !== undefined) this.#variables.assign(name, expandToText(parameter, read), command, index);
      return expandToFields(word, read);
    });
    const isDeclaration = DECLARATIONS.has(program);
    const own = evaluateAssignments(isDeclaration ? args : assignments, read);
    const environment = this.#getEnvironment(own, read, index);
    const onlyAssigns = program === '' || (isDeclaration && !mayChangeAnyVariable(command));
    if (!onlyAssigns) this.#variables.afterProgram?.(index);
    // An assignment before a program is meant for that program, which may be a script that is traced later.
    this.#applyChanges(onlyAssigns ? command : { ...command, scope: ISOLATED }, index, own);
    if (program === 'export') this.#export(args, command);
    return { ...command, argv: isDeclaration ? [] : argv, assigned: [...own.values()], environment };
  }

  /** Keeps the values of plain assignments. Each variable that the command changes in another way becomes unknown. */
  #applyChanges(command: Command, index: number, values: ReadonlyMap<string, string>): void {
    const words = command.words.filter((word) => !DEFAULT_ASSIGNMENT.test(word));
    for (const name of listChanges({ ...command, words }))
      this.#variables.assign(name, values.get(name) ?? UNKNOWN_VALUE, command, index);
  }

  #export(words: readonly string[], { scope }: Command): void {
    for (const word of words) this.#exported.set(word.replace(/=.*/s, ''), scope.end);
  }

  #getEnvironment(own: ReadonlyMap<string, string>, read: ReadVariable, index: number): ReadonlyMap<string, string> {
    const getValue = (name: string): string => {
      const value = read(name) ?? '';
      const isInherited = (this.#variables.initial(name) ?? UNKNOWN_VALUE) !== UNKNOWN_VALUE;
      const isExported = index < (this.#exported.get(name) ?? 0);
      return isInherited || isExported || value === '' ? value : UNKNOWN_VALUE;
    };
    return new Map(this.#watched.map((name) => [name, own.get(name) ?? getValue(name)]));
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
