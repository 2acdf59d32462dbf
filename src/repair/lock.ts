import { ExpectedError } from '../text/error.ts';
import type { Annotations } from './objects.ts';
import type { RepairKubernetes, Runtime } from './ports.ts';

/**
 * On the StatefulSet: the run that holds the lock, and a counter that increases while that run is alive. `replace` uses
 * this name too, so that the two commands exclude each other.
 */
export const LOCK_ANNOTATION = 'etcd-guard.io/restore-lock';

const RENEW_MS = 4_000;
/** A lock expires if it is unchanged for this long. The waiting run measures the time, so clock skew is harmless. */
const EXPIRY_MS = 15_000;
const MAX_CONFLICTS = 10;

type LockPorts = Pick<Runtime, 'say' | 'sleep' | 'repeat' | 'now'> & {
  readonly kubernetes: Pick<RepairKubernetes, 'readStatefulSet' | 'annotate'>;
};

/** How a command stores the record of an unfinished repair. Null stands for no record. */
export interface RecordFormat<R> {
  readonly parse: (annotations: Annotations) => R | null;
  readonly format: (record: R | null) => Annotations;
}

export class LockedError extends ExpectedError {
  override readonly name = 'LockedError';

  constructor(holder: string) {
    super(`another run is at work on this etcd cluster, since ${holder} (UTC). Wait until it ends`);
  }
}

/**
 * The lock that allows one run to change an etcd cluster, and the record of that change. Both are annotations on the
 * StatefulSet, so they need no additional permission, and only the lock holder can write the record.
 */
export class Lock<R> {
  record: R | null = null;
  readonly #ports: LockPorts;
  readonly #run: string;
  readonly #format: RecordFormat<R>;
  #writes = 0;
  /** The StatefulSet's resourceVersion after our last write. */
  #version: string | null = null;
  #renewedAtMs = 0;
  #queue: Promise<unknown> = Promise.resolve();
  #stopRenewing: (() => void) | null = null;

  constructor(ports: LockPorts, run: string, format: RecordFormat<R>) {
    this.#ports = ports;
    this.#run = run;
    this.#format = format;
  }

  /** Takes the lock. If another run holds it, waits for it to expire, and throws if that run renews it. */
  async acquire(): Promise<void> {
    const ports = this.#ports;
    const first = await this.#read();
    const expiryMs = ports.now() + EXPIRY_MS;
    if (first.lock !== '') ports.say(`The run ${first.holder} has the lock. Waiting to see whether it is alive.`);
    for (let current = first; ; current = await this.#read()) {
      if (current.lock !== '' && current.lock !== first.lock) throw new LockedError(current.holder);
      const isFree = current.lock === '' || current.readAtMs >= expiryMs;
      this.record = this.#format.parse(current.annotations);
      this.#renewedAtMs = ports.now();
      if (isFree)
        this.#version = await ports.kubernetes.annotate({ [LOCK_ANNOTATION]: `${this.#run} 0` }, current.version);
      if (this.#version !== null) break;
      await ports.sleep(1_000);
    }
    this.#stopRenewing = ports.repeat(RENEW_MS, () => this.#write('hold'));
  }

  /** Throws unless this run still holds the lock. Call it before each change. */
  async check(): Promise<void> {
    if (this.#ports.now() - this.#renewedAtMs > EXPIRY_MS / 2) await this.#write('hold');
  }

  /**
   * Stores the record. If the write fails, the repair counts as unfinished, because we can't know whether the write
   * was applied.
   */
  async save(record: R | null): Promise<void> {
    const previous = this.record;
    this.record = record;
    try {
      await this.#write('hold');
    } catch (error) {
      this.record = record ?? previous;
      throw error;
    }
  }

  async release(): Promise<void> {
    if (this.#stopRenewing === null) return;
    this.#stopRenewing();
    await this.#write('release');
  }

  async #read() {
    const readAtMs = this.#ports.now();
    const { annotations = {}, resourceVersion: version = '' } =
      (await this.#ports.kubernetes.readStatefulSet()).metadata ?? {};
    const lock = annotations[LOCK_ANNOTATION] ?? '';
    return { annotations, version, lock, holder: lock.replace(/ .*/, ''), readAtMs };
  }

  async #readOwnVersion(): Promise<string> {
    const { holder, version } = await this.#read();
    // If the annotation vanished before the lock expired, it was only dropped, and the lock is still ours. After the
    // expiry, another run may have taken and released the lock.
    const wasDropped = holder === '' && this.#ports.now() - this.#renewedAtMs < EXPIRY_MS;
    if (holder === this.#run || wasDropped) return version;
    throw new ExpectedError('this run has lost its lock, and another may have taken over');
  }

  /** Every write includes the record, because `kubectl replace` may have dropped the annotations. */
  #write(intent: 'hold' | 'release'): Promise<void> {
    const write = async (): Promise<void> => {
      for (let conflicts = 0; conflicts < MAX_CONFLICTS; conflicts++) {
        const startMs = this.#ports.now();
        const version = this.#version ?? (await this.#readOwnVersion());
        const lock = intent === 'hold' ? `${this.#run} ${++this.#writes}` : null;
        const annotations = { ...this.#format.format(this.record), [LOCK_ANNOTATION]: lock };
        this.#version = await this.#ports.kubernetes.annotate(annotations, version);
        if (this.#version === null) continue;
        this.#renewedAtMs = startMs;
        return;
      }
      throw new ExpectedError("the StatefulSet keeps changing, so it can't be annotated");
    };
    const written = this.#queue.then(write, write);
    this.#queue = written;
    return written;
  }
}
