import { findClosest } from '../../text/edit-distance.ts';
import { parseGoDuration } from '../../webhook/server/request-timeout.ts';

/**
 * What shell completion offers: fixed choices, files, names of Kubernetes objects, or the reasons that
 * `etcd-guard explain` accepts.
 */
export interface Completable {
  readonly choices?: readonly string[];
  readonly completes?: 'files' | 'pods' | 'guards' | 'etcds' | 'reasons';
}

/** A command-line option. Parsing, --help and completion are generated from it. */
export interface Option extends Completable {
  /** For example `-o, --output FORMAT`. A boolean flag names no value. */
  readonly flags: string;
  /** Each spelling of the option, for example `-o` and `--output`. */
  readonly names: readonly string[];
  /** The long name without its dashes, for example `output`. */
  readonly name: string;
  readonly takesValue: boolean;
  readonly repeatable?: true;
  readonly default?: string;
  /** kubectl's values for this option, in lower case, and what each means here. */
  readonly synonyms?: Readonly<Record<string, string>>;
  /** --help lists these apart from the command's own options. */
  readonly isForConnection?: true;
  /** The description. --help strips its backticks. */
  readonly description: string;
}

type OptionSettings = Completable & Pick<Option, 'repeatable' | 'default' | 'synonyms' | 'isForConnection'>;

/** Maps flags such as `-o, --output FORMAT` to their description and optional settings. */
export type OptionDescriptions = Readonly<
  Record<string, string | readonly [description: string, settings: OptionSettings]>
>;

/** Marks options as those that say how to connect to Kubernetes. */
export function markForConnection(descriptions: OptionDescriptions): OptionDescriptions {
  return Object.fromEntries(
    Object.entries(descriptions).map(([flags, entry]) => {
      const [description, settings] = typeof entry === 'string' ? [entry] : entry;
      return [flags, [description, { ...settings, isForConnection: true }]];
    }),
  );
}

/** Builds options from their descriptions. An option whose value is FILE completes file names. */
export function defineOptions(descriptions: OptionDescriptions): readonly Option[] {
  return Object.entries(descriptions).map(([flags, entry]) => {
    const [description, extras] = typeof entry === 'string' ? [entry] : entry;
    const [flagList = '', value] = flags.split(/ (?!-)/);
    const names = flagList.split(', ');
    const files = value === 'FILE' ? ({ completes: 'files' } as const) : {};
    const name = names.at(-1)?.slice(2) ?? '';
    return {
      flags,
      names,
      name,
      takesValue: value !== undefined,
      description,
      ...files,
      ...extras,
    };
  });
}

/** The --help option, which is added to every command. */
const HELP = defineOptions({ '-h, --help': 'this text' });

/** A positional argument. */
interface Positional extends Completable {
  /** The error message if the argument is omitted. Setting it makes the argument required. */
  readonly missingMessage?: string;
  /** The argument may be the two words KIND NAME, so `parseOnlyObject` reports what is surplus. */
  readonly takesKind?: true;
  /** What follows `--` is for another program. */
  readonly endsAtDashes?: true;
  readonly repeatable?: true;
}

/** The definition of a command: its options, its positional argument and how to parse them. */
export interface Command<Config = unknown> {
  /** The --help text. The line OPTIONS is replaced by the list of options. */
  readonly help: string;
  /** The options other than --help. */
  readonly options: readonly Option[];
  readonly positional?: Positional;
  /** Builds the configuration. The result is valid only if `args.problems` is empty afterwards. */
  readonly parse: (args: Arguments) => Config;
}

/** The longest delay that Node's timers support. With a longer delay they fire immediately. */
const MAX_DURATION_MS = 2 ** 31 - 1;

/**
 * The arguments of a command. On invalid input, getters add to `problems` and return a harmless
 * default, so that all problems are reported together.
 */
export class Arguments {
  readonly options: readonly Option[];
  readonly positionals: readonly string[];
  readonly afterDashes: string[] = [];
  readonly problems: string[] = [];
  /** The option at the end of the command line, if it still lacks its value. Shell completion offers its values. */
  pendingOption: Option | null = null;
  /** Values by option name. The list is empty for a boolean flag or a missing value. */
  readonly #values = new Map<string, string[]>();
  readonly #unparsed: string[];

  constructor({ options, positional }: Pick<Command, 'options' | 'positional'>, args: readonly string[]) {
    this.options = [...options, ...HELP];
    this.#unparsed = [...args];
    const positionalArgs: string[] = [];
    for (let arg = this.#unparsed.shift(); arg !== undefined; arg = this.#unparsed.shift()) {
      const [, long, value] = /^(--.[^=]*)(?:=(.*))?$/s.exec(arg) ?? [];
      if (arg === '--')
        (positional?.endsAtDashes ? this.afterDashes : positionalArgs).push(...this.#unparsed.splice(0));
      else if (long !== undefined) this.#parseOption(long, value);
      else if (arg.length > 1 && arg.startsWith('-')) this.#parseShortFlags(arg);
      else positionalArgs.push(arg);
    }
    this.positionals = positionalArgs;
    this.#checkPositionals(positional);
  }

  /** Finds an option by `--name` or `-n`. */
  find(flag: string): Option | undefined {
    return this.options.find(({ names }) => names.includes(flag));
  }

  /** Parses short flags such as `-Aw`, `-nshop` and `-o=json`. */
  #parseShortFlags(arg: string): void {
    const [, letters = ''] = /^-(=|[^=]+)/.exec(arg) ?? [];
    for (const [index, letter] of letters.split('').entries()) {
      const flag = `-${letter}`;
      const remainder = arg.slice(index + 2);
      // What follows an unknown flag may be its value, as in kubectl's `-lapp=etcd`.
      const hasValue = this.find(flag)?.takesValue !== false && remainder !== '';
      if (hasValue || remainder.startsWith('=')) {
        this.#parseOption(flag, remainder.replace(/^=/, ''));
        return;
      }
      this.#parseOption(flag);
    }
  }

