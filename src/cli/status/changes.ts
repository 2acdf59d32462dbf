import { toObjectKey } from '../../kubernetes/guards/names.ts';
import { formatHealthyVoters } from '../../status/cluster-status.ts';
import { formatDeleteVerdict } from './output.ts';
import type { StatusReport, GuardReport, ObjectReport } from './report.ts';
import type { TrialReport } from './trial.ts';

/** The displayed values of one object, keyed by the label that a change is printed with, such as `leader`. */
type DisplayedValues = ReadonlyMap<string, string>;

/**
 * Describes the differences between two reports, one line each: `default/etcd: leader etcd-0 (was
 * etcd-2)`.
 */
export function describeChanges(before: StatusReport, after: StatusReport): readonly string[] {
  const [previous, current] = [collectValues(before), collectValues(after)];
  const changed = [...current].flatMap(([title, values]) => {
    const newMarker = previous.has(title) ? [] : ['new'];
    const lines = [...newMarker, ...diffValues(previous.get(title) ?? new Map(), values)];
    return lines.map((line) => `${title}: ${line}`);
  });
  const removed = [...previous.keys()].filter((title) => !current.has(title));
  return [...changed, ...removed.map((title) => `${title}: gone`)];
}

function collectValues({ guards, addOnObjects, skipped = [] }: StatusReport): ReadonlyMap<string, DisplayedValues> {
  return new Map([
    ...guards.map((entry) => [entry.title, getGuardValues(entry)] as const),
    // Prefix the kind, because a guard may have the same name.
    ...addOnObjects.map((entry) => [`${entry.kind.noun} ${entry.title}`, getObjectValues(entry)] as const),
    ...skipped.map((entry) => [`skipped etcd ${toObjectKey(entry)}`, new Map([['reason', entry.reason]])] as const),
  ]);
}

function diffValues(before: DisplayedValues, current: DisplayedValues): readonly string[] {
  const changed = [...current].filter(([key, value]) => before.get(key) !== value);
  const removed = [...before.keys()].filter((key) => !current.has(key));
  return [
    ...changed.map(([key, value]) => {
      const previous = before.get(key);
      return `${key} ${value}${previous === undefined ? '' : ` (was ${previous})`}`;
    }),
    ...removed.map((key) => `${key} gone`),
  ];
}

function getGuardValues({ item: { status, pods, trial }, leaderless }: GuardReport): DisplayedValues {
  return new Map([
    ['leader', status.leader ?? (leaderless ? 'none' : '?')],
    ['healthy', formatHealthyVoters(status)],
    ['disruptions allowed', `${status.disruptionsAllowed ?? '?'}`],
    ...(status.mode ? [['mode', status.mode] as const] : []),
    ...(status.reason ? [['reason', status.reason] as const] : []),
    ...pods.map((entry) => [`delete of ${entry.pod}`, formatDeleteVerdict(entry, status)] as const),
    ...(trial === undefined ? [] : getTrialValues(trial)),
  ]);
}

function getTrialValues({ state, record }: TrialReport): DisplayedValues {
  const { wouldDeny = [], wouldTransfer } = record ?? {};
  const values = new Map<string, string>([['trial', state]]);
  if (wouldDeny.length > 0) values.set('would-be denials', `${wouldDeny.reduce((sum, { count }) => sum + count, 0)}`);
  if (wouldTransfer !== undefined) values.set('would-be transfers', `${wouldTransfer.count}`);
  return values;
}

function getObjectValues({ cells }: ObjectReport): DisplayedValues {
  return new Map(Object.entries(cells).filter(([, value]) => value !== ''));
}

const HIGHLIGHT_MS = 10_000;

interface LeaderHistory {
  /** The last known leader. */
  readonly leader: string | null;
  readonly previousLeader: string | null;
  readonly changedAtMs: number;
  /** True if the latest report names a leader. */
  readonly isConfirmed: boolean;
}

/** Tracks each cluster's leader, so that a change can be highlighted for a few seconds. */
export class LeaderTracker {
  #histories: ReadonlyMap<string, LeaderHistory> = new Map();

  /** Records the current leaders. `nowMs` must come from a monotonic clock. */
  observe(reports: readonly GuardReport[], nowMs: number): void {
    const before = this.#histories;
    this.#histories = new Map(
      reports.map(({ title, item }) => [title, updateHistory(before.get(title), item.status.leader ?? null, nowMs)]),
    );
  }

  /** Returns the alerts to display now. */
  listAlerts(nowMs: number): readonly string[] {
    return [...this.#histories].flatMap(([title, history]) => {
      const { leader, previousLeader, changedAtMs, isConfirmed } = history;
      if (!isConfirmed && leader !== null) return [`NO LEADER CONFIRMED: ${title} (it was ${leader})`];
      const ageMs = nowMs - changedAtMs;
      if (previousLeader === null || leader === null || ageMs >= HIGHLIGHT_MS) return [];
      const ageSeconds = Math.floor(ageMs / 1_000);
      return [`LEADER CHANGED: ${title} from ${previousLeader} to ${leader}, ${ageSeconds} s ago`];
    });
  }
}

function updateHistory(before: LeaderHistory | undefined, leader: string | null, nowMs: number): LeaderHistory {
  const isConfirmed = leader !== null;
  const hasChanged = isConfirmed && leader !== before?.leader;
  if (before !== undefined && !hasChanged) return { ...before, isConfirmed };
  return { leader, previousLeader: before?.leader ?? null, changedAtMs: nowMs, isConfirmed };
}
