import { describe, expect, test } from 'vitest';
import { parseGoDuration, RequestTimeouts } from '../../../src/webhook/server/request-timeout.ts';

describe('parseGoDuration', () => {
  test.each([
    ['5s', 5_000],
    ['1m30s', 90_000],
    ['500ms', 500],
    ['1.5s', 1_500],
    ['.5s', 500],
    ['1h', 3_600_000],
    ['250us', 0.25],
    ['250µs', 0.25],
  ])('reads %s as %d ms', (text, expected) => {
    expect(parseGoDuration(text)).toBeCloseTo(expected, 6);
  });

  test.each(['', '5', 's', '5 s', '-5s', '0s', '5S', '1m30', '1e3s', '9'.repeat(400), 'soon'])('refuses %j', (text) => {
    expect(parseGoDuration(text)).toBeNull();
  });
});

describe('the estimated timeout of a caller', () => {
  test.each([
    ['/validate', 10_000],
    ['/validate?', 10_000],
    ['/validate?timeout=', 10_000],
    ['/validate?timeout=soon', 10_000],
    ['/validate?timeout=0s', 10_000],
    ['/validate?timeout=5s', 5_000],
    ['/validate?dry=1&timeout=1.5s', 1_500],
    ['/validate?timeout=1h', 30_000],
    ['/validate?timeout=%zz', 10_000],
  ])('for %s is %d ms', (url, expected) => {
    const timeouts = new RequestTimeouts();
    expect(timeouts.estimateMs(url)).toBe(expected);
    expect(timeouts.estimateMs(url)).toBe(expected);
  });

  test("is reduced by up to a second if it is below the webhook's configured timeout", () => {
    const timeouts = new RequestTimeouts();
    const heard = ['10s', '5s', '2s', '1s', '10s'].map((timeout) =>
      timeouts.estimateMs(`/validate?timeout=${timeout}`),
    );
    expect(heard).toEqual([10_000, 4_000, 1_000, 500, 10_000]);
  });

  test.each(['/VALIDATE', '/validate/', 'https://localhost/validate'])(
    'is tracked per path, even if the path is spelt %s',
    (path) => {
      const timeouts = new RequestTimeouts();
      expect(timeouts.estimateMs('/validate?timeout=10s')).toBe(10_000);
      expect(timeouts.estimateMs(`${path}?timeout=5s`)).toBe(4_000);
    },
  );
});
