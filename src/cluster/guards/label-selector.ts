/** metav1.LabelSelector; all of its requirements must hold. */
export interface LabelSelector {
  readonly matchLabels?: Readonly<Record<string, string>> | undefined;
  readonly matchExpressions?: readonly LabelRequirement[] | undefined;
}

/** One requirement of a selector; `values` is empty for Exists and DoesNotExist. */
export interface LabelRequirement {
  readonly key: string;
  readonly operator: 'In' | 'NotIn' | 'Exists' | 'DoesNotExist';
  readonly values?: readonly string[] | undefined;
}

/**
 * True if the labels match the selector. As in Kubernetes, an empty selector matches everything and
 * NotIn matches if the key is absent.
 */
export function matchesLabels(
  selector: LabelSelector,
  labels: Readonly<Record<string, string>>,
): boolean {
  return unmetBy(labels, selector).length === 0;
}

function valueOf(labels: Readonly<Record<string, string>>, key: string): string | undefined {
  return Object.hasOwn(labels, key) ? labels[key] : undefined;
}

function meets({ operator, values = [] }: LabelRequirement, value: string | undefined): boolean {
  switch (operator) {
    case 'In':
      return value !== undefined && values.includes(value);
    case 'NotIn':
      return value === undefined || !values.includes(value);
    case 'Exists':
      return value !== undefined;
    case 'DoesNotExist':
      return value === undefined;
  }
}

/**
 * Returns the requirements that the labels don't meet. `matchLabels` entries become In
 * requirements.
 */
export function unmetBy(
  labels: Readonly<Record<string, string>>,
  selector: LabelSelector,
): readonly LabelRequirement[] {
  return requirementsOf(selector).filter((one) => !meets(one, valueOf(labels, one.key)));
}

/** Returns a label key whose requirements contradict each other, or null if there is none. */
export function contradiction(selector: LabelSelector): string | null {
  // The schema reports an In without values separately.
  const all = requirementsOf(selector).filter(
    ({ operator, values = [] }) => operator !== 'In' || values.length > 0,
  );
  const keys = [...new Set(all.map(({ key }) => key))];
  return keys.find((key) => !canBeMet(all.filter((one) => one.key === key))) ?? null;
}

/** True if some set of labels matches both selectors. */
export function mayOverlap(a: LabelSelector, b: LabelSelector): boolean {
  const both = [...requirementsOf(a), ...requirementsOf(b)];
  return contradiction({ matchExpressions: both }) === null;
}

function requirementsOf({
  matchLabels = {},
  matchExpressions = [],
}: LabelSelector): readonly LabelRequirement[] {
  const equal = Object.entries(matchLabels).map(([key, value]): LabelRequirement => ({
    key,
    operator: 'In',
    values: [value],
  }));
  return [...equal, ...matchExpressions];
}

/**
 * True if the requirements on one key can all be met. Tries no value, each listed value, and one
 * unlisted value.
 */
function canBeMet(requirements: readonly LabelRequirement[]): boolean {
  const named = requirements.flatMap(({ values = [] }) => values);
  const unnamed = `${named.join('')}x`;
  return [undefined, ...named, unnamed].some((value) =>
    requirements.every((requirement) => meets(requirement, value)),
  );
}

/**
 * Formats a selector for list and watch requests. The selector must be validated first: the API
 * server would read a comma in a key or value as a separator.
 */
export function selectorText({ matchLabels = {}, matchExpressions = [] }: LabelSelector): string {
  const equal = Object.entries(matchLabels).map(([key, value]) => `${key}=${value}`);
  return [...equal, ...matchExpressions.map(requirementText)].join(',');
}

function requirementText({ key, operator, values = [] }: LabelRequirement): string {
  if (operator === 'Exists') return key;
  if (operator === 'DoesNotExist') return `!${key}`;
  return `${key} ${operator.toLowerCase()} (${values.join(',')})`;
}
