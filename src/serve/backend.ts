import type { RecordEvent } from '../webhook/admission/events.ts';
import type { GuardSource } from '../webhook/admission/guard-source.ts';
import type { ReviewHandler } from '../webhook/admission/review-handler.ts';
import type { StatusSource } from '../status/observation.ts';
import type { CertificateCluster } from './serving-certificate.ts';

/** Where `serve` has its guards from. */
export interface Backend {
  readonly source: GuardSource;
  readonly recordEvent: RecordEvent;
  /** What is answered beside `/validate`, by path. */
  readonly others?: ReadonlyMap<string, ReviewHandler>;
  readonly status: StatusSource;
  /** Where a certificate can be kept; absent with guards from files. */
  readonly certificates?: CertificateCluster;
  /** What goes on beside the reviews, from the moment that these are served. */
  start(): void;
  /** Ends within a few seconds, also without answers. */
  close(): Promise<void> | void;
}
