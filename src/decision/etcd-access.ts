/** How an EtcdGuard asks etcd (docs/dev/decision.md#asking-by-metrics). */
export type EtcdAccess = ClientAccess | MetricsAccess | NoAccess;

/** With the etcd client. Only the client can move leadership. */
interface ClientAccess {
  readonly kind: 'client';
  /** Set only if it is certain that the client has never seen a quorum of this cluster. */
  readonly neverSawQuorum?: true;
}

/** By the pages /metrics and /health. This begins only once they have shown a quorum. */
interface MetricsAccess {
  readonly kind: 'metrics';
  /** What applies where the metrics can't be used: to PVCs and repairs, and once the pods no longer serve them. */
  readonly fallback: ClientAccess | NoAccess;
}

/** Not at all, so that only the data is kept. */
interface NoAccess {
  readonly kind: 'none';
  readonly cause: DataOnlyCause;
}

/** Why auto-protect has given an EtcdGuard no connection. Only messages depend on it. */
export const DATA_ONLY_CAUSES = [
  'NeedsSecrets',
  'NeedsPassword',
  'UnknownPassword',
  'UnknownConnection',
  'SeveralClusters',
  'NotReady',
] as const;

export type DataOnlyCause = (typeof DATA_ONLY_CAUSES)[number];

interface HasAccess {
  readonly access: EtcdAccess;
}

/** True if the EtcdGuard has seen a quorum in the way in which it asks etcd. `AllowUntilSeen` then means `Deny`. */
export function isInForce({ access }: HasAccess): boolean {
  return access.kind === 'client' ? access.neverSawQuorum !== true : access.kind === 'metrics';
}

export function usesClient({ access }: HasAccess): boolean {
  return access.kind === 'client';
}

export function usesMetrics({ access }: HasAccess): boolean {
  return access.kind === 'metrics';
}

/** True if the EtcdGuard asks no member. Deletion protection may still keep its PVCs. */
export function isDataOnly({ access }: HasAccess): boolean {
  return access.kind === 'none';
}

export function withoutMetrics(access: EtcdAccess): MetricsAccess['fallback'] {
  return access.kind === 'metrics' ? access.fallback : access;
}
