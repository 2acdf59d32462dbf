import type { ObjectReference } from './guard-source.ts';

/** What the caller asked the API server to do. Callers react differently to the denial of each. */
export type TrialOperation = 'Eviction' | 'Deletion' | 'Update';

/** A request that audit mode allowed as it was, and that enforcing would have treated differently. */
export interface TrialIncident {
  readonly outcome: { readonly kind: 'denial'; readonly reason: string } | { readonly kind: 'transfer' };
  readonly operation: TrialOperation;
  /** The request's object, followed by its EtcdGuards if the review found them. */
  readonly involvedObjects: readonly ObjectReference[];
  readonly caller: string;
  readonly dryRun: boolean;
}

/** Adds an incident to the record of the trial in the background, unless it is a dry run. Never throws. */
export type RecordIncident = (incident: TrialIncident) => void;
