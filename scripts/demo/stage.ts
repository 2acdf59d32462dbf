import type { Guard } from './guard.ts';

/** The result of an attempt to delete or evict a pod. */
export interface Attempt {
  readonly allowed: boolean;
  /** The text that the caller received. */
  readonly text: string;
}

/** Terminating pods are `going`. */
export type Presence = 'there' | 'going' | 'gone';

/** The pods' roles when the suggestions were made. Trying the suggestions changes them. */
export interface Pods {
  readonly leader: string;
  readonly followers: readonly [string, string];
}

/** A line for a shell, and what it shows. */
export interface Suggestion {
  readonly line: string;
  readonly shows: string;
}

/** Where the demo plays: with an API server, or with the reviews that one would send. */
export interface Stage {
  readonly guard: Guard;
  /** Shows how pods get protected, and waits until they are. */
  protect(): Promise<void>;
  /** Shows the cluster as etcd-guard sees it, and checks that it has this leader and three healthy members. */
  showCluster(leader: string): Promise<void>;
  /** As `kubectl delete pod` does it; ends once an allowed one is gone. */
  deletePod(pod: string): Promise<Attempt>;
  /** The same for two pods at the same moment. */
  deleteBoth(pods: readonly [string, string]): Promise<readonly [Attempt, Attempt]>;
  /** After two concurrent deletions, shows the reservation by which every replica knew of the allowed one. */
  showReservation(pod: string): Promise<void>;
  /** As `kubectl drain` does it, for the node of this pod; ends once an allowed one is gone. */
  drain(pod: string): Promise<Attempt>;
  /** A delete as a dry run, which is not shown. */
  dryRun(pod: string): Promise<Attempt>;
  getPresence(pod: string): Promise<Presence>;
  /** Shows the Events, if this stage has any, and checks that these reasons are among them. */
  showEvents(reasons: readonly string[]): Promise<void>;
  /** Stops etcd, shows that its data can't be deleted, and starts it again. */
  showDeletionProtection(): Promise<void>;
  /** Recreates a deleted pod, and waits until all members are healthy. */
  bringBack(pod: string): Promise<void>;
  /** Returns commands to try afterwards. They work in any order. */
  listSuggestions(pods: Pods): readonly Suggestion[];
  /** Recreates deleted pods after a while, until the signal aborts. */
  keepRunning(signal: AbortSignal): Promise<void>;
  /** Stops the stage and etcd-guard. */
  stop(): Promise<void>;
}
