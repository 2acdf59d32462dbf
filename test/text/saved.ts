function bigEndian(text: string): Buffer {
  return Buffer.from(text, 'utf16le').swap16();
}

/** How editors and shells save a text. */
export const SAVED: Readonly<Record<string, (text: string) => Buffer>> = {
  'plain UTF-8': (text) => Buffer.from(text),
  'UTF-8 with a byte-order mark': (text) => Buffer.from(`\uFEFF${text}`),
  "PowerShell's >": (text) => Buffer.from(`\uFEFF${text.replaceAll('\n', '\r\n')}`, 'utf16le'),
  'UTF-16, big end first': (text) => bigEndian(`\uFEFF${text}`),
  'UTF-16 without a mark': (text) => Buffer.from(text, 'utf16le'),
  'UTF-16 without a mark, big end first': bigEndian,
};
