import { parse } from 'yaml';

/** By their text: most documents are the same in hundreds of renderings, and parsing takes longer than rendering. */
const parsed = new Map<string, unknown>();

/** The documents of a YAML stream as kustomize and Helm print it, without the empty ones. */
export function parseDocuments(stream: string): readonly unknown[] {
  return stream
    .split(/^---$/m)
    .map((text) => {
      if (!parsed.has(text)) parsed.set(text, parse(text));
      return structuredClone(parsed.get(text));
    })
    .filter((document) => document !== null);
}
