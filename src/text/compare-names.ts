// Created lazily: its tables cost 10 ms and 3 MiB, which startup and most commands don't need.
let collator: Intl.Collator | undefined;

/** Compares names in natural order: etcd-9 sorts before etcd-10. */
export function compareNames(a: string, b: string): number {
  collator ??= new Intl.Collator('en', { numeric: true });
  return collator.compare(a, b);
}
