import type { NewEvent } from '../../webhook/admission/events.ts';
import type { GuardSource } from '../../webhook/admission/guard-source.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import type { KubernetesConnection } from '../../cluster/api/client-node-api.ts';
import type { ShownObject } from '../status/shown.ts';
import type { GuardSnapshot } from '../../status/observation.ts';

/** What commands ask of the API server. */
export type CommandApi = Pick<KubernetesConnection, 'get' | 'list' | 'dryRun' | 'failFast'>;

/** Where commands have their guards from: files, or the EtcdGuards of a cluster. */
export interface Guards {
  /** The namespace that was asked for, or else where the configuration says we are, or `default`. */
  readonly namespace: string;
  readonly source: GuardSource;
  /** null: there is none beside guards from files. */
  readonly api: CommandApi | null;
  /** The guards of a namespace, or of all, as they are now; by name at most one of each namespace. */
  find(namespace: string | null, name?: string | null): Promise<readonly GuardSnapshot[]>;
  /** Lists what add-ons have there; absent with guards from files. */
  others?(namespace: string | null): Promise<readonly ShownObject[]>;
  /** A pod of `namespace`; null: there is none of that name. */
  pod(name: string): Promise<PodSnapshot | null>;
  /** Gives the sentence why it could not be told; null: it was, or nobody keeps Events. */
  recordEvent(newEvent: NewEvent): Promise<string | null>;
  close(): void;
}
