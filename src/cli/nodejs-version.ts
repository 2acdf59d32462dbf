interface NodejsProblem {
  /** `untested`: newer than all supported releases. It probably works, and may be all there is during an outage. */
  readonly kind: 'unsupported' | 'untested';
  readonly message: string;
}

/**
 * Returns null if this Node version is supported. `supportedRange` has the format of `engines` in package.json:
 * `^22.19 || ^24`.
 */
export function checkNodejsVersion(version: string, supportedRange: string): NodejsProblem | null {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  const releases = supportedRange.split('||').map((range) => range.replace('^', '').split('.').map(Number));
  if (releases.some(([releaseMajor, minMinor = 0]) => releaseMajor === major && minMinor <= minor)) return null;
  const names = releases.map(([releaseMajor, minMinor]) =>
    minMinor === undefined ? `${releaseMajor}` : `${releaseMajor}.${minMinor}+`,
  );
  const supportedList = new Intl.ListFormat('en-GB', { type: 'disjunction' }).format(names);
  if (releases.every(([releaseMajor = 0]) => releaseMajor < major)) {
    return { kind: 'untested', message: `Node ${version} is untested; if a command fails, use Node ${supportedList}` };
  }
  return {
    kind: 'unsupported',
    message: `needs Node ${supportedList}, and this is ${version}; install one of them, or put it first in your PATH`,
  };
}
