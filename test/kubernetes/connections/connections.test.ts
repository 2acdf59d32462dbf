import { afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import type { ConnectionSettings } from '../../../src/etcd/types.ts';
import { ApiError } from '../../../src/kubernetes/api/api.ts';
import { Connections } from '../../../src/kubernetes/connections/connections.ts';
import { parseGuard, type EtcdGuard } from '../../../src/kubernetes/guards/guard-resource.ts';
import { FakeEtcd } from '../../fakes/etcd.ts';
import { FakeKubernetes } from '../../fakes/fake-kubernetes.ts';
import { guardObject, secretObject } from '../../fakes/kubernetes-objects.ts';
import { CertificateAuthority } from '../../harness/network/certificates.ts';

const TLS = { secretName: 'tls', serverName: '{pod}.etcd' };
const AUTH = { secretName: 'auth' };

let pem: Readonly<Record<'ca.crt' | 'tls.crt' | 'tls.key', string>>;
let otherKey: string;
let api: FakeKubernetes;
let connections: Connections;
let made: { readonly settings: ConnectionSettings; readonly etcd: FakeEtcd }[];

beforeAll(async () => {
  const authority = await CertificateAuthority.create();
  const [mine, other] = await Promise.all([
    authority.issue({ commonName: 'etcd-guard' }),
    authority.issue({ commonName: 'other' }),
  ]);
  pem = { 'ca.crt': authority.cert, 'tls.crt': mine.cert, 'tls.key': mine.key };
  otherKey = other.key;
});

beforeEach(() => {
  made = [];
  api = new FakeKubernetes(
    secretObject('tls', pem),
    secretObject('auth', { username: 'root\n', password: ' p w \r\n' }),
  );
  connections = new Connections(api, (settings) => {
    const etcd = new FakeEtcd(['etcd-0']);
    made.push({ settings, etcd });
    return etcd;
  });
});
afterEach(() => {
  connections.close();
  vi.useRealTimers();
});

function guard(members: Readonly<Record<string, unknown>>, uid = 'g'): EtcdGuard {
  const object = guardObject({ spec: { members } });
  const seed = { ...object, metadata: { ...object.metadata, uid } };
  const decoded = parseGuard(new FakeKubernetes(seed).at('EtcdGuard', 'etcd'));
  if (decoded.guard === undefined) throw new Error('the guard is not valid');
  return decoded.guard;
}

async function findFault(members: Readonly<Record<string, unknown>>): Promise<string | undefined> {
  return (await connections.connectTo(guard(members), 1_000)).failure;
}

test.each([
  ['refused', true],
  ['unauthorized', true],
  ['timeout', true],
  ['forbidden', false],
] as const)('a read of a Secret that fails with %s is transient: %s', async (code, isTransient) => {
  api.fault = () => new ApiError(code, 'no');
  expect(await connections.connectTo(guard({ auth: AUTH }), 1_000)).toMatchObject({ isTransient });
});

describe('the settings of a connection', () => {
  test('have neither TLS nor a login when the EtcdGuard names no Secret', async () => {
    expect((await connections.connectTo(guard({}), 1_000)).etcd).toBe(made[0]?.etcd);
    expect(made.map(({ settings }) => settings)).toEqual([{ tls: null, auth: null }]);
    expect(api.calls).toEqual([]);
  });

  test('come from both Secrets, without trailing newlines in user name and password', async () => {
    await connections.connectTo(guard({ tls: TLS, auth: AUTH }), 1_000);
    expect(made[0]?.settings).toEqual({
      tls: {
        ca: Buffer.from(pem['ca.crt']),
        cert: Buffer.from(pem['tls.crt']),
        key: Buffer.from(pem['tls.key']),
        serverName: '{pod}.etcd',
      },
      auth: { username: 'root', password: ' p w ' },
    });
  });

  test('hide the user name from messages when etcd-guard may read all Secrets', async () => {
    const connect = vi.fn<(settings: ConnectionSettings) => FakeEtcd>(() => new FakeEtcd([]));
    connections = new Connections(api, connect, undefined, true);
    await connections.connectTo(guard({ auth: AUTH }), 1_000);
    expect(connect.mock.lastCall?.[0].auth?.shownAs).toBe('(username of Secret auth)');
  });

  test('have no client certificate when the Secret has none', async () => {
    api.put(secretObject('tls', { 'ca.crt': pem['ca.crt'] }));
    await connections.connectTo(guard({ tls: { secretName: 'tls' } }), 1_000);
    expect(made[0]?.settings.tls).toMatchObject({ cert: null, key: null, serverName: null });
  });
});

describe('a connection', () => {
  test('is kept while nothing changes, one for each EtcdGuard', async () => {
    const one = await connections.connectTo(guard({ tls: TLS }), 1_000);
    expect((await connections.connectTo(guard({ tls: TLS }), 1_000)).etcd).toBe(one.etcd);
    await connections.connectTo(guard({ tls: TLS }, 'another'), 1_000);
    expect(made.map(({ etcd }) => etcd.closed)).toEqual([0, 0]);
    connections.close();
    expect(made.map(({ etcd }) => etcd.closed)).toEqual([1, 1]);
  });

  test('is replaced for the very next request after a Secret was rotated', async () => {
    await connections.connectTo(guard({ auth: AUTH }), 1_000);
    api.put(secretObject('auth', { username: 'root', password: 'new' }));
    await connections.connectTo(guard({ auth: AUTH }), 1_000);
    expect(made.map(({ settings }) => settings.auth?.password)).toEqual([' p w ', 'new']);
    expect(made.map(({ etcd }) => etcd.closed)).toEqual([1, 0]);
  });

  test('is replaced when the EtcdGuard names another Secret or server name', async () => {
    for (const members of [{}, { tls: TLS }, { tls: { secretName: 'tls' } }, { auth: AUTH }]) {
      await connections.connectTo(guard(members), 1_000);
    }
    expect(made.map(({ etcd }) => etcd.closed)).toEqual([1, 1, 1, 0]);
  });

  test('is closed when it has not been used for a long time', async () => {
    vi.useFakeTimers();
    await connections.connectTo(guard({}), 1_000);
    await vi.advanceTimersByTimeAsync(10 * 60_000);
    await connections.connectTo(guard({}), 1_000);
    await vi.advanceTimersByTimeAsync(10 * 60_000);
    expect(made.map(({ etcd }) => etcd.closed)).toEqual([0]);
    await vi.advanceTimersByTimeAsync(5 * 60_000);
    expect(made.map(({ etcd }) => etcd.closed)).toEqual([1]);
  });
});

describe('an unusable Secret', () => {
  const title = 'Secret default/tls (spec.members.tls)';

  test('is reported when it is missing', async () => {
    expect(await findFault({ tls: { secretName: 'none' } })).toBe(
      'Secret default/none (spec.members.tls) does not exist; it must have the keys ca.crt, tls.crt and tls.key',
    );
    expect(made).toEqual([]);
  });

  test('is reported when it can’t be read', async () => {
    api.fault = () => new ApiError('forbidden', 'missing permission "get" on "secrets"');
    expect(await findFault({ auth: AUTH })).toBe(
      'Secret default/auth (spec.members.auth) can\'t be read: no permission "get" on it (docs/reference/etcdguard.md#members has the Role for etcd-guard)',
    );
  });

  test.each([
    [{ 'tls.crt': '' }, 'lacks tls.crt (it has ca.crt, tls.key)'],
    [{ 'tls.key': '' }, 'lacks tls.key (it has ca.crt, tls.crt)'],
    [{ 'ca.crt': '' }, 'lacks ca.crt (it has tls.crt, tls.key)'],
    [{ 'ca.crt': 'no PEM' }, 'has an unusable ca.crt: it holds no certificate'],
  ])('is reported when it has %j: %s', async (change, fault) => {
    api.put(secretObject('tls', { ...pem, ...change }));
    expect(await findFault({ tls: TLS })).toBe(`${title} ${fault}`);
  });

  test('is reported without its content when it has invalid PEM or a mismatched key', async () => {
    const broken = pem['ca.crt'].replace(/\n[A-Za-z0-9+/]{8}/, '\nAAAAAAAA');
    for (const change of [
      { 'ca.crt': broken },
      { 'tls.crt': 'SECRET' },
      { 'tls.key': 'SECRET' },
      { 'tls.key': otherKey },
    ]) {
      api.put(secretObject('tls', { ...pem, ...change }));
      const fault = await findFault({ tls: TLS });
      expect(fault).toContain(`${title} has an unusable `);
      expect(fault).not.toContain('SECRET');
    }
    expect(made).toEqual([]);
  });

  test.each([
    [{ username: 'root' }, 'lacks password (it has username); see docs/reference/etcdguard.md#add-a-password'],
    [{ password: 'x' }, 'lacks username (it has password); see docs/reference/etcdguard.md#add-a-password'],
    [{ username: '\n', password: 'x' }, 'has a username that is empty'],
  ])('is reported when it has only %j: %s', async (data, fault) => {
    api.put(secretObject('auth', data));
    expect(await findFault({ auth: AUTH })).toBe(`Secret default/auth (spec.members.auth) ${fault}`);
  });

  test('leaves the existing connection open for when it can be read again', async () => {
    await connections.connectTo(guard({ auth: AUTH }), 1_000);
    api.fault = () => new ApiError('timeout', 'slow');
    await findFault({ auth: AUTH });
    api.fault = () => null;
    await connections.connectTo(guard({ auth: AUTH }), 1_000);
    expect(made.map(({ etcd }) => etcd.closed)).toEqual([0]);
  });
});
