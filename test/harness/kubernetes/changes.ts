type Fields = Readonly<Record<string, unknown>>;

/**
 * Returns the patch that `kubectl apply` would send: the fields of the new manifest, and null for those that only the
 * previous one had. Undefined if nothing would change. Lists are sent whole: a merge patch replaces them, and a
 * strategic one merges them by their keys.
 */
export function diffFields(live: Fields, said: Fields, saidBefore: Fields = {}): Fields | undefined {
  const gone = Object.keys(saidBefore).filter((name) => !(name in said) && name in live);
  const changed = Object.entries(said).flatMap(([name, value]) => {
    const change = diffValue(live[name], value, saidBefore[name]);
    return change === undefined ? [] : [[name, change] as const];
  });
  const changes = [...gone.map((name) => [name, null] as const), ...changed];
  return changes.length === 0 ? undefined : Object.fromEntries(changes);
}

function diffValue(live: unknown, said: unknown, saidBefore: unknown): unknown {
  if (isFields(said) && isFields(live)) {
    return diffFields(live, said, isFields(saidBefore) ? saidBefore : {});
  }
  return isSubset(live, said) ? undefined : said;
}

/** True if the live value contains the applied one, ignoring what the API server has added. */
function isSubset(live: unknown, said: unknown): boolean {
  if (Array.isArray(said)) {
    return Array.isArray(live) && live.length === said.length && said.every((one, index) => isSubset(live[index], one));
  }
  if (!isFields(said)) return live === said;
  return isFields(live) && Object.entries(said).every(([name, value]) => isSubset(live[name], value));
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
