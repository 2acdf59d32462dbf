import { getLongRunningContainers } from '../pods/containers.ts';
import { guessEtcdOptions } from '../pods/etcd-config/options.ts';
import type { ConfiguredContainer } from './namespace-data.ts';
import type { Container, Pod } from '../objects/pod.ts';

/** Returns the first container whose etcdctl uses TLS, and that etcdctl's settings. Null if there is none. */
export function findTlsEtcdctl(object: Pod): ConfiguredContainer | null {
  const candidates = getLongRunningContainers(object.spec ?? {}).map((container) => {
    // The options of etcdctl come from the probes' command lines and the container's environment.
    const probeContainer = { ...container, command: getEtcdctlProbeArgs(container), args: [] };
    return { container, object, settings: guessEtcdOptions(probeContainer, object, 'ETCDCTL') };
  });
  return candidates.find(usesTls) ?? null;
}

function usesTls({ settings: { getValue, isOn } }: ConfiguredContainer): boolean {
  return (
    getValue('cacert') !== null ||
    isOn('insecure-skip-tls-verify') ||
    getValue('endpoints')?.startsWith('https://') === true
  );
}

/** Returns the command lines of the container's probes that run etcdctl, concatenated. */
function getEtcdctlProbeArgs({ startupProbe, livenessProbe, readinessProbe }: Container): readonly string[] {
  return [startupProbe, livenessProbe, readinessProbe]
    .map((probe) => probe?.exec?.command ?? [])
    .filter((args) => args.some((arg) => arg.includes('etcdctl')))
    .flat();
}
