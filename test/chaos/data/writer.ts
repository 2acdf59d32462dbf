import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { formatKey, KEY_PREFIX } from './data-directory.ts';
import type { EtcdClient } from './etcd-client.ts';
import { PODS } from './pod-names.ts';

const INTERVAL_MS = 100;
const rangeSchema = z.object({ kvs: z.array(z.object({ key: z.string() })).default([]) });

/** Writes numbered keys, and remembers which of them etcd has acknowledged. */
export class Writer {
  readonly acknowledged = new Set<number>();
  readonly #etcd: EtcdClient;
  #next = 0;
  #loop: { readonly stop: AbortController; readonly done: Promise<void> } | undefined;

  constructor(etcd: EtcdClient) {
    this.#etcd = etcd;
  }

  /** Throws unless the write is acknowledged. Its number is not used again either way. */
  async write(pod: string): Promise<void> {
    const number = (this.#next += 1);
    await this.#put(pod, number);
    this.acknowledged.add(number);
  }

  start(): void {
    const stop = new AbortController();
    this.#loop ??= { stop, done: this.#writeUntil(stop.signal) };
  }

  /** Resolves when no write is under way. */
  async stop(): Promise<void> {
    this.#loop?.stop.abort();
    await this.#loop?.done;
    this.#loop = undefined;
  }

  /** Returns the acknowledged writes that the pod's cluster lacks. */
  async listMissing(pod: string): Promise<number[]> {
    const acknowledged = [...this.acknowledged];
    const range = { key: btoa(KEY_PREFIX), range_end: btoa(`${KEY_PREFIX}:`), keys_only: true };
    const { kvs } = rangeSchema.parse(await this.#etcd.call(pod, 'kv/range', range));
    const keys = new Set(kvs.map(({ key }) => atob(key)));
    return acknowledged.filter((number) => !keys.has(formatKey(number)));
  }

  /** Writes again what was acknowledged and is missing from a restored cluster. Returns how much that was. */
  async replay(pod: string): Promise<number> {
    const missing = await this.listMissing(pod);
    for (const number of missing) await this.#put(pod, number);
    return missing.length;
  }

  async #put(pod: string, number: number): Promise<void> {
    await this.#etcd.call(pod, 'kv/put', { key: btoa(formatKey(number)), value: btoa('x') });
  }

  async #writeUntil(signal: AbortSignal): Promise<void> {
    let failures = 0;
    while (!signal.aborted) {
      // After a failure the next member is tried.
      await this.write(PODS[failures % PODS.length] ?? '').catch(() => (failures += 1));
      await sleep(INTERVAL_MS);
    }
  }
}
