import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Json } from './mutate.ts';
import { assertThat } from './random.ts';

const CORPUS = join(import.meta.dirname, 'corpus/guards');

export const FIXED = readdirSync(CORPUS).map((file) => [file, readFileSync(join(CORPUS, file), 'utf8')] as const);

export const DICTIONARY: readonly Json[] = [
  'selector',
  'matchLabels',
  'matchExpressions',
  'members',
  'policy',
  'leader',
  'quorum',
  'unknown',
  'maxRaftLag',
  'handOff',
  'exempt',
  'addresses',
  'tls',
  'auth',
  'secretName',
  'caFile',
  'Deny',
  'Allow',
  'Warn',
  'HandOff',
  'In',
  'Exists',
  'group:',
  'group:ops',
  '127.0.0.1:2379',
  '[::1]:2379',
  'etcd-0',
  'EtcdGuard',
  'etcd-guard.io/v1alpha1',
  'status',
  'disruptedPods',
  {},
  [],
  { app: 'etcd' },
  { key: 'app', operator: 'In', values: ['etcd'] },
  { matchLabels: {} },
  null,
  0,
  -1,
  2379,
];

/** `a.b[0] = value` for every value in it that holds no others. */
export function collectLeaves(value: unknown, path = '', into: Map<string, unknown> = new Map()) {
  if (typeof value !== 'object' || value === null) {
    into.set(path, value);
  } else {
    const inner = Object.entries(value);
    if (inner.length === 0) into.set(path, Array.isArray(value) ? '[]' : '{}');
    for (const [key, one] of inner) collectLeaves(one, `${path}/${key}`, into);
  }
  return into;
}

/** Checks that every given field is kept, apart from normalization, and that every other field has its default. */
export function checkMeaning(said: unknown, understood: unknown, passedOver: readonly string[] = []): void {
  const kept = collectLeaves(understood);
  for (const [path, value] of collectLeaves(said)) {
    if (passedOver.some((one) => path === one || path.startsWith(`${one}/`))) continue;
    const is = kept.get(path);
    assertThat(
      isSame(path, is, value),
      `${path} was ${JSON.stringify(value)} and is understood as ${JSON.stringify(is)}`,
    );
  }
  const given = collectLeaves(said);
  for (const [path, value] of kept) {
    const isSaid = given.has(path) || value === '{}' || value === '[]';
    assertThat(isSaid || DEFAULTS[path] === value, `${path} came from nowhere: ${JSON.stringify(value)}`);
  }
}

const DEFAULTS: Readonly<Record<string, unknown>> = {
  '/members/port': 2379,
  '/policy/leader': 'Deny',
  '/policy/handOff/0': 'Evictions',
  '/policy/handOff/1': 'Controllers',
  '/policy/quorum': 'Enforce',
  '/policy/unknown': 'Deny',
  '/policy/maxRaftLag': 1000,
};

function isSame(path: string, is: unknown, said: unknown): boolean {
  // An empty object is filled with defaults, each of which is looked at.
  if (Object.is(is, said) || said === '{}') return true;
  return path.includes('/addresses/') && isAddress(is, said);
}

/** A port may have been added, and capitals mean nothing. */
function isAddress(is: unknown, said: unknown): boolean {
  if (typeof is !== 'string' || typeof said !== 'string') return false;
  return is === said.toLowerCase() || is.replace(/:\d+$/, '') === said.toLowerCase();
}

export function checkProblem(path: string, message: string): void {
  assertThat(/\S/.test(message) && message.length < 1_500, `no sentence: ${message.slice(0, 100)}`);
  assertThat(!/\bundefined\b|\[object|^ZodError/.test(message), `no operator's words: ${message}`);
  assertThat(!message.includes('\n') && !path.includes('\n'), `more than a line: ${path}: ${message}`);
}

export function getSpec(content: unknown): unknown {
  return typeof content === 'object' && content !== null && 'spec' in content ? content.spec : null;
}
