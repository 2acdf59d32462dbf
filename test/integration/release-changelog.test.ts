import { execa } from 'execa';
import { expect, test } from 'vitest';
import { ROOT } from '../deploy/manifests.ts';

const CHANGELOG = [
  '# Changelog',
  '## 1.12.0 (unreleased)',
  '## 1.2.30 (2027-02-01)',
  '## 1.2.3',
  '## 1.2.0 (2027-01-15)',
];

function check(version: string) {
  return execa('scripts/release-changelog.sh', [version], { cwd: ROOT, input: CHANGELOG.join('\n\n'), reject: false });
}

test.each(['1.2.0', '1.2.30', '1.12.0-rc.1', '2.0.0-rc.1'])('the release %s is accepted', async (version) => {
  expect(await check(version)).toMatchObject({ exitCode: 0, stderr: '' });
});

test.each([
  ['1.12.0', 'has no date in "## 1.12.0 (unreleased)"'],
  ['1.2.3', 'has no date in "## 1.2.3"'],
  ['2.0.0', 'has no section for 2.0.0'],
])('the release %s is rejected, because the changelog %s', async (version, problem) => {
  const { exitCode, stderr } = await check(version);
  expect(exitCode).toBe(1);
  expect(stderr).toContain(problem);
  expect(stderr).toContain(`Give the section the heading "## ${version} (`);
});
