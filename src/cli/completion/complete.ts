import { setTimeout as delay } from 'node:timers/promises';
import { Arguments, COMMANDS, parseGuardsConfig, parseWithoutCommand, splitAtCommand } from '../options.ts';
import { parseObjects } from '../options/object-names.ts';
import type { Command, Completable, ConfigOf } from '../options.ts';
import { matchesLabels } from '../../kubernetes/guards/label-selector.ts';
import { parseGuard, guardsIn } from '../../kubernetes/guards/guard-resource.ts';
import { EXPLAINED_REASONS } from '../explain/reasons.ts';
import { openGuards } from '../guards/open-guards.ts';
import type { GuardAccess } from '../guards/access.ts';
import type { CommandContext } from '../context.ts';
import { loadHooks } from '../hooks.ts';
import { podsIn } from '../../kubernetes/api/resources.ts';

/**
 * Cobra's completion directives, which kubectl also understands. A directive is printed after the last
 * candidate, and tells the shell whether to offer file names.
 */
const DIRECTIVE_DEFAULT = ':0';
const DIRECTIVE_NO_FILE_COMPLETION = ':4';

/** The possible completions, or `files` if the shell should complete file names. */
type Candidates = readonly string[] | 'files';

/** Prints the candidates for the last word, one per line, followed by a directive. Never fails. */
export async function complete({ words }: ConfigOf<'__complete'>, context: CommandContext): Promise<number> {
  const joined = rejoinWords(words);
  const candidates = await listCandidates(joined, context).catch(() => []);
  const currentWord = joined.at(-1) ?? '';
  const matches = candidates === 'files' ? [] : candidates.filter((candidate) => candidate.startsWith(currentWord));
  const directive = candidates === 'files' ? DIRECTIVE_DEFAULT : DIRECTIVE_NO_FILE_COMPLETION;
  context.streams.out([...matches, directive].join('\n') + '\n');
  return 0;
}

/** Rejoins words that bash splits at `=`, such as `--via`, `=`, `direct`. */
function rejoinWords(words: readonly string[]): readonly string[] {
  const joined: string[] = [];
  for (const [index, word] of words.entries()) {
    const previous = joined.at(-1);
    const isContinuation = word === '=' || (words[index - 1] === '=' && previous?.endsWith('=') === true);
    if (isContinuation && previous?.startsWith('-') === true) joined[joined.length - 1] = previous + word;
    else joined.push(word);
  }
  return joined;
}

const TOP_LEVEL_ARGUMENTS = ['help', '--help', '--version'];

async function listCandidates(words: readonly string[], context: CommandContext): Promise<Candidates> {
  const { before, name, after } = splitAtCommand(words.slice(0, -1));
  const commands = [...COMMANDS.keys()];
  if (name === null) {
    const parsedArgs = parseWithoutCommand(before);
    const { pendingOption } = parsedArgs;
    return pendingOption === null
      ? [...commands, ...TOP_LEVEL_ARGUMENTS]
      : listValues(pendingOption, parsedArgs, context);
  }
  if (name === 'help') return after.length === 0 ? commands : [];
  const command = COMMANDS.get(name);
  return command === undefined
    ? []
    : listCommandCandidates(command, [...before, ...after, ...words.slice(-1)], context);
}

async function listCommandCandidates(
  command: Command,
  words: readonly string[],
  context: CommandContext,
): Promise<Candidates> {
  const currentWord = words.at(-1) ?? '';
  const parsedArgs = new Arguments(command, words.slice(0, -1));
  if (parsedArgs.pendingOption !== null) return listValues(parsedArgs.pendingOption, parsedArgs, context);
  // The current word may be a flag with the start of its value, such as `--via=d` or `-o=j`.
  const [flag] = /^-[^=]+(?==)/.exec(currentWord) ?? [];
  if (flag !== undefined) {
    const values = await listValues(parsedArgs.find(flag), parsedArgs, context);
    return values === 'files' ? values : values.map((value) => `${flag}=${value}`);
  }
  if (currentWord.startsWith('-')) {
    return parsedArgs.options
      .filter(({ name, repeatable }) => repeatable === true || !parsedArgs.has(name))
      .map(({ name }) => `--${name}`);
  }
  return listPositionals(command, currentWord, parsedArgs, context);
}

