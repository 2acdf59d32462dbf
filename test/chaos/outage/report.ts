import { filterEvents, readHistory, type Event } from '../data/history.ts';
import { PODS } from '../data/pod-names.ts';
import { formatCounts } from '../data/report.ts';
import { judge } from './judge.ts';

/** Prints the statistics and the verdict of a history. Returns true if the run passed. */
export function reportOutageHistory(path: string, print: (line: string) => void): boolean {
  const events = readHistory(path);
  for (const line of formatFigures(events)) print(line);
  return reportVerdict(judge(events), path, print);
}

/** Returns true if there is no violation. */
export function reportVerdict(violations: readonly string[], path: string, print: (line: string) => void): boolean {
  for (const violation of violations) print(`BROKEN: ${violation}`);
  print(`${violations.length === 0 ? 'all promises kept; ' : ''}history: ${path}`);
  return violations.length === 0;
}

export function formatFigures(events: readonly Event[]): string[] {
  const requests = Map.groupBy(filterEvents(events, 'request'), ({ name }) =>
    PODS.includes(name) ? "etcd's pods" : 'other pods',
  );
  const healings = filterEvents(events, 'healing').map(({ tookMs }) => tookMs);
  return [
    ...filterEvents(events, 'begin').map(({ seed, tokens }) => `seed ${seed}, ${tokens} tokens`),
    ...filterEvents(events, 'etcd').map(({ version }) => `etcd ${version}`),
    `writes read back: ${filterEvents(events, 'readBack').at(-1)?.acknowledged ?? 0}`,
    ...[...requests].map(([pods, list]) => `requests for ${pods}: ${formatCounts(list.map(({ outcome }) => outcome))}`),
    `faults met: ${formatCounts(filterEvents(events, 'fault').map(({ fault }) => fault))}`,
    `episodes: ${healings.length}, the longest wait for etcd ${Math.round(Math.max(0, ...healings) / 1_000)} s`,
  ];
}
