import { setTimeout as delay } from 'node:timers/promises';
import type { ConfigOf } from '../options.ts';
import { unlessAborted } from '../../sharing/abort.ts';
import { oneLine } from '../../text/plain.ts';
import { explained } from '../command.ts';
import type { Streams, Terminal } from '../streams.ts';
import { changesBetween, Leaders } from './changes.ts';
import { allTables, printed } from './output.ts';
import { openScreen, type Line } from './screen.ts';
import type { AllShown } from './shown.ts';

/** The time between polls, so that programs get at most one document per second. */
const PAUSE_MS = 1_000;
/** On a terminal, the duration of a poll is subtracted from the sleep, down to this minimum. */
const LEAST_SCREEN_PAUSE_MS = 250;
/**
 * The timeout of a poll. A member gets 0.75 s of it, so a hung member does not delay the display.
 */
const WATCH_TIMEOUT_MS = 2_500;
/**
 * A poll that takes longer is reported while still running, for example while an API server starts.
 */
const SLOW_LOOK_MS = 5_000;
/** Write at least this often, because only a write detects a closed pipe, as with `head`. */
const SIGN_OF_LIFE_MS = 10_000;

interface Watching {
  /** Reads the status. etcd gets the same time as in a review with this timeout. */
  readonly look: (timeoutMs: number) => Promise<AllShown>;
  readonly first: AllShown;
}

/** Runs until the program is stopped. Survives a temporary outage of the API server. */
export async function watch(
  watching: Watching,
  output: ConfigOf<'status'>['output'],
  streams: Streams,
): Promise<void> {
  const { terminal } = streams;
  if (output === 'table' && terminal !== null) return watchScreen(watching, terminal, streams);
  return watchPrinted(watching, output, streams);
}

/** A report, or the failure that prevented it. */
type Refresh =
  | { readonly shown: AllShown; readonly trouble?: never }
  | { readonly trouble: string; readonly shown?: never };

/** Yields a poll result every second until stopped. */
async function* looks(
  look: Watching['look'],
  { stop }: Streams,
  leastPauseMs = PAUSE_MS,
): AsyncGenerator<Refresh, void> {
  let beganAtMs = performance.now();
  for (;;) {
    const pauseMs = Math.max(leastPauseMs, beganAtMs + PAUSE_MS - performance.now());
    await delay(pauseMs, undefined, { signal: stop }).catch(() => undefined);
    if (stop.aborted) return;
    beganAtMs = performance.now();
    const looking = lookWith(look);
    const slow = AbortSignal.timeout(SLOW_LOOK_MS);
    const inTime = await unlessAborted(looking, slow).catch(() => null);
    if (inTime === null) yield { trouble: `no answer for ${SLOW_LOOK_MS / 1_000} s` };
    yield await looking;
  }
}

async function lookWith(look: Watching['look']): Promise<Refresh> {
  try {
    return { shown: await look(WATCH_TIMEOUT_MS) };
  } catch (error) {
    return { trouble: oneLine(explained(error)) };
  }
}

async function watchScreen(
  { look, first }: Watching,
  terminal: Terminal,
  streams: Streams,
): Promise<void> {
  const leaders = new Leaders();
  let last = { shown: first, at: new Date() };
  let trouble: string | null = null;
  leaders.observe(first.guards, performance.now());
  const screen = openScreen(streams, terminal, () => [
    { text: `Refreshed ${last.at.toISOString().slice(11, 19)}Z, Ctrl-C ends`, look: 'dim' },
    ...(trouble === null ? [] : [alert(`NOT REFRESHED since: ${trouble}`)]),
    ...leaders.news(performance.now()).map(alert),
    { text: '' },
    ...linesIn(allTables(last.shown, terminal.size().columns)),
  ]);
  try {
    screen.draw();
    for await (const looked of looks(look, streams, LEAST_SCREEN_PAUSE_MS)) {
      trouble = looked.trouble ?? null;
      if (looked.shown !== undefined) {
        last = { shown: looked.shown, at: new Date() };
        leaders.observe(looked.shown.guards, performance.now());
      }
      screen.draw();
    }
  } finally {
    screen.close();
  }
}

function linesIn(tables: string): readonly Line[] {
  const lines = tables.trimEnd().split('\n');
  return lines.map((text) => ({ text }));
}

function alert(text: string): Line {
  return { text, look: ['bold', 'black', 'bgYellow'] };
}

/**
 * Watches without a terminal screen: prints the full report once, then the changes since the last
 * output. Table output continues as one line per change. The heartbeat between documents is an
 * empty line.
 */
async function watchPrinted(
  { look, first }: Watching,
  output: ConfigOf<'status'>['output'],
  streams: Streams,
): Promise<void> {
  const idle = output === 'table' ? 'no change' : '';
  let last = first;
  let writtenAtMs = performance.now();
  const troubles = new Trouble();
  streams.out(printed(first, output));
  for await (const { shown, trouble = null } of looks(look, streams)) {
    const time = timeFor(output);
    if (troubles.isNews(trouble, performance.now())) streams.err(`etcd-guard: ${time}${trouble}\n`);
    if (shown === undefined || streams.unread()) continue;
    const news = newsIn(last, shown, output, time);
    last = shown;
    if (news === '' && performance.now() - writtenAtMs < SIGN_OF_LIFE_MS) continue;
    streams.out(news || `${time}${idle}\n`);
    writtenAtMs = performance.now();
  }
}

/** Returns the timestamp prefix for table output. Documents have none. */
function timeFor(output: ConfigOf<'status'>['output']): string {
  return output === 'table' ? `${new Date().toISOString()} ` : '';
}

/** Formats the changes between two reports. Returns an empty string if there are none. */
function newsIn(
  before: AllShown,
  now: AllShown,
  output: ConfigOf<'status'>['output'],
  time: string,
): string {
  if (output === 'table') {
    return changesBetween(before, now)
      .map((line) => `${time}${line}\n`)
      .join('');
  }
  if (withoutTimes(before) === withoutTimes(now)) return '';
  return `${output === 'yaml' ? '---\n' : ''}${printed(now, output)}`;
}

/**
 * Ignored when comparing, because they can hold the poll time: a condition that was never written
 * has no time of its own.
 */
const TIMES: ReadonlySet<string> = new Set(['lastTransitionTime', 'lastCheckTime']);

function withoutTimes({ guards, others }: AllShown): string {
  return JSON.stringify(
    [...guards, ...others].map(({ item }) => item),
    (key, value: unknown) => (TIMES.has(key) ? undefined : value),
  );
}

/** The interval at which a persisting error is printed again. */
const REPEAT_MS = 10_000;

/** Throttles poll errors: a new error is printed immediately, a persisting one at intervals. */
export class Trouble {
  #told: string | null = null;
  #toldAtMs = 0;

  /** True if the error should be printed now. Pass null after a successful poll. */
  isNews(trouble: string | null, nowMs: number): boolean {
    const isOld = trouble === this.#told && nowMs - this.#toldAtMs < REPEAT_MS;
    if (!isOld) {
      this.#told = trouble;
      this.#toldAtMs = nowMs;
    }
    return trouble !== null && !isOld;
  }
}
