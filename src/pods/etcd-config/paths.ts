import type { Container, Pod } from '../../objects/pod.ts';
import { nonEmpty } from '../../text/json.ts';
import { quoteForShell } from '../../text/shell.ts';
import { getCommandLine } from '../containers.ts';
import { buildEnvironment, UNKNOWN_VALUE } from './environment.ts';
import { guessEtcdOptions, toVariableName } from './options.ts';
import { parseCommands } from './shell/commands.ts';
import { trace, type TracedCommand } from './shell/trace.ts';

/** The options that decide where etcd keeps its data. Null means not set. What is not certain is UNKNOWN_VALUE. */
export type EtcdPaths = Readonly<Record<'dataDir' | 'walDir' | 'configFile', string | null>>;

const OPTIONS = ['data-dir', 'wal-dir', 'config-file'];
const VARIABLES = OPTIONS.map((name) => toVariableName(name));

/** The longest start script that is parsed. Parsing blocks the event loop. */
const MAX_SCRIPT_LENGTH = 65_536;

/** Returns the paths that etcd gets from the container's flags, its variables and the scripts among its arguments. */
export function getEtcdPaths(container: Container, pod: Pod): EtcdPaths {
  const find = createLookup(container, pod);
  return { dataDir: find('data-dir'), walDir: find('wal-dir'), configFile: find('config-file') };
}

function createLookup(container: Container, pod: Pod): (name: string) => string | null {
  const commandLine = getCommandLine(container);
  const [program = ''] = commandLine;
  const hasOnlyFlags = isEtcd(program) || program.startsWith('--');
  if (hasOnlyFlags || !commandLine.some(isScript)) return guessEtcdOptions(container, pod).getValue;
  const environment = buildEnvironment(container, pod);
  const words = commandLine.map((word) => environment.expand(word));
  const text = [...words, ...(container.env ?? []).map(({ value }) => value)].join('\n');
  const isMentioned = (name: string): boolean => mentionsOption(text, name);
  // Skip the parser where possible: this runs for every pod of every review.
  const isParsed = OPTIONS.some(isMentioned) && words.join('').length <= MAX_SCRIPT_LENGTH;
  const commands = isParsed ? parseCommands(toScript(words)) : null;
  const traced = commands && trace(commands, environment.readInShell, VARIABLES);
  return (name) => {
    const inherited = environment.value(toVariableName(name)) ?? '';
    if (!isMentioned(name)) return nonEmpty(inherited);
    return traced === null ? UNKNOWN_VALUE : nonEmpty(merge(listValues(traced, name, inherited)));
  };
}

function mentionsOption(text: string, name: string): boolean {
  return text.includes(`-${name}`) || text.includes(toVariableName(name));
}

function isEtcd(program = ''): boolean {
  return /(^|\/)etcd$/.test(program);
}

function isScript(word: string): boolean {
  return /\s/.test(word);
}

/** Returns the command line as one script: its plain words as a command, and then each script in a subshell. */
function toScript(words: readonly string[]): string {
  const command = words.filter((word) => !isScript(word)).map(quoteForShell);
  return [command.join(' '), ...words.filter(isScript).map(toSubshell)].join('\n');
}

/** A file that the command names need not be a script. If it can't be parsed, it counts as code that is not shown. */
function toSubshell(script: string): string {
  const isRelevant = OPTIONS.some((name) => mentionsOption(script, name));
  return isRelevant || parseCommands(script) !== null ? `( ${script}\n\n)` : 'eval';
}

/** Returns every value that etcd may get for an option. Empty text stands for etcd's default. */
function listValues(script: readonly TracedCommand[], name: string, inherited: string): readonly string[] {
  const variable = toVariableName(name);
  const mentions = script.map((command) => listMentions(command, name));
  const starts = new Set(findStarts(script, mentions));
  // A script may collect flags in an array or in branches. Commands below this index run after such a flag was written.
  let collectedUntil = 0;
  return script.flatMap((command, index) => {
    const own = mentions[index] ?? [];
    const mayGetFlag = index < collectedUntil && command.argv.some((word) => word.startsWith(UNKNOWN_VALUE));
    if (own.length > 0) collectedUntil = Math.max(collectedUntil, command.scope.end);
    // A launcher may pass on the text in its arguments, but etcd takes only the flag itself.
    const hasFlag = isEtcd(command.argv[0]) ? command.argv.some((word) => isFlag(word, name)) : own.length > 0;
    if (!starts.has(command) || hasFlag || mayGetFlag) return own;
    return [...own, command.environment.get(variable) ?? inherited];
  });
}

/** Returns the commands that start etcd. If none has etcd's name, those with the option, or else the last one. */
function findStarts(script: readonly TracedCommand[], mentions: readonly (readonly string[])[]) {
  const named = script.filter(({ argv }) => isEtcd(argv[0]) && !argv.some((word) => /^--?(version|help)$/.test(word)));
  if (named.length > 0) return named;
  const withOption = script.filter(({ argv }, index) => argv.length > 0 && mentions[index]?.length !== 0);
  return withOption.length > 0 ? withOption : script.slice(-1);
}

/** etcdctl and etcdutl have `--data-dir` too, for example to restore a snapshot. */
const OTHER_PROGRAM = /etcd[cu]tl\b/;

/** Returns the values that a command gives a flag: as its own argument, or in text that another command may run. */
function listMentions({ argv, assigned, words }: TracedCommand, name: string): readonly string[] {
  if (!mentionsOption([...words, ...argv, ...assigned].join(' '), name) || OTHER_PROGRAM.test(argv[0] ?? '')) return [];
  const inText = new RegExp(
    String.raw`(?<![\w-])(?:--?${name}(?:=|[ \t\n\\]+|$)|${toVariableName(name)}=)["']?([^ \t\n"';&|)]*)`,
    'g',
  );
  const findInText = (text: string) => Array.from(text.matchAll(inText), ([, value]) => value || UNKNOWN_VALUE);
  const values = [
    ...argv.flatMap((word, at) => {
      if (!isFlag(word, name)) return findInText(word);
      return word.includes('=') ? word.slice(word.indexOf('=') + 1) : (argv[at + 1] ?? UNKNOWN_VALUE);
    }),
    ...assigned.flatMap(findInText),
  ];
  // The flag may be in a part that can't be expanded, as in `${WAL:+--wal-dir=$WAL}`.
  const isHidden = values.length === 0 && words.some((word) => word.includes(`-${name}`) && isComputedFlag(word, name));
  // Another shell may expand what is left.
  return isHidden ? [UNKNOWN_VALUE] : values.map((value) => value.replace(/[$`\\*?[{~].*/s, UNKNOWN_VALUE));
}

function isFlag(word: string, name: string): boolean {
  return /^--?([^=]*)/.exec(word)?.[1] === name;
}

function isComputedFlag(word: string, name: string): boolean {
  return new RegExp(String.raw`(?<!\w)-${name}\b`).test(word) && /[$`]/.test(word) && !OTHER_PROGRAM.test(word);
}

/** Returns the value if all are the same, and otherwise the start that they share, followed by UNKNOWN_VALUE. */
function merge(values: readonly string[]): string {
  const sorted = values.toSorted();
  const [first = '', last = ''] = [sorted[0], sorted.at(-1)];
  if (first === last) return first;
  let shared = 0;
  while (first[shared] === last[shared]) shared += 1;
  return first.slice(0, shared) + UNKNOWN_VALUE;
}
