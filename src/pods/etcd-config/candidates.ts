/* Reads an option for a caller that acts on it, and so must know whether the value is certain. */
import type { Container, Pod } from '../../objects/pod.ts';
import { nonEmpty } from '../../text/json.ts';
import { getCommandLine, isScript } from '../containers.ts';
import { buildEnvironment, isHidden, UNKNOWN_VALUE } from './environment.ts';
import { guessEtcdOptions, toVariableName } from './options.ts';
import { traceGuesses } from './shell/guessed-variables.ts';
import { KnownVariables } from './shell/known-variables.ts';
import { trace } from './shell/trace.ts';
import { hasOnlyFlags, listValues, mentionsOption, parseCommandLine, toSubshell } from './start-script.ts';

/** What is known about an option. Null means not set. A candidate may contain UNKNOWN_VALUE. */
export type Reading =
  | { readonly kind: 'certain'; readonly value: string | null }
  | { readonly kind: 'guessed'; readonly candidates: readonly (string | null)[] };

/** Returns a certain reading if the values agree and have no unknown part. */
export function toReading(values: readonly (string | null)[]): Reading {
  const [value = null, ...others] = new Set(values.map(nonEmpty));
  return others.length === 0 && !isHidden(value ?? '') ? { kind: 'certain', value } : toGuess(values);
}

export function toGuess(values: readonly (string | null)[]): Reading {
  return { kind: 'guessed', candidates: [...new Set(values.map(nonEmpty))] };
}

export function listCandidates(reading: Reading): readonly (string | null)[] {
  return reading.kind === 'certain' ? [reading.value] : reading.candidates;
}

/**
 * Reads an option from the container's flags, its variables and the scripts among its arguments. A variable that a
 * sourced file could change is only a guess. An option that nothing mentions counts as not set.
 */
export function readOption(container: Container, pod: Pod, name: string): Reading {
  const commandLine = getCommandLine(container);
  if (hasOnlyFlags(commandLine)) return toReading([guessEtcdOptions(container, pod).getValue(name)]);
  const environment = buildEnvironment(container, pod);
  const { readInShell, values } = environment;
  const words = commandLine.map((word) => environment.expand(word));
  const variable = toVariableName(name);
  const inherited = values.get(variable) ?? '';
  if (inherited === '' && !mentionsOption([...words, ...values.values()].join('\n'), name)) return toReading([null]);
  const commands = parseCommandLine(words, [name]);
  if (commands === null) return toGuess(listWrittenValues(container, pod, name));
  const traced = trace(commands, new KnownVariables(commands, readInShell, 'may-change-anything'), [variable]);
  const known = toReading(listValues(traced, name, inherited));
  if (known.kind === 'certain') return known;
  const guesses = traceGuesses(parseCommandLine(nestScripts(words, name), [name]) ?? commands, readInShell, [variable]);
  const candidates = guesses.flatMap((guess) => listValues(guess, name, inherited));
  // Only --data-dir is narrowed to one value. Scripts often set other options in just one branch, so for those
  // "not set" must stay a candidate.
  return toGuess(
    name === 'data-dir' ? preferSoleValue(candidates, listWrittenValues(container, pod, name)) : candidates,
  );
}

/** The trace loses a value that passes through `set -a` or a function. If the script shows no other, that is the guess. */
function preferSoleValue(traced: readonly string[], written: readonly string[]): readonly string[] {
  const concrete = traced.filter((value) => value !== '' && !isHidden(value));
  // A closing bracket shows that the mention was a part of a substitution.
  const isPlain = written.length > 0 && !written.some((value) => /[)}]/.test(value));
  return isPlain && toReading([...written, ...concrete]).kind === 'certain' ? written : traced;
}

/** Moves the later scripts to the end of the first, which probably calls them with the variables that it has set. */
function nestScripts(words: readonly string[], name: string): readonly string[] {
  const [first = '', ...later] = words.filter(isScript);
  const script = [first, ...later.map((file) => toSubshell(file, [name]))].join('\n');
  return [...words.filter((word) => !isScript(word)), script];
}

/** Without parsing the script, returns the value of each mention of the option, and that of its variable. */
function listWrittenValues(container: Container, pod: Pod, name: string): readonly string[] {
  const script = getCommandLine(container).join(' ');
  const mentions = script.split(new RegExp(String.raw`(?<![\w-])(?=--?${name}\b|${toVariableName(name)}=)`));
  return mentions.flatMap((text) => {
    // The script's own assignments are not known, so a variable is resolved only if the script has none.
    const resolved = text.replaceAll(/\$+\{?(\w+)\}?/g, (use, variable: string) =>
      mayAssign(script, variable) ? UNKNOWN_VALUE : use,
    );
    return guessEtcdOptions({ ...container, command: [` ${resolved}`], args: [] }, pod).getValue(name) ?? [];
  });
}

/** A script that sets HOSTNAME is taken to compute the pod's name again. */
function mayAssign(script: string, variable: string): boolean {
  return variable !== 'HOSTNAME' && new RegExp(String.raw`\b${variable}:?=|\s${variable}\b`).test(script);
}
