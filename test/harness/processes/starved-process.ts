import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { parentPort, Worker, workerData } from 'node:worker_threads';

/** The period of a container's CFS quota. */
const PERIOD_MS = 100;

export interface Starvation {
  /** Lets the process run freely again. May be called twice, and after the process has ended. */
  end(): Promise<void>;
}

interface Quota {
  readonly pid: number;
  readonly msPerPeriod: number;
  readonly usedAtStartMs: number;
  /** Set to 1 to end the starvation. */
  readonly ended: Int32Array;
}

/**
 * Gives a process only a share of one processor (50 for `cpu: 50m`), as a CFS quota does, but without
 * root: it is stopped whenever its threads have used up the share, and continued in the period that
 * pays off its debt. Time that it spends idle, or waiting for a busy processor, costs it nothing and
 * is not saved up. Linux only. Don't pause the same process meanwhile: it would be continued.
 */
export async function starveProcess(pid: number, millicores: number): Promise<Starvation> {
  const usedAtStartMs = readProcessorMs(pid);
  if (usedAtStartMs === undefined) throw new Error(`no processor time of process ${pid}`);
  const ended = new Int32Array(new SharedArrayBuffer(4));
  const quota: Quota = { pid, msPerPeriod: (PERIOD_MS * millicores) / 1000, usedAtStartMs, ended };
  // A thread of its own: while the caller's event loop is busy, the process would run freely.
  const worker = new Worker(new URL(import.meta.url), { workerData: { quota }, execArgv: [] });
  const exit = new Promise((resolve) => worker.once('exit', resolve));
  await once(worker, 'message');
  worker.unref();
  return {
    async end() {
      worker.ref();
      Atomics.store(ended, 0, 1);
      Atomics.notify(ended, 0);
      await exit;
    },
  };
}

/** Blocks its thread until the starvation or the process ends. */
function enforceQuota({ pid, msPerPeriod, usedAtStartMs, ended }: Quota): void {
  let usedMs = usedAtStartMs;
  let creditMs = msPerPeriod;
  let periodEndsAt = performance.now() + PERIOD_MS;
  let isStopped = false;
  parentPort?.postMessage('enforcing', []);
  for (;;) {
    const waitMs: number = isStopped ? periodEndsAt - performance.now() : Math.max(1, creditMs);
    const isEnded = Atomics.wait(ended, 0, 0, waitMs) !== 'timed-out';
    const nowUsedMs = readProcessorMs(pid);
    if (nowUsedMs === undefined) return;
    // The sum falls when a thread ends.
    creditMs -= Math.max(0, nowUsedMs - usedMs);
    usedMs = nowUsedMs;
    for (; periodEndsAt <= performance.now(); periodEndsAt += PERIOD_MS) {
      creditMs = Math.min(msPerPeriod, creditMs + msPerPeriod);
    }
    const mustStop: boolean = creditMs <= 0 && !isEnded;
    if (mustStop !== isStopped) sendSignal(pid, mustStop ? 'SIGSTOP' : 'SIGCONT');
    isStopped = mustStop;
    if (isEnded) return;
  }
}

function sendSignal(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has just exited. The next read of its processor time detects that.
  }
}

/** The processor time of all threads so far; undefined if there is no such process. */
export function readProcessorMs(pid: number): number | undefined {
  const directory = `/proc/${pid}/task`;
  try {
    return readdirSync(directory).reduce((ms, id) => ms + readThreadMs(`${directory}/${id}`), 0);
  } catch {
    return undefined;
  }
}

function readThreadMs(directory: string): number {
  try {
    return Number.parseInt(readFileSync(`${directory}/schedstat`, 'latin1'), 10) / 1e6;
  } catch {
    // The thread has ended since it was listed.
    return 0;
  }
}

const started: { readonly quota?: Quota } | null | undefined = workerData;
if (started?.quota !== undefined) enforceQuota(started.quota);
