import { setTimeout as delay } from 'node:timers/promises';
import { CHECK_INTERVAL_MS, SETTLE_MS } from '../overload/fleet.ts';
import { readProcessorMs } from '../process-figures.ts';
import type { Installation } from './installation.ts';

/** The CPU use of the replica, and that of all etcd members together. */
export interface CpuUse {
  readonly guard: number;
  readonly etcd: number;
}

/** Returns the result of the work, and the CPU milliseconds that were used meanwhile. */
export async function measureCpuMs<T>(installation: Installation, work: () => Promise<T>) {
  const before = await readCpuMs(installation);
  const result = await work();
  const after = await readCpuMs(installation);
  return { result, guardMs: after.guard - before.guard, etcdMs: after.etcd - before.etcd };
}

/** Returns the millicores that are used without any request, once the checks have slowed down to their usual interval. */
export async function measureRest(installation: Installation): Promise<CpuUse> {
  await delay(CHECK_INTERVAL_MS + SETTLE_MS);
  const { guardMs, etcdMs } = await measureCpuMs(installation, () => delay(CHECK_INTERVAL_MS));
  return { guard: (guardMs / CHECK_INTERVAL_MS) * 1_000, etcd: (etcdMs / CHECK_INTERVAL_MS) * 1_000 };
}

async function readCpuMs({ replica, etcd }: Installation): Promise<CpuUse> {
  const members = await Promise.all(etcd.members.map(({ process }) => readProcessorMs(process.pid)));
  return { guard: await readProcessorMs(replica.process.pid), etcd: members.reduce((sum, ms) => sum + ms, 0) };
}
