import type { Container, EnvVar, Pod } from '../../objects/pod.ts';
import { getOwn, nonEmpty } from '../../text/json.ts';

/** Marks text that the pod object does not show, such as the value of a Secret key. */
export const UNKNOWN_VALUE = '\0';

/** True if part of a value is unknown, or is a variable that nothing has expanded. */
export function isHidden(value: string): boolean {
  return value.includes(UNKNOWN_VALUE) || value.includes('$');
}

/** The environment variables of a container. */
export interface ContainerVariables {
  readonly values: ReadonlyMap<string, string>;
  /** Lists everything that the results of the other functions depend on. */
  listInputs(): readonly unknown[];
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
  // An envFrom source may define any variable whose name is a valid key. The kubelet leaves `$(seq 3)` to the shell.
  const readFromSources = (name: string) =>
    (container.envFrom ?? []).length > 0 && /^[\w.-]+$/.test(name) ? UNKNOWN_VALUE : undefined;
  const limit = createExpansionLimiter();
  const expand = (text: string): string =>
    text.includes('$')
      ? text.replaceAll(/\$(?:\$|\(([^)]*)\))/g, (whole, name?: string) =>
          name === undefined ? '$' : limit(values.get(name) ?? readFromSources(name) ?? whole),
        )
      : text;
  for (const { name, value = '', valueFrom } of container.env ?? []) {
    values.set(name, valueFrom === undefined ? expand(value) : resolveFieldRef(valueFrom, pod));
  }
  const getShellValue = (name: string): string =>
    values.get(name) ?? (name === 'HOSTNAME' ? getHostname(pod) : UNKNOWN_VALUE);
  return {
    values,
    listInputs: () => [[...values], container.envFrom, getHostname(pod)],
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

/**
 * Escapes `$` as `$$`, so that `$(NAME)` stays literal once the text is inlined into `env` or `args`. Kubernetes does
 * not expand `$(NAME)` in text from a ConfigMap.
 */
export function escapeDollars(text: string): string {
  return text.replaceAll('$', '$$$$');
}
