/* A container as a process in its pod sees it. Unlike the pod object, this view has all variables and mounted files. */
import type { Container, Pod } from '../../../objects/pod.ts';
import { escapeDollars } from '../environment.ts';
import { listNamedPaths } from '../settings.ts';
import { stripComments } from '../shell/comments.ts';

/** Returns the file at a path of etcd's container, or an empty string if it can't be read. */
export type ReadFile = (path: string) => Promise<string>;

export interface InspectedContainer {
  readonly container: Container;
  readonly pod: Pod;
  readonly variables: ReadonlyMap<string, string>;
  /** The flags of etcd that the user has stated. They override every other source. */
  readonly flags: readonly string[];
  /** Reads only files on the container's volumes. */
  readonly readMounted: ReadFile;
}

/** Returns a container with this command line and the real variables. */
export function toContainer({ container, variables }: InspectedContainer, words: readonly string[]): Container {
  return {
    name: container.name,
    env: [...variables].map(([name, value]) => ({ name, value: escapeDollars(value) })),
    command: words.map((word) => word.replaceAll(/\$+\(hostname\)|`hostname`/g, '$${HOSTNAME}')),
  };
}

/** Returns the text of a command and of the files that it names, without comments. */
export async function readCommandText(command: readonly string[], readFile: ReadFile): Promise<string> {
  const files = await Promise.all(listNamedPaths(command).map(readFile));
  return [command.map(stripComments).join(' '), ...files.map(toInlineScript)].join('\n');
}

/** Returns a file as it would be written in a container's command, without comments. A binary file is left out. */
export function toInlineScript(file: string): string {
  return file.includes('\0') ? '' : escapeDollars(stripComments(file));
}
