import type { Container, Pod } from '../../objects/pod.ts';
import { nonEmpty } from '../../text/json.ts';
import { getCommandLine } from '../containers.ts';
import { buildEnvironment, type ContainerVariables } from './environment.ts';
import { getScriptCache } from './script-cache.ts';
import { stripComments } from './shell/comments.ts';

/** The etcd options that a container sets. */
export interface OptionLookup {
  /**
   * Returns an option's value, or null if the option is not set. Any part of the value that can't be read from the pod
   * object is replaced by UNKNOWN_VALUE.
   */
  readonly getValue: (name: string) => string | null;
  /** True if a boolean option such as `client-cert-auth` is enabled. */
  readonly isOn: (name: string) => boolean;
}

export const NO_OPTIONS: OptionLookup = { getValue: () => null, isOn: () => false };

/** The prefix of the environment variables that etcd or etcdctl reads. */
type VariablePrefix = 'ETCD' | 'ETCDCTL';

/**
 * Looks up options as etcd does: first on the command line, then in the environment. In a script it takes the last
 * mention, which is a good guess. The location of the data must be certain, so it comes from `getEtcdPaths`.
 */
export function guessEtcdOptions(
  container: Container,
  pod: Pod,
  variablePrefix: VariablePrefix = 'ETCD',
): OptionLookup {
  const environment = buildEnvironment(container, pod);
  const commandLine = getCommandLine(container);
  const cached = getScriptCache(commandLine, environment);
  let expanded: readonly string[] | undefined;
  const lookUp = (name: string, kind: keyof typeof FINDERS): string | null =>
    cached(`${kind} ${variablePrefix} ${name}`, () => {
      expanded ??= commandLine.map((word) => environment.expand(word));
      return FINDERS[kind](expanded, { name, variable: toVariableName(name, variablePrefix) }, environment);
    });
  return { getValue: (name) => lookUp(name, 'value'), isOn: (name) => parseBoolean(lookUp(name, 'boolean') ?? '') };
}

const FINDERS = { value: findValue, boolean: findBoolean };

/** Returns the environment variable for an option: ETCD_DATA_DIR for `data-dir`. */
export function toVariableName(name: string, prefix: VariablePrefix = 'ETCD'): string {
  return `${prefix}_${name.toUpperCase().replaceAll('-', '_')}`;
}

/** The flag name and the environment variable of one option. */
interface EtcdOption {
  readonly name: string;
  readonly variable: string;
}

function findValue(words: readonly string[], option: EtcdOption, environment: ContainerVariables): string | null {
  return (
    findFlag(words, option.name) ??
    findInScript(words, option, environment) ??
    nonEmpty(environment.values.get(option.variable))
  );
}

/** Returns the words that mention an option as one text, without comments. */
function joinMentions(words: readonly string[], { name, variable }: EtcdOption): string {
  return stripComments(words.filter((word) => word.includes(name) || word.includes(variable)).join('\n'));
}

/** Returns the value of a boolean option. Its flag needs no value and never consumes the next argument. */
function findBoolean(
  words: readonly string[],
  { name, variable }: EtcdOption,
  environment: ContainerVariables,
): string {
  const commandLine = joinMentions(words, { name, variable });
  const flag = `(?<![\\w-])--?${name}(?![\\w-])(?:=["']?(?<value>\\w*))?`;
  const match = [...commandLine.matchAll(new RegExp(flag, 'g'))].at(-1);
  if (match !== undefined) return match.groups?.['value'] ?? 'true';
  const exported = new RegExp(`\\b${variable}=["']?(?<value>\\w*)`).exec(commandLine);
  return exported?.groups?.['value'] ?? environment.values.get(variable) ?? '';
}

/** Parses a boolean as Go does. */
function parseBoolean(value: string): boolean {
  return /^(1|t|T|true|True|TRUE)$/.test(value);
}

/** Returns the value of the last `--name=value` or `--name value`, with one dash or two. */
function findFlag(words: readonly string[], name: string): string | null {
  // Skip the regular expression where possible: this runs for every pod of every review.
  const index = words.findLastIndex((word) => word.includes(name) && /^--?([^=]*)/.exec(word)?.[1] === name);
  if (index === -1) return null;
  const flag = words[index] ?? '';
  return nonEmpty(flag.includes('=') ? flag.slice(flag.indexOf('=') + 1) : words[index + 1]);
}

/** Finds the option, as a flag or a variable, inside a shell script that is passed as a single argument. */
function findInScript(
  words: readonly string[],
  { name, variable }: EtcdOption,
  environment: ContainerVariables,
): string | null {
  const script = joinMentions(words, { name, variable });
  if (!/\s/.test(script)) return null;
  const prefix = `(?<![\\w-])(?:--?${name}(?:=|[\\s\\\\]+)|${variable}=)`;
  const value = `(?:"(?<double>[^"]*)"|'(?<single>[^']*)'|(?<bare>[^\\s"'\\\\;|&]+))`;
  const groups = [...script.matchAll(new RegExp(prefix + value, 'g'))].at(-1)?.groups;
  if (groups === undefined) return null;
  const { double, single, bare } = groups;
  return nonEmpty(single ?? environment.expandShell(double ?? bare ?? ''));
}
