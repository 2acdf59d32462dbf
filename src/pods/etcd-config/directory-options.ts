/** The options that name etcd's directories. Flags and config files use the same names. */
export const DIRECTORY_OPTIONS = { dataDir: 'data-dir', walDir: 'wal-dir' } as const;

export type PerDirectory<Value> = Readonly<Record<keyof typeof DIRECTORY_OPTIONS, Value>>;

/** Calls `read` with the option of each directory. */
export function readDirectoryOptions<Value>(read: (name: string) => Value): PerDirectory<Value> {
  return { dataDir: read(DIRECTORY_OPTIONS.dataDir), walDir: read(DIRECTORY_OPTIONS.walDir) };
}
