import type { Logger } from '../telemetry/logger.ts';
import type { Metrics } from '../telemetry/metrics.ts';
import type { Traces } from './traces.ts';

/** What is told of all that happens. */
export interface Observers {
  readonly metrics: Metrics;
  readonly log: Logger;
  readonly traces: Traces;
}
