// Finds the parts that a test file needs, by reading its source and that of the harness.
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';

const ROOT = resolve(import.meta.dirname, '../../..');
export const TEST_FILES = readdirSync(join(ROOT, 'test'), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.test.ts'))
  .map((file) => join('test', file))
  .sort();

/** Patterns in a test's source, each with the part that it shows the test needs. */
const PART_PATTERNS: readonly (readonly [RegExp, string])[] = [
  [/requireBinary\('kube-apiserver'/, 'kubernetes'],
  [/\bfindPinnedBinaries\('--oldest'/, 'oldest kubernetes'],
  [/\.startControllerManager\(/, 'kube-controller-manager'],
  [/\.startScheduler\(/, 'kube-scheduler'],
  [/\bfindCurrentKubectl\(/, 'current kubectl'],
  [/\bfindHelmBinary\(/, 'helm'],
  [/^import \{[^}]*\b(HELM_MAJORS|HelmMajor)\b|\bfindHelmBinary\(3\)/m, 'helm 3'],
  [/^import \{[^}]*\b(HELM_MAJORS|HelmMajor)\b|\bfindHelmBinary\(4\)/m, 'helm 4'],
  [/\bfindImageNode\(/, 'image Node'],
  [/\bfindLoginEtcd\(/, 'login etcd'],
  [/\bfindNewerEtcd\(/, 'newer etcd'],
  [/\bfindOtherNode\(/, 'other Nodes'],
  [/\b(buildEarlierProgram|readEarlierFile)\(/, 'history'],
  [/requirePlatform\('linux'\)/, 'linux'],
];
/** Programs that are not parts: bash is everywhere, and the others come with kube-apiserver. */
const NO_PARTS = new Set(['bash', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kubectl']);

const texts = new Map<string, string>();

export function readText(file: string): string {
  const text = texts.get(file) ?? readFileSync(join(ROOT, file), 'utf8');
  texts.set(file, text);
  return text;
}

/** Returns the file and all files of test/ that it imports, directly or not. Type imports are ignored. */
export function collectImports(file: string, found = new Set<string>()): ReadonlySet<string> {
  if (found.has(file)) return found;
  found.add(file);
  const imports = readText(file).matchAll(/^(?:import|export) (?!type )[^;]*?'(\.[^']+\.ts)'/gm);
  for (const [, path = ''] of imports) {
    const target = relative(ROOT, resolve(ROOT, dirname(file), path));
    // Unit tests only list the scenarios of test/cluster, and run none.
    if (target.startsWith('test/') && !target.includes('/scenarios/')) collectImports(target, found);
  }
  return found;
}

function listNeededParts(file: string): readonly string[] {
  const sources = [...collectImports(file)].map(readText);
  const programs = sources.flatMap((text) =>
    [...text.matchAll(/requireBinary\('([^']+)'/g)].map(([, name = '']) => name),
  );
  const parts = PART_PATTERNS.filter(([pattern]) => sources.some((text) => pattern.test(text)));
  const all = [...programs.filter((name) => !NO_PARTS.has(name)), ...parts.map(([, p]) => p)];
  return [...new Set(all)].sort();
}

export function mapToNeededParts(files: readonly string[]): Readonly<Record<string, readonly string[]>> {
  const needs = files.map((file) => [file, listNeededParts(file)] as const);
  return Object.fromEntries(needs.filter(([, parts]) => parts.length > 0));
}

export function isOfProcesses(file: string): boolean {
  return /^test\/(integration|e2e)\//.test(file);
}

/** The real parts that each file of tests needs. Files that need none are not named. */
export const NEEDS = mapToNeededParts(TEST_FILES.filter(isOfProcesses));
