// Follows a shell command through npm scripts, shell scripts and imports, without running it.
import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import packageJson from '../../package.json' with { type: 'json' };
import { ROOT } from './manifests.ts';

const NPM_SCRIPTS: Readonly<Record<string, string>> = packageJson.scripts;

/** Returns the code of each file of the repository that the command may run, by path. */
export function readReachedFiles(command: string): ReadonlyMap<string, string> {
  const reached = new Map<string, string>();
  const pending = new Set(listNamedFiles(command));
  for (const file of pending) {
    const code = readFileSync(join(ROOT, file), 'utf8').replaceAll(/^\s*(#|\/\/|\/?\* |\/\*\*).*/gm, '');
    reached.set(file, code);
    for (const next of /\.[jt]s$/.test(file) ? listImports(file, code) : listNamedFiles(code)) pending.add(next);
  }
  return reached;
}

function listNamedFiles(shell: string): readonly string[] {
  const npmScripts = Array.from(
    shell.matchAll(/(?:npm run|node --run) (?:--\S+ )*([\w:-]+)/g),
    ([, name = '']) => name,
  );
  if (/npm (ci|pack)\b/.test(shell)) npmScripts.push('prepare');
  const paths = shell.match(/(?:\b(?:scripts|test|bench)|\.ci)\/[\w./-]+|[\w.]+\.config\.ts/g) ?? [];
  return [...paths.filter(isFile), ...npmScripts.flatMap((name) => listNamedFiles(NPM_SCRIPTS[name] ?? ''))];
}

function listImports(file: string, code: string): readonly string[] {
  const imports = code.matchAll(/^(?:import|export) (?!type )[^;]*?'(\.[^']+\.ts)'/gm);
  // The program itself runs without a repository.
  return Array.from(imports, ([, path = '']) => join(dirname(file), path)).filter((path) => !path.startsWith('src/'));
}

function isFile(path: string): boolean {
  return existsSync(join(ROOT, path)) && statSync(join(ROOT, path)).isFile();
}
