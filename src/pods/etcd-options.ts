import type { Container, EnvVar, Pod } from '../objects/pod.ts';
import { getOwn, nonEmpty } from '../text/json.ts';
import { getCommandLine } from './containers.ts';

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

/** The prefix of the environment variables that etcd or etcdctl reads. */
type VariablePrefix = 'ETCD' | 'ETCDCTL';

/**
 * Looks up options as etcd does: first on the command line, then in the environment. In a script it takes the last
 * mention, which is a good guess. The location of the data must be certain, so it comes from `getEtcdPaths`.
 */
export function getEtcdOptions(container: Container, pod: Pod, variablePrefix: VariablePrefix = 'ETCD'): OptionLookup {
  const environment = buildEnvironment(container, pod);
  const words = getCommandLine(container).map((word) => environment.expand(word));
  return {
    getValue(name) {
      const flag = findFlag(words, name);
      if (flag !== null) return flag;
      const variable = toVariableName(name, variablePrefix);
      return findInScript(words, { name, variable }, environment) ?? nonEmpty(environment.value(variable));
    },
    isOn: (name) =>
      isSwitchedOn(words.join('\n'), { name, variable: toVariableName(name, variablePrefix) }, environment),
  };
}

/** Returns the environment variable for an option: ETCD_DATA_DIR for `data-dir`. */
export function toVariableName(name: string, prefix: VariablePrefix = 'ETCD'): string {
  return `${prefix}_${name.toUpperCase().replaceAll('-', '_')}`;
}

/** The flag name and the environment variable of one option. */
interface EtcdOption {
  readonly name: string;
  readonly variable: string;
}

/** True if a boolean option is enabled. Its flag needs no value and never consumes the next argument. */
function isSwitchedOn(commandLine: string, { name, variable }: EtcdOption, environment: ContainerVariables): boolean {
  const flag = `(?<![\\w-])--?${name}(?![\\w-])(?:=["']?(?<value>\\w*))?`;
  const match = [...commandLine.matchAll(new RegExp(flag, 'g'))].at(-1);
  if (match !== undefined) return parseBoolean(match.groups?.['value'] ?? 'true');
  const exported = new RegExp(`\\b${variable}=["']?(?<value>\\w*)`).exec(commandLine);
  return parseBoolean(exported?.groups?.['value'] ?? environment.value(variable) ?? '');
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
  const script = words.filter((word) => word.includes(name) || word.includes(variable)).join('\n');
  if (!/\s/.test(script)) return null;
  const prefix = `(?<![\\w-])(?:--?${name}(?:=|[\\s\\\\]+)|${variable}=)`;
  const value = `(?:"(?<double>[^"]*)"|'(?<single>[^']*)'|(?<bare>[^\\s"'\\\\;|&]+))`;
  const groups = [...script.matchAll(new RegExp(prefix + value, 'g'))].at(-1)?.groups;
  if (groups === undefined) return null;
  const { double, single, bare } = groups;
  return nonEmpty(single ?? environment.expandShell(double ?? bare ?? ''));
}

/** Marks text that the pod object does not show, such as the value of a Secret key. */
export const UNKNOWN_VALUE = '\0';

/** The environment variables of a container. */
export interface ContainerVariables {
  value(name: string): string | undefined;
  /** Returns what a shell finds in the variable when it starts, or undefined if nothing in the pod can set it. */
  readonly readInShell: (name: string) => string | undefined;
  /** Replaces `$(NAME)`, as the kubelet does in commands and variables. */
  expand(text: string): string;
  /** Replaces `$NAME` and `${NAME}`, as a shell does. */
  expandShell(text: string): string;
}

/** Limits expansion: thirty variables that each repeat the previous one twice would expand to gigabytes. */
const MAX_EXPANDED_LENGTH = 65_536;

/**
 * Creates a function that passes values through until their total length exceeds MAX_EXPANDED_LENGTH. From then on it
 * returns UNKNOWN_VALUE.
 */
export function createExpansionLimiter(): (value: string) => string {
  let remaining = MAX_EXPANDED_LENGTH;
  return (value) => {
    remaining -= value.length;
    return remaining < 0 ? UNKNOWN_VALUE : value;
  };
}

/** The variables that a shell, the container runtime or the kubelet sets. */
const PREDEFINED_VARIABLES = /^(HOSTNAME|HOME|PATH|PWD|OLDPWD|USER|UID|PPID|RANDOM|BASH\w*|\w+_SERVICE_(HOST|PORT))$/;

export function buildEnvironment(container: Container, pod: Pod): ContainerVariables {
  const values = new Map<string, string>();
  // An envFrom source may define any variable.
  const fallback = (container.envFrom ?? []).length > 0 ? UNKNOWN_VALUE : undefined;
  const limit = createExpansionLimiter();
  const expand = (text: string): string =>
    text.includes('$')
      ? text.replaceAll(/\$(?:\$|\(([^)]*)\))/g, (whole, name?: string) =>
          name === undefined ? '$' : limit(values.get(name) ?? fallback ?? whole),
        )
      : text;
  for (const { name, value = '', valueFrom } of container.env ?? []) {
    values.set(name, valueFrom === undefined ? expand(value) : resolveFieldRef(valueFrom, pod));
  }
  const getShellValue = (name: string): string =>
    values.get(name) ?? (name === 'HOSTNAME' ? getHostname(pod) : UNKNOWN_VALUE);
  return {
    value: (name) => values.get(name),
    readInShell: (name) => {
      const mayBeInSource = (container.envFrom ?? []).some(({ prefix = '' }) => name.startsWith(prefix));
      return values.has(name) || mayBeInSource || PREDEFINED_VARIABLES.test(name) ? getShellValue(name) : undefined;
    },
    expand,
    // The result of a command substitution or of `${NAME:-default}` is unknown.
    expandShell: (text) => {
      const limitShell = createExpansionLimiter();
      return text
        .replace(/(?:`|\$\(|\$\{\w*\W(?<!\})).*/s, UNKNOWN_VALUE)
        .replaceAll(/\$(?:\{(\w+)\}|(\w+))/g, (_whole, braced?: string, plain?: string) =>
          limitShell(getShellValue(braced ?? plain ?? '')),
        );
    },
  };
}

function resolveFieldRef({ fieldRef }: NonNullable<EnvVar['valueFrom']>, { metadata = {}, spec = {} }: Pod): string {
  const fields = {
    'metadata.name': metadata.name,
    'metadata.namespace': metadata.namespace,
    'metadata.uid': metadata.uid,
    'spec.nodeName': spec.nodeName,
    'spec.serviceAccountName': spec.serviceAccountName,
  };
  return nonEmpty(getOwn(fields, fieldRef?.fieldPath ?? '')) ?? UNKNOWN_VALUE;
}

function getHostname({ metadata, spec }: Pod): string {
  return nonEmpty(spec?.hostname) ?? metadata?.name ?? '';
}
