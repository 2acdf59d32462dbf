import { parse } from 'yaml';

/** Caches documents by their text. Most recur in hundreds of renderings, and parsing is slower than rendering. */
const parsed = new Map<string, unknown>();

/** Parses the YAML stream that kustomize or Helm prints, and drops the empty documents. */
export function parseDocuments(stream: string): readonly unknown[] {
  return stream
    .split(/^---$/m)
    .map((text) => {
      if (!parsed.has(text)) parsed.set(text, parse(text));
      return structuredClone(parsed.get(text));
    })
    .filter((document) => document !== null);
}