/** Completes NAME, KIND/NAME or KIND NAME. */
async function listPositionals(
  { positional = {} }: Command,
  currentWord: string,
  parsedArgs: Arguments,
  context: CommandContext,
): Promise<Candidates> {
  const objects = parseObjects([...parsedArgs.positionals, currentWord]);
  if (objects.length > 1 && positional.repeatable !== true) return [];
  const kind = objects.at(-1)?.kind ?? null;
  if (kind === null) return listValues(positional, parsedArgs, context);
  const completes = COMPLETED_KINDS.get(kind.name);
  if (completes === undefined || completes !== positional.completes) return [];
  const prefix = currentWord.slice(0, currentWord.indexOf('/') + 1);
  return (await readNamesWithTimeout(completes, parsedArgs, context)).map((name) => prefix + name);
}

const COMPLETED_KINDS = new Map<string, NameKind>([
  ['pod', 'pods'],
  ['etcdguard', 'guards'],
]);

async function listValues(
  { choices = [], completes }: Completable = {},
  parsedArgs: Arguments,
  context: CommandContext,
): Promise<Candidates> {
  if (completes === undefined) return choices;
  if (completes === 'files') return completes;
  if (completes === 'reasons') return EXPLAINED_REASONS;
  return readNamesWithTimeout(completes, parsedArgs, context);
}

/**
 * What to complete: the names of EtcdGuards, of the pods that EtcdGuards select, or of etcd clusters (guarded or not).
 */
type NameKind = 'guards' | 'pods' | 'etcds';

/** The timeout for reading names. It is short because the user is waiting at the prompt. */
const TIMEOUT_MS = 2_000;

/**
 * Reads names to complete. Returns an empty list on timeout, and rejects if they cannot be read.
 */
async function readNamesWithTimeout(
  kind: NameKind,
  parsedArgs: Arguments,
  context: CommandContext,
): Promise<readonly string[]> {
  const query = {
    guards: parseGuardsConfig(parsedArgs),
    namespace: parsedArgs.getValue('namespace'),
  };
  const guardAccess = await openGuards(query, { ...context, isCompleting: true });
  try {
    const timeout = delay(TIMEOUT_MS, [], { ref: false });
    return await Promise.race([readNames(kind, guardAccess, context), timeout]);
  } finally {
    guardAccess.close();
  }
}

async function readNames(
  kind: NameKind,
  guardAccess: GuardAccess,
  { addOns }: CommandContext,
): Promise<readonly string[]> {
  const { api, namespace } = guardAccess;
  // There is no API client if the guards come from files.
  if (api === null) {
    const snapshots = kind === 'etcds' ? [] : await guardAccess.find(namespace);
    return snapshots.flatMap(({ cluster, pods }) =>
      kind === 'guards' ? cluster.guard.name : pods.map(({ name }) => name),
    );
  }
  // List the objects directly: with many guards, `guardAccess.find` is too slow for a completion.
  const [objects, pods] = await Promise.all([
    kind === 'etcds' ? [] : api.list(guardsIn(namespace), {}, TIMEOUT_MS),
    kind === 'guards' ? [] : api.list(podsIn(namespace), {}, TIMEOUT_MS),
  ]);
  if (kind === 'etcds') return (await loadHooks(addOns, 'listEtcdNames')).flatMap((listNames) => listNames(pods));
  if (kind === 'guards') return objects.map(({ metadata }) => metadata.name);
  const selectors = objects.flatMap((object) => parseGuard(object).guard?.spec.selector ?? []);
  return pods
    .filter(({ metadata: { labels = {} } }) => selectors.some((selector) => matchesLabels(selector, labels)))
    .map(({ metadata }) => metadata.name);
}
