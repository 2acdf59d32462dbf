import type { Standing } from './weaknesses.ts';
import type { GuardName } from '../cluster/guards/guard-name.ts';
import { isAutoMade, isEstablished } from '../cluster/guards/auto-made.ts';
import { type LabelSelector, matchesLabels } from '../cluster/guards/label-selector.ts';
import type { KubernetesApi, KubernetesObject } from '../cluster/api/api.ts';
import { Informer, type InformerEvents } from '../cluster/api/informer.ts';
import {
  decodeGuard,
  guardsIn,
  shownIn,
  type GuardStatus,
} from '../cluster/guards/guard-resource.ts';

/** What is remembered of a guard: no more than that, since there may be thousands. */
export interface KnownGuard extends GuardName {
  readonly uid: string;
  readonly resourceVersion: string;
  readonly generation: number;
  /** null: it can't be read. */
  readonly selector: LabelSelector | null;
  readonly autoMade: boolean;
  /** True if it has seen a quorum or is suspended. */
  readonly established: boolean;
  /** Its cluster's, as it was written last; trouble too if the guard itself is not accepted. */
  readonly standing: Standing;
}

/** The guards of all namespaces, as a watch shows them: to know which there are, never to decide. */
export type WatchedGuards = Informer<KnownGuard>;

export function watchGuards(api: KubernetesApi, events: InformerEvents<KnownGuard>): WatchedGuards {
  return new Informer(
    api,
    {
      resource: guardsIn(null),
      // One that is being deleted guards nothing any more.
      read: (one) => (one.metadata.deletionTimestamp === undefined ? knownGuard(one) : null),
    },
    events,
  );
}

export function knownGuard(object: KubernetesObject): KnownGuard {
  const { namespace = '', name, uid, resourceVersion, generation = 0 } = object.metadata;
  const { selector, guard } = decodeGuard(object);
  const standing = standingIn(guard?.status ?? shownIn(object));
  const autoMade = isAutoMade(object.metadata);
  const established = isEstablished({ object });
  const identity = { namespace, name, uid, resourceVersion, generation };
  return { ...identity, selector, autoMade, established, standing };
}

/** Whether the guard selects a pod of these labels, or may: its selector can't be read, which its own status says. */
export function maySelect(
  { selector }: KnownGuard,
  labels: Readonly<Record<string, string>>,
): boolean {
  return selector === null || matchesLabels(selector, labels);
}

const UNSAFE: ReadonlySet<string> = new Set(['Accepted', 'Resilient', 'DataKept']);

/** Reads the standing from a written status; a health that is Unknown there is trouble too. */
function standingIn({ conditions = [] }: GuardStatus): Standing {
  const isWrong = conditions.some(({ type, status }) => status === 'False' && UNSAFE.has(type));
  if (isWrong) return 'trouble';
  const healthy = conditions.find(({ type }) => type === 'Healthy');
  if (healthy === undefined) return 'unknown';
  return healthy.status === 'True' ? 'fine' : 'trouble';
}
