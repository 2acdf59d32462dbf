import { execa } from 'execa';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { formatHelp } from '../../src/cli/help.ts';
import { COMMANDS } from '../../src/cli/options.ts';
import { createTemporaryDirectory } from '../harness/processes/reaper.ts';

describe.each([...COMMANDS])('help of %s', (name, { options }) => {
  const text = formatHelp(name);

  test('has each option on a line of its own', () => {
    for (const { flags } of options) expect(text).toContain(`\n  ${flags}`);
  });

  test('describes each option by more than its default', () => {
    expect(options.filter(({ description }) => !/^[^(]/.test(description))).toEqual([]);
  });

  test('begins the description of each mode on a new line', () => {
    expect(text).not.toMatch(/\S *(direct|webhook|healthy): /);
  });

  test('lists all choices of each option', () => {
    for (const { choices = [] } of options) {
      for (const value of choices) expect(text).toContain(value);
    }
  });

  test('has its examples before any list of options', () => {
    expect(text.match(/^(?:Examples|Options|Connection options)\b/m)?.[0]).toBe('Examples');
  });

  test('begins with its own usage line, and is listed in the overview', () => {
    expect(text).toMatch(new RegExp(`^Usage: etcd-guard ${name}\\b`));
    expect(formatHelp(null)).toMatch(new RegExp(`^  etcd-guard ${name}\\b`, 'm'));
  });
});

test.each([null, ...COMMANDS.keys()])('the help of %s fits in 100 columns', (topic) => {
  expect(
    formatHelp(topic)
      .split('\n')
      .filter((line) => line.length > 100),
  ).toEqual([]);
});

test.each([
  ['status', ['--watch', '--namespace', '--guards'], ['--kubeconfig', '--as', '--user', '--token']],
  ['restore', ['--from', '--namespace', '--user'], ['--kubeconfig', '--context', '--as']],
])('the help of %s lists its own options before the connection options', (name, own, connection) => {
  const sections = formatHelp(name).split('\n\n');
  const listFlags = (title: string) =>
    sections.find((section) => section.startsWith(title))?.match(/(?<=^ {2}(?:-\w, )?)--[\w-]+/gm) ?? [];
  expect(listFlags('Options:')).toEqual(expect.arrayContaining(own));
  expect(listFlags('Connection options')).toEqual(expect.arrayContaining(connection));
});

test('the help of serve has no empty section for connection options', () => {
  expect(formatHelp('serve').match(/^.*options.*:$/gim)).toEqual(['Options:']);
});

test('the last example of completion writes an executable for kubectl', async ({ onTestFinished }) => {
  const home = await createTemporaryDirectory('completion');
  onTestFinished(() => home.remove());
  const [example = ''] = /# kubectl 1\.26.+?\n\n/s.exec(formatHelp('completion')) ?? [];
  await execa('sh', ['-ec', example], { env: { HOME: home.path } });
  const file = join(home.path, '.local/bin/kubectl_complete-etcd_guard');
  expect(await readFile(file, 'utf8')).toBe('#!/bin/sh\nexec kubectl etcd-guard __complete "$@"\n');
  expect((await stat(file)).mode & 0o100).toBe(0o100);
});
