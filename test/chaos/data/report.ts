import { filterEvents, fromRanges, readHistory, type Event } from './history.ts';
import { breaksRun, describeLoss, judge } from './judge.ts';

/** Prints the statistics and the verdict of a history. Returns true if the run passed. */
export function reportDataHistory(path: string, print: (line: string) => void): boolean {
  const events = readHistory(path);
  const { losses, violations } = judge(events);
  for (const line of formatFigures(events)) print(line);
  for (const loss of losses) if (!breaksRun(loss)) print(`not the guard's doing: ${describeLoss(loss)}`);
  for (const violation of violations) print(`BROKEN: ${violation}`);
  print(`${violations.length === 0 ? 'all promises kept; ' : ''}history: ${path}`);
  return violations.length === 0;
}

function formatFigures(events: readonly Event[]): string[] {
  const censuses = filterEvents(events, 'census');
  const writes = new Set(censuses.flatMap(({ acknowledged }) => fromRanges(acknowledged))).size;
  const requests = Map.groupBy(filterEvents(events, 'request'), ({ resource }) => resource);
  const mistakes = Map.groupBy(filterEvents(events, 'slip'), ({ outcome }) => outcome);
  const repairs = filterEvents(events, 'repair').map(({ tookMs }) => tookMs);
  return [
    ...filterEvents(events, 'begin').map(({ seed, tokens }) => `seed ${seed}, ${tokens} tokens`),
    `writes acknowledged: ${writes}; volumes read ${censuses.length} times`,
    ...[...requests].map(
      ([resource, list]) => `${resource} requests: ${formatCounts(list.map(({ outcome }) => outcome))}`,
    ),
    `faults met: ${formatCounts(filterEvents(events, 'fault').map(({ fault }) => fault))}`,
    ...[...mistakes].map(([outcome, list]) => `mistakes ${outcome}: ${formatCounts(list.map(({ name }) => name))}`),
    `repairs: ${repairs.length}, the longest in ${Math.round(Math.max(0, ...repairs) / 1_000)} s`,
  ];
}

export function formatCounts(names: readonly string[]): string {
  const groups = Map.groupBy(names.toSorted(), (name) => name);
  return [...groups].map(([name, group]) => `${name} ${group.length}`).join(', ');
}
