import { waitUntil } from '../driver/wait.ts';

/** Repeats work that starts a program until it succeeds. The pauses leave the CPUs to the members. */
export async function retry<T>(what: string, work: () => Promise<T>): Promise<T> {
  const { result } = await waitUntil(what, async () => ({ result: await work() }), { intervalMs: 2_000 });
  return result;
}
