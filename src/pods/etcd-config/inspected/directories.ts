import { listCandidates, readOption, toGuess, toReading, type Reading } from '../candidates.ts';
import { guessConfigFile, parseConfigFile } from '../config-file.ts';
import { readDirectoryOptions, type PerDirectory } from '../directory-options.ts';
import { isHidden } from '../environment.ts';
import { getImageDefaults, IMAGE_CONFIG_FILES, IMAGE_CONFIG_VARIABLE } from '../image-defaults.ts';
import { toContainer, type InspectedContainer } from './container.ts';
import { findStatedFlag } from './options.ts';
import { readStartScripts } from './scripts.ts';

export type Directories = PerDirectory<Reading>;

/** Reads etcd's data and WAL directories. A config file that can't be read sets neither. */
export async function readDirectories(inspected: InspectedContainer): Promise<Directories> {
  const started = toContainer(await withImageDefault(inspected), await readStartScripts(inspected));
  const readStarted = (name: string): Reading => readOption(started, inspected.pod, name);
  const configFile = readStated(inspected, 'config-file') ?? readStarted('config-file');
  const sources = await Promise.all(
    listCandidates(configFile).map(async (path) => (path === null ? readStarted : readConfigFile(inspected, path))),
  );
  const read = (name: string): Reading => {
    const readings = sources.map((source) => source(name));
    const candidates = readings.flatMap(listCandidates);
    const isCertain = [configFile, ...readings].every(({ kind }) => kind === 'certain');
    // The user could not answer a question about an option that nothing sets.
    const isUnset = candidates.every((candidate) => candidate === null);
    return readStated(inspected, name) ?? (isCertain || isUnset ? toReading(candidates) : toGuess(candidates));
  };
  return readDirectoryOptions(read);
}

function readStated(inspected: InspectedContainer, name: string): Reading | null {
  const value = findStatedFlag(inspected, name);
  return value === null ? null : toReading([value]);
}

/** Adds the data directory that the image's entrypoint would set, unless a config file may name another. */
async function withImageDefault(inspected: InspectedContainer): Promise<InspectedContainer> {
  const { container, variables, readMounted } = inspected;
  const { dataDir } = getImageDefaults(container);
  if (dataDir === null || variables.get('ETCD_DATA_DIR')) return inspected;
  const files = await Promise.all(IMAGE_CONFIG_FILES.map(readMounted));
  const mayUseFile =
    files.some((file) => file !== '') || [...variables.keys()].some((name) => IMAGE_CONFIG_VARIABLE.test(name));
  return mayUseFile ? inspected : { ...inspected, variables: new Map([...variables, ['ETCD_DATA_DIR', dataDir]]) };
}

async function readConfigFile({ readMounted }: InspectedContainer, path: string): Promise<(name: string) => Reading> {
  const text = isHidden(path) ? '' : await readMounted(path);
  const options = parseConfigFile(text);
  if (options instanceof Error) return (name) => toGuess([guessConfigFile(text)?.getValue(name) ?? null]);
  return (name) => toReading([options.getValue(name)]);
}
