import { isNode, parseDocument, visit, type Document, type Scalar } from 'yaml';

/** The default of 100 is too few for a kubeconfig in which each cluster's user has the same plugin. */
const CONVERSION = { maxAliasCount: 10_000 };

/**
 * Parses YAML as kubectl does: only the first document counts, merge keys (`<<`) apply, and the last value of a key
 * wins. Throws if the text is not YAML.
 */
export function parseKubectlYaml(text: string): unknown {
  // With `silent`, a second document is no error.
  const document = parseDocument(text, { prettyErrors: false, logLevel: 'silent', uniqueKeys: false });
  const [error] = document.errors;
  if (error !== undefined) throw error;
  visit(document, {
    Scalar(position, scalar) {
      if (position === 'key' && scalar.type === 'PLAIN' && scalar.source === '<<') makeMergeKey(scalar, document);
      if (Buffer.isBuffer(scalar.value)) scalar.value = scalar.value.toString();
    },
  });
  return document.toJS(CONVERSION);
}

/** Unlike in the YAML specification, a merge also replaces the keys before it, which may select another server. */
function makeMergeKey(key: Scalar, document: Document): void {
  key.addToJSMap = (_context, target, value) => {
    const sources: unknown[] = [isNode(value) ? value.toJS(document, CONVERSION) : null].flat();
    // Within a list, the first source wins.
    Object.assign(target, ...sources.toReversed());
  };
}
