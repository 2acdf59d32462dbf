import { Document, visit } from 'yaml';
import { isOnlyLines, printableJson, printableYaml } from '../text/plain.ts';

/** Formats a value as JSON or YAML, with control characters escaped so that it is safe to print. */
export function printedDocument(content: unknown, format: 'json' | 'yaml'): string {
  if (format === 'json') return printableJson(`${JSON.stringify(content, null, 2)}\n`);
  const document = new Document(content, { aliasDuplicateObjects: false });
  visit(document, {
    Scalar(_key, node) {
      // YAML supports escapes only in double-quoted strings.
      if (typeof node.value === 'string' && !isOnlyLines(node.value)) node.type = 'QUOTE_DOUBLE';
    },
  });
  return printableYaml(document.toString());
}
