/* The interfaces for the I/O that `restore` and `replace` share. ./io implements them, and the tests with fakes. */
import type { Annotations, Claim, Node, PersistentVolume, StatefulSet } from './objects.ts';

/** Access to the StatefulSet and its related objects. */
export interface RepairKubernetes {
  readStatefulSet(): Promise<StatefulSet>;
  /** Returns the new resourceVersion, or null if the StatefulSet has changed since the given one. */
  annotate(annotations: Annotations, resourceVersion: string): Promise<string | null>;
  listClaims(): Promise<readonly Claim[]>;
  /** Returns null if there is no such Node. */
  readNode(name: string): Promise<Node | null>;
  readPersistentVolume(name: string): Promise<PersistentVolume | null>;
}

/** The user's terminal, and time. */
export interface Runtime {
  say(text: string): void;
  confirm(): Promise<boolean>;
  throwIfInterrupted(): void;
  /** Rejects once the run is interrupted. */
  sleep(ms: number): Promise<void>;
  /** Calls the callback repeatedly, `ms` after each call has finished, until the returned function is called. */
  repeat(ms: number, callback: () => Promise<unknown>): () => void;
  now(): number;
  /** Aborts the calls in progress, and allows new calls for the cleanup, even if the run was interrupted. */
  beginCleanUp(): Promise<void>;
}

export interface Outcome {
  readonly exitCode: 0 | 1 | 3;
  /** What went wrong, and in what state etcd is. */
  readonly failure?: { readonly cause: string; readonly state: string };
}

export const UNCHANGED = 'This run has not changed etcd or its data.';
