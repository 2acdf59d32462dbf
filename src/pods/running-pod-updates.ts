import type { Container, Pod, PodSpec } from '../objects/pod.ts';
import { getOwn } from '../text/json.ts';
import { getLongRunningContainers, runsEtcd } from './containers.ts';

/*
 * The effects of a pod update on a running etcd. The API server allows only a few changes to a pod's spec: images,
 * resources, `activeDeadlineSeconds` and added tolerations. Tolerations are ignored here, since they stop no container.
 */

/**
 * True if the update makes the kubelet restart etcd: it changes the image, or a resource whose resize policy is
 * RestartContainer. If no container is known to run etcd, all containers count.
 */
export function restartsEtcd(before: Pod, after: Pod): boolean {
  const updatedByName = new Map(getLongRunningContainers(after.spec).map((container) => [container.name, container]));
  const containers = getLongRunningContainers(before.spec);
  const etcdContainers = containers.filter(runsEtcd);
  return (etcdContainers.length > 0 ? etcdContainers : containers).some((container) => {
    const changed = updatedByName.get(container.name);
    if (changed === undefined) return false;
    return (
      container.image !== changed.image ||
      listRestartingResources(container).some(
        (name) =>
          formatRequestAndLimit(name, container, before.spec) !== formatRequestAndLimit(name, changed, after.spec),
      )
    );
  });
}

/** Returns the resources whose change restarts the container. */
function listRestartingResources({ resizePolicy = [] }: Container): readonly string[] {
  return resizePolicy
    .filter(({ restartPolicy }) => restartPolicy === 'RestartContainer')
    .map(({ resourceName }) => resourceName);
}

/** Formats a container's request and limit of a resource for comparison. The limit defaults to the pod's. */
function formatRequestAndLimit(name: string, { resources }: Container, spec: PodSpec | undefined): string {
  const limit = getOwn(resources?.limits, name) ?? getOwn(spec?.resources?.limits, name);
  return JSON.stringify([getOwn(resources?.requests, name), limit]);
}

/**
 * Returns when the kubelet will stop the pod because of a new `activeDeadlineSeconds`, in milliseconds since the
 * epoch. Returns null if the update sets none, and Infinity if the pod has not started yet.
 */
export function getNewDeadlineMs(before: Pod, after: Pod): number | null {
  const seconds = after.spec?.activeDeadlineSeconds;
  if (seconds === undefined || seconds === before.spec?.activeDeadlineSeconds) return null;
  const startedMs = Date.parse(before.status?.startTime ?? '');
  return Number.isNaN(startedMs) ? Number.POSITIVE_INFINITY : startedMs + seconds * 1000;
}
