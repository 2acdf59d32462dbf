import assert from 'node:assert/strict';
import { encode, MEMBERS, type Etcd } from './etcd.ts';
import { defer } from './scope.ts';
import { waitUntil } from './wait.ts';

const INTERVAL_MS = 200;

export interface Write {
  readonly key: string;
  readonly value: string;
  readonly sentMs: number;
  /** Each restore bootstraps a cluster with a new id, so the id tells which data took the write. */
  acknowledged?: { readonly clusterId: string; readonly atMs: number };
}

/** etcd's client. It writes new keys through each running member in turn, and never retries. */
export class Writer {
  readonly writes: Write[] = [];
  readonly #etcd: Etcd;
  readonly #pending: Promise<void>[] = [];
  /** An earlier scenario may have written the same keys to this etcd. */
  readonly #mark = Date.now().toString(36);
  #timer: NodeJS.Timeout | undefined;

  constructor(etcd: Etcd) {
    this.#etcd = etcd;
    defer(() => this.stop());
  }

  get acknowledged(): Write[] {
    return this.writes.filter((write) => write.acknowledged);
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

  /** Returns a function that tells whether a write that was sent after this call has been acknowledged. */
  trackProgress(): () => boolean {
    const { length } = this.writes;
    return () => this.writes.slice(length).some((write) => write.acknowledged);
  }

  async awaitWrite(): Promise<void> {
    await waitUntil('etcd takes a write', this.trackProgress());
  }

  /** Throws unless each of these members has every write that was acknowledged so far. */
  async verify(members: readonly string[] = MEMBERS): Promise<void> {
    const { acknowledged } = this;
    for (const member of members) {
      const values = await waitUntil(`${member} is read`, () => this.#etcd.readFolder(member, 'write'));
      const lost = acknowledged.filter(({ key, value }) => values.get(key) !== value);
      assert.ok(
        lost.length === 0,
        `${member} lacks ${lost.length} acknowledged writes, the first being ${lost[0]?.key}`,
      );
    }
  }

  /** Checks that etcd still takes writes, stops, and verifies all members. Returns a summary. */
  async finish(): Promise<string> {
    await this.awaitWrite();
    await this.stop();
    await this.verify();
    return `none of ${this.acknowledged.length} acknowledged writes lost`;
  }

  /** Returns the begin and the end of the longest time without an acknowledged write, from `startMs` on. */
  findLongestPause(startMs: number): readonly [number, number] {
    const times = this.writes.map(({ acknowledged }) => acknowledged?.atMs ?? 0).filter((atMs) => atMs > startMs);
    const pauses = times.sort((a, b) => a - b).map((atMs, index) => [times[index - 1] ?? startMs, atMs] as const);
    return pauses.reduce((longest, pause) => (pause[1] - pause[0] > longest[1] - longest[0] ? pause : longest));
  }

  async #write(): Promise<void> {
    const number = this.writes.length;
    const write: Write = { key: `write/${number}`, value: `${this.#mark}-${number}`, sentMs: performance.now() };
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
