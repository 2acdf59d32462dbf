import { delimiter, join } from 'node:path';
import type { Site } from './scenario.ts';

/**
 * Takes programs from etcd's image, so that they have the cluster's version. Returns a PATH with them. The pods must be
 * of the variant `scripted`.
 */
export async function installEtcdPrograms({ etcd, terminal }: Site, ...names: readonly string[]) {
  const exec = `kubectl exec etcd-0 -n ${etcd.namespace} -c etcd -- /shell/busybox`;
  await terminal.paste(`mkdir -p bin
    for name in ${names.join(' ')}; do ${exec} cat /usr/local/bin/$name >bin/$name; chmod +x bin/$name; done`);
  return { PATH: join(terminal.directory, 'bin') + delimiter + process.env['PATH'] };
}
