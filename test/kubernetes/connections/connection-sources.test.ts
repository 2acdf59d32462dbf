import { createPrivateKey } from 'node:crypto';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { ConnectionSettings } from '../../../src/etcd/types.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { Connections } from '../../../src/kubernetes/connections/connections.ts';
import { parseGuard } from '../../../src/kubernetes/guards/guard-resource.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { guardObject, secretObject } from '../../fakes/kubernetes-objects.ts';
import { CertificateAuthority, type Certificate } from '../../harness/network/certificates.ts';

const MEMBERS = {
  tls: {
    ca: { configMap: { name: 'etcd-ca', key: 'bundle.crt' } },
    cert: { secret: { name: 'etcd-client', key: 'cert.pem' } },
    keySecret: { name: 'etcd-client', key: 'key.pem' },
  },
  auth: { password: { name: 'etcd-client', key: 'etcd-root-password' } },
};

let ca: string;
let mine: Certificate;
let other: Certificate;
let api: FakeKubernetes;
let connections: Connections;
let made: ConnectionSettings[];

beforeAll(async () => {
  const authority = await CertificateAuthority.create();
  ca = authority.cert;
  [mine, other] = await Promise.all([
    authority.issue({ commonName: 'etcd-guard' }),
    authority.issue({ commonName: 'other' }),
  ]);
});

beforeEach(() => {
  made = [];
  api = new FakeKubernetes(configMap({ data: { 'bundle.crt': ca } }), client({}));
  connections = new Connections(api, (settings) => {
    made.push(settings);
    return new FakeEtcd(['etcd-0']);
  });
});
afterEach(() => connections.close());

function configMap(content: Readonly<Record<string, unknown>>) {
  return { kind: 'ConfigMap', metadata: { name: 'etcd-ca', namespace: 'default' }, ...content };
}

function client(change: Readonly<Record<string, string>>) {
  const data = { 'cert.pem': mine.cert, 'key.pem': mine.key, 'etcd-root-password': 'p w\n' };
  return secretObject('etcd-client', { ...data, ...change });
}

async function findFault(members: Readonly<Record<string, unknown>>): Promise<string | undefined> {
  const object = new FakeKubernetes(guardObject({ spec: { members } })).at('EtcdGuard', 'etcd');
  const { guard, problems } = parseGuard(object);
  if (guard === undefined) throw new Error(JSON.stringify(problems));
  return (await connections.connectTo(guard, 1_000)).failure;
}

describe('credentials from keys of several objects', () => {
  test('are used to connect, and each object is read once', async () => {
    expect(await findFault(MEMBERS)).toBeUndefined();
    expect(made).toEqual([
      {
        tls: {
          ca: Buffer.from(ca),
          cert: Buffer.from(mine.cert),
          key: Buffer.from(mine.key),
          serverName: null,
        },
        auth: { username: 'root', password: 'p w' },
      },
    ]);
    expect(api.calls.map(({ plural, name }) => `${plural}/${name}`)).toEqual([
      'configmaps/etcd-ca',
      'secrets/etcd-client',
    ]);
  });

  test('are used for the next request when one of the objects has changed', async () => {
    await findFault(MEMBERS);
    await findFault(MEMBERS);
    const authority = await CertificateAuthority.create('another');
    api.put(configMap({ binaryData: { 'bundle.crt': btoa(authority.cert) } }));
    await findFault(MEMBERS);
    expect(made.map(({ tls }) => tls?.ca?.toString())).toEqual([ca, authority.cert]);
  });

  test('take the user from a Secret or from the EtcdGuard', async () => {
    const { password } = MEMBERS.auth;
    api.put(client({ user: 'kate\n' }));
    await findFault({ auth: { password, username: { name: 'etcd-client', key: 'user' } } });
    await findFault({ auth: { password, user: 'ann' } });
    expect(made.map(({ auth }) => auth?.username)).toEqual(['kate', 'ann']);
  });

  test.each([
    [{}, { ca: null, cert: null, key: null, serverName: null }],
    [{ serverName: 'etcd' }, { ca: null, cert: null, key: null, serverName: 'etcd' }],
    [{ insecureSkipVerify: true }, { ca: null, cert: null, key: null, serverName: null, insecureSkipVerify: true }],
  ])('are not needed for TLS with %j', async (tls, settings) => {
    expect(await findFault({ tls })).toBeUndefined();
    expect(made).toEqual([{ tls: settings, auth: null }]);
    expect(api.calls).toEqual([]);
  });
});

describe('an unusable key is reported with its object', () => {
  const CLIENT = 'Secret default/etcd-client';

  test.each([
    [
      'a missing ConfigMap',
      () => api.remove('ConfigMap', 'etcd-ca'),
      'ConfigMap default/etcd-ca (spec.members.tls.ca) does not exist; it must have the key bundle.crt',
    ],
    [
      'a missing Secret',
      () => api.remove('Secret', 'etcd-client'),
      `${CLIENT} (spec.members.tls.cert) does not exist; it must have the keys cert.pem, key.pem and etcd-root-password`,
    ],
    [
      'a key with another name',
      () => api.put(configMap({ data: { 'ca.crt': ca } })),
      'ConfigMap default/etcd-ca (spec.members.tls.ca) lacks bundle.crt (it has ca.crt)',
    ],
    [
      'an empty object',
      () => api.put(configMap({})),
      'ConfigMap default/etcd-ca (spec.members.tls.ca) lacks bundle.crt (it is empty)',
    ],
    [
      'a malformed client certificate',
      () => api.put(client({ 'cert.pem': 'SECRET' })),
      `${CLIENT} (spec.members.tls.cert) has an unusable cert.pem: it contains no PEM block of the expected type (-----BEGIN …)`,
    ],
    [
      'a malformed private key',
      () => api.put(client({ 'key.pem': 'SECRET' })),
      `${CLIENT} (spec.members.tls.keySecret) has an unusable key.pem: it contains no PEM block of the expected type (-----BEGIN …)`,
    ],
    [
      'the key of another certificate',
      () => api.put(client({ 'key.pem': other.key })),
      `${CLIENT} (spec.members.tls.keySecret) has an unusable key.pem: it is not the key of the client certificate: store a matching pair`,
    ],
    [
      'an empty password',
      () => api.put(client({ 'etcd-root-password': '\n' })),
      `${CLIENT} (spec.members.auth.password) has a etcd-root-password that is empty`,
    ],
    [
      'a ConfigMap that may not be read',
      () => {
        api.fault = ({ plural }) => (plural === 'configmaps' ? new ApiError('forbidden', 'no') : null);
      },
      'ConfigMap default/etcd-ca (spec.members.tls.ca) can\'t be read: no permission "get" on it (docs/reference/etcdguard.md#members has the Role for etcd-guard)',
    ],
  ])('%s', async (_what, change, fault) => {
    change();
    expect(await findFault(MEMBERS)).toBe(fault);
    expect(made).toEqual([]);
  });

  test.each(['pkcs8', 'sec1'] as const)('a private key with a passphrase (%s)', async (type) => {
    const encrypted = createPrivateKey(mine.key).export({
      type,
      format: 'pem',
      cipher: 'aes-256-cbc',
      passphrase: 'x',
    });
    api.put(client({ 'key.pem': encrypted.toString() }));
    expect(await findFault(MEMBERS)).toBe(
      `${CLIENT} (spec.members.tls.keySecret) has an unusable key.pem: it has a passphrase: store it without one`,
    );
  });
});
