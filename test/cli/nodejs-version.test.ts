import { describe, expect, test } from 'vitest';
import lock from '../../package-lock.json' with { type: 'json' };
import packageJson from '../../package.json' with { type: 'json' };
import { checkNodejsVersion } from '../../src/cli/nodejs-version.ts';

const NEEDED = packageJson.engines.node;

describe('the Node version', () => {
  test.each(['22.19.0', '22.23.3', '24.0.0', '24.21.0', '26.10.0'])('is accepted when it is %s', (version) => {
    expect(checkNodejsVersion(version, NEEDED)).toBeNull();
  });

  test.each(['18.20.8', '20.20.2', '22.18.0', '23.11.1', '25.9.0'])(
    'is rejected in one line when it is %s',
    (version) => {
      expect(checkNodejsVersion(version, NEEDED)).toEqual({
        kind: 'unsupported',
        message: `needs Node 22.19+, 24 or 26, and this is ${version}; install one of them, or put it first in your PATH`,
      });
    },
  );

  test.each(['27.0.0', '28.1.0', '100.0.0'])('is only untested when it is %s', (version) => {
    expect(checkNodejsVersion(version, NEEDED)).toEqual({
      kind: 'untested',
      message: `Node ${version} is untested; if a command fails, use Node 22.19+, 24 or 26`,
    });
  });

  test('that is required is the oldest that all packages support', () => {
    const minors = [...JSON.stringify(lock).matchAll(/"node":">= ?22\.(\d+)/g)];
    const newest = Math.max(...minors.map(([, minor]) => Number(minor)));
    expect(NEEDED).toBe(`^22.${newest} || ^24 || ^26`);
  });
});
