import { parseGoDuration } from '../../webhook/server/request-timeout.ts';

/** What shells are offered: one of these words, files, names of a cluster's objects, or reasons that are explained. */
export interface Completable {
  readonly choices?: readonly string[];
  readonly completes?: 'files' | 'pods' | 'guards' | 'etcds' | 'reasons';
}

/** An option of a command: parsing, --help, completion and docs/command-line.md are made from it. */
export interface Option extends Completable {
  /** `-o, --output FORMAT`; a switch takes no value, and so names none. */
  readonly flags: string;
  /** `-o`, `--output` */
  readonly names: readonly string[];
  /** `output` */
  readonly name: string;
  readonly takesValue: boolean;
  readonly repeatable?: true;
  readonly default?: string;
  /** Markdown; --help leaves out links and backquotes. */
  readonly about: string;
}

/** By flags as in `-o, --output FORMAT`, what --help says of an option, and what else there is to it. */
export type OptionDescriptions = Readonly<
  Record<
    string,
    string | readonly [about: string, more: Completable & Pick<Option, 'repeatable' | 'default'>]
  >
>;

/** Files are completed for a FILE. */
export function optionsOf(described: OptionDescriptions): readonly Option[] {
  return Object.entries(described).map(([flags, one]) => {
    const [about, more] = typeof one === 'string' ? [one] : one;
    const [listed = '', value] = flags.split(/ (?!-)/);
    const names = listed.split(', ');
    const files = value === 'FILE' ? ({ completes: 'files' } as const) : {};
    const name = names.at(-1)?.slice(2) ?? '';
    return { flags, names, name, takesValue: value !== undefined, about, ...files, ...more };
  });
}

/** Each command has it. */
const HELP = optionsOf({ '-h, --help': 'this text' });

/** The word behind a command; with `missing`, which is said then, it has to be there. */
interface Word extends Completable {
  readonly missing?: string;
  readonly repeatable?: true;
}

/** A command: what may stand behind it, and what that asks for. */
export interface Command<Config = unknown> {
  /** What --help says; its options stand in place of the line OPTIONS. */
  readonly help: string;
  /** Besides --help, which each command has. */
  readonly options: readonly Option[];
  readonly word?: Word;
  /** What it gives counts only where there are no problems. */
  readonly read: (args: Arguments) => Config;
}

/** Timers run off at once if they are to wait longer. */
const LONGEST_MS = 2 ** 31 - 1;

/** What stands behind a command. Reading adds to `problems` what is wrong, and goes on with something harmless. */
export class Arguments {
  readonly options: readonly Option[];
  readonly words: readonly string[];
  readonly problems: string[] = [];
  /** The option whose value would come next. */
  unfinished: Option | null = null;
  /** By name; empty for a switch, and where the value is missing. */
  readonly #values = new Map<string, string[]>();
  readonly #rest: string[];

  constructor({ options, word }: Command, args: readonly string[]) {
    this.options = [...options, ...HELP];
    this.#rest = [...args];
    const words: string[] = [];
    for (let arg = this.#rest.shift(); arg !== undefined; arg = this.#rest.shift()) {
      const [, long, value] = /^(--.[^=]*)(?:=(.*))?$/s.exec(arg) ?? [];
      if (arg === '--') words.push(...this.#rest.splice(0));
      else if (long !== undefined) this.#take(long, value);
      else if (arg.length > 1 && arg.startsWith('-')) this.#takeLetters(arg);
      else words.push(arg);
    }
    this.words = words;
    this.#checkWords(word);
  }

  /** Finds an option by `--name` or `-n`. */
  find(flag: string): Option | undefined {
    return this.options.find(({ names }) => names.includes(flag));
  }

  /** `-Aw`, `-nshop`, `-o=json` */
  #takeLetters(arg: string): void {
    const [, letters = ''] = /^-(=|[^=]+)/.exec(arg) ?? [];
    for (const [at, letter] of letters.split('').entries()) {
      const flag = `-${letter}`;
      const behind = arg.slice(at + 2);
      const hasValue = this.find(flag)?.takesValue === true && behind !== '';
      if (hasValue || behind.startsWith('=')) {
        this.#take(flag, behind.replace(/^=/, ''));
        return;
      }
      this.#take(flag);
    }
  }

  #take(flag: string, inline?: string): void {
    const found = this.find(flag);
    if (found === undefined) {
      this.problems.push(`unknown option '${flag}'`);
      return;
    }
    const values = this.#values.get(found.name) ?? [];
    this.#values.set(found.name, values);
    if (!found.takesValue) {
      if (inline !== undefined) this.problems.push(`${flag} takes no value`);
      return;
    }
    const value = inline ?? this.#nextValue();
    if (value === undefined && this.#rest.length === 0) this.unfinished = found;
    if (value) values.push(value);
    else {
      const which = found.choices === undefined ? '' : `: ${found.choices.join(', ')}`;
      this.problems.push(`${flag} needs a value${which}`);
    }
  }

  /** An option is no value: that was forgotten. */
  #nextValue(): string | undefined {
    const [next = '--'] = this.#rest;
    const [flag = ''] = next.split('=');
    const isOption = flag.startsWith('--') ? this.find(flag) : this.find(flag.slice(0, 2));
    return next === '--' || isOption !== undefined ? undefined : this.#rest.shift();
  }

  #checkWords(word: Word | undefined): void {
    const [first, second] = this.words;
    const surplus = word === undefined ? first : second;
    if (first === undefined && word?.missing !== undefined) this.problems.push(word.missing);
    if (surplus !== undefined && word?.repeatable !== true) {
      this.problems.push(`unexpected argument '${surplus}'`);
    }
  }

  /** Whether the option is there, with a value or without. */
  has(name: string): boolean {
    return this.#values.has(name);
  }

  /** All values that are given. */
  all(name: string): readonly string[] {
    return this.#values.get(name) ?? [];
  }

  /** The last value, or else the default; null: there is neither. */
  value(name: string): string | null {
    return this.all(name).at(-1) ?? this.find(`--${name}`)?.default ?? null;
  }

  choice<const T extends string>(name: string, choices: readonly [T, ...T[]]): T {
    const value = this.value(name);
    const found = choices.find((one) => one === value);
    if (value !== null && found === undefined) {
      this.problems.push(`--${name} must be one of ${choices.join(', ')} (found '${value}')`);
    }
    return found ?? choices[0];
  }

  /** A Go duration or 0, in milliseconds. */
  duration(name: string, longest?: { readonly ms: number; readonly problem: string }): number {
    const value = this.value(name) ?? '';
    const ms = /^0(ms|s|m|h)?$/.test(value) ? 0 : parseGoDuration(value);
    if (ms === null) {
      this.problems.push(`--${name} must be a duration such as 5s (found '${value}')`);
    } else if (ms > (longest?.ms ?? LONGEST_MS)) {
      this.problems.push(longest?.problem ?? `--${name} can be at most 596h (found '${value}')`);
    }
    return ms ?? 0;
  }
}
