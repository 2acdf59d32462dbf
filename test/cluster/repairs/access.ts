import type { RepairedEtcd } from './etcd.ts';

/** Creates a Role and its RoleBinding. `rule` and `subject` are flags of kubectl. */
export async function grant(etcd: RepairedEtcd, name: string, rule: readonly string[], subject: string): Promise<void> {
  await etcd.kubectl('create', 'role', name, ...rule);
  await etcd.kubectl('create', 'rolebinding', name, `--role=${name}`, subject);
}

/**
 * Turns on etcd's authentication, and gives etcd-guard the password of root in the Secret etcd-login. The EtcdGuard
 * names this `key`, or else only the Secret.
 */
export async function enableAuthentication(etcd: RepairedEtcd, password: string, key?: string): Promise<void> {
  const pod = `${etcd.name}-0`;
  await etcd.etcdctl(pod, ['user', 'add', `root:${password}`]);
  await etcd.etcdctl(pod, ['user', 'grant-role', 'root', 'root']);
  const stringData = key === undefined ? { username: 'root', password } : { [key]: password };
  const secret = { metadata: { name: 'etcd-login' }, stringData };
  await etcd.cluster.request('POST', `${etcd.path}/secrets`, secret);
  const rule = ['--verb=get', '--resource=secrets', '--resource-name=etcd-login'];
  await grant(etcd, 'login', rule, '--serviceaccount=etcd-guard:etcd-guard');
  await etcd.etcdctl(pod, ['auth', 'enable']);
  const auth =
    key === undefined ? { secretName: 'etcd-login' } : { user: 'root', password: { name: 'etcd-login', key } };
  await etcd.patchGuard({ members: { auth } });
}
