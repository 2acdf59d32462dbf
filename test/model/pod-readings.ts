import type { Ledger, Phase, Voter } from './reservation-protocol.ts';

/** How a review reads the pods; parts can be left out, to see what each is there for. */
export interface PodReadings {
  /** One LIST shows all pods at one moment; or each is read by a GET, in any order. */
  readonly podsReadBy: 'list' | 'gets';
  /** A pod that the ledger names is read, whether or not it is known otherwise. */
  readonly readsPodsOfLedger: boolean;
  /** A pod's state comes from the API server, rather than from a watch that may lag. */
  readonly readsPodsLive: boolean;
}

/** One more pod that a review has read. */
export interface PodRead {
  readonly what: string;
  readonly voter: Voter;
  readonly phase: Phase;
}

/** What the next GET may show, whichever it is. `now` are the pods as the review would see them. */
export function listNextGets(
  { readsPodsOfLedger, readsPodsLive }: PodReadings,
  seen: readonly Phase[],
  { now, ledger, target }: { now: readonly Phase[]; ledger: Ledger | null; target: Voter },
): readonly PodRead[] {
  return [...seen.keys()]
    .filter((voter) => seen[voter] === 'unread')
    .flatMap((voter) => {
      const phase = now[voter] ?? 'gone';
      const reads: PodRead[] = [{ what: 'GETs', voter, phase }];
      if (voter === target) return reads;
      const isNamed = readsPodsOfLedger && (ledger?.[voter] ?? null) !== null;
      // Its name is not known yet: it is as if there were no such pod.
      if (!isNamed && phase !== 'gone') reads.push({ what: 'does not know', voter, phase: 'gone' });
      if (!readsPodsLive && phase === 'gone') {
        reads.push({ what: 'remembers', voter, phase: 'up' });
      }
      return reads;
    });
}
