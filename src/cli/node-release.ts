/**
 * Returns a one-line message if this Node version is unsupported, otherwise null. `needed` has the
 * format of `engines` in package.json: `^22.19 || ^24`.
 */
export function unsuitableNode(version: string, needed: string): string | null {
  const [major, minor = 0] = version.split('.').map(Number);
  const lines = needed.split('||').map((range) => range.replace('^', '').split('.').map(Number));
  if (lines.some(([line, least = 0]) => line === major && least <= minor)) return null;
  const names = lines.map(([line, least]) =>
    least === undefined ? `${line}` : `${line}.${least}+`,
  );
  const all = new Intl.ListFormat('en-GB', { type: 'disjunction' }).format(names);
  return `needs Node ${all}, and this is ${version}; install one of them, or put it first in your PATH`;
}
