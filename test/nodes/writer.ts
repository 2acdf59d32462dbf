import assert from 'node:assert/strict';
import { MEMBERS, type Etcd } from './etcd.ts';
import { isRunning } from './pods.ts';
import { waitUntil } from './wait.ts';

const INTERVAL_MS = 200;

export interface Write {
  readonly key: string;
  readonly value: string;
  readonly member: string;
  isAcknowledged: boolean;
}

/** etcd's client. It writes new keys through each running member in turn, and never retries. */
export class Writer {
  readonly writes: Write[] = [];
  readonly #etcd: Etcd;
  #timer: NodeJS.Timeout | undefined;

  constructor(etcd: Etcd) {
    this.#etcd = etcd;
  }

  get acknowledged(): Write[] {
    return this.writes.filter((write) => write.isAcknowledged);
  }

  start(): void {
    this.#timer ??= setInterval(() => void this.#write(), INTERVAL_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** Returns a function that tells whether a write that was sent after this call has been acknowledged. */
  trackProgress(): () => boolean {
    const { length } = this.writes;
    return () => this.writes.slice(length).some((write) => write.isAcknowledged);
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

  async #write(): Promise<void> {
    const number = this.writes.length;
    const running = MEMBERS.filter((name) => isRunning(this.#etcd.pods.get(name)));
    const member = running[number % running.length];
    if (member === undefined) return;
    const write = { key: `write/${number}`, value: `value-${number}`, member, isAcknowledged: false };
    this.writes.push(write);
    try {
      await this.#etcd.put(member, write.key, write.value);
      write.isAcknowledged = true;
    } catch {
      // It may have been stored or not.
    }
  }
}
