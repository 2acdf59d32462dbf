import { healthOf } from '../../status/cluster-status.ts';
import { deleteNow } from './output.ts';
import type { AllShown, Shown, ShownObject } from './shown.ts';

type Facts = ReadonlyMap<string, string>;

/**
 * Describes the differences between two reports, one line each: `default/etcd: leader etcd-0 (was
 * etcd-2)`.
 */
export function changesBetween(before: AllShown, after: AllShown): readonly string[] {
  const [old, now] = [factsByTitle(before), factsByTitle(after)];
  const changed = [...now].flatMap(([title, facts]) => {
    const isNew = old.has(title) ? [] : ['new'];
    const lines = [...isNew, ...differences(old.get(title) ?? new Map(), facts)];
    return lines.map((line) => `${title}: ${line}`);
  });
  const gone = [...old.keys()].filter((title) => !now.has(title));
  return [...changed, ...gone.map((title) => `${title}: gone`)];
}

function factsByTitle({ guards, others }: AllShown): ReadonlyMap<string, Facts> {
  return new Map([
    ...guards.map((one) => [one.title, factsOfGuard(one)] as const),
    // Prefix the kind, because a guard may have the same name.
    ...others.map((one) => [`${one.kind.noun} ${one.title}`, factsOfOther(one)] as const),
  ]);
}

function differences(before: Facts, now: Facts): readonly string[] {
  const changed = [...now].filter(([what, value]) => before.get(what) !== value);
  const gone = [...before.keys()].filter((what) => !now.has(what));
  return [
    ...changed.map(([what, value]) => {
      const old = before.get(what);
      return `${what} ${value}${old === undefined ? '' : ` (was ${old})`}`;
    }),
    ...gone.map((what) => `${what} gone`),
  ];
}

function factsOfGuard({ item: { status, pods }, leaderless }: Shown): Facts {
  return new Map([
    ['leader', status.leader ?? (leaderless ? 'none' : '?')],
    ['healthy', healthOf(status)],
    ['disruptions allowed', `${status.disruptionsAllowed ?? '?'}`],
    ...pods.map((one) => [`delete of ${one.pod}`, deleteNow(one)] as const),
  ]);
}

function factsOfOther({ facts }: ShownObject): Facts {
  return new Map(Object.entries(facts).filter(([, value]) => value !== ''));
}

const POINTED_OUT_MS = 10_000;

interface LeaderHistory {
  /** The last known leader. */
  readonly leader: string | null;
  readonly from: string | null;
  readonly changedAtMs: number;
  readonly known: boolean;
}

/** Tracks each cluster's leader, so that a change can be highlighted for a few seconds. */
export class Leaders {
  #followed: ReadonlyMap<string, LeaderHistory> = new Map();

  /** Records the current leaders. `nowMs` must come from a monotonic clock. */
  observe(shown: readonly Shown[], nowMs: number): void {
    const before = this.#followed;
    this.#followed = new Map(
      shown.map(({ title, item }) => [
        title,
        next(before.get(title), item.status.leader ?? null, nowMs),
      ]),
    );
  }

  /** Returns the alerts to display now. */
  news(nowMs: number): readonly string[] {
    return [...this.#followed].flatMap(([title, { leader, from, changedAtMs, known }]) => {
      if (!known && leader !== null) return [`NO LEADER CONFIRMED: ${title} (it was ${leader})`];
      const ageMs = nowMs - changedAtMs;
      if (from === null || leader === null || ageMs >= POINTED_OUT_MS) return [];
      const ago = Math.floor(ageMs / 1_000);
      return [`LEADER CHANGED: ${title} from ${from} to ${leader}, ${ago} s ago`];
    });
  }
}

function next(
  before: LeaderHistory | undefined,
  leader: string | null,
  nowMs: number,
): LeaderHistory {
  const known = leader !== null;
  const isOther = known && leader !== before?.leader;
  if (before !== undefined && !isOther) return { ...before, known };
  return { leader, from: before?.leader ?? null, changedAtMs: nowMs, known };
}
