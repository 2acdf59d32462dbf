import type { Container, EnvVar, Pod } from '../objects/pod.ts';
import { getOwn, nonEmpty } from '../text/json.ts';
import { getCommandLine } from './containers.ts';

/** The etcd options that a container sets. */
export interface ToldOptions {
  /** Returns an option's value, or null if it is not set. UNKNOWN_VALUE replaces parts that the pod does not show. */
  readonly text: (name: string) => string | null;
  /** True if a boolean option such as `client-cert-auth` is enabled. */
  readonly isOn: (name: string) => boolean;
}

/** The prefix of the program's environment variables. */
type Program = 'ETCD' | 'ETCDCTL';

/** Looks up options such as `data-dir` as etcd does: first on the command line, then in the environment. */
export function etcdOptionsOf(
  container: Container,
  pod: Pod,
  program: Program = 'ETCD',
): ToldOptions {
  const environment = environmentOf(container, pod);
  const variableOf = (name: string): string =>
    `${program}_${name.toUpperCase().replaceAll('-', '_')}`;
  const words = getCommandLine(container).map((word) => environment.expand(word));
  return {
    text: (name) =>
      flagIn(words, name) ??
      inScript(words, { name, variable: variableOf(name) }, environment) ??
      nonEmpty(environment.value(variableOf(name))),
    isOn: (name) =>
      isSwitchedOn(words.join('\n'), { name, variable: variableOf(name) }, environment),
  };
}

/** The flag name and the environment variable of one option. */
interface EtcdOption {
  readonly name: string;
  readonly variable: string;
}

/** True if a boolean option is enabled. Its flag needs no value and never consumes the next argument. */
function isSwitchedOn(
  words: string,
  { name, variable }: EtcdOption,
  environment: ContainerVariables,
): boolean {
  const flag = `(?<![\\w-])--?${name}(?![\\w-])(?:=["']?(?<value>\\w*))?`;
  const found = [...words.matchAll(new RegExp(flag, 'g'))].at(-1);
  if (found !== undefined) return isTrue(found.groups?.['value'] ?? 'true');
  const exported = new RegExp(`\\b${variable}=["']?(?<value>\\w*)`).exec(words);
  return isTrue(exported?.groups?.['value'] ?? environment.value(variable) ?? '');
}

/** Parses a boolean as Go does. */
function isTrue(value: string): boolean {
  return /^(1|t|T|true|True|TRUE)$/.test(value);
}

/** Returns the value of the last `--name=value` or `--name value`, with one dash or two. */
function flagIn(words: readonly string[], name: string): string | null {
  let found: string | null = null;
  for (const [at, word] of words.entries()) {
    // Skip the regular expression where possible: this runs for every pod of every review.
    if (!word.includes(name)) continue;
    const flag = /^--?(?<flag>[\w-]+)(?:=(?<value>.*))?$/s.exec(word)?.groups;
    if (flag?.['flag'] === name) found = flag['value'] ?? words[at + 1] ?? null;
  }
  return nonEmpty(found);
}

/** Finds the option, as a flag or a variable, inside a shell script that is passed as a single argument. */
function inScript(
  words: readonly string[],
  { name, variable }: EtcdOption,
  environment: ContainerVariables,
): string | null {
  const script = words.filter((word) => word.includes(name) || word.includes(variable)).join('\n');
  if (!/\s/.test(script)) return null;
  const before = `(?<![\\w-])(?:--?${name}(?:=|[\\s\\\\]+)|${variable}=)`;
  const value = `(?:"(?<double>[^"]*)"|'(?<single>[^']*)'|(?<bare>[^\\s"'\\\\;|&]+))`;
  const found = [...script.matchAll(new RegExp(before + value, 'g'))].at(-1)?.groups;
  if (found === undefined) return null;
  const { double, single, bare } = found;
  return nonEmpty(single ?? environment.inShell(double ?? bare ?? ''));
}

/** A placeholder for text that the pod object does not show, such as the value of a Secret key. */
export const UNKNOWN_VALUE = '\0';

/** The environment variables of a container. */
interface ContainerVariables {
  value(name: string): string | undefined;
  /** Replaces `$(NAME)`, as the kubelet does in commands and variables. */
  expand(text: string): string;
  /** Replaces `$NAME` and `${NAME}`, as a shell does. */
  inShell(text: string): string;
}

/** Limits expansion: thirty variables that each repeat the previous one twice would expand to gigabytes. */
const MOST_INSERTED = 65_536;

/**
 * Returns a function that returns its argument until the total length exceeds the limit, and UNKNOWN_VALUE after
 * that.
 */
function sparingly(): (value: string) => string {
  let left = MOST_INSERTED;
  return (value) => {
    left -= value.length;
    return left < 0 ? UNKNOWN_VALUE : value;
  };
}

function environmentOf(container: Container, pod: Pod): ContainerVariables {
  const values = new Map<string, string>();
  // An envFrom source may define any variable.
  const elsewhere = (container.envFrom ?? []).length > 0 ? UNKNOWN_VALUE : undefined;
  const inserted = sparingly();
  const expand = (text: string): string =>
    text.includes('$')
      ? text.replaceAll(/\$(?:\$|\(([^)]*)\))/g, (whole, name?: string) =>
          name === undefined ? '$' : inserted(values.get(name) ?? elsewhere ?? whole),
        )
      : text;
  for (const { name, value = '', valueFrom } of container.env ?? []) {
    values.set(name, valueFrom === undefined ? expand(value) : fromPod(valueFrom, pod));
  }
  const inShell = (name: string): string =>
    values.get(name) ?? (name === 'HOSTNAME' ? hostnameOf(pod) : UNKNOWN_VALUE);
  return {
    value: (name) => values.get(name),
    expand,
    // The result of a command substitution or of `${NAME:-default}` is unknown.
    inShell: (text) => {
      const insertedHere = sparingly();
      return text
        .replace(/(?:`|\$\(|\$\{\w*\W(?<!\})).*/s, UNKNOWN_VALUE)
        .replaceAll(/\$(?:\{(\w+)\}|(\w+))/g, (_whole, braced?: string, plain?: string) =>
          insertedHere(inShell(braced ?? plain ?? '')),
        );
    },
  };
}

function fromPod(
  { fieldRef }: NonNullable<EnvVar['valueFrom']>,
  { metadata = {}, spec = {} }: Pod,
): string {
  const fields = {
    'metadata.name': metadata.name,
    'metadata.namespace': metadata.namespace,
    'metadata.uid': metadata.uid,
    'spec.nodeName': spec.nodeName,
    'spec.serviceAccountName': spec.serviceAccountName,
  };
  return nonEmpty(getOwn(fields, fieldRef?.fieldPath ?? '')) ?? UNKNOWN_VALUE;
}

function hostnameOf({ metadata, spec }: Pod): string {
  return nonEmpty(spec?.hostname) ?? metadata?.name ?? '';
}
