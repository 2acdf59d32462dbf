/* Lists this machine's processes without a program from the PATH, which may have no ps. */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { constants } from 'node:os';

const PS_TIMEOUT_MS = 5_000;

export interface ProcessInfo {
  readonly pid: number;
  readonly parentPid: number;
  /** The command line, split at spaces too: ps joins the arguments, and so do programs that set their title. */
  readonly words: readonly string[];
  /** True if stdout is a pipe, and neither its own stderr nor its parent's. Absent if that is unknown. */
  readonly isOutputCaptured?: boolean;
  /** A shell script starts its background jobs like this. Absent if that is unknown. */
  readonly ignoresInterrupt?: boolean;
}

/** Returns the children of these processes, or none if they can't be listed. Synchronous, so that it works on exit. */
export function listChildren(parentPids: readonly number[], platform = process.platform): readonly ProcessInfo[] {
  return platform === 'linux' ? listFromProc(parentPids) : listFromPs(parentPids);
}

function listFromProc(parentPids: readonly number[]): readonly ProcessInfo[] {
  const pids = (tryRead(() => readdirSync('/proc')) ?? []).filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => {
    const status = readProcFile(pid, 'status');
    const parentPid = Number(/^PPid:\s*(\d+)/m.exec(status)?.[1]);
    if (!parentPids.includes(parentPid)) return [];
    const commandLine = readProcFile(pid, 'cmdline');
    const [stdout = '', stderr] = [1, 2].map((fd) => tryRead(() => readlinkSync(`/proc/${pid}/fd/${fd}`)));
    const parentStderr = tryRead(() => readlinkSync(`/proc/${parentPid}/fd/2`));
    const ignoredSignals = BigInt(`0x${/^SigIgn:\s*(\w+)/m.exec(status)?.[1] ?? 0}`);
    return {
      pid: Number(pid),
      parentPid,
      words: commandLine.match(/[^\0\s]+/g) ?? [],
      // Node's pipes are sockets.
      isOutputCaptured: /^(pipe|socket):/.test(stdout) && stdout !== stderr && stdout !== parentStderr,
      ignoresInterrupt: (ignoredSignals & (1n << BigInt(constants.signals.SIGINT - 1))) !== 0n,
    };
  });
}

function listFromPs(parentPids: readonly number[]): readonly ProcessInfo[] {
  const args = ['-A', '-ww', '-o', 'pid=', '-o', 'ppid=', '-o', 'args='];
  const { stdout, error } = spawnSync('/bin/ps', args, {
    encoding: 'utf8',
    maxBuffer: Infinity,
    timeout: PS_TIMEOUT_MS,
  });
  if (error !== undefined) return [];
  return stdout.split('\n').flatMap((line) => {
    const [pid, parentPid, ...words] = line.trim().split(/\s+/);
    return parentPids.includes(Number(parentPid)) ? { pid: Number(pid), parentPid: Number(parentPid), words } : [];
  });
}

function readProcFile(pid: string, name: string): string {
  return tryRead(() => readFileSync(`/proc/${pid}/${name}`))?.toString() ?? '';
}

/** Returns undefined if the process has ended, or belongs to another user. */
function tryRead<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
