import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest';
import { CertificateAuthority } from '../harness/certificates.ts';
import type { EtcdMember } from '../harness/etcd-cluster.ts';
import { GUARD_USER, GuardedCluster, type GuardedEtcd } from '../harness/guarded-cluster.ts';
import { until } from '../harness/until.ts';

const PASSWORD = 'p w"$\\';

/** The refusal, once it has these words: objects and rights take effect with a delay. */
async function refusal(etcd: GuardedEtcd, { name }: EtcdMember, words: string): Promise<string> {
  return until(`${name}: ${words}`, async () => {
    const { stderr } = await etcd.remove(name, '--dry-run=server');
    return stderr.includes(words) ? stderr : undefined;
  });
}

describe('members whose material is kept as charts and operators keep it', () => {
  let cluster: GuardedCluster;

  beforeAll(async () => {
    cluster = await GuardedCluster.start(inject('program'));
    await allow({ secrets: ['etcd-client', 'etcd-root'], configmaps: ['etcd-ca'] });
  });

  afterAll(() => cluster?.stop());

  /** The right to read these objects by name. */
  async function allow(named: Readonly<Record<string, readonly string[]>>): Promise<void> {
    const apiGroup = 'rbac.authorization.k8s.io';
    const metadata = { name: 'read-material', namespace: 'default' };
    const rules = Object.entries(named).map(([resource, resourceNames]) => ({
      apiGroups: [''],
      resources: [resource],
      resourceNames,
      verbs: ['get'],
    }));
    await cluster.api.apply(
      { apiVersion: `${apiGroup}/v1`, kind: 'Role', metadata, rules },
      {
        apiVersion: `${apiGroup}/v1`,
        kind: 'RoleBinding',
        metadata,
        roleRef: { apiGroup, kind: 'Role', name: 'read-material' },
        subjects: [{ apiGroup, kind: 'User', name: GUARD_USER }],
      },
    );
  }

  async function keep(kind: string, name: string, content: object): Promise<void> {
    const metadata = { name, namespace: 'default' };
    await cluster.api.apply({ apiVersion: 'v1', kind, metadata, ...content });
  }

  async function guards(etcd: GuardedEtcd): Promise<void> {
    const { leader, first } = await etcd.roles();
    await refusal(etcd, leader, `${leader.name} leads`);
    await until('its status', async () => {
      const { stdout } = await cluster.api.kubectl('get', 'etcdguards');
      return stdout.includes('3/3');
    });
    expect(await etcd.remove(leader.name)).toMatchObject({ exitCode: 1 });
    expect(await etcd.remove(first.name)).toMatchObject({ exitCode: 0 });
    await etcd.isGone(first.name);
  }

  it('a CA in a ConfigMap, a client certificate under its own keys, members known by name in DNS', async () => {
    const etcd = await cluster.addEtcd({
      name: 'named',
      firstHost: 181,
      subdomain: 'named',
      clientCertAuth: true,
      certificateNames: () => ['*.named.default.svc'],
      guard: {
        members: {
          tls: {
            ca: { configMap: { name: 'etcd-ca', key: 'bundle.crt' } },
            cert: { secret: { name: 'etcd-client', key: 'cert.pem' } },
            keySecret: { name: 'etcd-client', key: 'key.pem' },
          },
        },
      },
    });
    const { first } = await etcd.roles();
    const { caFile, certFile, keyFile } = etcd.etcd.certificates ?? {};
    if (!caFile || !certFile || !keyFile) throw new Error('no certificates');
    const right = {
      'cert.pem': await readFile(certFile, 'utf8'),
      'key.pem': await readFile(keyFile, 'utf8'),
    };

    await refusal(etcd, first, 'ConfigMap default/etcd-ca (spec.members.tls.ca) does not exist');
    await keep('ConfigMap', 'etcd-ca', { data: { 'bundle.crt': await readFile(caFile, 'utf8') } });
    await refusal(etcd, first, 'Secret default/etcd-client (spec.members.tls.cert) does not exist');
    const expired = await etcd.etcd.issue({
      commonName: 'client',
      notBefore: new Date(Date.now() - 7_200_000),
      notAfter: new Date(Date.now() - 3_600_000),
    });
    await keep('Secret', 'etcd-client', {
      stringData: { 'cert.pem': expired.cert, 'key.pem': expired.key },
    });
    const unjudged = "etcd-guard can't reach etcd cluster default/named";
    expect(await refusal(etcd, first, unjudged)).toContain('TLS');
    await keep('Secret', 'etcd-client', { stringData: right });
    await guards(etcd);
    await cluster.api.kubectl('delete', 'etcdguard', 'named');
  });

  it('members that sign for themselves, and a password under a key of its own', async () => {
    const password = { name: 'etcd-root', key: 'etcd-root-password' };
    const etcd = await cluster.addEtcd({
      name: 'self',
      firstHost: 184,
      selfSigned: true,
      auth: { username: 'root', password: PASSWORD },
      guard: { members: { tls: {}, auth: { password } } },
    });
    const { first } = await etcd.roles();
    await keep('Secret', 'etcd-root', { stringData: { 'etcd-root-password': PASSWORD } });
    await refusal(etcd, first, "etcd-guard can't reach etcd cluster default/self");
    await etcd.applyGuard({ members: { tls: { insecureSkipVerify: true }, auth: { password } } });
    const { stdout } = await until('the status says so', async () => {
      const shown = await cluster.api.kubectl('get', 'etcdguard', 'self', '--output=yaml');
      return shown.stdout.includes('CertificatesNotChecked') ? shown : undefined;
    });
    expect(stdout).toContain('whose certificates are not checked');
    await guards(etcd);
  });

  it('a CA that did not sign the members’ certificates', async () => {
    const etcd = await cluster.addEtcd({
      name: 'strange',
      firstHost: 187,
      tls: true,
      guard: { members: { tls: { ca: { configMap: { name: 'etcd-ca', key: 'bundle.crt' } } } } },
    });
    const { cert } = await CertificateAuthority.create('stranger');
    await keep('ConfigMap', 'etcd-ca', { data: { 'bundle.crt': cert } });
    const { first } = await etcd.roles();
    const unjudged = "etcd-guard can't reach etcd cluster default/strange";
    expect(await refusal(etcd, first, unjudged)).toContain('TLS');
  });
});
