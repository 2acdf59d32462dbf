import { beforeAll, describe, expect, test } from 'vitest';
import { findClusters } from '../../src/discovery/clusters.ts';
import type { ObjectData } from '../../src/discovery/namespace-data.ts';
import { listReferencedObjects } from '../../src/discovery/spec-fragment.ts';
import { deriveConnection } from '../../src/discovery/connection.ts';
import { CertificateAuthority, createSelfSigned, type Certificate } from '../harness/network/certificates.ts';
import { PLAIN_FLAGS, buildPods } from './pods.ts';

type Objects = Readonly<Record<string, ObjectData>>;

/** Returns the connection of the first member of the only cluster. */
function connection(spec: string, secrets: Objects | null, configMaps: Objects = {}) {
  const maps = new Map(Object.entries(configMaps));
  const [cluster, ...others] = findClusters(buildPods(spec), maps);
  const [member] = cluster?.members ?? [];
  if (member === undefined || others.length > 0) throw new Error('not one cluster');
  const found = secrets === null ? null : new Map(Object.entries(secrets));
  return deriveConnection(member, { secrets: found, configMaps: maps });
}

let ca: CertificateAuthority;
let server: Certificate;
let client: Certificate;

beforeAll(async () => {
  ca = await CertificateAuthority.create('etcd');
  const names = ['*.etcd.default.svc'];
  server = await ca.issue({ commonName: 'server', names, serverOnly: true });
  client = await ca.issue({ commonName: 'client' });
});

function pair({ cert, key }: Certificate): ObjectData {
  return { 'tls.crt': cert, 'tls.key': key };
}

function secret(name: string, key: string) {
  return { secret: { name, key } };
}

/** Flags for TLS with client certificates; more of the pod may follow. */
const DEMANDING = `
containers:
  - name: etcd
    args:
      - --listen-client-urls=https://0.0.0.0:2379
      - --initial-cluster=a=https://a:2380
      - --cert-file=/tls/server.crt
      - --key-file=/tls/server.key
      - --trusted-ca-file=/tls/ca.crt
    volumeMounts: [{name: tls, mountPath: /tls/}]
`;
const TWO_SECRETS = `${DEMANDING}
volumes:
  - name: tls
    projected:
      sources:
        - secret: {name: authority, items: [{key: tls.crt, path: ca.crt}]}
        - secret:
            name: server
            items: [{key: tls.crt, path: server.crt}, {key: tls.key, path: server.key}]
`;
const CONFIG = `
listen-client-urls: https://0.0.0.0:2379
initial-cluster: a=https://a:2380
client-transport-security:
  cert-file: /server/tls.crt
  key-file: /server/tls.key
  client-cert-auth: true
  trusted-ca-file: /ca/bundle.crt
`;

