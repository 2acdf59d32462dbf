/**
 * A command's input and output, provided by `main.ts`. Control characters are stripped from the
 * output.
 */
export interface Streams {
  readonly out: (text: string) => void;
  readonly err: (text: string) => void;
  /** True if stdout is not being read. Further writes are buffered in memory. */
  readonly hasBackpressure: () => boolean;
  /** Whether a credential plugin can use these streams for its prompts. */
  readonly isTerminal: { readonly stdin: boolean; readonly stderr: boolean };
  /** Null if stdout is not a terminal. */
  readonly terminal: Terminal | null;
  /**
   * Prompts the user and resolves with the answer, or with null if the user gives none. `ask` itself is null
   * if there is no terminal.
   */
  readonly ask: ((question: string) => Promise<string | null>) | null;
  /** Aborted when the user or the system asks the program to stop. */
  readonly stop: AbortSignal;
}

/** A terminal that understands cursor movement. */
export interface Terminal {
  /** False if the user has turned colours off. */
  readonly color: boolean;
  /** Writes raw text, including escape sequences. */
  readonly draw: (text: string) => void;
  /** Returns the current size. */
  size(): { readonly columns: number; readonly rows: number };
  /** Calls the callback on every resize. Returns a function that unsubscribes. */
  onResized(callback: () => void): () => void;
}
