/** The API server's default timeout for a webhook. */
const DEFAULT_TIMEOUT_MS = 10_000;

/** The longest timeout that a webhook configuration may set (timeoutSeconds: 30). */
const MAX_TIMEOUT_MS = 30_000;

const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  // Go accepts both the micro sign (U+00B5) and the Greek letter mu (U+03BC).
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
};

const DURATION = /^(?:(?:\d+\.?\d*|\.\d+)(?:ns|us|µs|μs|ms|s|m|h))+$/;
const DURATION_PART = /(\d+\.?\d*|\.\d+)(ns|us|µs|μs|ms|s|m|h)/g;

/** Parses a positive Go duration (`1m30s`, `500ms`) into milliseconds. Returns null for anything else. */
export function parseGoDuration(text: string): number | null {
  if (text.length > 64 || !DURATION.test(text)) return null;
  let total = 0;
  for (const [, amount, unit] of text.matchAll(DURATION_PART)) {
    total += Number(amount) * (UNIT_MS[unit ?? ''] ?? Number.NaN);
  }
  return total > 0 && Number.isFinite(total) ? total : null;
}

/** The most that the API server adds to a timeout by rounding it up to whole seconds. */
const ROUNDING_MS = 1_000;

/**
 * Estimates how long the API server waits for one webhook. The API server puts a `timeout` in the URL: the time that is
 * left for its own request, rounded up to whole seconds and capped at `timeoutSeconds`. The longest timeout seen so far
 * is assumed to be that cap, and therefore exact. A shorter timeout may have been rounded up, so the API server may
 * stop waiting up to a second earlier.
 */
export class RequestTimeouts {
  #longestMs = 0;
  /** Nearly every request has the same URL as the one before it. */
  #last = { url: '', timeoutMs: DEFAULT_TIMEOUT_MS };

  /** Returns how long the API server is sure to wait, from the URL's `timeout` (10 s if missing or invalid). */
  estimateMs(url: string): number {
    if (url !== this.#last.url) this.#last = { url, timeoutMs: parseTimeout(url) };
    const { timeoutMs } = this.#last;
    this.#longestMs = Math.max(timeoutMs, this.#longestMs);
    if (timeoutMs === this.#longestMs) return timeoutMs;
    return Math.max(timeoutMs - ROUNDING_MS, timeoutMs / 2);
  }
}

function parseTimeout(url: string): number {
  const [, query] = url.split('?', 2);
  const text = new URLSearchParams(query).get('timeout');
  const timeoutMs = text === null ? null : parseGoDuration(text);
  return timeoutMs === null ? DEFAULT_TIMEOUT_MS : Math.min(timeoutMs, MAX_TIMEOUT_MS);
}
