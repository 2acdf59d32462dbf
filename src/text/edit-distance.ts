/** Returns the Levenshtein distance between two strings. */
export function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (const [i, letter] of Array.from(a).entries()) {
    const nextRow = [i + 1];
    for (const [j, otherLetter] of Array.from(b).entries()) {
      const substitutionCost = (row[j] ?? 0) + (letter === otherLetter ? 0 : 1);
      nextRow.push(Math.min(substitutionCost, (row[j + 1] ?? 0) + 1, (nextRow[j] ?? 0) + 1));
    }
    row = nextRow;
  }
  return row.at(-1) ?? 0;
}
