import type { ObjectReference } from './guard-source.ts';

/** A request that audit mode allowed as it was, and that enforcing would have treated differently. */
export interface TrialIncident {
  readonly outcome: { readonly kind: 'denial'; readonly reason: string } | { readonly kind: 'transfer' };
  /** The request's object, followed by its EtcdGuards if the review found them. */
  readonly involvedObjects: readonly ObjectReference[];
  readonly caller: string;
  readonly dryRun: boolean;
}

/** Adds an incident to the record of the trial in the background, unless it is a dry run. Never throws. */
export type RecordIncident = (incident: TrialIncident) => void;
