/** The two ways in which etcd-guard asks a secured etcd cluster. */
export const ACCESSES = ['metrics', 'grpc'] as const;
export type Access = (typeof ACCESSES)[number];
export type ByAccess<T> = Readonly<Record<Access, T>>;

/** Does the work for both at the same time. */
export async function mapTogether<T>(work: (access: Access) => Promise<T>): Promise<ByAccess<T>> {
  const results = [work('metrics'), work('grpc')] as const;
  // After a failure, the other work must end before its installation is stopped.
  await Promise.allSettled(results);
  return { metrics: await results[0], grpc: await results[1] };
}

/** Does the work for one after the other. */
export async function mapInTurn<T>(work: (access: Access) => Promise<T>): Promise<ByAccess<T>> {
  return { metrics: await work('metrics'), grpc: await work('grpc') };
}
