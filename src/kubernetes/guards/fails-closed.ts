/* Which requests the API server denies while etcd-guard is down. deploy/chart/templates/_conditions.tpl makes the same tests. */

/** An eviction shows only the pod's name. An ordinal shows that the pod belongs to a StatefulSet. */
export function doesEvictionFailClosed(podName: string): boolean {
  return /etcd|-[0-9]{1,3}$/.test(podName);
}

interface ClaimMetadata {
  readonly name?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
}

/** True if the PVC has `etcd` in its name or in a label's value. Without an override, its deletion then fails closed. */
export function claimLooksLikeEtcd({ name = '', labels = {} }: ClaimMetadata): boolean {
  return [name, ...Object.values(labels)].some((text) => text.includes('etcd'));
}
