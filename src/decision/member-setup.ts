/**
 * The parts of a member's configuration that are needed to suggest etcdctl and kubectl commands in denials. No
 * decision depends on them.
 */
export interface MemberSetup {
  /** The name of the container that runs etcd. */
  readonly container: string;
  /** The StatefulSet that owns the member's pod, or null. */
  readonly statefulSet: string | null;
  /** Set if a custom resource controls the pod, as with an operator that runs bare pods. */
  readonly customOwner?: { readonly kind: string; readonly name: string };
  /** Set if etcd runs with `--force-new-cluster`, which drops all other members at each start. */
  readonly forcesNewCluster?: true;
  /** What etcdctl needs to reach the member from inside its container. */
  readonly etcdctl: {
    /** The flags for the address and TLS. Null if the pod does not show etcd's settings. */
    readonly flags: readonly string[] | null;
    /** True if the container's environment names a user already. */
    readonly hasUser: boolean;
  };
}

/**
 * When an edit of a StatefulSet's template applies to a recreated pod: at once, or only after `partition: 0` is set.
 */
export type TemplateUpdate = 'Immediate' | 'NeedsPartition';
