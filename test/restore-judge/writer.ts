import { until } from '../harness/processes/until.ts';
import { PATIENT } from './cluster.ts';
import { encode, MEMBERS, type Etcd } from './etcd.ts';
import type { Write } from './promises.ts';

const INTERVAL_MS = 200;

/** Writes new keys through each running member in turn, and remembers what became of them. It never retries. */
export class Writer {
  readonly writes: Write[] = [];
  readonly #etcd: Etcd;
  readonly #pending: Promise<void>[] = [];
  #timer: NodeJS.Timeout | undefined;

  constructor(etcd: Etcd) {
    this.#etcd = etcd;
  }

  start(): void {
    this.#timer ??= setInterval(() => this.#pending.push(this.#write()), INTERVAL_MS);
  }

  /** Waits for the writes that are under way. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    this.#timer = undefined;
    await Promise.all(this.#pending.splice(0));
  }

  /** Waits until etcd has acknowledged a write that is sent from now on. */
  async awaitWrite(): Promise<void> {
    const { length } = this.writes;
    await until('etcd takes a write', () => this.writes.slice(length).some((write) => write.acknowledged), PATIENT);
  }

  /** Returns the begin and the end of the longest time without an acknowledged write, from `startMs` on. */
  findLongestPause(startMs: number): readonly [number, number] {
    const times = this.writes.map(({ acknowledged }) => acknowledged?.atMs ?? 0).filter((atMs) => atMs > startMs);
    const pauses = times.sort((a, b) => a - b).map((atMs, index) => [times[index - 1] ?? startMs, atMs] as const);
    return pauses.reduce((longest, pause) => (pause[1] - pause[0] > longest[1] - longest[0] ? pause : longest));
  }

  async #write(): Promise<void> {
    const number = this.writes.length;
    const write: Write = { key: `write/${number}`, value: `value-${number}`, sentMs: performance.now() };
    this.writes.push(write);
    const running = MEMBERS.filter((member) => this.#etcd.isRunning(member));
    const member = running[number % running.length];
    if (member === undefined) return;
    try {
      const { header } = await this.#etcd.ask(member, 'kv/put', { key: encode(write.key), value: encode(write.value) });
      write.acknowledged = { clusterId: header.cluster_id, atMs: performance.now() };
    } catch {
      // It may have been stored or not.
    }
  }
}
