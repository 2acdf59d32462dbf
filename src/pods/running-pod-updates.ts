import { listOf, recordOf, stringOf, type Json } from '../text/json.ts';
import { lastingContainers, runsEtcd } from './containers.ts';

/*
 * What an update of a running pod may do to its etcd. The API server takes few: other images, resources,
 * `activeDeadlineSeconds`, and more tolerations, which end nothing by themselves.
 */

/**
 * Whether the kubelet restarts a pod's etcd because of this update: its image is another, or a resource whose
 * resize policy is to restart the container. Where no container is known to run etcd, each may.
 */
export function restartsEtcd(before: unknown, after: unknown): boolean {
  const [old, next] = [before, after].map((pod) => recordOf(recordOf(pod)['spec']));
  const now = new Map(lastingContainers(next ?? {}).map((one) => [stringOf(one['name']), one]));
  const all = lastingContainers(old ?? {});
  const members = all.filter(runsEtcd);
  return (members.length > 0 ? members : all).some((container) => {
    const changed = now.get(stringOf(container['name']));
    if (changed === undefined) return false;
    return (
      container['image'] !== changed['image'] ||
      restartingResources(container).some(
        (name) => amounts(name, container, old) !== amounts(name, changed, next),
      )
    );
  });
}

/** Gives the resources of which a change restarts the container. */
function restartingResources(container: Json): readonly string[] {
  return listOf(container['resizePolicy'])
    .map(recordOf)
    .filter(({ restartPolicy }) => restartPolicy === 'RestartContainer')
    .map(({ resourceName }) => stringOf(resourceName));
}

/** What a container requests of a resource, and its limit, to be compared; without one it has that of its pod. */
function amounts(name: string, container: Json, spec: Json | undefined): string {
  const own = recordOf(container['resources']);
  const pod = recordOf(spec?.['resources']);
  const [request, limit, podLimit] = [own['requests'], own['limits'], pod['limits']].map(
    (one) => recordOf(one)[name],
  );
  return JSON.stringify([request, limit ?? podLimit]);
}

/**
 * When the kubelet ends a running pod because of this update, in milliseconds since the epoch; null: that does not
 * change. Its time counts from its start, which may be still to come.
 */
export function newEndOf(before: unknown, after: unknown): number | null {
  const [old, next] = [before, after].map(
    (pod) => recordOf(recordOf(pod)['spec'])['activeDeadlineSeconds'],
  );
  if (typeof next !== 'number' || next === old) return null;
  const startedMs = Date.parse(stringOf(recordOf(recordOf(before)['status'])['startTime']));
  return Number.isNaN(startedMs) ? Number.POSITIVE_INFINITY : startedMs + next * 1000;
}
