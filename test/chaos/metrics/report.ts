import { filterEvents, readHistory, type Event } from '../data/history.ts';
import { formatCounts } from '../data/report.ts';
import { formatFigures, reportVerdict } from '../outage/report.ts';
import { getDenialReason, judge, listRemovals, listRequests, wasServing } from './judge.ts';

/** Prints the statistics and the verdict of a history. Returns true if the run passed. */
export function reportMetricsHistory(path: string, print: (line: string) => void): boolean {
  const events = readHistory(path);
  for (const line of [...formatFigures(events), ...formatOwnFigures(events)]) print(line);
  return reportVerdict(judge(events), path, print);
}

function formatOwnFigures(events: readonly Event[]): string[] {
  const removals = listRemovals(events).map((one) => (wasServing(events, one) ? 'serving' : 'not serving'));
  const checks = filterEvents(events, 'access');
  return [
    `pods deleted, by their member: ${formatCounts(removals)}`,
    `denials: ${formatCounts(listRequests(events).flatMap((request) => getDenialReason(request) ?? []))}`,
    `asked by metrics after ${checks.filter(({ byMetrics }) => byMetrics).length} of ${checks.length} episodes`,
  ];
}
