import { readFile } from 'node:fs/promises';

/** Maps the first three bytes of a file, in hex, to its encoding. */
const ENCODINGS: readonly (readonly [RegExp, string])[] = [
  [/^efbbbf/, 'utf-8'],
  [/^fffe/, 'utf-16le'],
  [/^feff/, 'utf-16be'],
  // Without a byte-order mark, a zero byte in the first character means UTF-16, since our inputs
  // start with ASCII. The YAML specification uses the same rule.
  [/^(?!00)..00/, 'utf-16le'],
  [/^00(?!00)../, 'utf-16be'],
];

/**
 * Converts text to UTF-8 without a byte-order mark. PowerShell's `>` and Windows editors write
 * UTF-16, or UTF-8 with a mark.
 */
export function toUtf8(content: Buffer): Buffer {
  const start = content.toString('hex', 0, 3);
  const encoding = ENCODINGS.find(([pattern]) => pattern.test(start))?.[1];
  // TextDecoder strips the byte-order mark.
  return encoding === undefined ? content : Buffer.from(new TextDecoder(encoding).decode(content));
}

/** Reads a text file in UTF-8 or UTF-16. Rejects like `fs.readFile`. */
export async function readText(file: string): Promise<string> {
  const text = toUtf8(await readFile(file)).toString();
  // YAML and kubectl treat a lone carriage return as a line break, but the `yaml` package does not.
  return text.replaceAll(/\r(?!\n)/g, '\n');
}
