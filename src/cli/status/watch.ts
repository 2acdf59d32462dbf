import { setTimeout as delay } from 'node:timers/promises';
import type { ConfigOf } from '../options.ts';
import { raceWithSignal } from '../../concurrency/abort.ts';
import { ApiError } from '../../kubernetes/api/api.ts';
import { describeRetriedError } from '../command.ts';
import type { Streams, Terminal } from '../streams.ts';
import { describeChanges, LeaderTracker } from './changes.ts';
import { formatStatusTables, formatStatus } from './output.ts';
import { openScreen, type Line } from './screen.ts';
import type { StatusReport } from './report.ts';

/** The time between polls, so that at most one JSON or YAML document is printed per second. */
const POLL_INTERVAL_MS = 1_000;
/** On a terminal, the duration of a poll is subtracted from the sleep, down to this minimum. */
const MIN_SCREEN_SLEEP_MS = 250;
/** The timeout of a poll. Each member gets 0.75 s of it, so that a hung member does not delay the display. */
const WATCH_TIMEOUT_MS = 2_500;
/**
 * A poll that is still running after this time is reported as a failure, and its result is shown when it arrives.
 * Polls can be this slow while an API server starts, for example.
 */
const SLOW_POLL_MS = 5_000;
/** Write at least this often, because only a write detects a closed pipe, as with `head`. */
const HEARTBEAT_MS = 10_000;

/** A credential plugin writes to the terminal itself, so the next redraw erases its message. */
const LOGIN_HINT = "To see the login's own messages, run this command without --watch.";

interface WatchSource {
  /** Reads the status. The timeout for each member is derived from `timeoutMs`, as in a review. */
  readonly poll: (timeoutMs: number) => Promise<StatusReport>;
  /** The report that was read before the watch began. */
  readonly first: StatusReport;
  /** True while a poll waits for a login, whose prompt must stay on the screen. */
  readonly isLoggingIn?: () => boolean;
}

/** Runs `etcd-guard status --watch` until the program is stopped. Survives an outage of the API server. */
export async function watch(
  source: WatchSource,
  output: ConfigOf<'status'>['output'],
  streams: Streams,
): Promise<void> {
  const { terminal } = streams;
  if (output === 'table' && terminal !== null) return watchScreen(source, terminal, streams);
  return watchStream(source, output, streams);
}

/** A report, or the failure that prevented it. */
type PollResult =
  | { readonly report: StatusReport; readonly failure?: never; readonly isLoginFailure?: never }
  | { readonly failure: string; readonly isLoginFailure?: boolean; readonly report?: never };

/** Yields a poll result every second until stopped. */
async function* pollRepeatedly(
  { poll, isLoggingIn }: WatchSource,
  { stop }: Streams,
  minSleepMs = POLL_INTERVAL_MS,
): AsyncGenerator<PollResult, void> {
  let startedAtMs = performance.now();
  for (;;) {
    const sleepMs = Math.max(minSleepMs, startedAtMs + POLL_INTERVAL_MS - performance.now());
    await delay(sleepMs, undefined, { signal: stop }).catch(() => undefined);
    if (stop.aborted) return;
    startedAtMs = performance.now();
    const pending = tryPoll(poll);
    const slowPollSignal = AbortSignal.timeout(SLOW_POLL_MS);
    const earlyResult = await raceWithSignal(pending, slowPollSignal).catch(() => null);
    if (earlyResult === null && !isLoggingIn?.()) yield { failure: `no answer for ${SLOW_POLL_MS / 1_000} s` };
    yield await pending;
  }
}

async function tryPoll(poll: WatchSource['poll']): Promise<PollResult> {
  try {
    return { report: await poll(WATCH_TIMEOUT_MS) };
  } catch (error) {
    return { failure: describeRetriedError(error), isLoginFailure: isCausedByLogin(error) };
  }
}

function isCausedByLogin(error: unknown): boolean {
  if (error instanceof ApiError) return error.code === 'login';
  return error instanceof Error && isCausedByLogin(error.cause);
}

