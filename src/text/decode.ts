import { readFile } from 'node:fs/promises';

/** What the first three bytes tell, in hexadecimal digits. */
const ENCODINGS: readonly (readonly [RegExp, string])[] = [
  [/^efbbbf/, 'utf-8'],
  [/^fffe/, 'utf-16le'],
  [/^feff/, 'utf-16be'],
  // No text has a zero byte in UTF-8, and what is read here begins with ASCII; YAML tells them apart so, too.
  [/^(?!00)..00/, 'utf-16le'],
  [/^00(?!00)../, 'utf-16be'],
];

/**
 * The same text in plain UTF-8, whatever wrote it: PowerShell's `>` and Windows' editors write UTF-16,
 * and put a byte-order mark before UTF-8 too.
 */
export function utf8(content: Buffer): Buffer {
  const start = content.toString('hex', 0, 3);
  const encoding = ENCODINGS.find(([pattern]) => pattern.test(start))?.[1];
  // The decoder leaves out the mark.
  return encoding === undefined ? content : Buffer.from(new TextDecoder(encoding).decode(content));
}

/** What is in the file, as text; rejects like `fs.readFile`. */
export async function readText(file: string): Promise<string> {
  const text = utf8(await readFile(file)).toString();
  // YAML, and so kubectl, ends a line at a carriage return alone, too; our parser does not.
  return text.replaceAll(/\r(?!\n)/g, '\n');
}
