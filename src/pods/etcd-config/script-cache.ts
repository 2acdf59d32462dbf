/* Remembers what was read from start scripts. Each review reads the pods of all members, whose scripts rarely change. */
import { hash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { isScript } from '../containers.ts';
import type { ContainerVariables } from './environment.ts';

/** Enough for about a thousand pods. */
const MAX_CHARACTERS = 1_000_000;

const cache = new LRUCache<string, { readonly value: string | null }, () => string | null>({
  maxSize: MAX_CHARACTERS,
  sizeCalculation: ({ value }, key) => key.length + (value?.length ?? 0),
  // Without the copy, a substring would keep the whole text that it was cut from in memory.
  memoMethod: (_key, _stale, { context: read }) => ({ value: structuredClone(read()) }),
});

/** Returns the result of `read`, which must depend only on the query, the command line and the variables. */
export type ScriptCache = (query: string, read: () => string | null) => string | null;

export function getScriptCache(commandLine: readonly string[], environment: ContainerVariables): ScriptCache {
  // Plain flags are read faster than a key is computed.
  if (!commandLine.some(isScript)) return (_query, read) => read();
  const inputs = JSON.stringify([environment.listInputs(), commandLine.map(({ length }) => length)]);
  const key = hash('sha256', inputs + commandLine.join(''), 'base64');
  return (query, read) => cache.memo(key + query, { context: read }).value;
}
