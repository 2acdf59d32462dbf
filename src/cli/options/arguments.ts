import { parseGoDuration } from '../../webhook/server/request-timeout.ts';

/**
 * What shell completion offers: fixed choices, files, names of Kubernetes objects, or reasons known
 * to `explain`.
 */
export interface Completable {
  readonly choices?: readonly string[];
  readonly completes?: 'files' | 'pods' | 'guards' | 'etcds' | 'reasons';
}

/**
 * A command-line option. Parsing, --help, completion and docs/command-line.md are generated from
 * it.
 */
export interface Option extends Completable {
  /** For example `-o, --output FORMAT`. A boolean flag has no value placeholder. */
  readonly flags: string;
  /** `-o`, `--output` */
  readonly names: readonly string[];
  /** `output` */
  readonly name: string;
  readonly takesValue: boolean;
  readonly repeatable?: true;
  readonly default?: string;
  /** The description, in Markdown. --help strips links and backticks. */
  readonly about: string;
}

/** Maps flags such as `-o, --output FORMAT` to their description and optional settings. */
export type OptionDescriptions = Readonly<
  Record<
    string,
    string | readonly [about: string, more: Completable & Pick<Option, 'repeatable' | 'default'>]
  >
>;

/** Builds options from their descriptions. An option whose value is FILE completes file names. */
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

/** Added to every command. */
const HELP = optionsOf({ '-h, --help': 'this text' });

/**
 * A positional argument. If `missing` is set, the argument is required and `missing` is the error
 * message.
 */
interface Word extends Completable {
  readonly missing?: string;
  readonly repeatable?: true;
}

/** The definition of a command: its options, its positional argument and how to parse them. */
export interface Command<Config = unknown> {
  /** The --help text. The line OPTIONS is replaced by the list of options. */
  readonly help: string;
  /** The options other than --help. */
  readonly options: readonly Option[];
  readonly word?: Word;
  /** Builds the configuration. The result is valid only if `args.problems` is empty afterwards. */
  readonly read: (args: Arguments) => Config;
}

/** Node's timers fire immediately for any longer delay. */
const LONGEST_MS = 2 ** 31 - 1;

/**
 * The arguments of a command. On invalid input, getters add to `problems` and return a harmless
 * default, so that all problems are reported together.
 */
export class Arguments {
  readonly options: readonly Option[];
  readonly words: readonly string[];
  readonly problems: string[] = [];
  /** The last option, if it still lacks its value. */
  unfinished: Option | null = null;
  /** Values by option name. The list is empty for a boolean flag or a missing value. */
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

  /** Parses short flags such as `-Aw`, `-nshop` and `-o=json`. */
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

  /**
   * Consumes the next argument as a value. Returns undefined if it is an option, which means that
   * the value was forgotten.
   */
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

  /** True if the option was given, with or without a value. */
  has(name: string): boolean {
    return this.#values.has(name);
  }

  /** Returns all values given for the option. */
  all(name: string): readonly string[] {
    return this.#values.get(name) ?? [];
  }

  /** Returns the last value given, otherwise the default, otherwise null. */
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

  /** Parses the option as a Go duration or 0, and returns milliseconds. */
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
