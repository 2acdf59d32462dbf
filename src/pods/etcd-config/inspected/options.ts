import { posix } from 'node:path';
import { getCommandLine } from '../../containers.ts';
import { guessConfigFile } from '../config-file.ts';
import { UNKNOWN_VALUE } from '../environment.ts';
import { guessEtcdOptions, NO_OPTIONS, type OptionLookup } from '../options.ts';
import { stripComments } from '../shell/comments.ts';
import { readCommandText, toContainer, type InspectedContainer } from './container.ts';

export interface GuessedOptions extends OptionLookup {
  /** True if we see all flags, because no start script can add any. */
  readonly isComplete: boolean;
}

/** Looks up options by their mentions. The directories come from `readDirectories`, which says what is certain. */
export async function guessInspectedOptions(inspected: InspectedContainer): Promise<GuessedOptions> {
  const { container, readMounted } = inspected;
  const commandLine = getCommandLine(container);
  const script = await readCommandText(commandLine, async (path) => (path.endsWith('.sh') ? readMounted(path) : ''));
  const started = lookUp(inspected, script);
  const configFile = findStatedFlag(inspected, 'config-file') ?? started.getValue('config-file');
  const configured = configFile === null ? null : (guessConfigFile(await readMounted(configFile)) ?? NO_OPTIONS);
  return {
    getValue: (flag) =>
      findStatedFlag(inspected, flag) ??
      (configured === null ? (findFlag(inspected, script, flag) ?? started.getValue(flag)) : configured.getValue(flag)),
    // A mounted script may use a boolean flag only in a rare branch, so scripts are not searched for boolean flags.
    isOn: (configured ?? lookUp(inspected, commandLine.map(stripComments).join(' '))).isOn,
    isComplete: configured !== null || posix.basename(container.command?.[0] ?? '') === 'etcd',
  };
}

/** Returns the value that the user has stated for a flag, with the container's variables expanded. */
export function findStatedFlag(inspected: InspectedContainer, flag: string): string | null {
  return findFlag(inspected, inspected.flags.join(' '), flag);
}

/** Returns the value that a script sets for the flag. If the script sets different values, the result is unknown. */
function findFlag(inspected: InspectedContainer, script: string, flag: string): string | null {
  const uses = script.match(new RegExp(String.raw`(?<![\w-])--?${flag}(=|[\s\\]+)\S+`, 'g')) ?? [];
  const [value = null, other] = new Set(uses.map((use) => lookUp(inspected, use).getValue(flag)));
  return other === undefined ? value : UNKNOWN_VALUE;
}

/** Drops quotes, so that a partly quoted value is read whole. A `#` that they have protected must start no comment. */
function lookUp(inspected: InspectedContainer, script: string): OptionLookup {
  const unquoted = script.replaceAll(/["']/g, '').replaceAll(/(?<![^\s;&])#/g, '\\#');
  return guessEtcdOptions(toContainer(inspected, [` ${unquoted}`]), inspected.pod);
}
