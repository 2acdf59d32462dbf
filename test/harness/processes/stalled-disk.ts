import { readdir, readFile, readlink } from 'node:fs/promises';
import { ManagedProcess } from './managed-process.ts';
import { requireBinary } from '../programs/require-binary.ts';

/** Overrides an earlier `--unsafe-no-fsync` among etcd's arguments, such as that of `startEtcdCluster`. */
export const WITH_FSYNC = '--unsafe-no-fsync=false';

const SYNCS = 'fsync,fdatasync';
const DAY_IN_SECONDS = 86_400;
const WATCH_MS = 100;
/** In /proc/PID/status: a zombie, or SIGKILL (bit 0x100) is pending. */
const DYING = /^(State:\tZ|ShdPnd:\t\w+[13579bdf]\w\w$)/m;

export interface StalledDisk {
  /** Resumes the hanging fsync calls. May be called twice, and after etcd has ended. */
  end(): Promise<void>;
}

/**
 * Makes each fsync of a running etcd's write-ahead log hang, once this function has returned. The member stalls at its
 * next write, but still answers Status. Killing the member ends the stall.
 */
export async function stallDisk(pid: number): Promise<StalledDisk> {
  const args = (await readFile(`/proc/${pid}/cmdline`, 'utf8')).split('\0');
  if ((args.findLast((arg) => arg.startsWith('--unsafe-no-fsync')) ?? WITH_FSYNC) !== WITH_FSYNC) {
    throw new Error(`process ${pid} never calls fsync: start it with ${WITH_FSYNC}`);
  }
  const strace = await ManagedProcess.start(
    requireBinary('strace'),
    [
      '--follow-forks',
      `--attach=${pid}`,
      `--trace=${SYNCS}`,
      // Stall only the WAL: a hanging database commit would block Status too.
      ...(await listOpenLogs(pid)).map((path) => `--trace-path=${path}`),
      `--inject=${SYNCS}:delay_enter=${DAY_IN_SECONDS}s`,
      '--output=/dev/null',
    ],
    // strace prints this once it has attached to all threads.
    { ready: ({ output }) => output.includes(`Process ${pid} attached`) },
  );
  // The kernel resumes the threads of a tracer that dies.
  const end = async (): Promise<void> => void (await strace.kill());
  // strace would keep a killed etcd from exiting.
  const watch = setInterval(() => void isDying(pid).then((dying) => (dying ? end() : undefined)), WATCH_MS);
  void strace.exit.then(() => clearInterval(watch));
  return { end };
}

async function listOpenLogs(pid: number): Promise<readonly string[]> {
  const descriptors = await readdir(`/proc/${pid}/fd`);
  const paths = await Promise.all(
    descriptors.map((descriptor) => readlink(`/proc/${pid}/fd/${descriptor}`).catch(() => '')),
  );
  return paths.filter((path) => path.endsWith('.wal'));
}

async function isDying(pid: number): Promise<boolean> {
  return DYING.test(await readFile(`/proc/${pid}/status`, 'utf8').catch(() => ''));
}

/** Throws, and says what to do, unless `stallDisk` works for this user on this machine. */
export async function requireStallableDisk(): Promise<void> {
  if (process.platform !== 'linux') throw new Error('strace runs only on Linux');
  requireBinary('strace');
  const sibling = await ManagedProcess.start('sleep', ['60']);
  try {
    await (await stallDisk(sibling.pid)).end();
  } catch (cause) {
    throw new Error(
      'strace may not attach to a process; to allow it: sudo sysctl kernel.yama.ptrace_scope=0, or in a container --cap-add=SYS_PTRACE',
      { cause },
    );
  } finally {
    await sibling.kill();
  }
}
