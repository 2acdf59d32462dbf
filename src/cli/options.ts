import { findClosest } from '../text/edit-distance.ts';
import { Arguments, defineOptions, type Command } from './options/arguments.ts';
import { CHECK } from './options/check.ts';
import { COMPLETION } from './options/completion.ts';
import { EXPLAIN } from './options/explain.ts';
import { HAND_OFF } from './options/handoff.ts';
import { INIT } from './options/init.ts';
import { CLUSTER_OPTIONS } from './options/kubernetes.ts';
import { REPLACE } from './options/replace.ts';
import { RESTORE } from './options/restore.ts';
import { SERVE } from './options/serve.ts';
import { STATUS } from './options/status.ts';
import { WAIT } from './options/wait.ts';

export { Arguments, type Command } from './options/arguments.ts';
export { parseGuardsConfig } from './options/kubernetes.ts';
export type { KubernetesConfig, GuardsConfig, Via } from './options/kubernetes.ts';
export type { Completable, Option } from './options/arguments.ts';
export type { OptionalFeatureName } from './options/serve.ts';

const COMMAND_DEFINITIONS = {
  init: INIT,
  serve: SERVE,
  status: STATUS,
  check: CHECK,
  wait: WAIT,
  handoff: HAND_OFF,
  replace: REPLACE,
  restore: RESTORE,
  explain: EXPLAIN,
  completion: COMPLETION,
};

type CommandConfig = ReturnType<(typeof COMMAND_DEFINITIONS)[keyof typeof COMMAND_DEFINITIONS]['parse']>;

/**
 * The parsed command line. `problems` lists everything that is wrong with an invalid command line. `topic` is the
 * command whose help applies, or null for the general help.
 */
export type Config =
  | CommandConfig
  /** A shell's completion request. The last word is the one being typed, and may be empty. */
  | { readonly command: '__complete'; readonly words: readonly string[] }
  | { readonly command: 'help'; readonly topic: string | null }
  | { readonly command: 'version' }
  | {
      readonly command: 'invalid';
      readonly topic: string | null;
      readonly problems: readonly string[];
    };

/** The parsed command line of one command. */
export type ConfigOf<Name extends Config['command']> = Readonly<Extract<Config, { command: Name }>>;

export type ServeConfig = ConfigOf<'serve'>;

/** All commands, by name. */
export const COMMANDS: ReadonlyMap<string, Command<CommandConfig>> = new Map(Object.entries(COMMAND_DEFINITIONS));

const HELP_FLAGS: ReadonlySet<string> = new Set(['--help', '-h']);
const KNOWN_COMMANDS_HINT = `the commands are ${[...COMMANDS.keys()].join(', ')}`;

const ALL_OPTIONS = [...COMMANDS.values()].flatMap(({ options }) => options);

/** Parses arguments while their command is not known. */
export function parseWithoutCommand(args: readonly string[]): Arguments {
  return new Arguments({ options: ALL_OPTIONS, positional: { repeatable: true } }, args);
}

/** Splits a command line at its first word that is neither an option nor an option's value. */
export function splitAtCommand(args: readonly string[]) {
  const found = args.findIndex((_, last) => parseWithoutCommand(args.slice(0, last + 1)).positionals.length > 0);
  const index = found === -1 ? args.length : found;
  return { before: args.slice(0, index), name: args[index] ?? null, after: args.slice(index + 1) };
}

/** Parses the command line (without the program name). Never throws. */
export function parseConfig(args: readonly string[]): Config {
  const { before, name, after } = splitAtCommand(args);
  if (name === 'help') return parseHelp(after[0] ?? '--help');
  if (name === 'version' || before.includes('--version')) return { command: 'version' };
  if (name === '__complete') return { command: '__complete', words: [...before, ...after] };
  return args.length === 0 ? parseHelp('--help') : parseCommand(name, before, after);
}

function parseCommand(name: string | null, before: readonly string[], after: readonly string[]): Config {
  const command = COMMANDS.get(name ?? '');
  if (command === undefined) return parseUnknownCommand(before, name);
  // Commands without options ignore those that select a cluster, so that an alias can carry them.
  const options = command.options.length === 0 ? defineOptions(CLUSTER_OPTIONS) : command.options;
  const parsed = new Arguments({ ...command, options }, [...before, ...after]);
  if (parsed.has('help')) return { command: 'help', topic: name };
  const config = command.parse(parsed);
  return parsed.problems.length > 0 ? buildInvalidConfig(name, parsed.problems) : config;
}

function parseUnknownCommand(before: readonly string[], name: string | null): Config {
  const parsed = parseWithoutCommand(before);
  if (parsed.has('help')) return { command: 'help', topic: null };
  // After an unknown option, `name` may be that option's value.
  if (parsed.problems.length > 0) return buildInvalidConfig(null, parsed.problems);
  if (name === null) return buildInvalidConfig(null, [`the command is missing; ${KNOWN_COMMANDS_HINT}`]);
  const hint = suggestCommand(name, [...COMMANDS.keys(), 'help', 'version']);
  return buildInvalidConfig(null, [`unknown command '${name}'; ${hint}`]);
}

function suggestCommand(name: string, candidates: readonly string[]): string {
  const closest = findClosest(name, candidates);
  return closest === undefined ? KNOWN_COMMANDS_HINT : `did you mean ${closest}?`;
}

function parseHelp(topic: string): Config {
  if (HELP_FLAGS.has(topic)) return { command: 'help', topic: null };
  if (COMMANDS.has(topic)) return { command: 'help', topic };
  return buildInvalidConfig(null, [`no help on '${topic}'; ${suggestCommand(topic, [...COMMANDS.keys()])}`]);
}

function buildInvalidConfig(topic: string | null, problems: readonly string[]): Config {
  return { command: 'invalid', topic, problems };
}
