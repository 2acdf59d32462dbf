import { Document, visit } from 'yaml';
import { isPrintable, escapeJsonControls, escapeYamlControls } from '../text/sanitize.ts';

/** Formats a value as JSON or YAML, with control characters escaped so that it is safe to print. */
export function formatDocument(content: unknown, format: 'json' | 'yaml'): string {
  if (format === 'json') return escapeJsonControls(`${JSON.stringify(content, null, 2)}\n`);
  const document = new Document(content, { aliasDuplicateObjects: false });
  visit(document, {
    Scalar(_key, node) {
      // YAML supports escapes only in double-quoted strings.
      if (typeof node.value === 'string' && !isPrintable(node.value)) node.type = 'QUOTE_DOUBLE';
    },
  });
  return escapeYamlControls(document.toString());
}
