export function upperFirst(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Capitalizes the text and appends a full stop. */
export function sentence(words: string): string {
  return `${upperFirst(words)}.`;
}
