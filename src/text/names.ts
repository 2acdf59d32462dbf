/** The number of names that a message lists before it says "and N more". */
export const MAX_NAMES_SHOWN = 5;

/** Joins the first few names with commas and appends how many more there are. */
export function formatNames(names: readonly string[], limit = MAX_NAMES_SHOWN): string {
  const shown = names.slice(0, limit).join(', ');
  return names.length > limit ? `${shown} and ${names.length - limit} more` : shown;
}
