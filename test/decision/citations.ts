/** Reads citations of the decision tables' rows, such as "row `leader`" or "rows `learner` and `not-a-member`". */

/** The space between two words, which may wrap to the next line of a comment. */
const GAP = String.raw`(?:[ \t]*\n[ \t]*(?:[#*>]|//)?[ \t]*|[ \t]+)`;
const NAME = '`[^`\\n]+`';
const SEPARATOR = `(?:,?${GAP}(?:and|or|to)|,)${GAP}`;
const BY_NAME = new RegExp(`\\b(?:(not|before)${GAP})?rows?${GAP}(${NAME}(?:${SEPARATOR}${NAME})*)`, 'gi');
const BY_NUMBER = new RegExp(`\\brows?${GAP}[#\`]?\\d+|#row-\\d+`, 'gi');

interface Citation {
  readonly name: string;
  /** True after "not" or "before", which say that another row decides. */
  readonly isExcluded: boolean;
}

export function findCitations(text: string): readonly Citation[] {
  return [...text.matchAll(BY_NAME)].flatMap(([, exclusion, list = '']) =>
    [...list.matchAll(/`([^`]+)`/g)].map(([, name = '']) => ({ name, isExcluded: exclusion !== undefined })),
  );
}

export function findCitationsByNumber(text: string): readonly string[] {
  return text.match(BY_NUMBER) ?? [];
}

/**
 * Compares the comments in a file of text cases with the rows that decide. A comment covers the cases up to the next
 * comment. Each row that it cites must decide one of them, and one of those rows must decide the first. A row that is
 * cited after "not" or "before" must not decide the first.
 */
export function findWrongCitations<Case extends { readonly comment: string }>(
  cases: readonly Case[],
  findDecidingRows: (one: Case) => readonly string[],
): readonly string[] {
  return cases.flatMap(({ comment }, start) => {
    const citations = findCitations(comment);
    if (citations.length === 0) return [];
    const end = cases.findIndex((one, at) => at > start && one.comment !== '');
    const deciding = cases.slice(start, end === -1 ? undefined : end).map(findDecidingRows);
    const [first = []] = deciding;
    const cited = citations.filter(({ isExcluded }) => !isExcluded).map(({ name }) => name);
    const excluded = citations.filter(({ isExcluded }) => isExcluded).map(({ name }) => name);
    const isRight =
      cited.every((name) => deciding.flat().includes(name)) &&
      (cited.length === 0 || cited.some((name) => first.includes(name))) &&
      !excluded.some((name) => first.includes(name));
    return isRight
      ? []
      : [`${comment}\nThe cases are decided by: ${deciding.map((rows) => rows.join('+')).join(', ')}`];
  });
}
