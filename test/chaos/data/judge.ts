import { filterEvents, fromRanges, type Event, type EventOf, type Ranges } from './history.ts';

/** Acknowledged writes that had no copy on a claim that is not being deleted. */
export interface Loss {
  readonly t: number;
  readonly writes: number;
  /** What destroyed the last copy. Each cause but `wiped` fails the run. */
  readonly cause: 'allowed' | 'failedOpen' | 'wiped' | 'unexplained';
  readonly description: string;
}

export interface Judgement {
  readonly losses: readonly Loss[];
  /** One sentence for each violation. Empty if the run passed. */
  readonly violations: readonly string[];
}

/** The deletion of a claim, or the wiping of its volume. */
interface Removal extends Pick<Loss, 't' | 'cause' | 'description'> {
  readonly from: number;
  /** The writes that the volume held. */
  readonly writes: Ranges;
}

const UNEXPLAINED = {
  cause: 'unexplained',
  description: 'no recorded request explains it',
} as const;

/** Judges a history by the volumes' contents and the API server's audit log, without any rule of the guard. */
export function judge(events: readonly Event[]): Judgement {
  const losses = findLosses(events);
  const blockedRepairs = filterEvents(events, 'repair').flatMap(({ t, problem }) =>
    problem === null ? [] : [`no repair at ${formatTime(t)}: ${problem}`],
  );
  const lostData = losses.filter(breaksRun).map((loss) => describeLoss(loss));
  // A run ends at such a loss, so it can't be expected to have done everything.
  const omissions = lostData.length > 0 ? [] : listOmissions(events);
  return { losses, violations: [...lostData, ...blockedRepairs, ...omissions] };
}

export function breaksRun({ cause }: Loss): boolean {
  return cause !== 'wiped';
}

export function describeLoss({ t, writes, description }: Loss): string {
  return `${writes} acknowledged writes had no copy left at ${formatTime(t)}: ${description}`;
}

/** Returns each loss once, at the first census that shows it. */
export function findLosses(events: readonly Event[]): Loss[] {
  let missingBefore = new Set<number>();
  return filterEvents(events, 'census').flatMap((census) => {
    const kept = census.claims.flatMap(({ deleted, writes }) => (deleted ? [] : writes));
    const missing = fromRanges(census.acknowledged).filter((write) => !includes(kept, write));
    const lost = missing.filter((write) => !missingBefore.has(write));
    missingBefore = new Set(missing);
    if (lost.length === 0) return [];
    const removals = listRemovals(events, census);
    return [...Map.groupBy(lost, (write) => findCause(removals, write))].map(([{ cause, description }, writes]) => ({
      t: census.t,
      writes: writes.length,
      cause,
      description,
    }));
  });
}

/** Returns the removal that destroyed the last copy. Among concurrent removals, it prefers an unreviewed one. */
function findCause(removals: readonly Removal[], write: number): Pick<Loss, 'cause' | 'description'> {
  const copies = removals.filter(({ writes }) => includes(writes, write));
  const last = copies.toSorted((a, b) => a.t - b.t).at(-1);
  if (last === undefined) return UNEXPLAINED;
  return copies.find(({ cause, t }) => cause !== 'allowed' && t >= last.from) ?? last;
}

function listRemovals(events: readonly Event[], census: EventOf<'census'>): Removal[] {
  const requests = filterEvents(events, 'request').toSorted((a, b) => a.t - b.t);
  const deletions = census.claims
    .filter(({ deleted }) => deleted)
    .map(({ name, uid, writes }): Removal => {
      // Later requests found the claim terminating already.
      const request = requests.find((other) => other.uid === uid && !other.dryRun);
      if (request === undefined) return { ...UNEXPLAINED, from: census.t, t: census.t, writes };
      const { from, t, outcome, message } = request;
      const cause = outcome === 'failedOpen' ? outcome : 'allowed';
      const description = `the deletion of ${name} (${cause}: ${message})`;
      return { from, t, writes, cause, description };
    });
  const wipes = filterEvents(events, 'wipe')
    .filter(({ t }) => t <= census.t)
    .map(({ t, name, writes }): Removal => ({
      from: t,
      t,
      writes,
      cause: 'wiped',
      description: `the harness wiped ${name}`,
    }));
  return [...deletions, ...wipes];
}

/** Lists what the run should have exercised but did not. A run with such gaps must not pass. */
function listOmissions(events: readonly Event[]): string[] {
  const requests = filterEvents(events, 'request');
  const hasRequest = (resource: string, outcome: string): boolean =>
    requests.some((request) => request.resource === resource && request.outcome === outcome);
  const required = filterEvents(events, 'begin').flatMap((begin) => begin.required);
  const met = new Set(filterEvents(events, 'fault').map(({ fault }) => fault));
  const hasWrites = filterEvents(events, 'census').some(({ acknowledged }) => acknowledged.length > 0);
  return [
    ...(hasWrites ? [] : ['no write was acknowledged']),
    ...(hasRequest('claim', 'denied') ? [] : ['no deletion of a claim was denied']),
    ...(hasRequest('pod', 'allowed') ? [] : ['no deletion of a pod was allowed']),
    ...(required.length === 0 || hasRequest('claim', 'allowed') ? [] : ['no deletion of a claim was allowed']),
    ...required.filter((fault) => !met.has(fault)).map((fault) => `the fault ${fault} was not met`),
  ];
}

function includes(ranges: Ranges, write: number): boolean {
  return ranges.some(([low, high]) => low <= write && write <= high);
}

function formatTime(t: number): string {
  return `t=${t}`;
}
