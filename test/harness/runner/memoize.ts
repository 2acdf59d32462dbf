/** Returns a function that computes its result once for each list of arguments, which must be JSON values. */
export function memoize<Args extends readonly unknown[], Result extends object>(
  compute: (...args: Args) => Result,
): (...args: Args) => Result {
  const results = new Map<string, Result>();
  return (...args) => {
    const key = JSON.stringify(args);
    const result = results.get(key) ?? compute(...args);
    results.set(key, result);
    return result;
  };
}
