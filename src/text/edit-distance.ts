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

/** Returns the candidate that a mistyped word most likely means, or undefined if none is close. */
export function findClosest(word: string, candidates: readonly string[]): string | undefined {
  const typed = word.toLowerCase();
  return candidates
    .filter((candidate) => isTypo(typed, candidate))
    .toSorted((a, b) => editDistance(typed, a) - editDistance(typed, b))[0];
}

const MIN_LENGTH_FOR_ONE_EDIT = 3;
/** In a shorter word, two edits can make another word: `restart` must not suggest `restore`. */
const MIN_LENGTH_FOR_TWO_EDITS = 8;

function isTypo(typed: string, candidate: string): boolean {
  if (typed.length < MIN_LENGTH_FOR_ONE_EDIT) return false;
  const hasSwappedLetters = sortLetters(typed) === sortLetters(candidate);
  const maxEdits = hasSwappedLetters || typed.length >= MIN_LENGTH_FOR_TWO_EDITS ? 2 : 1;
  return editDistance(typed, candidate) <= maxEdits;
}

function sortLetters(word: string): string {
  return Array.from(word).toSorted().join('');
}
