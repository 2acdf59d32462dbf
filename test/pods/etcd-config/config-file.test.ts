import { expect, test } from 'vitest';
import { guessConfigFile, parseConfigFile } from '../../../src/pods/etcd-config/config-file.ts';

function readDataDir(text: string): string | null {
  const options = parseConfigFile(text);
  return options instanceof Error ? options.message : options.getValue('data-dir');
}

test.each(['\n', '\r\n', '\r'])('reads a file with a byte order mark whose lines end in %j', (end) => {
  expect(readDataDir(['\uFEFF# etcd', 'data-dir: /old', 'data-dir: /data', ''].join(end))).toBe('/data');
});

test('a file with a syntax error gives only a guess', () => {
  const template = 'data-dir: /data\nname: @NAME@\n';
  expect(readDataDir(template)).toBe('it is not YAML');
  expect(guessConfigFile(template)?.getValue('data-dir')).toBe('/data');
});

test('a list that contains itself has no value', () => {
  expect(readDataDir('data-dir: &list [*list]')).toBeNull();
});
