import { resolve } from 'node:path';

/** kubectl's options that replace a part of the kubeconfig. */
export interface ConfigOverrides {
  /** The names of entries in the kubeconfig. */
  readonly cluster?: string;
  readonly user?: string;
  readonly server?: string;
  readonly 'tls-server-name'?: string;
  readonly 'certificate-authority'?: string;
  readonly 'insecure-skip-tls-verify'?: boolean;
  readonly token?: string;
  readonly 'client-certificate'?: string;
  readonly 'client-key'?: string;
}

/** As in kubectl, an option also clears the fields that would contradict it. */
export function overrideCluster<Cluster extends object>(cluster: Cluster, overrides: ConfigOverrides): Cluster {
  const { server, 'tls-server-name': serverName } = overrides;
  const { 'certificate-authority': ca, 'insecure-skip-tls-verify': insecure = false } = overrides;
  return {
    ...cluster,
    ...(server !== undefined && { server, 'tls-server-name': undefined }),
    ...(serverName !== undefined && { 'tls-server-name': serverName }),
    ...((ca !== undefined || insecure) && {
      ...toFileFields('certificate-authority', ca),
      'insecure-skip-tls-verify': insecure,
    }),
  };
}

export function overrideUser<User extends object>(user: User, overrides: ConfigOverrides): User {
  const { token, 'client-certificate': certificate, 'client-key': key } = overrides;
  return {
    ...user,
    ...((token ?? certificate) !== undefined && { exec: undefined, 'auth-provider': undefined }),
    ...(token !== undefined && { token, tokenFile: null }),
    ...(certificate !== undefined && toFileFields('client-certificate', certificate)),
    ...(key !== undefined && toFileFields('client-key', key)),
  };
}

function toFileFields(name: string, file: string | undefined) {
  return { [name]: file && resolve(file), [`${name}-data`]: undefined };
}
