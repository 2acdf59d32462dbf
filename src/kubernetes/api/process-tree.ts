/*
 * Ends kubectl or a credential plugin together with the rest of its login. A plugin that is left behind keeps the lock
 * of its token cache, and blocks every later login. A process group won't do: a group of its own can't prompt on the
 * terminal, and it would include a browser that the plugin has opened.
 */
import type { ChildProcess } from 'node:child_process';
import { basename } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { listChildren, type ProcessInfo } from './process-list.ts';

/** How long a plugin has after SIGTERM, for example to remove a lock file. */
const GRACE_MS = 1_000;
const POLL_MS = 20;

const KUBECTL = /^kubectl(\.|$)/;
const SHELL = /^(a|ba|da|k|z)?sh$/;
/** Browsers, and the programs that start the default browser and may stay its parent. */
const BROWSER =
  /^((.+-)?(open|browser)|gio|wslview|(firefox|(google-)?chrome|chromium|microsoft-edge|msedge|brave|opera|vivaldi)(-.+)?)(\.\w+)?$/i;

/** Sends SIGTERM before it returns, and SIGKILL to the processes that outlast the grace period. Never rejects. */
export async function endProcessTree(child: ChildProcess, platform = process.platform): Promise<void> {
  const { pid, exitCode, signalCode } = child;
  if (pid === undefined || exitCode !== null || signalCode !== null) return;
  // Not its `spawnargs`, because `kubectl oidc-login` replaces itself with that plugin.
  const root = listChildren([process.pid], platform).find((info) => info.pid === pid);
  let pids = suspendTree([root ?? { pid, parentPid: process.pid, words: [] }], platform);
  signalAll(pids, 'SIGTERM');
  // Children first: if a group with a suspended member loses its parent, the whole group gets SIGHUP.
  signalAll(pids.toReversed(), 'SIGCONT');
  for (let waitedMs = 0; pids.length > 0 && waitedMs < GRACE_MS; waitedMs += POLL_MS) {
    await delay(POLL_MS);
    pids = signalAll(pids, 0);
  }
  signalAll(pids, 'SIGKILL');
}

/**
 * Suspends these processes and their descendants, except browsers, and returns their ids. A suspended process can't
 * start a child that the list would miss.
 */
function suspendTree(parents: readonly ProcessInfo[], platform: NodeJS.Platform): readonly number[] {
  const parentPids = parents.map(({ pid }) => pid);
  const suspended = signalAll(parentPids, 'SIGSTOP');
  if (suspended.length === 0) return [];
  const children = listChildren(suspended, platform).filter((child) =>
    parents.some((parent) => parent.pid === child.parentPid && isPartOfLogin(child, parent)),
  );
  return [...suspended, ...suspendTree(children, platform)];
}

/** Tells a wrapped plugin from a browser. In doubt it returns false, because a browser may hold the user's work. */
function isPartOfLogin(child: ProcessInfo, parent: ProcessInfo): boolean {
  if (KUBECTL.test(getProgram(parent))) return true;
  if (looksLikeBrowser(child)) return false;
  // Without /proc, as on macOS, the command line has to do. There, the default browser is never a plugin's child.
  if (child.isOutputCaptured === undefined) return true;
  // A wrapper passes the credentials on, or is a script that waits for its command.
  return child.isOutputCaptured || (SHELL.test(getProgram(parent)) && !child.ignoresInterrupt);
}

function looksLikeBrowser({ words }: ProcessInfo): boolean {
  // A plugin's issuer is a URL too, but follows an option.
  const opensUrl = /^(https?|file):\/\//.test(words.at(-1) ?? '') && !words.at(-2)?.startsWith('-');
  // A script's name follows its interpreter.
  return opensUrl || words.slice(0, 2).some((word) => BROWSER.test(basename(word)));
}

function getProgram({ words: [path = ''] }: ProcessInfo): string {
  return basename(path);
}

/** Returns the processes that got the signal. The others have ended, or belong to another user. */
function signalAll(pids: readonly number[], signal: NodeJS.Signals | 0): readonly number[] {
  return pids.filter((pid) => {
    try {
      return process.kill(pid, signal);
    } catch {
      return false;
    }
  });
}
