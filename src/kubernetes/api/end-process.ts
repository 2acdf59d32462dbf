import type { ChildProcess } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';

/** How long a process has after SIGTERM, for example to remove a lock file. */
const GRACE_MS = 1_000;
const POLL_MS = 20;

/**
 * Sends SIGTERM before it returns, and SIGKILL after the grace period. With `leadsGroup`, the child's whole process
 * group gets the signals. Never rejects.
 */
export async function endProcess({ pid, exitCode, signalCode }: ChildProcess, leadsGroup = false): Promise<void> {
  if (pid === undefined || exitCode !== null || signalCode !== null) return;
  const target = leadsGroup ? -pid : pid;
  let isRunning = signal(target, 'SIGTERM');
  for (let waitedMs = 0; isRunning && waitedMs < GRACE_MS; waitedMs += POLL_MS) {
    await delay(POLL_MS);
    isRunning = signal(target, 0);
  }
  if (isRunning) signal(target, 'SIGKILL');
}

/** Returns false if no process got the signal. */
function signal(target: number, name: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(target, name);
  } catch {
    return false;
  }
}
