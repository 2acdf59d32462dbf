import { setTimeout as delay } from 'node:timers/promises';
import { Arguments, COMMANDS, guardsConfig } from '../options.ts';
import type { Command, Completable, ConfigOf } from '../options.ts';
import { matchesLabels } from '../../cluster/guards/label-selector.ts';
import { decodeGuard, guardsIn } from '../../cluster/guards/guard-resource.ts';
import { EXPLAINED } from '../explain/reasons.ts';
import { openGuards } from '../guards/guards.ts';
import type { Guards } from '../guards/access.ts';
import type { Surroundings } from '../surroundings.ts';
import { loadHooks } from '../hooks.ts';
import { podsIn } from '../../cluster/api/resources.ts';

/**
 * Cobra's completion directives, which kubectl also understands. One is printed after the last
 * candidate.
 */
const FILES = ':0';
const NO_FILES = ':4';

type Candidates = readonly string[] | 'files';

/** Prints the candidates for the last word, one per line, followed by a directive. Never fails. */
export async function complete(
  { words }: ConfigOf<'__complete'>,
  around: Surroundings,
): Promise<number> {
  const joined = rejoined(words);
  const found = await candidatesFor(joined, around).catch(() => []);
  const typed = joined.at(-1) ?? '';
  const fitting = found === 'files' ? [] : found.filter((one) => one.startsWith(typed));
  around.streams.out([...fitting, found === 'files' ? FILES : NO_FILES].join('\n') + '\n');
  return 0;
}

/** Rejoins words that bash splits at `=`, such as `--via`, `=`, `direct`. */
function rejoined(words: readonly string[]): readonly string[] {
  const joined: string[] = [];
  for (const [at, word] of words.entries()) {
    const before = joined.at(-1);
    const glued = word === '=' || (words[at - 1] === '=' && before?.endsWith('=') === true);
    if (glued && before?.startsWith('-') === true) joined[joined.length - 1] = before + word;
    else joined.push(word);
  }
  return joined;
}

const TOP_LEVEL = ['help', '--help', '--version'];

async function candidatesFor(words: readonly string[], around: Surroundings): Promise<Candidates> {
  const [name = '', ...rest] = words;
  const commands = [...COMMANDS.keys()];
  if (words.length <= 1) return [...commands, ...TOP_LEVEL];
  if (name === 'help') return rest.length === 1 ? commands : [];
  const command = COMMANDS.get(name);
  return command === undefined ? [] : candidatesOf(command, rest, around);
}

async function candidatesOf(
  command: Command,
  words: readonly string[],
  around: Surroundings,
): Promise<Candidates> {
  const typed = words.at(-1) ?? '';
  const before = new Arguments(command, words.slice(0, -1));
  if (before.unfinished !== null) return valuesOf(before.unfinished, before, around);
  // `--via=d`, `-o=j`
  const [flag] = /^-[^=]+(?==)/.exec(typed) ?? [];
  if (flag !== undefined) {
    const values = await valuesOf(before.find(flag), before, around);
    return values === 'files' ? values : values.map((one) => `${flag}=${one}`);
  }
  if (typed.startsWith('-')) {
    return before.options
      .filter(({ name, repeatable }) => repeatable === true || !before.has(name))
      .map(({ name }) => `--${name}`);
  }
  const takesWord = before.words.length === 0 || command.word?.repeatable === true;
  return takesWord ? valuesOf(command.word, before, around) : [];
}

async function valuesOf(
  { choices = [], completes }: Completable = {},
  before: Arguments,
  around: Surroundings,
): Promise<Candidates> {
  if (completes === undefined) return choices;
  if (completes === 'files') return completes;
  if (completes === 'reasons') return EXPLAINED;
  return namesIn(completes, before, around);
}

type NameKind = 'guards' | 'pods' | 'etcds';

/** Users won't wait longer for a completion. */
const WAIT_MS = 2_000;

/**
 * Reads names to complete. Returns an empty list on timeout, and rejects if they cannot be read.
 */
async function namesIn(
  kind: NameKind,
  before: Arguments,
  around: Surroundings,
): Promise<readonly string[]> {
  const asked = { guards: guardsConfig(before), namespace: before.value('namespace') };
  const guards = await openGuards(asked, around);
  try {
    const late = delay(WAIT_MS, [], { ref: false });
    return await Promise.race([namesOf(kind, guards, around), late]);
  } finally {
    guards.close();
  }
}

/** Reads the names of guards, of the pods they select, or of all etcd clusters. */
async function namesOf(
  kind: NameKind,
  guards: Guards,
  { addOns }: Surroundings,
): Promise<readonly string[]> {
  const { api, namespace } = guards;
  if (api === null) {
    const found = kind === 'etcds' ? [] : await guards.find(namespace);
    return found.flatMap(({ cluster, pods }) =>
      kind === 'guards' ? cluster.guard.name : pods.map(({ name }) => name),
    );
  }
  // Use plain lists: with many guards, `find` is too slow for a completion.
  const [objects, pods] = await Promise.all([
    kind === 'etcds' ? [] : api.list(guardsIn(namespace), {}, WAIT_MS),
    kind === 'guards' ? [] : api.list(podsIn(namespace), {}, WAIT_MS),
  ]);
  if (kind === 'etcds') return (await loadHooks(addOns, 'etcdNames')).flatMap((of) => of(pods));
  if (kind === 'guards') return objects.map(({ metadata }) => metadata.name);
  const selectors = objects.flatMap((object) => decodeGuard(object).guard?.spec.selector ?? []);
  return pods
    .filter(({ metadata: { labels = {} } }) => selectors.some((one) => matchesLabels(one, labels)))
    .map(({ metadata }) => metadata.name);
}
