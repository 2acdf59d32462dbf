/** Matches a first word that a capital would misspell: a program, or a name such as `kv-0`, `shop/kv` or `spec.suspend`. */
const LEADING_NAME = /^(?:etcd|kubectl|\S*(?:\d|[./]\w))/;

/** Capitalizes the first word, unless it is a name. */
export function capitalize(text: string): string {
  return LEADING_NAME.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1);
}

/** Capitalizes the text and appends a full stop. */
export function toSentence(text: string): string {
  return `${capitalize(text)}.`;
}
