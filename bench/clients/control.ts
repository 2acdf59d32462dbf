import { randomUUID } from 'node:crypto';
import type { Write } from './counts.ts';
import { PODS } from './manifests.ts';
import type { Members } from './members.ts';
import { Writer } from './writer.ts';

/**
 * An etcd cluster that neither Kubernetes nor any scenario touches. It gets the same writes as the other clusters, from
 * the same process, so whatever delays its writes comes from the machine or from the benchmark itself.
 */
export class Control {
  readonly #writer: Writer;

  private constructor(members: Members) {
    this.#writer = new Writer(`${randomUUID()}/`, () => members.listReadyUrls());
  }

  static async start(members: Members): Promise<Control> {
    await Promise.all(PODS.map((pod) => members.run(pod, pod)));
    return new Control(members);
  }

  /** Returns the writes that were due from that time until now, once each has succeeded or failed. */
  listWritesSince(startMs: number): Promise<Write[]> {
    return this.#writer.listWritesSince(startMs);
  }

  /** Stops the writes. The members belong to the caller. */
  async stop(): Promise<void> {
    await this.#writer.stop();
  }
}
