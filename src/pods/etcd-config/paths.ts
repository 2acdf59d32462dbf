import type { Container, Pod } from '../../objects/pod.ts';
import { nonEmpty } from '../../text/json.ts';
import { getCommandLine } from '../containers.ts';
import { DIRECTORY_OPTIONS, readDirectoryOptions, type PerDirectory } from './directory-options.ts';
import { buildEnvironment, UNKNOWN_VALUE } from './environment.ts';
import { guessEtcdOptions, toVariableName } from './options.ts';
import { getScriptCache } from './script-cache.ts';
import { KnownVariables } from './shell/known-variables.ts';
import { trace } from './shell/trace.ts';
import { hasOnlyFlags, listValues, mentionsOption, parseCommandLine } from './start-script.ts';

/** The options that decide where etcd keeps its data. Null means not set. What is not certain is UNKNOWN_VALUE. */
export type EtcdPaths = PerDirectory<string | null> & { readonly configFile: string | null };

type Lookup = (name: string) => string | null;

/**
 * Returns the paths that etcd gets from the container's flags, its variables and the scripts among its arguments. Like
 * an image's entrypoint, a sourced file is trusted to keep the variables that the pod sets.
 */
export function getEtcdPaths(container: Container, pod: Pod): EtcdPaths {
  const find = createLookup(container, pod, [...Object.values(DIRECTORY_OPTIONS), 'config-file']);
  return { ...readDirectoryOptions(find), configFile: find('config-file') };
}

/** Returns etcd's `--name` in the same way. The default data directory is named after it. */
export function getMemberName(container: Container, pod: Pod): string | null {
  return createLookup(container, pod, ['name'])('name');
}

function createLookup(container: Container, pod: Pod, options: readonly string[]): Lookup {
  const commandLine = getCommandLine(container);
  if (hasOnlyFlags(commandLine)) return guessEtcdOptions(container, pod).getValue;
  const cached = getScriptCache(commandLine, buildEnvironment(container, pod));
  let find: Lookup | undefined;
  return (name) => cached(`traced ${name}`, () => (find ??= traceOptions(container, pod, options))(name));
}

function traceOptions(container: Container, pod: Pod, options: readonly string[]): Lookup {
  const environment = buildEnvironment(container, pod);
  const words = getCommandLine(container).map((word) => environment.expand(word));
  const text = [...words, ...environment.values.values()].join('\n');
  const isMentioned = (name: string): boolean => mentionsOption(text, name);
  const commands = options.some(isMentioned) ? parseCommandLine(words, options) : null;
  const watched = options.map((name) => toVariableName(name));
  const traced =
    commands && trace(commands, new KnownVariables(commands, environment.readInShell, 'keep-pod-variables'), watched);
  return (name) => {
    const inherited = environment.values.get(toVariableName(name)) ?? '';
    if (!isMentioned(name)) return nonEmpty(inherited);
    return traced === null ? UNKNOWN_VALUE : nonEmpty(merge(listValues(traced, name, inherited)));
  };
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