describe('deriving the connection settings', () => {
  test('needs none for plain HTTP', () => {
    expect(connection(PLAIN_FLAGS, {})).toStrictEqual({
      spec: {},
      notes: [],
      incompleteReason: null,
    });
  });

  test('reads a config file that a sidecar mounts, with certificates in two Secrets', async () => {
    const spec = `
containers:
  - name: etcd
    image: registry.example/wrapper
    ports: [{containerPort: 2379}, {containerPort: 2380}]
    volumeMounts: [{name: ca, mountPath: /ca}, {name: server, mountPath: /server}]
  - name: backup
    volumeMounts: [{name: config, mountPath: /config}]
volumes:
  - {name: config, configMap: {name: config}}
  - {name: ca, secret: {secretName: ca}}
  - {name: server, secret: {secretName: server}}
`;
    const secrets = { ca: { 'bundle.crt': ca.cert }, client: pair(client), server: pair(server) };
    const found = connection(spec, secrets, { config: { 'etcd.yaml': CONFIG } });
    expect(found).toMatchObject({
      spec: {
        tls: {
          ca: secret('ca', 'bundle.crt'),
          cert: secret('client', 'tls.crt'),
          keySecret: { name: 'client', key: 'tls.key' },
        },
      },
      incompleteReason: null,
    });
    expect(found.notes).toStrictEqual([
      expect.stringMatching(/^client certificate CN=client from Secret client, valid until \d{4}-\d\d-\d\d$/),
    ]);
    // As cert-manager makes them of dnsNames alone.
    const nameless = pair(await ca.issue({ commonName: '', names: ['client.example'] }));
    const { notes } = connection(spec, { ...secrets, client: nameless }, { config: { 'etcd.yaml': CONFIG } });
    expect(notes).toEqual([expect.stringContaining('certificate without a subject from Secret client')]);
  });

  test('prefers a copy of the CA that has no private key beside it, with projected Secrets', async () => {
    const authority = { 'tls.crt': ca.cert, 'tls.key': await ca.exportKey() };
    const secrets = { authority, client: pair(client), server: pair(server) };
    const { spec, notes } = connection(TWO_SECRETS, secrets);
    expect(spec).toMatchObject({ tls: { ca: secret('authority', 'tls.crt') } });
    expect(notes[0]).toBe(
      "Secret authority also holds the CA's private key, which etcd-guard could then read: put only the certificate into another Secret, and run init again",
    );
    const copied = connection(TWO_SECRETS, { ...secrets, other: { 'ca.crt': ca.cert } });
    expect(copied.spec).toMatchObject({ tls: { ca: secret('other', 'ca.crt') } });
    expect(copied.notes).toHaveLength(1);
  });

  test('finds a CA that follows truncated certificates in a bundle', () => {
    const cutOff = '-----BEGIN CERTIFICATE-----\nMIIB\n'.repeat(3);
    const secrets = { authority: { 'tls.crt': cutOff + ca.cert }, server: pair(server) };
    expect(connection(TWO_SECRETS, { ...secrets, client: pair(client) })).toMatchObject({
      spec: { tls: { ca: secret('authority', 'tls.crt'), cert: secret('client', 'tls.crt') } },
    });
  });

  test('finds a CA in a ConfigMap', () => {
    const spec = `${DEMANDING}
volumes:
  - name: tls
    projected: {sources: [{configMap: {name: trust}}, {secret: {name: server}}]}
`;
    const own = { 'server.crt': client.cert, 'server.key': client.key };
    const found = connection(spec, { server: own }, { trust: { 'ca.crt': ca.cert } });
    expect(found.spec).toMatchObject({
      tls: {
        ca: { configMap: { name: 'trust', key: 'ca.crt' } },
        cert: secret('server', 'server.crt'),
      },
    });
    expect(listReferencedObjects(found.spec)).toStrictEqual({
      secrets: ['server'],
      configmaps: ['trust'],
    });
  });

  test.each(['--auto-tls', '--auto-tls, --client-cert-auth, --trusted-ca-file=/ca.crt'])(
    'skips verification and needs no client certificate with self-signed members: %s',
    (flags) => {
      const spec = PLAIN_FLAGS.replace('http://0', 'https://0').replace('[etcd,', `[etcd, ${flags},`);
      expect(connection(spec, {}).spec).toStrictEqual({ tls: { insecureSkipVerify: true } });
    },
  );

  test.each([
    ['http://0.0.0.0:80', { port: 80 }],
    ['http://$(POD_IP):4001', { port: 4001 }],
    ['unix:///run/etcd.sock,http://0.0.0.0:4001', { port: 4001 }],
    ['http://127.0.0.1:8001,http://[::]:4001', { port: 4001 }],
  ])('takes the port from %s', (urls, spec) => {
    const env = '    env: [{name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]\n';
    const flags = PLAIN_FLAGS.replace('http://0.0.0.0:2379', urls);
    expect(connection(flags + env, {}).spec).toStrictEqual(spec);
  });

  test('sets serverName when the certificate is for another name', async () => {
    const names = ['localhost', '*.members.example'];
    const other = await ca.issue({ commonName: 'server', names });
    const secrets = { authority: { 'tls.crt': ca.cert }, server: pair(other) };
    expect(connection(TWO_SECRETS, secrets).spec).toMatchObject({
      tls: { serverName: '{pod}.members.example' },
    });
  });
});

/** A program that starts etcd in its own way; more of its container may follow. */
const LAUNCHER = `
volumes: [{name: pki, secret: {secretName: kv}}]
containers:
  - name: c
    command: [/opt/launcher]
    ports: [{containerPort: 2379}, {containerPort: 2380}]
    volumeMounts: [{name: pki, mountPath: /pki}]
`;

