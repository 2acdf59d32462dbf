import { parse } from 'yaml';
import { etcdOptionsOf, UNKNOWN_VALUE, type ToldOptions } from '../../pods/etcd-options.ts';
import type { Container, EnvFromSource, EnvVar, Pod } from '../../objects/pod.ts';
import { getCommandLine } from '../../pods/containers.ts';
import { asRecord, getOwn, listOf, nonEmpty, recordOf, type Json } from '../../text/json.ts';
import { filledFrom, sourceOfFile } from '../../pods/mounted-file.ts';
import { mountsIn } from '../../pods/volumes.ts';
import { LONGEST_CONFIG_FILE } from './config-file.ts';

/**
 * The data of a namespace's ConfigMaps, by name. A missing entry was not read. Secrets are included as
 * `Secret/NAME`, because some hold a config file.
 */
export type ConfigMaps = ReadonlyMap<string, Readonly<Record<string, string>>>;

/** The settings of an etcd from its flags, variables, scripts or config file, as far as they can be read. */
export interface EtcdSettings extends ToldOptions {
  /**
   * Describes the config file if it can't be read, and is otherwise null. With a config file, etcd ignores all
   * other settings.
   */
  readonly hidden: string | null;
  /** True if ConfigMaps or Secrets that were not read may add settings. */
  readonly isPartial: boolean;
}

/** Returns the settings of the etcd that runs in this container. */
export function settingsOf(container: Container, pod: Pod, configMaps: ConfigMaps): EtcdSettings {
  const whole = withConfigMaps(container, pod, configMaps);
  const isPartial = (whole.envFrom ?? []).length > 0;
  const told = { ...etcdOptionsOf(whole, pod), hidden: null, isPartial };
  const path = told.text('config-file');
  const isTold = ['listen-client-urls', 'initial-cluster'].some((name) => told.text(name) !== null);
  if (path === null && isTold) return told;
  const file = configFileOf(path, { container, pod, configMaps });
  if (file !== null) return inFile(file);
  return path === null ? told : { ...inFile({}), hidden: shown(path) };
}

/** The most files that are parsed in search of the config file. */
const MOST_PARSED = 4;

/**
 * Returns the config file at this path. If there is none, a script may copy it or a wrapper fetch it from a
 * sidecar, so the pod's other files are tried, starting with those that the command names.
 */
function configFileOf(path: string | null, { container, pod, configMaps }: Files): Json | null {
  const [own] = path === null ? [] : filesAt([path], { container, pod, configMaps });
  if (own !== undefined) return recordIn(own);
  const all = configMapsOf(pod).flatMap((name) => Object.values(configMaps.get(name) ?? {}));
  const likely = [...new Set([...filesNamedBy({ container, pod, configMaps }), ...all])]
    .filter((text) => /listen-client-urls|initial-cluster/.test(text))
    .slice(0, MOST_PARSED);
  return likely.map(configFileIn).find((file) => file !== null) ?? null;
}

/** Formats a path for a message, with an ellipsis for unknown parts. */
function shown(path: string): string {
  const text = path.replaceAll(UNKNOWN_VALUE, '…');
  return text === '…' ? 'its config file' : text;
}

/** Returns the names of all ConfigMaps that provide files or variables to a pod. */
export function configMapsOf({ spec }: Pod): readonly string[] {
  const volumes = (spec?.volumes ?? [])
    .flatMap(filledFrom)
    .flatMap(({ kind, name }) => (kind === 'ConfigMap' ? [name] : []));
  const variables = (spec?.containers ?? []).flatMap(({ env = [], envFrom = [] }) => [
    ...envFrom.map(({ configMapRef }) => configMapRef?.name ?? ''),
    ...env.map(({ valueFrom }) => valueFrom?.configMapKeyRef?.name ?? ''),
  ]);
  return [...new Set([...volumes, ...variables])].filter((name) => name !== '');
}

/** The section of a config file that holds the client TLS options. */
const SECTION = 'client-transport-security';

function inFile(file: Json): EtcdSettings {
  const all = { ...file, ...recordOf(file[SECTION]) };
  return {
    text: (name) => nonEmpty(textsIn(all[name]).join(',')),
    isOn: (name) => all[name] === true,
    hidden: null,
    isPartial: false,
  };
}

/** Flattens a config value, which is a string, a list, or a map with an entry for each member. */
function textsIn(value: unknown): readonly string[] {
  if (typeof value === 'string') return [value];
  return Object.values(asRecord(value) ?? listOf(value)).flatMap(textsIn);
}

/** Parses an etcd config file. Returns null if the text is something else. */
function configFileIn(text: string): Json | null {
  const file = recordIn(text);
  return file !== null && ('listen-client-urls' in file || 'initial-cluster' in file) ? file : null;
}

/** Parses a YAML mapping. Returns null if the text is not one, or is too long. */
function recordIn(text: string): Json | null {
  if (text.length > LONGEST_CONFIG_FILE) return null;
  try {
    return asRecord(parse(text, { logLevel: 'silent', uniqueKeys: false }));
  } catch {
    return null;
  }
}

/** Returns the container with the variables and scripts from ConfigMaps inlined. */
function withConfigMaps(container: Container, pod: Pod, configMaps: ConfigMaps): Container {
  const { env = [], envFrom = [], args = [] } = container;
  const isRead = ({ configMapRef }: EnvFromSource): boolean =>
    configMaps.has(configMapRef?.name ?? '');
  return {
    ...container,
    envFrom: envFrom.filter((source) => !isRead(source)),
    env: [
      ...envFrom.flatMap((source) => variablesIn(source, configMaps)),
      ...env.map((variable) => writtenOut(variable, configMaps)),
    ],
    // A script is searched for flags as if it were an argument.
    args: [...args, ...filesNamedBy({ container, pod, configMaps }).map(literal)],
  };
}

function variablesIn(
  { configMapRef, prefix = '' }: EnvFromSource,
  configMaps: ConfigMaps,
): readonly EnvVar[] {
  const data = configMaps.get(configMapRef?.name ?? '') ?? {};
  return Object.entries(data).map(([name, text]) => ({
    name: `${prefix}${name}`,
    value: literal(text),
  }));
}

function writtenOut(variable: EnvVar, configMaps: ConfigMaps): EnvVar {
  const { name = '', key = '' } = variable.valueFrom?.configMapKeyRef ?? {};
  const text = getOwn(configMaps.get(name), key);
  return text === undefined ? variable : { name: variable.name, value: literal(text) };
}

interface Files {
  readonly container: Container;
  readonly pod: Pod;
  readonly configMaps: ConfigMaps;
}

/** Returns the contents of the files that the command names, as far as they were read. */
function filesNamedBy({ container, pod, configMaps }: Files): readonly string[] {
  const words = getCommandLine(container);
  const paths = words.flatMap((word) => word.match(/(?<![^\s;&|"'])\/[^\s;&|"']+/g) ?? []);
  return filesAt([...new Set(paths)], { container, pod, configMaps });
}

/** Returns the contents of the files at these paths, as far as they were read. */
function filesAt(
  paths: readonly string[],
  { container, pod, configMaps }: Files,
): readonly string[] {
  return paths.flatMap((path) => {
    const source = sourceOfFile(path, mountsIn(container, pod));
    if (source === null) return [];
    const name = source.kind === 'ConfigMap' ? source.name : `Secret/${source.name}`;
    return getOwn(configMaps.get(name), source.key) ?? [];
  });
}

/** Escapes `$`, because Kubernetes expands no variables in text from a ConfigMap. */
function literal(text: string): string {
  return text.replaceAll('$', '$$$$');
}
