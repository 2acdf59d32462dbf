import type { Findings } from './check.ts';
import type { Event, EventOf, Review } from './history.ts';
import { Timeline } from './timeline.ts';

/** Formats what the run did and its results, as lines for a terminal. */
export function formatFigures(events: readonly Event[], findings: Findings): readonly string[] {
  const filterBy = <K extends Event['kind']>(kind: K): readonly EventOf<K>[] =>
    events.filter((event): event is EventOf<K> => event.kind === kind);
  const claims = filterBy('review').filter(({ operation }) => operation === 'claim');
  const reviews = filterBy('review').filter(({ operation }) => operation !== 'claim');
  const wanted = reviews.filter(({ reason, dryRun }) => reason !== 'AlreadyGoing' && !dryRun);
  const answered = reviews.filter(({ outcome }) => outcome === 'allow' || outcome === 'deny');
  const timeline = new Timeline(events);
  const alone = answered.filter((one) => timeline.wasReplicaHealthy(one.replica, one.from, one.t));
  const [times, aloneTimes] = [listTimes(answered), listTimes(alone)];
  const written = filterBy('write');
  const found = new Map(filterBy('found').flatMap(({ pairs }) => pairs));
  const isRead = filterBy('found').length > 0;
  const kept = written.filter(({ key, value }) => found.get(key) === value).length;
  const faults = filterBy('fault').map(({ what }) => what.kind);
  return [
    formatRow(
      'requests of actors',
      `${filterBy('request').length}: ${formatCounts(filterBy('request').map(describeRequest))}`,
    ),
    formatRow('reviews', `${reviews.length}, of them ${wanted.length} new and meant`),
    formatRow('allowed', describeReasons(wanted, 'allow')),
    formatRow('refused', describeReasons(wanted, 'deny')),
    formatRow('claims let go', describeReasons(claims, 'allow')),
    formatRow('claims kept', describeReasons(claims, 'deny')),
    formatRow('unanswered', describeUnanswered(reviews)),
    formatRow('late or lost', `${findings.unansweredByFault}, each with a replica killed or paused`),
    formatRow(
      'answer times',
      `median ${getQuantile(times, 0.5)} ms, 99 % ${getQuantile(times, 0.99)} ms, worst ${getQuantile(times, 1)} ms; ` +
        `worst of a replica left alone ${getQuantile(aloneTimes, 1)} ms`,
    ),
    formatRow('elected meanwhile', `${findings.electedMeanwhile} of those allowed`),
    formatRow('faults', `${faults.length}: ${formatCounts(faults)}`),
    formatRow('elections', String(countElections(filterBy('belief')))),
    formatRow('writes', `${written.length} acknowledged, ${isRead ? `${kept} of them found again` : 'not read back'}`),
    formatRow('liveness rounds', filterBy('liveness').map(formatLiveness).join('; ')),
  ];
}

function formatRow(name: string, text: string): string {
  return `${name.padEnd(20)}${text}`;
}

function describeRequest({ what, code }: EventOf<'request'>): string {
  return `${what} ${code < 400 && code > 0 ? 'done' : `failed`}`;
}

function formatLiveness({ deleted, leaderRefused, tookMs }: EventOf<'liveness'>): string {
  const seconds = Math.round(tookMs / 100) / 10;
  return `${deleted.length} ${deleted.length === 1 ? 'follower' : 'followers'} in ${seconds} s, leader refused ${leaderRefused} times`;
}

function describeUnanswered(reviews: readonly Review[]): string {
  const filterBy = (outcome: Review['outcome']): number =>
    reviews.filter((review) => review.outcome === outcome).length;
  return `${filterBy('failed')}, and ${filterBy('abandoned')} that the API server hung up on`;
}

/** Returns the reviews' durations in milliseconds, shortest first. */
function listTimes(reviews: readonly Review[]): readonly number[] {
  return reviews.map(({ t, from }) => t - from).toSorted((a, b) => a - b);
}

function describeReasons(reviews: readonly Review[], outcome: Review['outcome']): string {
  const those = reviews.filter((review) => review.outcome === outcome);
  return `${those.length}: ${formatCounts(those.map(({ reason }) => reason || '(guards not found out)'))}`;
}

function countElections(beliefs: readonly EventOf<'belief'>[]): number {
  return new Set(beliefs.flatMap(({ leader, term }) => (leader === null ? [] : [term]))).size;
}

/** Formats each name with its count, most frequent first. */
export function formatCounts(names: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1);
  const sorted = [...counts].toSorted(([, a], [, b]) => b - a);
  return sorted.map(([name, count]) => `${name} ${count}`).join(', ');
}

function getQuantile(sorted: readonly number[], share: number): number {
  return Math.round(sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? 0);
}