describe('a self-signed certificate', () => {
  const SPEC = `${DEMANDING.replaceAll('/server.', '/tls.')}volumes: [{name: tls, secret: {secretName: own}}]`;
  const NAMES = ['*.etcd.default.svc'];

  test.each([
    ['is not a CA', false],
    ['is a CA', true],
  ])('that %s serves as both CA and client certificate', async (_title, isCa) => {
    const [own, other] = await Promise.all([createSelfSigned(NAMES, isCa), createSelfSigned(NAMES, isCa)]);
    const secrets = {
      another: { ...pair(other), 'ca.crt': other.cert },
      own: { 'ca.crt': own.cert, ...pair(own) },
    };
    expect(connection(SPEC, secrets)).toMatchObject({
      spec: {
        tls: {
          ca: secret('own', 'ca.crt'),
          cert: secret('own', 'tls.crt'),
          keySecret: { name: 'own', key: 'tls.key' },
        },
      },
      incompleteReason: null,
    });
  });

  test('is not assumed when the CA of a certificate is missing', () => {
    const found = connection(SPEC, { own: { ...pair(server), 'ca.crt': client.cert } });
    expect(found.incompleteReason).toContain('the CA that signed its certificate was not found');
  });
});

describe('a CA bundle without a root', () => {
  const SPEC = `${DEMANDING.replaceAll('/server.', '/tls.')}volumes: [{name: tls, secret: {secretName: own}}]`;
  const REQUEST = { commonName: 'server', names: ['*.etcd.default.svc'] };
  const tls = { ca: secret('own', 'ca.crt'), cert: secret('own', 'tls.crt') };

  test('is used if it has the intermediate CA, and a client certificate of a sibling CA is not', async () => {
    const [issuing, sibling] = await Promise.all([ca.createIntermediate('issuing'), ca.createIntermediate('sibling')]);
    const secrets = {
      client: pair(await sibling.issue({ commonName: 'client' })),
      own: { ...pair(await issuing.issue(REQUEST)), 'ca.crt': issuing.cert },
    };
    expect(connection(SPEC, secrets)).toMatchObject({ spec: { tls }, incompleteReason: null });
  });

  test("is used if it has only the member's own certificate", async () => {
    const own = await ca.issue(REQUEST);
    const secrets = { own: { ...pair(own), 'ca.crt': own.cert } };
    expect(connection(SPEC, secrets)).toMatchObject({ spec: { tls }, incompleteReason: null });
  });

  test("with only the member's own certificate gives way to its CA, which outlasts a renewal", async () => {
    const own = await ca.issue(REQUEST);
    const secrets = { own: { ...pair(own), 'ca.crt': own.cert }, root: { 'ca.crt': ca.cert } };
    expect(connection(SPEC, secrets).spec).toMatchObject({ tls: { ca: secret('root', 'ca.crt') } });
  });
});

describe('an etcd whose pods do not show its TLS settings', () => {
  const tls = {
    ca: secret('kv', 'ca.crt'),
    cert: secret('kv', 'tls.crt'),
    keySecret: { name: 'kv', key: 'tls.key' },
  };

  test.each<[string, string, unknown]>([
    [
      'from its variables',
      `env:
      - {name: ETCDCTL_CACERT, value: /pki/ca.crt}
      - {name: ETCDCTL_CERT, value: /pki/tls.crt}
      - {name: ETCDCTL_KEY, value: /pki/tls.key}`,
      tls,
    ],
    [
      'from a probe',
      `readinessProbe: {exec: {command: [etcdctl, --cacert=/pki/ca.crt, --cert, /pki/tls.crt, --key=/pki/tls.key, endpoint, health]}}`,
      tls,
    ],
    [
      "by a probe's script",
      `livenessProbe: {exec: {command: [sh, -c, 'ETCDCTL_API=3 etcdctl --cacert /pki/ca.crt endpoint health']}}`,
      { ca: tls.ca },
    ],
    [
      'that skip verification',
      `env: [{name: ETCDCTL_INSECURE_SKIP_TLS_VERIFY, value: 'true'}]`,
      { insecureSkipVerify: true },
    ],
  ])('gets the settings of etcdctl %s', (_title, more, expected) => {
    expect(connection(`${LAUNCHER}    ${more}\n`, {})).toMatchObject({
      spec: { tls: expected },
      incompleteReason: null,
    });
  });

  test('is reported as incomplete when the files of etcdctl are in the image', () => {
    const env = 'env: [{name: ETCDCTL_CACERT, value: /image/ca.crt}]';
    expect(connection(`${LAUNCHER}    ${env}\n`, {}).incompleteReason).toContain(
      'etcdctl in its pods connects with /image/ca.crt, which no Secret or ConfigMap holds',
    );
  });
});

