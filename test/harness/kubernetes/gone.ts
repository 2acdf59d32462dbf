import type { KubeApiserver } from './kube-apiserver.ts';
import { KubeError } from './kube-client.ts';
import { HANG_TIMEOUT_MS, until } from '../processes/until.ts';

/** Waits until the object at this API path is gone. Old versions of `kubectl wait` fail if it is already gone. */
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
