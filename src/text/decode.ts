import { readFile } from 'node:fs/promises';
import { getBOMEncoding, legacyHookDecode } from '@exodus/bytes/encoding-lite.js';

/**
 * Converts text with a byte-order mark, as PowerShell's `>` and Windows editors write it, to plain UTF-8. Other content
 * stays as it is, so that the caller can tell if it is not text.
 */
export function toUtf8(content: Buffer): Buffer {
  return getBOMEncoding(content) === null ? content : Buffer.from(legacyHookDecode(content));
}

/** Reads a text file in UTF-8, or in UTF-16 with a byte-order mark. Rejects like `fs.readFile`. */
export async function readText(file: string): Promise<string> {
  const text = legacyHookDecode(await readFile(file));
  // YAML and kubectl treat a lone carriage return as a line break, but the `yaml` package does not.
  return text.replaceAll(/\r(?!\n)/g, '\n');
}
