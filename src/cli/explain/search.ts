import type { Explanations } from './explanations.ts';

/** The reason of an etcd cluster that `etcd-guard status` has found by itself. */
export const SEARCH_REASONS: Explanations = {
  NoEtcdGuard: [
    'not protected',
    'These pods run etcd, no EtcdGuard selects them, and auto-protect is off or has reported no reason.',
    'If auto-protect is on and the cluster is still starting, wait until a quorum of its members runs.',
    'Otherwise protect the cluster by hand (docs/protect/protect-your-etcd.md).',
    'If the cluster needs no protection, label its namespace, StatefulSet or pods `etcd-guard.io/protect=disabled`.',
  ],
};