describe('a config file in a ConfigMap', () => {
  test.each([
    ['a script copies it', "command: [sh, -c, 'cp /config/a.conf $C; etcd --config-file $C']"],
    ['something else copies it', 'command: [etcd, --config-file=/tmp/a.conf]'],
    ['etcd uses it where it is mounted', 'command: [etcd, --config-file=/config/a.conf]'],
  ])('is read when %s', (_title, command) => {
    const spec = `
volumes: [{name: config, configMap: {name: kv}}]
containers:
  - name: c
    ${command}
    volumeMounts: [{name: config, mountPath: /config}]
`;
    const kv = { 'a.conf': 'listen-client-urls: http://0.0.0.0:4001', other: 'a: b' };
    expect(connection(spec, {}, { kv }).spec).toStrictEqual({ port: 4001 });
  });
});

/** `spec.members.tls`, or what is missing. */
async function chooseConnection(secrets: Objects): Promise<unknown> {
  const all = { authority: { 'tls.crt': ca.cert }, server: pair(server), ...secrets };
  const { spec, incompleteReason } = connection(TWO_SECRETS, all);
  return incompleteReason ?? spec['tls'];
}

describe('choosing a client certificate', () => {
  test('takes the least privileged one', async () => {
    const root = await ca.issue({ commonName: 'root' });
    expect(await chooseConnection({ a: pair(root), b: pair(client) })).toMatchObject({
      cert: secret('b', 'tls.crt'),
    });
    expect(await chooseConnection({ 'a-peer': pair(client), b: pair(root) })).toMatchObject({
      cert: secret('b', 'tls.crt'),
    });
    const withCaKey = { ...pair(client), 'ca.key': await ca.exportKey() };
    expect(await chooseConnection({ a: withCaKey, b: pair(root) })).toMatchObject({
      cert: secret('b', 'tls.crt'),
    });
  });

  test("says so if the only one is stored with the CA's private key", async () => {
    const withCaKey = { ...pair(client), 'ca.key': await ca.exportKey() };
    const { notes } = connection(TWO_SECRETS, { authority: { 'tls.crt': ca.cert }, server: pair(server), withCaKey });
    expect(notes).toContainEqual(expect.stringContaining("Secret withCaKey also holds the CA's private key"));
  });

  test('takes none that the members would reject', async () => {
    const notAfter = new Date('2026-01-31T12:00:00Z');
    const notBefore = new Date('2026-01-01T12:00:00Z');
    const expired = await ca.issue({ commonName: 'old', notBefore, notAfter });
    const stranger = await (await CertificateAuthority.create()).issue({ commonName: 'stranger' });
    expect(await chooseConnection({ old: pair(expired), stranger: pair(stranger) })).toBe(
      'it asks for a client certificate, and no Secret of the namespace has one (the certificate in Secret server is for servers only, the certificate in Secret old expired on 2026-01-31): sign one with its CA, and store it with kubectl create secret tls',
    );
  });

  test('takes none whose name the members do not allow', async () => {
    const [weaker, named] = [pair(client), pair(await ca.issue({ commonName: 'root', names: ['a.b'] }))];
    const restricted = TWO_SECRETS.replace(
      '- --cert-file',
      '- --client-cert-allowed-hostname=c.d,a.b\n      - --cert-file',
    );
    const others = { authority: { 'tls.crt': ca.cert }, server: pair(server) };
    const found = connection(restricted, { ...others, a: weaker, b: named });
    expect(found.spec).toMatchObject({ tls: { cert: secret('b', 'tls.crt') } });
    expect(connection(restricted, { ...others, a: weaker }).incompleteReason).toMatch(
      /^it asks for a client certificate for the DNS name c\.d or a\.b, and .* the certificate in Secret a is not valid for that name\)/,
    );
  });

  test.each<[string, Objects | null]>([
    ['Secrets', null],
    ['the CA that they trust', {}],
  ])("takes the members' own when %s can't be read", (hidden, secrets) => {
    const { spec, notes } = connection(TWO_SECRETS, secrets);
    expect(spec).toStrictEqual({
      tls: {
        ca: secret('authority', 'tls.crt'),
        cert: secret('server', 'tls.crt'),
        keySecret: { name: 'server', key: 'tls.key' },
      },
    });
    expect(notes).toStrictEqual([
      `client certificate from Secret server, the members' own, since ${hidden} can't be read from here: it may be for servers only`,
    ]);
  });
});

