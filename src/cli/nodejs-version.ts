/**
 * Returns a one-line message if this Node version is unsupported, otherwise null. `supportedRange` has the
 * format of `engines` in package.json: `^22.19 || ^24`.
 */
export function checkNodejsVersion(version: string, supportedRange: string): string | null {
  const [major, minor = 0] = version.split('.').map(Number);
  const releases = supportedRange.split('||').map((range) => range.replace('^', '').split('.').map(Number));
  if (releases.some(([releaseMajor, minMinor = 0]) => releaseMajor === major && minMinor <= minor)) return null;
  const names = releases.map(([releaseMajor, minMinor]) =>
    minMinor === undefined ? `${releaseMajor}` : `${releaseMajor}.${minMinor}+`,
  );
  const supportedList = new Intl.ListFormat('en-GB', { type: 'disjunction' }).format(names);
  return `needs Node ${supportedList}, and this is ${version}; install one of them, or put it first in your PATH`;
}
