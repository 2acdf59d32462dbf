import type { Container, EnvFromSource, EnvVar, Pod } from '../../objects/pod.ts';
import { getOwn } from '../../text/json.ts';
import { getCommandLine } from '../containers.ts';
import { listVolumeSources, findMountedKey } from '../mounted-file.ts';
import { getMounts } from '../volumes.ts';
import { guessConfigFile, recognizeConfigFile } from './config-file.ts';
import { escapeDollars, UNKNOWN_VALUE } from './environment.ts';
import { withImageClientUrls } from './image-defaults.ts';
import { guessEtcdOptions, NO_OPTIONS, type OptionLookup } from './options.ts';
import { stripComments } from './shell/comments.ts';

/**
 * The data of a namespace's ConfigMaps, by name. A ConfigMap without an entry was not read. Secrets are included as
 * `Secret/NAME`, because some hold a config file.
 */
export type ConfigSources = ReadonlyMap<string, Readonly<Record<string, string>>>;

/** The settings of an etcd from its flags, variables, scripts or config file, as far as they can be read. */
export interface EtcdSettings extends OptionLookup {
  /**
   * The path of the config file, formatted for a message, if the file can't be read; otherwise null. With a config
   * file, etcd ignores all other settings.
   */
  readonly unreadableConfigFile: string | null;
  /** True if ConfigMaps or Secrets that were not read may add settings. */
  readonly isPartial: boolean;
}

/** Returns the settings of the etcd that runs in this container. */
export function guessEtcdSettings(container: Container, pod: Pod, configMaps: ConfigSources): EtcdSettings {
  const inlined = inlineConfigMaps({ container, pod, configMaps });
  const isPartial = (inlined.envFrom ?? []).length > 0;
  const settings = { ...guessEtcdOptions(inlined, pod), unreadableConfigFile: null, isPartial };
  const path = settings.getValue('config-file');
  const hasMemberOptions = ['listen-client-urls', 'initial-cluster'].some((name) => settings.getValue(name) !== null);
  if (path === null && hasMemberOptions) return withImageClientUrls(settings, inlined);
  const file = findConfigFile(path, { container, pod, configMaps });
  if (file !== null) return { ...file, unreadableConfigFile: null, isPartial: false };
  if (path === null) return withImageClientUrls(settings, inlined);
  return { ...NO_OPTIONS, unreadableConfigFile: formatPath(path), isPartial: false };
}

/** The maximum number of files that are parsed in search of the config file. */
const MAX_PARSED_FILES = 4;

/**
 * Returns the config file that is mounted at `path`. If none is, searches the pod's other files, starting with those
 * that the command names. A script may copy one of them to `path`, or a wrapper may fetch one from a sidecar.
 */
function findConfigFile(path: string | null, { container, pod, configMaps }: FileContext): OptionLookup | null {
  const [mounted] = path === null ? [] : getFileContents([path], { container, pod, configMaps });
  if (mounted !== undefined) return guessConfigFile(mounted);
  const allFiles = listConfigMapNames(pod).flatMap((name) => Object.values(configMaps.get(name) ?? {}));
  const candidates = [...new Set([...getFilesInCommand({ container, pod, configMaps }), ...allFiles])]
    .filter((text) => /listen-client-urls|initial-cluster/.test(text))
    .slice(0, MAX_PARSED_FILES);
  return candidates.map(recognizeConfigFile).find((file) => file !== null) ?? null;
}

/** Formats a path for a message, with an ellipsis for unknown parts. */
function formatPath(path: string): string {
  const text = path.replaceAll(UNKNOWN_VALUE, '…');
  return text === '…' ? 'its config file' : text;
}

/** Returns the names of all ConfigMaps that provide files or variables to a pod. */
export function listConfigMapNames({ spec }: Pod): readonly string[] {
  const volumes = (spec?.volumes ?? [])
    .flatMap(listVolumeSources)
    .flatMap(({ kind, name }) => (kind === 'ConfigMap' ? [name] : []));
  const variables = (spec?.containers ?? []).flatMap(({ env = [], envFrom = [] }) => [
    ...envFrom.map(({ configMapRef }) => configMapRef?.name ?? ''),
    ...env.map(({ valueFrom }) => valueFrom?.configMapKeyRef?.name ?? ''),
  ]);
  return [...new Set([...volumes, ...variables])].filter((name) => name !== '');
}

/**
 * Returns the container with the variables and scripts from ConfigMaps inlined.
 * `shadowed`, if given, replaces each value that a later source, which was not read, may override.
 */
export function inlineConfigMaps({ container, pod, configMaps }: FileContext, shadowed?: string): Container {
  const { env = [], envFrom = [], args = [] } = container;
  const isRead = ({ configMapRef }: EnvFromSource): boolean => configMaps.has(configMapRef?.name ?? '');
  const shadow = (variable: EnvVar, later: readonly EnvFromSource[]): EnvVar =>
    shadowed && later.some((source) => !isRead(source) && variable.name.startsWith(source.prefix ?? ''))
      ? { ...variable, value: shadowed }
      : variable;
  return {
    ...container,
    envFrom: envFrom.filter((source) => !isRead(source)),
    env: [
      ...envFrom.flatMap((source, at) =>
        listVariables(source, configMaps).map((one) => shadow(one, envFrom.slice(at))),
      ),
      ...env.map((variable) => inlineVariable(variable, configMaps)),
    ],
    // A script is searched for flags as if it were an argument.
    args: [...args, ...getFilesInCommand({ container, pod, configMaps }).map(escapeDollars)],
  };
}

function listVariables({ configMapRef, prefix = '' }: EnvFromSource, configMaps: ConfigSources): readonly EnvVar[] {
  const data = configMaps.get(configMapRef?.name ?? '') ?? {};
  return Object.entries(data).map(([name, text]) => ({
    name: `${prefix}${name}`,
    value: escapeDollars(text),
  }));
}

function inlineVariable(variable: EnvVar, configMaps: ConfigSources): EnvVar {
  const { name = '', key = '' } = variable.valueFrom?.configMapKeyRef ?? {};
  const text = getOwn(configMaps.get(name), key);
  return text === undefined ? variable : { name: variable.name, value: escapeDollars(text) };
}

interface FileContext {
  readonly container: Container;
  readonly pod: Pod;
  readonly configMaps: ConfigSources;
}

/** Returns the contents of the files that the command names. Skips files whose ConfigMap or Secret was not read. */
function getFilesInCommand({ container, pod, configMaps }: FileContext): readonly string[] {
  return getFileContents(listNamedPaths(getCommandLine(container)), { container, pod, configMaps });
}

/** Returns the absolute paths that a command line names outside of comments. */
export function listNamedPaths(words: readonly string[]): readonly string[] {
  return [...new Set(words.flatMap((word) => stripComments(word).match(/(?<![^\s;&|"'])\/[^\s;&|"']+/g) ?? []))];
}

/** Returns the contents of the files at these paths. Skips files whose ConfigMap or Secret was not read. */
function getFileContents(paths: readonly string[], { container, pod, configMaps }: FileContext): readonly string[] {
  return paths.flatMap((path) => {
    const source = findMountedKey(path, getMounts(container, pod));
    if (source === null) return [];
    const name = source.kind === 'ConfigMap' ? source.name : `Secret/${source.name}`;
    return getOwn(configMaps.get(name), source.key) ?? [];
  });
}
