import { filterEvents, type Event, type EventOf } from '../data/history.ts';
import { PODS } from '../data/pod-names.ts';
import { isRemoval, judgeEpisodes, type Violation } from '../outage/judge.ts';

/** The deletion of one pod, which took effect between `from` and `t`. */
type Removal = Pick<EventOf<'request'>, 'name' | 'uid' | 'from' | 't' | 'outcome'>;

/**
 * Judges a history by what the members' processes did and by the API server's audit log, without any rule of the guard.
 * Returns one sentence for each thing that is wrong.
 */
export function judge(events: readonly Event[]): string[] {
  const problems = judgeEpisodes(events, findCostlyRemovals(events));
  return problems.length > 0 ? problems : listOmissions(events);
}

/** Finds removals of a serving member while another was missing. With three members, that costs the quorum. */
function findCostlyRemovals(events: readonly Event[]): Violation[] {
  const removals = listRemovals(events);
  return removals.flatMap((removal, index) => {
    const { name, t, outcome } = removal;
    const isMissing = (member: string): boolean =>
      isDownThroughout(events, member, removal) ||
      removals.slice(0, index).some((earlier) => earlier.name === member && isStillInEffect(events, earlier, removal));
    const missing = PODS.filter((member) => member !== name && isMissing(member));
    if (missing.length === 0 || !wasServing(events, removal)) return [];
    return [{ t, text: `${name} was deleted (${outcome}) without ${missing.join(' and ')}` }];
  });
}

/** Several requests may succeed for one pod. The one that counts began no earlier, and took effect no later, than any. */
export function listRemovals(events: readonly Event[]): Removal[] {
  const requests = listRequests(events)
    .filter(isRemoval)
    .toSorted((a, b) => a.t - b.t);
  return [...Map.groupBy(requests, ({ uid }) => uid).values()].flatMap(([first, ...others]) =>
    first === undefined ? [] : { ...first, from: Math.min(first.from, ...others.map(({ from }) => from)) },
  );
}

/** Returns the requests of the episodes, which name their pod's uid. */
export function listRequests(events: readonly Event[]): EventOf<'request'>[] {
  return filterEvents(events, 'request').filter(({ resource, uid }) => resource === 'pod' && uid !== null);
}

/** True if the pod's member served when the request began, and was not killed during the request. */
export function wasServing(events: readonly Event[], removal: Removal): boolean {
  const { name, uid, from } = removal;
  const served = filterEvents(events, 'serves').findLast((one) => one.name === name && one.t <= from);
  if (served === undefined || served.podUid !== uid) return false;
  const hasEnded = listStates(events, name).some(({ up, t }) => !up && t >= served.t && t <= from);
  return !hasEnded && !isKilledDuring(events, name, removal);
}

function isDownThroughout(events: readonly Event[], member: string, { from, t }: Removal): boolean {
  const states = listStates(events, member);
  const isDownAtStart = states.findLast((state) => state.t <= from)?.up === false;
  return isDownAtStart && !states.some((state) => state.up && state.t > from && state.t <= t);
}

/**
 * True if the earlier removal's member has not started in a new pod by the end of the later removal. A member that is
 * killed during the later request does not count, because its pod may then be deleted as one that is down.
 */
function isStillInEffect(events: readonly Event[], earlier: Removal, later: Removal): boolean {
  const isBack = listStates(events, earlier.name).some(
    ({ up, t, podUid }) => up && podUid !== earlier.uid && t > earlier.from && t <= later.t,
  );
  const wasKilledFirst = filterEvents(events, 'kill').some(
    ({ name, from, t }) => name === earlier.name && t >= later.from && from <= earlier.t,
  );
  return !isBack && !wasKilledFirst;
}

function isKilledDuring(events: readonly Event[], member: string, { from, t }: Removal): boolean {
  return filterEvents(events, 'kill').some((kill) => kill.name === member && kill.from <= t && kill.t >= from);
}

function listStates(events: readonly Event[], member: string): EventOf<'member'>[] {
  return filterEvents(events, 'member').filter(({ name }) => name === member);
}

/** Lists what would make the run say nothing about the checks by metrics. */
function listOmissions(events: readonly Event[]): string[] {
  const checks = filterEvents(events, 'access');
  const isByMetrics = checks.length > 0 && checks.every(({ byMetrics }) => byMetrics);
  const hasAllowed = listRemovals(events).some((one) => one.outcome === 'allowed' && wasServing(events, one));
  const hasDenied = listRequests(events).some((request) => getDenialReason(request) === 'QuorumAtRisk');
  return [
    ...(isByMetrics ? [] : ['the EtcdGuard did not ask by metrics after each episode']),
    ...(hasAllowed ? [] : ["no serving member's deletion was allowed"]),
    ...(hasDenied ? [] : ['no request was denied as QuorumAtRisk']),
  ];
}

/** Returns the reason with which etcd-guard denied the request, or null if it did not. */
export function getDenialReason({ outcome, message }: EventOf<'request'>): string | null {
  return outcome === 'denied' ? (/Reason: (?<reason>\w+)/.exec(message)?.groups?.['reason'] ?? 'unknown') : null;
}
