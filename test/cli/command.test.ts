import { expect, test } from 'vitest';
import { CommandError, reportCommandError } from '../../src/cli/command.ts';
import { ApiError } from '../../src/kubernetes/api/api.ts';
import { captureOutput } from './capture-output.ts';

test.each([
  ['a bug', new Error('no rule applied'), /^etcd-guard: it failed\nunexpected error: Error: no rule applied\n +at /],
  ['an expected error', new ApiError('timeout', 'no answer'), /^etcd-guard: it failed\n$/],
])(
  'a command that fails because of %s keeps its exit code, and only a bug adds a stack trace',
  (_what, cause, text) => {
    const { streams, err } = captureOutput();
    expect(reportCommandError(new CommandError(['it failed'], 1, cause), streams)).toBe(1);
    expect(err()).toMatch(text);
  },
);