  #parseOption(flag: string, inlineValue?: string): void {
    const option = this.find(flag);
    if (option === undefined) {
      this.#rejectOption(flag, inlineValue);
      return;
    }
    const values = this.#values.get(option.name) ?? [];
    this.#values.set(option.name, values);
    if (!option.takesValue) {
      if (inlineValue !== undefined) this.#setSwitch(option, flag, inlineValue);
      return;
    }
    const value = inlineValue ?? this.#nextValue();
    if (value === undefined && this.#unparsed.length === 0) this.pendingOption = option;
    if (value) values.push(resolveSynonym(option, value));
    else {
      const choicesHint = option.choices === undefined ? '' : `: ${option.choices.join(', ')}`;
      this.problems.push(`${flag} needs a value${choicesHint}`);
    }
  }

  #rejectOption(flag: string, inlineValue?: string): void {
    const intended = this.#findIntendedOption(flag);
    this.problems.push(describeUnknownOption(flag, intended));
    // Skip the value, or another message would quote it as an unexpected argument. It may be a token.
    const takesValue = flag === '--token' || intended?.takesValue === true;
    if (takesValue && inlineValue === undefined) this.#nextValue();
  }

  #findIntendedOption(flag: string): Option | undefined {
    if (!flag.startsWith('--')) return undefined;
    const names = this.options.map(({ name }) => name);
    const closest = findClosest(flag.slice(2), names);
    return this.options.find(({ name }) => name === closest);
  }

  /** Applies the value of `--watch=false`. The spellings are those of Go's `strconv.ParseBool`. */
  #setSwitch(option: Option, flag: string, value: string): void {
    const resolved = resolveSynonym(option, value);
    if (/^(false|f|0)$/i.test(resolved)) this.#values.delete(option.name);
    else if (!/^(true|t|1)$/i.test(resolved)) this.problems.push(`${flag} must be true or false (found '${value}')`);
  }

  /**
   * Consumes the next argument as an option's value. Returns undefined if the user forgot the value: the next argument
   * is missing, is `--`, or is a known option.
   */
  #nextValue(): string | undefined {
    const [next = '--'] = this.#unparsed;
    const [flag = ''] = next.split('=');
    const nextOption = flag.startsWith('--') ? this.find(flag) : this.find(flag.slice(0, 2));
    return next === '--' || nextOption !== undefined ? undefined : this.#unparsed.shift();
  }

  #checkPositionals(positional: Positional | undefined): void {
    const [first, second] = this.positionals;
    const surplus = positional === undefined ? first : second;
    if (first === undefined && positional?.missingMessage !== undefined) this.problems.push(positional.missingMessage);
    if (surplus !== undefined && (positional?.repeatable ?? positional?.takesKind) !== true) {
      this.problems.push(`unexpected argument '${surplus}'`);
    }
  }

  /** True if the option was given, with or without a value. */
  has(name: string): boolean {
    return this.#values.has(name);
  }

  /** Returns all values given for the option. */
  getValues(name: string): readonly string[] {
    return this.#values.get(name) ?? [];
  }

  /** Returns the last value given, otherwise the default, otherwise null. */
  getValue(name: string): string | null {
    return this.getValues(name).at(-1) ?? this.find(`--${name}`)?.default ?? null;
  }

  getChoice<const T extends string>(name: string, choices: readonly [T, ...T[]]): T {
    const value = this.getValue(name);
    const match = choices.find((candidate) => candidate === value);
    if (value !== null && match === undefined) {
      this.problems.push(`--${name} must be one of ${choices.join(', ')} (found '${value}')`);
    }
    return match ?? choices[0];
  }

  /** Parses the option as a Go duration or 0, and returns milliseconds. */
  getDuration(name: string, limit?: { readonly ms: number; readonly problem: string }): number {
    const value = this.getValue(name) ?? '';
    const ms = /^0(ms|s|m|h)?$/.test(value) ? 0 : parseGoDuration(value);
    if (ms === null) {
      this.problems.push(`--${name} must be a duration such as 5s (found '${value}')`);
    } else if (ms > (limit?.ms ?? MAX_DURATION_MS)) {
      this.problems.push(limit?.problem ?? `--${name} can be at most 596h (found '${value}')`);
    }
    return ms ?? 0;
  }
}

function resolveSynonym({ synonyms = {}, choices = [] }: Option, value: string): string {
  const lowerCase = value.toLowerCase();
  return new Map(Object.entries(synonyms)).get(lowerCase) ?? (choices.includes(lowerCase) ? lowerCase : value);
}

/** Matches kubectl's options that override a field of the kubeconfig. */
const KUBECONFIG_OVERRIDE =
  /^-s$|^--(server|cluster|user|token|certificate-authority|client-(certificate|key)|insecure-skip-tls-verify|tls-server-name)$/;
/** Matches kubectl's options that select several objects. */
const SELECTOR = /^(-l|--selector|--field-selector|--all)$/;

function describeUnknownOption(flag: string, intended: Option | undefined): string {
  const problem = `unknown option '${flag}'`;
  if (KUBECONFIG_OVERRIDE.test(flag)) return `${problem}: set it in the kubeconfig`;
  if (SELECTOR.test(flag)) return `${problem}: name the object; etcd-guard status shows all pods`;
  return intended === undefined ? problem : `${problem}; did you mean --${intended.name}?`;
}