describe('deriving the login', () => {
  const password = { name: 'auth', key: 'password' };

  test.each<[string, string, unknown]>([
    [
      'a password from a mounted file',
      `env: [{name: ETCD_ROOT_PASSWORD_FILE, value: /secrets/password}]
    volumeMounts: [{name: auth, mountPath: /secrets}]
volumes: [{name: auth, projected: {sources: [{secret: {name: auth}}]}}]`,
      { password },
    ],
    [
      'a password from a variable',
      `env:
      - {name: ETCDCTL_USER, value: 'backup:unused'}
      - {name: ETCDCTL_PASSWORD, valueFrom: {secretKeyRef: {name: auth, key: password}}}`,
      { password, user: 'backup' },
    ],
    [
      'the root password, and not the etcdctl user from a Secret',
      `env:
      - {name: ETCDCTL_USER, valueFrom: {secretKeyRef: {name: auth, key: user-and-password}}}
      - {name: ETCD_ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: auth, key: password}}}`,
      { password },
    ],
    [
      'the root password, and not the name of another user',
      `env:
      - {name: ETCDCTL_USER, value: 'backup:unused'}
      - {name: ETCD_ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: auth, key: password}}}`,
      { password },
    ],
    [
      'user and password from a Secret in envFrom',
      'envFrom: [{secretRef: {name: both}}]',
      {
        password: { name: 'both', key: 'ETCDCTL_PASSWORD' },
        username: { name: 'both', key: 'ETCDCTL_USER' },
      },
    ],
  ])('takes %s', (_shape, more, auth) => {
    const both = { ETCDCTL_USER: 'a', ETCDCTL_PASSWORD: 'b' };
    expect(connection(`${PLAIN_FLAGS}    ${more}\n`, { both }).spec).toStrictEqual({ auth });
  });

  test.each([
    ['{name: ETCD_ROOT_PASSWORD, value: ""}', false],
    ['{name: ETCD_ROOT_PASSWORD}', false],
    ['{name: ETCD_ROOT_PASSWORD, valueFrom: {configMapKeyRef: {name: a, key: b}}}', true],
  ])('takes only an empty variable for no password: %s', (variable, isIncomplete) => {
    const { incompleteReason, spec } = connection(`${PLAIN_FLAGS}    env: [${variable}]\n`, {});
    expect([spec, Boolean(incompleteReason)]).toStrictEqual([{}, isIncomplete]);
  });

  test('takes nothing when the password is written in the pod spec', () => {
    const env = 'env: [{name: ETCD_ROOT_PASSWORD, value: hunter2}]';
    const { incompleteReason, spec } = connection(`${PLAIN_FLAGS}    ${env}\n`, {});
    expect(spec).toStrictEqual({});
    expect(incompleteReason).toContain('sets ETCD_ROOT_PASSWORD, but not from a Secret, so etcd may require');
    expect(incompleteReason).not.toContain('hunter2');
  });
});

test('parses no certificate again for a second etcd in a namespace, and reads only the private key that it uses', () => {
  const readKeys: string[] = [];
  const clients = Array.from({ length: 20 }, (_, at) => {
    const data = new Proxy(pair(client), {
      get(target, key: string) {
        readKeys.push(`client-${at}`);
        return target[key];
      },
    });
    return [`client-${at}`, data] as const;
  });
  const authority = { 'tls.crt': ca.cert };
  const secrets = { authority, server: pair(server), ...Object.fromEntries(clients) };
  const first = connection(TWO_SECRETS, secrets);
  readKeys.length = 0;
  expect(connection(TWO_SECRETS, secrets)).toEqual(first);
  expect(new Set(readKeys)).toEqual(new Set(['client-0']));
});
