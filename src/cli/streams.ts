/** Where a command writes, control characters left out, and what it may ask of its surroundings; given by `main.ts`. */
export interface Streams {
  readonly out: (text: string) => void;
  readonly err: (text: string) => void;
  /** stdout is not read at the moment: what is written all the same is kept in memory until it is. */
  readonly unread: () => boolean;
  /** stdout is a terminal; null: it is not, and may be a file or a program. */
  readonly terminal: Terminal | null;
  /** Puts a question to the user, null if there is no terminal; resolves with null if it is not answered. */
  readonly ask: ((question: string) => Promise<string | null>) | null;
  /** Aborted when the user or the system asks the program to stop. */
  readonly stop: AbortSignal;
}

/** A terminal that understands cursor movement. */
export interface Terminal {
  /** Its user has nothing against colours. */
  readonly color: boolean;
  /** Writes as it is, with what moves the cursor. */
  readonly draw: (text: string) => void;
  /** Gives the size as it is now: users change it. */
  size(): { readonly columns: number; readonly rows: number };
  /** Runs whenever the size has changed, until what it returns is called. */
  onResized(run: () => void): () => void;
}
