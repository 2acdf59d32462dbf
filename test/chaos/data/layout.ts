import { randomBytes, randomInt } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CertificateAuthority, writeCertificate, type Certificate } from '../../harness/network/certificates.ts';
import { findLoginEtcd } from '../../harness/programs/login-etcd.ts';
import { findFreePort } from '../../harness/network/loopback.ts';
import { NAMESPACE } from './objects.ts';
import { NAME, PODS } from './pod-names.ts';

export const TOKEN_SECONDS = 4;
/** `no`: authentication stays off. */
export type TokenKind = 'simple' | 'jwt' | 'no';

/** The addresses, credentials and flags of one run's etcd. */
export interface Layout {
  readonly program: string;
  readonly clientPort: number;
  readonly healthPort: number;
  /** PEM */
  readonly ca: string;
  /** The certificate of members and clients. It names no user, so clients have to log in. */
  readonly certificate: Certificate;
  readonly password: string;
  /** If true, a label of the PVCs says "etcd", so the webhook decides about them. Otherwise the admission policy does. */
  readonly labelsClaims: boolean;
  /** If true, the pods' spec shows the listener on `healthPort`, and etcd-guard may not read the credentials. */
  readonly byMetrics: boolean;
  getHost(pod: string): string;
  getPeerUrl(pod: string): string;
  /** Returns the flags that are the same at each start of this pod's member. */
  getFlags(pod: string): string[];
}

export async function createLayout(
  directory: string,
  {
    tokens,
    fsync,
    labelsClaims,
    byMetrics,
  }: Pick<Layout, 'labelsClaims' | 'byMetrics'> & { readonly tokens: TokenKind; readonly fsync: boolean },
): Promise<Layout> {
  // Don't use the seed: two runs with the same seed on one machine need different addresses.
  const network = `127.${randomInt(10, 250)}.${randomInt(250)}`;
  const getHost = (pod: string): string => `${network}.${PODS.indexOf(pod) + 1}`;
  const [clientPort, peerPort, healthPort] = [await findFreePort(), await findFreePort(), await findFreePort()];
  const getPeerUrl = (pod: string): string => `http://${getHost(pod)}:${peerPort}`;
  const authority = await CertificateAuthority.create('etcd authority');
  const certificate = await authority.issue({
    commonName: '',
    organizations: ['etcd'],
    names: PODS.flatMap((pod) => [getHost(pod), `${pod}.${NAME}.${NAMESPACE}.svc`]),
  });
  const caFile = await authority.writeTo(directory);
  const { certFile, keyFile } = await writeCertificate(directory, 'etcd', certificate);
  const jwtKey = join(directory, 'jwt.key');
  await writeFile(jwtKey, randomBytes(32));
  const getFlags = (pod: string): string[] => [
    `--name=${pod}`,
    `--listen-client-urls=https://${getHost(pod)}:${clientPort}`,
    `--advertise-client-urls=https://${getHost(pod)}:${clientPort}`,
    `--listen-peer-urls=${getPeerUrl(pod)}`,
    `--initial-advertise-peer-urls=${getPeerUrl(pod)}`,
    `--listen-metrics-urls=http://${getHost(pod)}:${healthPort}`,
    `--cert-file=${certFile}`,
    `--key-file=${keyFile}`,
    `--trusted-ca-file=${caFile}`,
    '--client-cert-auth',
    tokens === 'jwt'
      ? `--auth-token=jwt,priv-key=${jwtKey},sign-method=HS256,ttl=${TOKEN_SECONDS}s`
      : `--auth-token-ttl=${TOKEN_SECONDS}`,
    // The rest saves time: cheap logins, no needless waiting for the disk, and no 5 s between changes of membership.
    '--bcrypt-cost=4',
    `--unsafe-no-fsync=${!fsync}`,
    '--strict-reconfig-check=false',
    '--log-level=error',
  ];
  return {
    program: join(await findLoginEtcd(), 'etcd'),
    clientPort,
    healthPort,
    ca: authority.cert,
    certificate,
    password: randomBytes(12).toString('hex'),
    labelsClaims,
    byMetrics,
    getHost,
    getPeerUrl,
    getFlags,
  };
}
