import { globSync, readFileSync } from 'node:fs';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { explain } from '../../src/cli/explain/explain.ts';
import { EXPLAINED_REASONS } from '../../src/cli/explain/reasons.ts';
import { captureOutput } from '../cli/capture-output.ts';

const ROOT = new URL('../../', import.meta.url);
const SETS_REASON = /(?:break-glass|BREAK_GLASS_ANNOTATION\})=/;
const SETS_EXPIRY = /(?:break-glass-until|UNTIL_ANNOTATION\})=\S/;
const REMOVES_REASON = /(?:break-glass|BREAK_GLASS_ANNOTATION\})-(?!until)/;
const REMOVES_EXPIRY = /(?:break-glass-until|UNTIL_ANNOTATION\})-/;

function readLines(...patterns: readonly string[]): readonly string[] {
  const texts = globSync(patterns, { cwd: ROOT }).map((file) => readFileSync(new URL(file, ROOT), 'utf8'));
  return texts.flatMap((text) => text.replaceAll('\\\n', '').split('\n'));
}

function explainAll(columns: number): readonly string[] {
  const { streams, out } = captureOutput(columns);
  for (const reason of EXPLAINED_REASONS) explain({ command: 'explain', reason }, streams);
  return out().split('\n');
}

const PRINTED = {
  'the source': readLines('{src,scripts}/**/*.{ts,sh}'),
  'the denials for pods': readLines('test/decision/cases/*.txt'),
  'the denials for PVCs': readLines('test/claims/cases.txt'),
  'the admission policies': readLines('deploy/**/*.{yaml,txt}'),
  'explain on a narrow terminal': explainAll(80),
  "the restore's listing": readLines('test/restore/cases/*.txt'),
  'the manual': readLines('README.md', '{docs,deploy}/**/*.md'),
};

test.each(Object.entries(PRINTED))('each override in %s replaces any earlier expiry with a new one', (_, lines) => {
  const overrides = lines.filter((line) => SETS_REASON.test(line));
  expect(overrides).not.toEqual([]);
  expect(overrides.filter((line) => !SETS_EXPIRY.test(line) || !line.includes('--overwrite'))).toEqual([]);
  expect(lines.filter((line) => REMOVES_EXPIRY.test(line) && !REMOVES_REASON.test(line))).toEqual([]);
});

test("each override in the restore's listing comes just before the deletion of its object", () => {
  const lines = PRINTED["the restore's listing"];
  for (const [index, line] of lines.entries()) {
    if (!SETS_REASON.test(line)) continue;
    expect(lines[index + 1]).toContain(line.replace(' annotate ', ' delete ').replace(/--overwrite.*/, ''));
  }
});

test.each(['UTC', 'PST8PDT', 'NPT-5:45'])(
  'a shell in the time zone %s computes an expiry in 15 minutes',
  async (TZ) => {
    const expiries = new Set(
      Object.values(PRINTED)
        .flat()
        .join('\n')
        .match(/(?<=break-glass-until=)"\$[^"]+"/g),
    );
    expect(expiries.size).toBe(1);
    const startMs = Date.now();
    const { stdout } = await execa('sh', ['-c', `echo ${[...expiries].join('')}`], { env: { TZ } });
    expect(stdout).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/);
    const computedAtMs = Date.parse(stdout) - 15 * 60_000;
    expect(computedAtMs).toBeGreaterThan(startMs - 1_000);
    expect(computedAtMs).toBeLessThanOrEqual(Date.now());
  },
);
