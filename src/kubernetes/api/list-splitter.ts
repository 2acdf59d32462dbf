/** The length from which a list is split. Parsing this much takes a few milliseconds. */
const PART_LENGTH = 256 * 1024;

/**
 * Splits the JSON text of a list, as it arrives, into shorter lists that can be parsed one at a time. Each has the
 * fields that precede `items`. The text is not validated, and a short list is not even scanned.
 */
export class ListSplitter {
  readonly #partLength: number;
  #text = '';
  #splitAtLength: number;

  constructor(partLength = PART_LENGTH) {
    this.#partLength = partLength;
    this.#splitAtLength = partLength;
  }

  /** After the last chunk: the list with all its fields, but without the items that `add` has returned. */
  get rest(): string {
    return this.#text;
  }

  /** Adds a chunk. Once there is enough text, returns a list of the items that are complete, and otherwise null. */
  add(chunk: string): string | null {
    const text = (this.#text += chunk);
    if (text.length < this.#splitAtLength) return null;
    const items = findCompleteItems(text);
    if (items !== null) this.#text = text.slice(0, items.start) + text.slice(items.end + 1);
    // Doubling keeps a long item from being scanned again with each chunk.
    this.#splitAtLength = Math.max(this.#partLength, 2 * this.#text.length);
    return items === null ? null : `${text.slice(0, items.end)}]}`;
  }
}

/** Returns the index after the `[` of the list's items, or null if the text does not reach it. */
function findItemsStart(text: string): number | null {
  const itemsField = /\s*"items"\s*:\s*\[/y;
  let separator: number | null = text.indexOf('{');
  while (separator !== null) {
    itemsField.lastIndex = separator + 1;
    if (itemsField.test(text)) return itemsField.lastIndex;
    separator = findNextComma(text, separator + 1);
  }
  return null;
}

/** Returns the range of the items that a comma follows, or null if there are none. `end` is the last such comma. */
function findCompleteItems(text: string): { readonly start: number; readonly end: number } | null {
  const start = findItemsStart(text);
  if (start === null) return null;
  let end: number | null = null;
  for (let comma = findNextComma(text, start); comma !== null; comma = findNextComma(text, comma + 1)) end = comma;
  return end === null ? null : { start, end };
}

/** Returns the index of the comma after the item or field that begins at `start`, or null if none follows it. */
function findNextComma(text: string, start: number): number | null {
  let depth = 0;
  for (let index = start; index < text.length && depth >= 0; index++) {
    const character = text[index];
    if (character === '"') index = findClosingQuote(text, index);
    else if (character === '{' || character === '[') depth++;
    else if (character === '}' || character === ']') depth--;
    else if (character === ',' && depth === 0) return index;
  }
  return null;
}

/** Returns an index beyond the text if the string is incomplete. */
function findClosingQuote(text: string, openingQuote: number): number {
  for (let quote = text.indexOf('"', openingQuote + 1); quote !== -1; quote = text.indexOf('"', quote + 1)) {
    let backslashes = 0;
    while (text[quote - backslashes - 1] === '\\') backslashes++;
    if (backslashes % 2 === 0) return quote;
  }
  return text.length;
}
