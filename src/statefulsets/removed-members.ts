// A chart's hook removes members just before Helm scales down, and Helm does not retry after a denial. The removed
// members exit, but their containers restart, so their pods may not show that.

import type { Cause } from '../decision/cause.ts';
import { findCause, type Answer, type StatusAnswer } from '../decision/situation.ts';

/** The causes that show that no process listens. A member that times out may still vote. */
const CLOSED_PORT: ReadonlySet<Cause['kind'] | undefined> = new Set(['ConnectionRefused', 'NothingBehindProxy']);

/** Null if the pods were not read. */
type RemovedPods = ReadonlySet<string> | null;
type Answers = ReadonlyMap<string, Answer>;

/** True if the scale-down removes pods, and etcd has ended in each of them. */
export function haveEnded(removedPods: RemovedPods, answers: Answers): boolean {
  const pods = [...(removedPods ?? [])];
  return pods.length > 0 && pods.every((pod) => hasEnded(answers.get(pod)));
}

/**
 * True if the pods' members have ended, and the others don't need them. Otherwise they may have crashed and cost etcd
 * its quorum, which a scale-down would keep them from restoring.
 */
export function seemRemoved(removedPods: RemovedPods, answers: Answers): boolean {
  const staying = [...answers.values()].filter((answer) => answer.kind === 'status');
  if (!haveEnded(removedPods, answers) || staying.length === 0) return false;
  if (!staying.every(({ fromMetrics }) => fromMetrics?.isListEstimated)) return staying.every(listsOnly(staying));
  // An estimated list can't tell: a member may count a removed peer as connected until it restarts. But only a member
  // with a quorum goes on leading.
  return staying.some(({ id, leader }) => leader === id);
}

function hasEnded(answer: Answer | undefined): boolean {
  return (answer?.kind === 'silent' && answer.isStopped === true) || CLOSED_PORT.has(findCause(answer)?.kind);
}

function listsOnly(members: readonly StatusAnswer[]) {
  return ({ memberList }: StatusAnswer): boolean =>
    memberList?.every((listed) => members.some(({ id }) => id === listed.id)) === true;
}
