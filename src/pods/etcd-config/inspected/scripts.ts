import { getCommandLine, isScript } from '../../containers.ts';
import { findContainingMount, getMounts } from '../../volumes.ts';
import { listNamedPaths } from '../settings.ts';
import { stripComments } from '../shell/comments.ts';
import { toInlineScript, type InspectedContainer } from './container.ts';

/** Matches a command that sources an absolute path, and captures what precedes the command, and the path. */
const SOURCE = /(^|[\n;({]|&&\s*|\|\|\s*|\b(?:then|else|do) )[ \t]*(?:\.|source)[ \t]+["']?(\/[\w./-]+)["']?/g;

/** Sourced files may source each other. */
const MAX_DEPTH = 3;

/** Returns the command line, followed by the mounted scripts that it names. Each has the mounted files that it sources. */
export async function readStartScripts(inspected: InspectedContainer): Promise<readonly string[]> {
  const words = getCommandLine(inspected.container).map((word) => (word.startsWith('-') ? word : stripComments(word)));
  const sourced = new Set(words.flatMap(listSourcedPaths));
  const paths = listNamedPaths(words).filter((path) => !sourced.has(path));
  const files = await Promise.all(paths.map((path) => readScript(inspected, path)));
  return Promise.all([...words, ...files.filter(isScript)].map((word) => insertSourcedFiles(inspected, word, 0)));
}

/** Returns an empty string for a file that is no script, such as a snapshot or a certificate. */
async function readScript({ container, pod, readMounted }: InspectedContainer, path: string): Promise<string> {
  if (path.endsWith('.sh')) return toInlineScript(await readMounted(path));
  const isReadOnly = findContainingMount(path, getMounts(container, pod))?.readOnly === true;
  const file = isReadOnly ? await readMounted(path) : '';
  return /^#!.*sh\b/.test(file) ? toInlineScript(file) : '';
}

function listSourcedPaths(script: string): readonly string[] {
  return Array.from(script.matchAll(SOURCE), (match) => match[2] ?? '');
}

/**
 * Inserts each mounted file before the command that sources it. The command stays, so that the file's assignments are
 * only guesses: the file may return early, or may have changed since etcd started.
 */
async function insertSourcedFiles(inspected: InspectedContainer, script: string, depth: number): Promise<string> {
  if (depth === MAX_DEPTH) return script;
  const files = new Map<string, string>();
  for (const path of new Set(listSourcedPaths(script))) {
    const file = toInlineScript(await inspected.readMounted(path));
    if (file !== '') files.set(path, await insertSourcedFiles(inspected, file, depth + 1));
  }
  return script.replaceAll(SOURCE, (command, before: string, path: string) => {
    const file = files.get(path);
    if (file === undefined) return command;
    return /^[&|]/.test(before) ? `${before} { ${file}\n} && . ${path}` : `${before} ${file}\n. ${path}`;
  });
}
