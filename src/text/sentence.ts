export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Capitalizes the text and appends a full stop. */
export function toSentence(text: string): string {
  return `${capitalize(text)}.`;
}