async function watchScreen(source: WatchSource, terminal: Terminal, streams: Streams): Promise<void> {
  const { first, isLoggingIn } = source;
  const leaders = new LeaderTracker();
  let last = { report: first, refreshedAt: new Date() };
  let failure: string | null = null;
  leaders.observe(first.guards, performance.now());
  const getLines = (): readonly Line[] => [
    {
      text: `Refreshed ${last.refreshedAt.toISOString().slice(11, 19)}Z, Ctrl-C ends`,
      style: 'dim',
    },
    ...(failure === null ? [] : `NOT REFRESHED: ${failure}`.split('\n').map(toAlertLine)),
    ...leaders.listAlerts(performance.now()).map(toAlertLine),
    { text: '' },
    ...splitLines(formatStatusTables(last.report, terminal.size().columns)),
  ];
  const screen = openScreen(streams, terminal, getLines, isLoggingIn);
  try {
    screen.draw();
    for await (const result of pollRepeatedly(source, streams, MIN_SCREEN_SLEEP_MS)) {
      failure = result.isLoginFailure ? `${result.failure}\n${LOGIN_HINT}` : (result.failure ?? null);
      if (result.report !== undefined) {
        last = { report: result.report, refreshedAt: new Date() };
        leaders.observe(result.report.guards, performance.now());
      }
      screen.draw();
    }
  } finally {
    screen.close();
  }
}

function splitLines(tables: string): readonly Line[] {
  const lines = tables.trimEnd().split('\n');
  return lines.map((text) => ({ text }));
}

function toAlertLine(text: string): Line {
  return { text, style: ['bold', 'black', 'bgYellow'] };
}

/**
 * Watches without a terminal screen. After the first full report, table output prints one line per change. JSON and
 * YAML output prints the full report again when it changes, and an empty line as the heartbeat.
 */
async function watchStream(source: WatchSource, output: ConfigOf<'status'>['output'], streams: Streams): Promise<void> {
  const heartbeatText = output === 'table' ? 'no change' : '';
  let last = source.first;
  let writtenAtMs = performance.now();
  const throttle = new ErrorThrottle();
  streams.out(formatStatus(last, output));
  for await (const { report, failure = null } of pollRepeatedly(source, streams)) {
    const time = formatTimePrefix(output);
    if (throttle.shouldPrint(failure, performance.now())) streams.err(`etcd-guard: ${time}${failure}\n`);
    if (report === undefined || streams.hasBackpressure()) continue;
    const update = formatUpdate(last, report, output, time);
    last = report;
    if (update === '' && performance.now() - writtenAtMs < HEARTBEAT_MS) continue;
    streams.out(update || `${time}${heartbeatText}\n`);
    writtenAtMs = performance.now();
  }
}

/** Returns the timestamp prefix for table output. JSON and YAML output has none. */
function formatTimePrefix(output: ConfigOf<'status'>['output']): string {
  return output === 'table' ? `${new Date().toISOString()} ` : '';
}

/** Formats the changes between two reports. Returns an empty string if there are none. */
function formatUpdate(
  before: StatusReport,
  current: StatusReport,
  output: ConfigOf<'status'>['output'],
  time: string,
): string {
  if (output === 'table') {
    return describeChanges(before, current)
      .map((line) => `${time}${line}\n`)
      .join('');
  }
  if (serializeWithoutTimes(before) === serializeWithoutTimes(current)) return '';
  return `${output === 'yaml' ? '---\n' : ''}${formatStatus(current, output)}`;
}

/**
 * These fields are ignored when reports are compared, because they can hold the time of the poll: a condition that was
 * never written to the EtcdGuard has no time of its own. A trial's `renewTime` follows `lastCheckTime`.
 */
const TIMESTAMP_FIELDS: ReadonlySet<string> = new Set(['lastTransitionTime', 'lastCheckTime', 'renewTime']);

function serializeWithoutTimes({ guards, addOnObjects, skipped }: StatusReport): string {
  return JSON.stringify([[...guards, ...addOnObjects].map(({ item }) => item), skipped ?? []], (key, value: unknown) =>
    TIMESTAMP_FIELDS.has(key) ? undefined : value,
  );
}

/** The interval at which a persisting error is printed again. */
const REPEAT_MS = 10_000;

/** Throttles poll errors: a new error is printed immediately, a persisting one at intervals. */
export class ErrorThrottle {
  #lastFailure: string | null = null;
  #printedAtMs = 0;

  /** True if the error should be printed now. Pass null after a successful poll. */
  shouldPrint(failure: string | null, nowMs: number): boolean {
    // The frames of a stack trace below the first line vary with timing.
    const firstLine = failure?.split('\n', 1)[0] ?? null;
    const isRepeat = firstLine === this.#lastFailure && nowMs - this.#printedAtMs < REPEAT_MS;
    if (!isRepeat) {
      this.#lastFailure = firstLine;
      this.#printedAtMs = nowMs;
    }
    return failure !== null && !isRepeat;
  }
}
