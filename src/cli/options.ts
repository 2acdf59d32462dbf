import { Arguments, type Command } from './options/arguments.ts';
import { CHECK } from './options/check.ts';
import { COMPLETION } from './options/completion.ts';
import { EXPLAIN } from './options/explain.ts';
import { HAND_OFF } from './options/handoff.ts';
import { INIT } from './options/init.ts';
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

/** Parses the command line (without the program name). Never throws. */
export function parseConfig(args: readonly string[]): Config {
  const [first = '--help', ...rest] = args;
  if (HELP_FLAGS.has(first)) return { command: 'help', topic: null };
  if (first === 'help') return parseHelp(rest[0] ?? '--help');
  if (['--version', 'version'].includes(first)) return { command: 'version' };
  if (first === '__complete') return { command: '__complete', words: rest };
  const command = COMMANDS.get(first);
  if (command === undefined)
    return buildInvalidConfig(null, [`${describeWrongCommand(first)}; ${KNOWN_COMMANDS_HINT}`]);
  const parsed = new Arguments(command, rest);
  if (parsed.has('help')) return { command: 'help', topic: first };
  const config = command.parse(parsed);
  return parsed.problems.length > 0 ? buildInvalidConfig(first, parsed.problems) : config;
}

/**
 * Describes a first argument that is not a command. An option gets its own message, because kubectl accepts
 * options before the command and users try the same here.
 */
function describeWrongCommand(first: string): string {
  return first.startsWith('-')
    ? `'${first}' comes before the command; put options after the command`
    : `unknown command '${first}'`;
}

function parseHelp(topic: string): Config {
  if (HELP_FLAGS.has(topic)) return { command: 'help', topic: null };
  if (COMMANDS.has(topic)) return { command: 'help', topic };
  return buildInvalidConfig(null, [`no help on '${topic}'; ${KNOWN_COMMANDS_HINT}`]);
}

function buildInvalidConfig(topic: string | null, problems: readonly string[]): Config {
  return { command: 'invalid', topic, problems };
}
