import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { ApiError, toApiError } from '../../src/kubernetes/api/api.ts';
import { createLogger } from '../../src/telemetry/logger.ts';
import { ExpectedError, formatError } from '../../src/text/error.ts';

function catchError(work: () => unknown): unknown {
  try {
    return work();
  } catch (error) {
    return error;
  }
}

function buggyFunction(): never {
  throw new Error('no rule applied');
}

function formatLogLine(error: unknown): string {
  let line = '';
  createLogger('error', { write: (text) => void (line = text) }).error({ err: error }, 'failed');
  return line;
}

const REFUSED = Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' });

describe.each([
  ['the command line', formatError],
  ['the log', formatLogLine],
])('an error in %s', (_where, format) => {
  test.each([
    ['is thrown', catchError(buggyFunction)],
    ['is the cause of another', new Error('outer', { cause: catchError(buggyFunction) })],
    ['is caught by background work', toApiError(catchError(buggyFunction), 'its status could not be updated')],
  ])('has the stack trace of a bug that %s', (_how, error) => {
    expect(format(error)).toMatch(/Error: no rule applied(\n|\\n) +at buggyFunction /);
  });

  test('has the stack trace of a TypeError that was taken for a network error', () => {
    const bug = catchError(() => Reflect.get(JSON.parse('null'), 'items'));
    expect(format(new ApiError('unreachable', "can't reach it", bug))).toMatch(/TypeError: .* at catchError /s);
  });

  test.each([
    new ExpectedError('it failed'),
    new ApiError('unreachable', 'it failed', REFUSED),
    new ApiError('refused', 'it failed'),
    toApiError(new ExpectedError('it timed out'), 'it failed'),
    'it failed',
  ])('has no stack trace if it is expected: %#', (error) => {
    expect(format(error)).toContain('it failed');
    expect(format(error).trimEnd()).not.toMatch(/\n|\\n|stack/);
  });

  test.each([
    ['a property', Object.assign(new Error('failed'), { headers: { authorization: 'hunter2' }, body: 'hunter2' })],
    ['a cause that is not an error', new Error('failed', { cause: { password: 'hunter2' } })],
    ['a header', new Error('sent Bearer hunter2hunter2')],
    ['a JWT', new Error('rejected eyJhunter2.a.b')],
    ['a key', new Error('bad -----BEGIN PRIVATE KEY-----hunter2')],
    ['a URL', new Error("can't use https://admin:hunter2@proxy:3128")],
    ['a JSON text', catchError(() => JSON.parse('{"password":hunter2}'))],
    ['a JSON text of several lines', catchError(() => JSON.parse('{"a":hunter2\n}'))],
    ['a YAML text', catchError(() => parse('password: hunter2: x\n'))],
    ['an argument', catchError(() => Buffer.alloc(JSON.parse('"hunter2"')))],
    ['a line that looks like a frame', new Error('failed:\n    at hunter2')],
  ])('leaves out a secret in %s', (_place, error) => {
    for (const thrown of [error, new Error('outer', { cause: error }), toApiError(error, 'it failed')]) {
      expect(format(thrown)).toContain('    at ');
      expect(format(thrown)).not.toContain('hunter2');
    }
  });

  test('ends although it is its own cause', () => {
    const error = new Error('circular');
    error.cause = error;
    expect(format(error)).toContain('circular');
  });
});
