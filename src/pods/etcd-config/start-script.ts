/* Finds the values that a start script gives to an option of etcd. */
import { quoteForShell } from '../../text/shell.ts';
import { isScript } from '../containers.ts';
import { UNKNOWN_VALUE } from './environment.ts';
import { toVariableName } from './options.ts';
import { parseCommands, type Command } from './shell/commands.ts';
import type { TracedCommand } from './shell/trace.ts';

/** The longest start script that is parsed. Parsing blocks the event loop. */
const MAX_SCRIPT_LENGTH = 65_536;

/** True if etcd gets the command line as it is, because no shell and no `env NAME=VALUE` comes between. */
export function hasOnlyFlags(commandLine: readonly string[]): boolean {
  const [program = ''] = commandLine;
  if (isEtcd(program) || program.startsWith('--')) return true;
  return !commandLine.some((word) => isScript(word) || word.startsWith('ETCD_'));
}

/**
 * Parses a command line as one script: its plain words as a command, and then each script in a subshell. Returns null
 * if it is too long, or if a script that mentions one of the options can't be parsed.
 */
export function parseCommandLine(words: readonly string[], options: readonly string[]): readonly Command[] | null {
  if (words.join('').length > MAX_SCRIPT_LENGTH) return null;
  const command = words.filter((word) => !isScript(word)).map(quoteForShell);
  const scripts = words.filter(isScript).map((script) => toSubshell(script, options));
  return parseCommands([command.join(' '), ...scripts].join('\n'));
}

/** A file that the command names need not be a script. If it can't be parsed, it counts as code that is not shown. */
export function toSubshell(script: string, options: readonly string[]): string {
  const isRelevant = options.some((name) => mentionsOption(script, name));
  return isRelevant || parseCommands(script) !== null ? `( ${script}\n\n)` : 'eval';
}

export function mentionsOption(text: string, name: string): boolean {
  return text.includes(`-${name}`) || text.includes(toVariableName(name));
}

function isEtcd(program = ''): boolean {
  return /(^|\/)etcd$/.test(program);
}

/** Returns every value that etcd may get for an option. Empty text stands for etcd's default. */
export function listValues(script: readonly TracedCommand[], name: string, inherited: string): readonly string[] {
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

/** Behind a launcher such as `gosu etcd` or `timeout 60`, the last word that names one of etcd's programs counts. */
function runsOtherProgram(argv: readonly string[]): boolean {
  const [program = ''] = argv;
  if (OTHER_PROGRAM.test(program)) return true;
  // Later words may be the values of flags, or a nested script that also starts etcd.
  const end = argv.findIndex((word) => word.startsWith('--') || isScript(word));
  const leading = end === -1 ? argv : argv.slice(0, end);
  return OTHER_PROGRAM.test(leading.findLast((word) => /(^|\/)etcd([cu]tl)?$/.test(word)) ?? '');
}

/** Returns the values that a command gives a flag: as its own argument, or in text that another command may run. */
function listMentions({ argv, assigned, words }: TracedCommand, name: string): readonly string[] {
  if (!mentionsOption([...words, ...argv, ...assigned].join(' '), name) || runsOtherProgram(argv)) return [];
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
