import type { Container, Pod, PodSpec } from '../objects/pod.ts';
import { getOwn } from '../text/json.ts';
import { lastingContainers, runsEtcd } from './containers.ts';

/*
 * What an update of a running pod may do to its etcd. The API server takes few: other images, resources,
 * `activeDeadlineSeconds`, and more tolerations, which end nothing by themselves.
 */

/**
 * Whether the kubelet restarts a pod's etcd because of this update: its image is another, or a resource whose
 * resize policy is to restart the container. Where no container is known to run etcd, each may.
 */
export function restartsEtcd(before: Pod, after: Pod): boolean {
  const updated = new Map(
    lastingContainers(after.spec).map((container) => [container.name, container]),
  );
  const containers = lastingContainers(before.spec);
  const members = containers.filter(runsEtcd);
  return (members.length > 0 ? members : containers).some((container) => {
    const changed = updated.get(container.name);
    if (changed === undefined) return false;
    return (
      container.image !== changed.image ||
      restartingResources(container).some(
        (name) => amounts(name, container, before.spec) !== amounts(name, changed, after.spec),
      )
    );
  });
}

/** Returns the resources whose change restarts the container. */
function restartingResources({ resizePolicy = [] }: Container): readonly string[] {
  return resizePolicy
    .filter(({ restartPolicy }) => restartPolicy === 'RestartContainer')
    .map(({ resourceName }) => resourceName);
}

/** Formats a container's request and limit of a resource for comparison. The limit defaults to the pod's. */
function amounts(name: string, { resources }: Container, spec: PodSpec | undefined): string {
  const limit = getOwn(resources?.limits, name) ?? getOwn(spec?.resources?.limits, name);
  return JSON.stringify([getOwn(resources?.requests, name), limit]);
}

/**
 * When the kubelet ends a running pod because of this update, in milliseconds since the epoch; null: that does not
 * change. Its time counts from its start, which may be still to come.
 */
export function newEndOf(before: Pod, after: Pod): number | null {
  const seconds = after.spec?.activeDeadlineSeconds;
  if (seconds === undefined || seconds === before.spec?.activeDeadlineSeconds) return null;
  const startedMs = Date.parse(before.status?.startTime ?? '');
  return Number.isNaN(startedMs) ? Number.POSITIVE_INFINITY : startedMs + seconds * 1000;
}
