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
  { matchLabels = {}, matchExpressions = [] }: LabelSelector,
  labels: Readonly<Record<string, string>>,
): boolean {
  return (
    Object.keys(matchLabels).every((key) => getLabel(labels, key) === matchLabels[key]) &&
    matchExpressions.every((requirement) => meetsRequirement(requirement, getLabel(labels, requirement.key)))
  );
}

function getLabel(labels: Readonly<Record<string, string>>, key: string): string | undefined {
  return Object.hasOwn(labels, key) ? labels[key] : undefined;
}

function meetsRequirement({ operator, values = [] }: LabelRequirement, value: string | undefined): boolean {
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
export function findUnmetRequirements(
  labels: Readonly<Record<string, string>>,
  selector: LabelSelector,
): readonly LabelRequirement[] {
  return toRequirements(selector).filter(
    (requirement) => !meetsRequirement(requirement, getLabel(labels, requirement.key)),
  );
}

/** Returns a label key whose requirements contradict each other, or null if there is none. */
export function findContradictoryKey(selector: LabelSelector): string | null {
  // Skip an In requirement without values: schema validation already reports it as an error of its own.
  const requirements = toRequirements(selector).filter(
    ({ operator, values = [] }) => operator !== 'In' || values.length > 0,
  );
  const keys = [...new Set(requirements.map(({ key }) => key))];
  return keys.find((key) => !canBeMet(requirements.filter((requirement) => requirement.key === key))) ?? null;
}

/** True if some set of labels matches both selectors. */
export function mayOverlap(a: LabelSelector, b: LabelSelector): boolean {
  const requirements = [...toRequirements(a), ...toRequirements(b)];
  return findContradictoryKey({ matchExpressions: requirements }) === null;
}

/** Returns all requirements of a selector. `matchLabels` entries become In requirements. */
export function toRequirements({
  matchLabels = {},
  matchExpressions = [],
}: LabelSelector): readonly LabelRequirement[] {
  const equalities = Object.entries(matchLabels).map(([key, value]): LabelRequirement => ({
    key,
    operator: 'In',
    values: [value],
  }));
  return [...equalities, ...matchExpressions];
}

/**
 * True if the requirements on one key can all be met. It is enough to try an absent label, each value that the
 * requirements list, and one value that they don't list.
 */
function canBeMet(requirements: readonly LabelRequirement[]): boolean {
  const listedValues = requirements.flatMap(({ values = [] }) => values);
  const unlistedValue = `${listedValues.join('')}x`;
  return [undefined, ...listedValues, unlistedValue].some((value) =>
    requirements.every((requirement) => meetsRequirement(requirement, value)),
  );
}

/**
 * Formats a selector for list and watch requests. The selector must be validated first: the API
 * server would read a comma in a key or value as a separator.
 */
export function formatSelector({ matchLabels = {}, matchExpressions = [] }: LabelSelector): string {
  const equalities = Object.entries(matchLabels).map(([key, value]) => `${key}=${value}`);
  return [...equalities, ...matchExpressions.map(formatRequirement)].join(',');
}

function formatRequirement({ key, operator, values = [] }: LabelRequirement): string {
  if (operator === 'Exists') return key;
  if (operator === 'DoesNotExist') return `!${key}`;
  return `${key} ${operator.toLowerCase()} (${values.join(',')})`;
}
