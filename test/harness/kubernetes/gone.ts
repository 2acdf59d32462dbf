import type { KubeApiserver } from './kube-apiserver.ts';
import { KubeError } from './kube-client.ts';
import { HANG_TIMEOUT_MS, until } from '../processes/until.ts';

/**
 * Waits until there is no object at this path of the API. Not by `kubectl wait`: old ones fail where
 * nothing is left to wait for.
 */
export async function waitUntilGone(
  { admin }: Pick<KubeApiserver, 'admin'>,
  path: string,
  timeoutMs = HANG_TIMEOUT_MS,
): Promise<void> {
  const isMissing = (): Promise<boolean> =>
    admin.get(path).then(
      () => false,
      (error: unknown) => {
        if (error instanceof KubeError && error.code === 404) return true;
        throw error;
      },
    );
  await until(`${path} is gone`, isMissing, { timeoutMs });
}
