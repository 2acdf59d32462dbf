import type { Json } from '../../../text/json.ts';
import type { KubernetesApi, Resource } from '../../../cluster/api/api.ts';
import { orRefuse } from '../../../cluster/guards/kubernetes-source.ts';
import type { ObjectPlace } from '../change.ts';
import type { Lock } from '../judge.ts';
import { decodeLock, locksIn, type LockObject } from './resource.ts';

/**
 * The longest that one request to the API server may take, milliseconds: a review waits for three at
 * most, the list, the object and the locks that hold it, and has 10 s.
 */
const API_MS = 2_500;

/** Reads locks for reviews. */
export class LockReader {
  readonly #api: Pick<KubernetesApi, 'get' | 'list'>;

  constructor(api: Pick<KubernetesApi, 'get' | 'list'>) {
    this.#api = api;
  }

  /** The locks of a namespace as the API server's cache has them. */
  async locksIn(namespace: string, withinMs = API_MS): Promise<readonly Lock[]> {
    const listing = this.#api.list(
      locksIn(namespace),
      { cached: true },
      Math.min(API_MS, withinMs),
    );
    const objects = await orRefuse(listing, `which ExclusiveLocks there are in ${namespace}`, HELP);
    return objects.map(decodeLock).flatMap(holding);
  }

  /** These locks as they are now, without those that are gone. */
  async readAgain(locks: readonly Lock[], withinMs: number): Promise<readonly Lock[]> {
    const ms = Math.min(API_MS, withinMs);
    const objects = await Promise.all(
      locks.map(({ namespace, name }) =>
        orRefuse(
          this.#api.get(locksIn(namespace), name, ms),
          `what ExclusiveLock ${namespace}/${name} says`,
          HELP,
        ),
      ),
    );
    return objects.flatMap((object) => (object === null ? [] : holding(decodeLock(object))));
  }

  /** Reads an object that the review does not carry; null: there is no such object. */
  read(place: ObjectPlace, withinMs: number): Promise<Json | null> {
    const { resource, namespace, name } = place;
    const object = this.#api.get(resourceOf(place), name, Math.min(API_MS, withinMs));
    return orRefuse(object, `what labels ${resource} ${namespace}/${name} has`, HELP);
  }
}

/** Gives the lock; none if it holds nothing, or not any more. */
function holding({ lock, terminating }: LockObject): readonly Lock[] {
  return lock === null || terminating ? [] : [lock];
}

/** The resource for a namespace's objects. */
export function resourceOf({
  group,
  version,
  resource,
  namespace,
}: Omit<ObjectPlace, 'name'>): Resource {
  const prefix = group === '' ? `/api/${version}` : `/apis/${group}/${version}`;
  return { prefix, plural: resource, namespace };
}

const HELP = {
  forbidden:
    'give etcd-guard that permission and retry, or delete the webhook configuration etcd-guard-locks to be rid of all locks.',
  'not-found':
    'install the CustomResourceDefinition of ExclusiveLock, or delete the webhook configuration etcd-guard-locks if locks are to go.',
};
