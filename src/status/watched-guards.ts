import { hasLeftovers } from './leftovers/leftovers.ts';
import { describeProblems } from './problems.ts';
import type { OverallHealth } from './weaknesses.ts';
import type { NamespacedName } from '../kubernetes/guards/names.ts';
import { isAutoMade } from '../kubernetes/guards/auto-made.ts';
import { isInForceOrSuspended, mayBeSuperseded } from '../kubernetes/guards/precedence.ts';
import type { WatchedGuard } from '../kubernetes/guards/watched-guard.ts';
import { listProtectedClaims } from '../kubernetes/guards/deletion-protection.ts';
import { parseVolumeRecords } from '../kubernetes/guards/volume-records.ts';
import type { KubernetesApi, KubernetesObject } from '../kubernetes/api/api.ts';
import { Informer, type InformerEvents } from '../kubernetes/api/informer.ts';
import {
  parseGuard,
  guardsIn,
  parseGuardStatus,
  type EtcdGuard,
  type GuardStatus,
} from '../kubernetes/guards/guard-resource.ts';
import type { KnownGuard } from '../webhook/admission/deletion-queue.ts';

/** The part of an EtcdGuard that the informer caches. It is kept small because there may be thousands of EtcdGuards. */
export interface CachedGuard extends NamespacedName, WatchedGuard, KnownGuard {
  readonly uid: string;
  readonly resourceVersion: string;
  readonly generation: number;
  /** True if auto-protect made the guard. */
  readonly autoMade: boolean;
  readonly isInForceOrSuspended: boolean;
  /** The keys of those entries of `status.volumes` whose members have answered. */
  readonly volumeUids: readonly string[];
  /** The uids of the claims that its deletion protection keeps. */
  readonly protectedClaimUids: readonly string[];
  /** The cluster's health according to the stored status. It is `trouble` (needs attention) if Accepted is False. */
  readonly overallHealth: OverallHealth;
}

/** The informer cache of all guards. It may lag, so reviews read guards and ledgers from the API server. */
export type WatchedGuards = Informer<CachedGuard>;

export function watchGuards(api: KubernetesApi, events: InformerEvents<CachedGuard>): WatchedGuards {
  return new Informer(
    api,
    {
      resource: guardsIn(null),
      // A terminating guard no longer protects anything.
      convert: (object) => (object.metadata.deletionTimestamp === undefined ? toCachedGuard(object) : null),
    },
    events,
  );
}

export function toCachedGuard(object: KubernetesObject): CachedGuard {
  const { namespace = '', name, uid, resourceVersion, generation = 0 } = object.metadata;
  const { selector, guard = null } = parseGuard(object);
  const overallHealth = getStoredHealth(guard?.status ?? parseGuardStatus(object));
  const autoMade = isAutoMade(object.metadata);
  const identity = { namespace, name, uid, resourceVersion, generation };
  const volumeUids = Object.keys(parseVolumeRecords(object));
  return {
    ...identity,
    selector,
    podNames: (guard?.status.members ?? []).flatMap(({ pod }) => pod ?? []),
    mayBeSuperseded: mayBeSuperseded({ object, guard }),
    ...toKnownGuard(guard),
    autoMade,
    isInForceOrSuspended: isInForceOrSuspended({ object }),
    volumeUids,
    protectedClaimUids: listProtectedClaims(object).map((claim) => claim.uid),
    overallHealth,
  };
}

function toKnownGuard(guard: EtcdGuard | null): KnownGuard {
  const policy = { exempt: guard?.spec.policy.exempt ?? [] };
  return guard?.spec.suspend === true ? { policy, suspended: true } : { policy };
}

/** The cluster needs attention if one of these conditions is False, even if its members are healthy. */
const SAFETY_CONDITIONS: ReadonlySet<string> = new Set(['Accepted', 'Resilient']);

/** Derives the overall health from a stored status. Healthy=Unknown counts as `trouble`. */
function getStoredHealth(stored: GuardStatus): OverallHealth {
  const { conditions = [] } = stored;
  const isUnsafe = conditions.some(({ type, status }) => status === 'False' && SAFETY_CONDITIONS.has(type));
  if (isUnsafe || hasLeftovers(conditions) || describeProblems(stored).length > 0) return 'trouble';
  const healthy = conditions.find(({ type }) => type === 'Healthy');
  if (healthy === undefined) return 'unknown';
  return healthy.status === 'True' ? 'fine' : 'trouble';
}
