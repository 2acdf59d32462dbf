// An etcd that is hard to reach: it has client certificates, a password, a sidecar as its first container, and
// ETCDCTL_* variables. The writer has no TLS, so port 2379 stays plain, and the EtcdGuard names another port.
import { join } from 'node:path';
import type { Etcd } from '../driver/etcd.ts';
import { kubectl, run } from '../driver/programs.ts';
import { getScope } from '../driver/scope.ts';
import { writeEtcdManifests } from './etcd-manifests.ts';

export const TLS_PORT = 2389;
export const ROOT_LOGIN = { name: 'root', password: 'password-of-root' };
/** It has the role root too, and no Secret has its password. */
export const ADMIN_LOGIN = { name: 'admin', password: 'password-of-admin' };

const POD = '/spec/template/spec';
const ETCD = `${POD}/containers/0`;

const VARIABLES = {
  // The writer logs in for each write.
  ETCD_BCRYPT_COST: '4',
  ETCDCTL_ENDPOINTS: `https://127.0.0.1:${TLS_PORT}`,
  ETCDCTL_CACERT: '/etc/etcd/server/ca.crt',
  ETCDCTL_CERT: '/etc/etcd/server/tls.crt',
  ETCDCTL_KEY: '/etc/etcd/server/tls.key',
};

/** It can kill etcd, and delete its files. */
const SIDECAR = {
  name: 'sidecar',
  image: 'busybox:1.37-musl',
  command: ['/bin/busybox', 'sh', '-c', 'trap exit TERM; sleep 86400 & wait'],
  securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
  volumeMounts: [{ name: 'data', mountPath: '/var/lib/etcd' }],
};

const PATCH = [
  { op: 'test', path: `${ETCD}/env/5/name`, value: 'ETCD_LISTEN_CLIENT_URLS' },
  { op: 'replace', path: `${ETCD}/env/5/value`, value: `https://0.0.0.0:${TLS_PORT},http://0.0.0.0:2379` },
  { op: 'test', path: `${ETCD}/env/6/name`, value: 'ETCD_ADVERTISE_CLIENT_URLS' },
  { op: 'replace', path: `${ETCD}/env/6/value`, value: `https://$(ETCD_NAME).$(DOMAIN):${TLS_PORT}` },
  { op: 'replace', path: `${ETCD}/ports/0`, value: { name: 'client', containerPort: TLS_PORT } },
  ...Object.entries(VARIABLES).map(([name, value]) => ({ op: 'add', path: `${ETCD}/env/-`, value: { name, value } })),
  { op: 'remove', path: '/spec/template/metadata/annotations' },
  { op: 'add', path: `${POD}/shareProcessNamespace`, value: true },
  { op: 'add', path: `${POD}/containers/0`, value: SIDECAR },
];

export async function makeCertificates(namespace: string): Promise<void> {
  const certificates = join(getScope().directory, 'certificates');
  await run('deploy/etcd/components/tls/make-certificates.sh', [certificates], { env: { NAMESPACE: namespace } });
}

/** Returns the JSON patch for an EtcdGuard that reaches etcd on TLS_PORT. */
export function useTlsPort(namespace: string): object[] {
  return [
    { op: 'replace', path: '/spec/members/port', value: TLS_PORT },
    { op: 'replace', path: '/spec/members/tls/serverName', value: `{pod}.etcd.${namespace}.svc` },
  ];
}

export async function installSecuredEtcd(etcd: Etcd): Promise<void> {
  const { namespace } = etcd;
  await makeCertificates(namespace);
  await kubectl('apply', '-k', writeEtcdManifests(namespace, { patch: PATCH, tlsGuardPatch: useTlsPort(namespace) }));
  await etcd.admitApiServer();
  await etcd.awaitMembers();
  await enableAuthentication(etcd);
  await grantLogin(etcd);
}

export async function enableAuthentication(etcd: Etcd): Promise<void> {
  await etcd.ask('etcd-0', 'auth/role/add', { name: 'root' });
  for (const login of [ROOT_LOGIN, ADMIN_LOGIN]) {
    await etcd.ask('etcd-0', 'auth/user/add', login);
    await etcd.ask('etcd-0', 'auth/user/grant', { user: login.name, role: 'root' });
  }
  await etcd.ask('etcd-0', 'auth/enable', {});
  etcd.login = ROOT_LOGIN;
}

async function grantLogin(etcd: Etcd): Promise<void> {
  const inNamespace = (...words: readonly string[]): Promise<string> => kubectl(...words, '-n', etcd.namespace);
  const stringData = { username: ROOT_LOGIN.name, password: ROOT_LOGIN.password };
  await etcd.cluster.request('POST', `${etcd.path}/secrets`, { metadata: { name: 'etcd-login' }, stringData });
  await inNamespace('create', 'role', 'login', '--verb=get', '--resource=secrets', '--resource-name=etcd-login');
  await inNamespace('create', 'rolebinding', 'login', '--role=login', '--serviceaccount=etcd-guard:etcd-guard');
  await etcd.cluster.patch(`${etcd.guardsPath}/etcd`, { spec: { members: { auth: { secretName: 'etcd-login' } } } });
}

/** Kills the member's etcd and deletes its data. The container then restarts with an empty volume. */
export async function wipeVolume({ namespace }: Etcd, member: string): Promise<void> {
  const commands = 'pid=$(pidof etcd); kill -STOP $pid; rm -r /var/lib/etcd/data; kill -KILL $pid';
  await kubectl('exec', member, '-n', namespace, '-c', 'sidecar', '--', '/bin/busybox', 'sh', '-ec', commands);
}
