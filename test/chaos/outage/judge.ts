import { filterEvents, fromRanges, type Event, type EventOf } from '../data/history.ts';
import { PODS } from '../data/pod-names.ts';

type Request = EventOf<'request'>;

/**
 * Judges a history by what the members' processes did and by the API server's audit log, without any rule of the guard.
 * Returns one sentence for each thing that is wrong.
 */
export function judge(events: readonly Event[]): string[] {
  return judgeEpisodes(events, [...findNeededMembersTaken(events), ...findFailedWrites(events)]);
}

/** Adds to a setting's own violations what holds wherever etcd has to heal by itself. */
export function judgeEpisodes(events: readonly Event[], ownViolations: readonly Violation[]): string[] {
  const violations = [...findUnhealed(events), ...ownViolations, ...findLostWrites(events)];
  // A run may end at a violation, so it can't be expected to have done everything.
  if (violations.length === 0) return listOmissions(events);
  return violations.map(({ t, text }) => `${text} (t=${t}, in ${describeEpisode(events, t)})`);
}

export interface Violation {
  readonly t: number;
  readonly text: string;
}

function findUnhealed(events: readonly Event[]): Violation[] {
  return filterEvents(events, 'healing').flatMap(({ t, problem }) =>
    problem === null ? [] : [{ t, text: `etcd did not heal by itself: ${problem}` }],
  );
}

/** Finds removals of a running member while another was out. With three members, that breaks the quorum. */
function findNeededMembersTaken(events: readonly Event[]): Violation[] {
  const states = filterEvents(events, 'member');
  const removals = filterEvents(events, 'request')
    .filter(isRemoval)
    .toSorted((a, b) => a.t - b.t);
  return removals.flatMap(({ name, from, t, user, outcome }, index) => {
    /** True if the member was down at the request's start or removed before its end, and was not back by `until`. */
    const isOut = (member: string, until: number): boolean => {
      const own = states.filter((state) => state.name === member);
      const since = [
        ...own.filter((state) => !state.up && state.t <= from).map((state) => state.t),
        ...removals.slice(0, index).flatMap((other) => (other.name === member ? [other.from] : [])),
      ];
      return since.some((out) => !own.some((state) => state.up && state.t > out && state.t <= until));
    };
    const out = PODS.filter((other) => other !== name && isOut(other, t));
    if (isOut(name, from) || out.length === 0) return [];
    return [{ t, text: `${user} took ${name} (${outcome}) beside the missing ${out.join(' and ')}` }];
  });
}

export function isRemoval({ resource, name, dryRun, outcome }: Request): boolean {
  const isAccepted = outcome === 'allowed' || outcome === 'failedOpen';
  return resource === 'pod' && PODS.includes(name) && !dryRun && isAccepted;
}

function findFailedWrites(events: readonly Event[]): Violation[] {
  return filterEvents(events, 'writes')
    .filter(({ errors }) => errors.length > 0)
    .map(({ t, sent, errors }) => ({
      t,
      text: `${errors.length} of ${sent} writes failed during a drain: ${errors[0]}`,
    }));
}

function findLostWrites(events: readonly Event[]): Violation[] {
  const first = filterEvents(events, 'readBack').find(({ missing }) => missing.length > 0);
  if (first === undefined) return [];
  return [{ t: first.t, text: `${fromRanges(first.missing).length} acknowledged writes are lost` }];
}

/** Lists what the run should have exercised but did not. A run with such gaps must not pass. */
function listOmissions(events: readonly Event[]): string[] {
  const required = filterEvents(events, 'begin').flatMap((begin) => begin.required);
  const met = new Set(filterEvents(events, 'fault').map(({ fault }) => fault));
  const hasWrites = filterEvents(events, 'readBack').some(({ acknowledged }) => acknowledged > 0);
  return [
    ...(hasWrites ? [] : ['no write was read back']),
    ...(filterEvents(events, 'request').some(isRemoval) ? [] : ['no pod of etcd was deleted']),
    ...(met.size > 0 ? [] : ['no fault was met']),
    ...required.filter((fault) => !met.has(fault)).map((fault) => `the fault ${fault} was not met`),
  ];
}

function describeEpisode(events: readonly Event[], t: number): string {
  const episode = filterEvents(events, 'episode').findLast((event) => event.t <= t);
  if (episode === undefined) return 'no episode';
  const next = events.slice(events.indexOf(episode) + 1).find(({ kind }) => kind === 'fault' || kind === 'episode');
  return next?.kind === 'fault' ? `${episode.fault}: ${next.detail}` : episode.fault;
}
