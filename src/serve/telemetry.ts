import type { Logger } from '../telemetry/logger.ts';
import type { Metrics } from '../telemetry/metrics.ts';
import type { Traces } from './traces.ts';

/** Metrics, logs and traces. */
export interface Telemetry {
  readonly metrics: Metrics;
  readonly log: Logger;
  readonly traces: Traces;
}
