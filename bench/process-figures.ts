import { execa } from 'execa';
import { readdir, readFile } from 'node:fs/promises';

/**
 * Returns the CPU milliseconds that all threads of a process have used. Unlike wall-clock time, this hardly grows on a
 * busy machine. NaN except on Linux.
 */
export async function readProcessorMs(pid: number): Promise<number> {
  try {
    const directory = `/proc/${pid}/task`;
    let nanoseconds = 0;
    for (const thread of await readdir(directory)) {
      const text = await readFile(`${directory}/${thread}/schedstat`, 'utf8');
      nanoseconds += Number(text.split(' ', 1)[0]);
    }
    return nanoseconds / 1e6;
  } catch {
    return Number.NaN;
  }
}

/** What a process has in memory now. */
export async function readResidentMiB(pid: number): Promise<number> {
  const { stdout } = await execa('ps', ['-o', 'rss=', '-p', String(pid)], { reject: false });
  return stdout === '' ? Number.NaN : Number(stdout) / 1024;
}

/** The most that a process has had in memory so far. NaN where the kernel doesn't tell (Linux does). */
export async function readPeakResidentMiB(pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '');
  return Number(/^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1]) / 1024;
}
