import type { Reporter, TestModule, TestSpecification } from 'vitest/node';

const INTERVAL_MS = 20_000;

/** Prints the progress of a run that has no terminal. It names the file that has run longest, in case that one hangs. */
// oxlint-disable-next-line import/no-default-export -- Vitest loads a reporter's default export
export default class ProgressReporter implements Reporter {
  /** The paths of the running files by module id, in the order in which they started. */
  readonly #running = new Map<string, string>();
  #done = 0;
  #timer: NodeJS.Timeout | undefined;

  onTestRunStart(files: readonly TestSpecification[]): void {
    this.#timer = setInterval(() => this.#print(files.length), INTERVAL_MS).unref();
  }

  onTestModuleQueued({ id, relativeModuleId }: TestModule): void {
    this.#running.set(id, relativeModuleId);
  }

  onTestModuleEnd({ id }: TestModule): void {
    this.#running.delete(id);
    this.#done += 1;
  }

  onTestRunEnd(): void {
    clearInterval(this.#timer);
  }

  #print(total: number): void {
    const [oldest] = this.#running.values();
    process.stdout.write(`${this.#done} of ${total} files done${oldest === undefined ? '' : `, running ${oldest}`}\n`);
  }
}
