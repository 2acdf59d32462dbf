import leven from 'leven';

/** Returns the candidate that a mistyped word most likely means, or undefined if none is close. */
export function findClosest(word: string, candidates: readonly string[]): string | undefined {
  const typed = word.toLowerCase();
  return candidates
    .filter((candidate) => isTypo(typed, candidate))
    .toSorted((a, b) => leven(typed, a) - leven(typed, b))[0];
}

const MIN_LENGTH_FOR_ONE_EDIT = 3;
/** In a shorter word, two edits can make another word: `restart` must not suggest `restore`. */
const MIN_LENGTH_FOR_TWO_EDITS = 8;

function isTypo(typed: string, candidate: string): boolean {
  if (typed.length < MIN_LENGTH_FOR_ONE_EDIT) return false;
  const hasSwappedLetters = sortLetters(typed) === sortLetters(candidate);
  const maxEdits = hasSwappedLetters || typed.length >= MIN_LENGTH_FOR_TWO_EDITS ? 2 : 1;
  return leven(typed, candidate) <= maxEdits;
}

function sortLetters(word: string): string {
  return Array.from(word).toSorted().join('');
}
