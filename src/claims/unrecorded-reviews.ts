import type { ApiReader } from '../kubernetes/api/api.ts';
import { shareReads } from '../kubernetes/api/shared-reads.ts';
import { isTransientFailure } from '../webhook/admission/busy.ts';
import { BusyError, SEATS, type FlowControl } from '../webhook/admission/flow-control.ts';

/**
 * Runs the reviews of the claims that no EtcdGuard is known to have recorded. Nearly all of these claims belong to
 * other workloads, so their reviews wait for no seat. They share their reads instead (docs/dev/adr/0026).
 */
export class UnrecordedReviews {
  readonly #api: ApiReader;
  readonly #flowControl: FlowControl;
  #running = 0;
  /** How many reviews have started while more of them ran than there are seats. */
  #burstArrivals = 0;

  constructor(api: ApiReader, flowControl: FlowControl) {
    this.#api = shareReads(api);
    this.#flowControl = flowControl;
  }

  /** A burst also slows down the API server, so a transient failure during one becomes a BusyError, which is retried. */
  async run<T>(review: (sharedApi: ApiReader) => Promise<T>): Promise<T> {
    const burstArrivalsBefore = this.#burstArrivals;
    this.#running += 1;
    if (this.#running > SEATS) this.#burstArrivals += 1;
    try {
      return await this.#flowControl.runAtOnce(() => review(this.#api));
    } catch (error) {
      const wasInBurst = this.#burstArrivals > burstArrivalsBefore;
      throw wasInBurst && isTransientFailure(error) ? new BusyError() : error;
    } finally {
      this.#running -= 1;
    }
  }
}
