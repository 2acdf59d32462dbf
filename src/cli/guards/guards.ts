import type { NewEvent } from '../../webhook/admission/events.ts';
import type { GuardSource } from '../../webhook/admission/guard-source.ts';
import type { PodSnapshot } from '../../pods/pod.ts';
import type { GuardsConfig } from '../options.ts';
import type { KubernetesConnection } from '../../cluster/api/client-node-api.ts';
import { isAutoMade } from '../../cluster/guards/auto-made.ts';
import type { GuardSnapshot } from '../../status/observation.ts';
import type { Surroundings } from '../streams.ts';
import type { ShownObject } from '../status/shown.ts';
import { requireHook } from '../hooks.ts';

/** How long a command waits for one read of the API server. */
export const READ_MS = 10_000;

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

interface GuardsQuery {
  readonly guards: GuardsConfig;
  readonly namespace: string | null;
}

/** Throws a CommandError if files or configuration can't be used. */
export async function openGuards(
  { guards, namespace }: GuardsQuery,
  around: Omit<Surroundings, 'streams'>,
): Promise<Guards> {
  if (guards.kind === 'files') {
    return (await requireHook(around.addOns, 'openFiles', '--guards'))(guards.files, namespace);
  }
  // Loaded only where a cluster is used: client-node takes four tenths of a second.
  const { openCluster, OR_FILES } = await import('./from-cluster.ts');
  return openCluster({ cluster: guards, namespace }, around, OR_FILES);
}

/** Tells whether a guard counts: one that is being deleted protects nothing. */
export function isGuarding({ object }: Pick<GuardSnapshot, 'object'>): boolean {
  return object.metadata.deletionTimestamp === undefined;
}

/** Leaves out those that are being deleted, and auto-made ones all of whose pods people have guarded. */
export function guardsThatCount(found: readonly GuardSnapshot[]): readonly GuardSnapshot[] {
  const guarding = found.filter(isGuarding);
  const byPeople = guarding.filter(({ object }) => !isAutoMade(object.metadata));
  const taken = new Set(byPeople.flatMap(({ pods }) => pods.map(({ name }) => name)));
  const isTakenOver = ({ pods }: GuardSnapshot): boolean =>
    pods.length > 0 && pods.every(({ name }) => taken.has(name));
  return guarding.filter((one) => byPeople.includes(one) || !isTakenOver(one));
}
