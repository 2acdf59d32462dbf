import type { StoredObject } from '../../status/observation.ts';
import { getLastKnownVoters, parseGuardStatus } from '../../kubernetes/guards/guard-resource.ts';
import { nonEmpty, toRecord } from '../../text/json.ts';
import { capitalize } from '../../text/sentence.ts';

/** Returns when the status was last written (RFC 3339), or null if managedFields does not say. */
export function getLastStatusWrite({ metadata }: StoredObject): string | null {
  const times = (metadata.managedFields ?? [])
    .filter(({ fieldsV1 }) => Object.hasOwn(toRecord(fieldsV1), 'f:status'))
    .map(({ time = '' }) => time);
  return nonEmpty(times.toSorted().at(-1));
}

/**
 * Returns a note that the voters shown come from the last known member list. Returns an empty list if the status
 * records no voters.
 */
export function describeLastKnownVoters(object: StoredObject, nowMs: number): readonly string[] {
  const status = parseGuardStatus(object);
  const reachable = status.conditions?.find(({ type }) => type === 'Reachable');
  if (getLastKnownVoters(status) === undefined || reachable === undefined) return [];
  const note = 'Voters and quorum are those of the last member list that a quorum agreed on';
  if (reachable.status === 'True') return [`${note}.`];
  const timestamp = reachable.lastTransitionTime;
  return [`${note}, known until ${timestamp} (${formatAge(nowMs - Date.parse(timestamp))} ago).`];
}

/** Returns a note on the age of a recorded status. `reason` says why no live status is shown. */
export function describeRecordedStatus(object: StoredObject, reason: string, nowMs: number): string {
  const { lastCheckTime } = parseGuardStatus(object);
  if (lastCheckTime !== undefined) {
    const ago = formatAge(nowMs - Date.parse(lastCheckTime));
    return `${capitalize(reason)}. This is what etcd-guard has recorded, ${ago} ago.`;
  }
  const timestamp = getLastStatusWrite(object);
  const age = timestamp === null ? '' : `, last ${formatAge(nowMs - Date.parse(timestamp))} ago`;
  return `${capitalize(reason)}. This is what etcd-guard has recorded${age}; it records changes only.`;
}

/**
 * The age at which a status counts as stale. A running etcd-guard checks each cluster more often than this, unless
 * there are thousands of EtcdGuards.
 */
const STALE_AFTER_MS = 600_000;

/**
 * Returns a warning if the EtcdGuard's `lastCheckTime` is old. Returns an empty list if the time is recent or
 * missing.
 */
export function describeStaleStatus(object: StoredObject, nowMs: number): readonly string[] {
  const { lastCheckTime } = parseGuardStatus(object);
  const ageMs = lastCheckTime === undefined ? 0 : nowMs - Date.parse(lastCheckTime);
  if (ageMs < STALE_AFTER_MS) return [];
  return [
    `It has not been checked for ${formatAge(ageMs)}: most likely etcd-guard is down, and deletions of its pods are not checked (kubectl get pods -n etcd-guard).`,
  ];
}

function formatAge(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000));
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  if (minutes < 120) return `${minutes} min`;
  const hours = Math.round(minutes / 60);
  return hours < 48 ? `${hours} h` : `${Math.round(hours / 24)} days`;
}

/** Returns the stored `status.disruptedPods` (the ledger). A status built from etcd's answers lacks this field. */
export function getDisruptedPodsField({ status }: StoredObject): object {
  const { disruptedPods } = toRecord(status);
  return disruptedPods === undefined ? {} : { disruptedPods };
}
