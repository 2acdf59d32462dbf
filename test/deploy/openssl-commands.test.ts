/** macOS ships LibreSSL 3.3 as `openssl`. It has other defaults than OpenSSL, and lacks some of its options. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ROOT } from './manifests.ts';

const COMMANDS = globSync(['README.md', '{deploy,docs,scripts}/**/*.{md,sh}'], { cwd: ROOT }).flatMap((file) => {
  const text = readFileSync(join(ROOT, file), 'utf8').replaceAll(/\\\n\s*/g, '');
  return Array.from(text.matchAll(/openssl (req|x509|verify) .*/g), ([command]) => `${file}: ${command}`);
});

const findCommands = (pattern: RegExp) => COMMANDS.filter((command) => pattern.test(command));

test.each([
  // Go rejects what LibreSSL makes by default: SHA-1 signatures, and keys with explicit curve parameters.
  ['signs', /openssl (req|x509 -req) /, '-sha256'],
  ['creates an EC key', /-newkey ec /, '-pkeyopt ec_param_enc:named_curve'],
])('each openssl command that %s overrides the default of LibreSSL', (_, pattern, option) => {
  const commands = findCommands(pattern);
  expect(commands).not.toEqual([]);
  expect(commands.filter((command) => !command.includes(option))).toEqual([]);
});

test('no openssl command has an option that LibreSSL lacks', () => {
  expect(findCommands(/ -(ext|verify_hostname|checkhost|noenc|copy_extensions) /)).toEqual([]);
});
