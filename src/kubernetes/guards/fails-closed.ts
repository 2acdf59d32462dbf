/* Which requests the API server denies while etcd-guard is down. deploy/chart/templates/_conditions.tpl makes the same tests. */

/** The name of a Deployment's or a CronJob's pod: a hash or a minute, or else 58 characters, and then five random ones. */
const GENERATED_NAME = /(?:-(?:[4-9bcdf]{6,10}|[0-9]{8})-|^.{58})[bcdfghj-np-tv-xz24-9]{5}$/;

/** An eviction shows only the pod's name. */
export function doesEvictionFailClosed(podName: string): boolean {
  return podName.includes('etcd') || !GENERATED_NAME.test(podName);
}

interface ClaimMetadata {
  readonly name?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
}

/** True if the PVC has `etcd` in its name or in a label's value. Without an override, its deletion then fails closed. */
export function claimLooksLikeEtcd({ name = '', labels = {} }: ClaimMetadata): boolean {
  return [name, ...Object.values(labels)].some((text) => text.includes('etcd'));
}
