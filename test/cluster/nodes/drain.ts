import type { V1PersistentVolume } from '@kubernetes/client-node';
import { Invocation, run } from '../driver/programs.ts';
import { waitUntil } from '../driver/wait.ts';
import type { Stage } from './scenario.ts';

const DRAIN_OPTIONS = ['--ignore-daemonsets', '--delete-emptydir-data', '--timeout=5m'];

/** Throws if kubectl gives up, as it does on any error but a request to retry. */
export async function drain(node: string, signal?: AbortSignal): Promise<void> {
  await run('kubectl', ['drain', node, ...DRAIN_OPTIONS], signal && { signal });
}

/** For a drain whose output is read while it runs. */
export function startDrain(node: string, signal: AbortSignal): Invocation {
  return new Invocation('kubectl', ['drain', node, ...DRAIN_OPTIONS], { signal });
}

/** kind deletes a volume with a helper pod. That pod has no controller, so a drain of its node would abort. */
export async function awaitOldVolumesGone({ cluster, etcd }: Stage): Promise<void> {
  const isOld = ({ spec }: V1PersistentVolume): boolean => {
    const namespace = spec?.claimRef?.namespace ?? '';
    const isOfEarlierScenario = namespace.startsWith('nodes-') && namespace !== etcd.namespace;
    return isOfEarlierScenario && spec?.persistentVolumeReclaimPolicy === 'Delete';
  };
  await waitUntil('the volumes of earlier scenarios are gone', async () => {
    return !(await cluster.list<V1PersistentVolume>('/api/v1/persistentvolumes')).some(isOld);
  });
}
