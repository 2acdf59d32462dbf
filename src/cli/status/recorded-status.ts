import type { StoredObject } from '../../status/observation.ts';
import { shownIn } from '../../cluster/guards/guard-resource.ts';
import { nonEmpty, recordOf } from '../../text/json.ts';
import { upperFirst } from '../../text/sentence.ts';

/** Returns when the status was last written (RFC 3339), or null if managedFields does not say. */
export function lastWritten({ metadata }: StoredObject): string | null {
  const times = (metadata.managedFields ?? [])
    .filter(({ fieldsV1 }) => Object.hasOwn(recordOf(fieldsV1), 'f:status'))
    .map(({ time = '' }) => time);
  return nonEmpty(times.toSorted().at(-1));
}

/**
 * Returns a note that the voters shown come from the last known member list. Empty if none was
 * recorded.
 */
export function lastKnownNote(object: StoredObject, nowMs: number): readonly string[] {
  const { voters, conditions = [] } = shownIn(object);
  const reachable = conditions.find(({ type }) => type === 'Reachable');
  if (voters === undefined || reachable === undefined) return [];
  const what = 'Voters and quorum are those of the last member list that a quorum agreed on';
  if (reachable.status === 'True') return [`${what}.`];
  const at = reachable.lastTransitionTime;
  return [`${what}, known until ${at} (${ageOf(nowMs - Date.parse(at))} ago).`];
}

/** Returns a note on the age of a recorded status. `why` is the reason for showing it. */
export function recordedNote(object: StoredObject, why: string, nowMs: number): string {
  const { lastCheckTime } = shownIn(object);
  if (lastCheckTime !== undefined) {
    const ago = ageOf(nowMs - Date.parse(lastCheckTime));
    return `${upperFirst(why)}. This is what the guard has recorded, ${ago} ago.`;
  }
  const at = lastWritten(object);
  const age = at === null ? '' : `, last ${ageOf(nowMs - Date.parse(at))} ago`;
  return `${upperFirst(why)}. This is what the guard has recorded${age}; it records changes only.`;
}

/** A running guard checks more often than this, unless it has thousands of EtcdGuards. */
const UNSEEN_MS = 600_000;

/**
 * Returns a warning if no guard has checked the object recently. Empty for older versions, which
 * write no lastCheckTime.
 */
export function unseenNote(object: StoredObject, nowMs: number): readonly string[] {
  const { lastCheckTime } = shownIn(object);
  const ageMs = lastCheckTime === undefined ? 0 : nowMs - Date.parse(lastCheckTime);
  if (ageMs < UNSEEN_MS) return [];
  return [
    `No guard has checked it for ${ageOf(ageMs)}: most likely the guard is down, and deletions of its pods are not judged (kubectl get pods -n etcd-guard).`,
  ];
}

function ageOf(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000));
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  if (minutes < 120) return `${minutes} min`;
  const hours = Math.round(minutes / 60);
  return hours < 48 ? `${hours} h` : `${Math.round(hours / 24)} days`;
}

/** Returns the ledger field of the stored status, which an observation does not include. */
export function ledgerIn({ status }: StoredObject): object {
  const { disruptedPods } = recordOf(status);
  return disruptedPods === undefined ? {} : { disruptedPods };
}
