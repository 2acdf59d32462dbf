import { lastingContainers } from '../../pods/containers.ts';
import { etcdOptionsOf } from '../../pods/etcd-options.ts';
import type { FileUser } from './material.ts';
import type { Container, Pod } from '../../objects/pod.ts';

/**
 * Finds the first container whose etcdctl connects over TLS, with its settings. Returns null if
 * there is none.
 */
export function tlsOfEtcdctl(object: Pod): FileUser | null {
  const all = lastingContainers(object.spec ?? {}).map((container) => {
    const probing = { ...container, command: probesOf(container), args: [] };
    return { container, object, settings: etcdOptionsOf(probing, object, 'ETCDCTL') };
  });
  return all.find(speaksTls) ?? null;
}

function speaksTls({ settings: { text, isOn } }: FileUser): boolean {
  return (
    text('cacert') !== null ||
    isOn('insecure-skip-tls-verify') ||
    text('endpoints')?.startsWith('https://') === true
  );
}

/** Returns the command lines of the container's probes that run etcdctl, concatenated. */
function probesOf({ startupProbe, livenessProbe, readinessProbe }: Container): readonly string[] {
  return [startupProbe, livenessProbe, readinessProbe]
    .map((probe) => probe?.exec?.command ?? [])
    .filter((words) => words.some((word) => word.includes('etcdctl')))
    .flat();
}
