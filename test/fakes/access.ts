import type { EtcdAccess } from '../../src/decision/etcd-access.ts';

/** The access of the guard that auto-protect creates for a secured etcd cluster whose metrics answer. */
export const BY_METRICS: EtcdAccess = { kind: 'metrics', fallback: { kind: 'none', cause: 'NeedsSecrets' } };
