import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import type { Kubectl } from '../../repair/io/kubectl.ts';
import { ExpectedError, getErrorMessage } from '../../text/error.ts';

/** The API server takes longer to give up on a node that has just been lost. */
const START_TIMEOUT_MS = 15_000;

/** A `kubectl port-forward` from a free loopback port to a pod's port. */
export class PortForward {
  /** The local host:port. Rejects if kubectl does not begin to listen. */
  readonly address: Promise<string>;
  readonly #stop = new AbortController();

  constructor(kubectl: Pick<Kubectl, 'stream'>, pod: string, port: number) {
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    const timeout = new ExpectedError(`no connection within ${START_TIMEOUT_MS / 1000} s`);
    const timer = setTimeout(() => this.#stop.abort(timeout), START_TIMEOUT_MS);
    // kubectl prints a line for each connection, so its output is read until it ends.
    const read = async (output: Readable): Promise<void> => {
      for await (const line of createInterface({ input: output })) {
        const address = /^Forwarding from (127\.0\.0\.1:\d+)/.exec(line)?.[1];
        if (address !== undefined) resolve(address);
      }
    };
    const args = ['port-forward', `pod/${pod}`, `:${port}`, '--address=127.0.0.1'];
    const fail = (why: string): void => reject(new ExpectedError(`kubectl port-forward: ${why}`));
    kubectl.stream(args, { input: '', read, signal: this.#stop.signal }).then(
      () => fail('it has ended'),
      (error: unknown) => fail(getErrorMessage(error)),
    );
    this.address = promise.finally(() => clearTimeout(timer));
  }

  close(): void {
    this.#stop.abort();
  }
}
