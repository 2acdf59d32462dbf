import type { Prometheus } from '../../test/harness/programs/prometheus.ts';
import type { Guard, MetricSample } from './guard.ts';
import { printChapter, check, printOutput, printRemark, request } from './narration.ts';
import type { Refusals } from './story.ts';

/** Counts by labels, such as `delete/LeaderProtected`. */
type Counts = ReadonlyMap<string, number>;

interface Question {
  readonly metric: string;
  readonly by: readonly string[];
}

const DENIALS: Question = { metric: 'etcdguard_denials_total', by: ['operation', 'reason'] };
const HAND_OFFS: Question = { metric: 'etcdguard_handoffs_total', by: ['outcome'] };

/** Prints what Prometheus (or else /metrics) has counted, and checks it against what was shown. */
export async function showCounters(guard: Guard, prometheus: Prometheus | null, refusals: Refusals): Promise<void> {
  const source = prometheus === null ? "etcd-guard's /metrics" : 'Prometheus';
  printChapter(`The denials and the leadership transfers in ${source}`);
  const denials = await showCounts(guard, prometheus, DENIALS);
  await showCounts(guard, prometheus, HAND_OFFS);
  let repeated = false;
  for (const [refusal, times] of refusals) {
    const counted = denials.get(refusal) ?? 0;
    check(counted >= times, `${refusal} was refused ${times} times, but counted ${counted}`);
    repeated ||= counted > times;
  }
  if (repeated) printRemark('This version of Kubernetes asks twice before it denies a deletion, and both count.');
}

async function showCounts(guard: Guard, prometheus: Prometheus | null, { metric, by }: Question): Promise<Counts> {
  const served = (await guard.readMetric(metric)).filter(({ value }) => value > 0);
  const counts = groupByLabels(served, by);
  if (prometheus === null) {
    for (const sample of served) printOutput(`${metric}${formatSample(sample, by)}`);
    return counts;
  }
  const expression = `sum by (${by.join(', ')}) (${metric}) > 0`;
  request(expression);
  // The last scrape may be older than the last request.
  const scraped = await prometheus.waitFor(expression, (samples) => isSame(groupByLabels(samples, by), counts));
  for (const sample of scraped) printOutput(formatSample(sample, by));
  return counts;
}

function isSame(one: Counts, other: Counts): boolean {
  return one.size === other.size && [...one].every(([key, value]) => other.get(key) === value);
}

function groupByLabels(samples: readonly MetricSample[], by: readonly string[]): Counts {
  return new Map(samples.map(({ labels, value }) => [by.map((key) => labels[key] ?? '').join('/'), value]));
}

function formatSample({ labels, value }: MetricSample, by: readonly string[]): string {
  const pairs = by.map((key) => `${key}="${labels[key] ?? ''}"`);
  return `{${pairs.join(', ')}} ${value}`;
}
