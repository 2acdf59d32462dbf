import { once } from 'node:events';
import { createSecureServer, type Http2SecureServer } from 'node:http2';
import { TLSSocket } from 'node:tls';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { connectEtcd } from '../../src/etcd/connect.ts';
import { CertificateAuthority } from '../harness/network/certificates.ts';
import { listKinds, Observations } from './asking.ts';

/** gRPC's INVALID_ARGUMENT: to be refused by etcd, its certificate has to be accepted first. */
const REFUSED = {
  ':status': 200,
  'content-type': 'application/grpc',
  'grpc-status': '3',
  'grpc-message': 'etcdserver: heard',
} as const;

const HEARD = 'error: heard';
const MISMATCH = /^error: TLS: its certificate is for another name \((Host|IP): /;

let authority: CertificateAuthority;

beforeAll(async () => {
  authority = await CertificateAuthority.create();
});

/** Members that speak TLS, by the names in their certificates, and the server names they were sent. */
class Members {
  readonly #servers: Http2SecureServer[] = [];
  readonly serverNames: unknown[] = [];

  /** Its port on 127.0.0.1. */
  async start(names: readonly string[], commonName = 'etcd'): Promise<number> {
    const server = createSecureServer(await authority.issue({ commonName, names }));
    this.#servers.push(server);
    server.on('secureConnection', (socket: unknown) => {
      if (socket instanceof TLSSocket) this.serverNames.push(getSentName(socket));
    });
    server.on('stream', (stream) => stream.respond(REFUSED, { endStream: true }));
    server.on('sessionError', () => undefined);
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const address = server.address();
    if (address === null || typeof address === 'string') throw new Error('no port');
    return address.port;
  }

  close(): void {
    for (const server of this.#servers) server.close();
  }
}

/** Of a server's side; the type has only what a client knows. */
function getSentName(socket: TLSSocket): unknown {
  return 'servername' in socket ? socket.servername : undefined;
}

const members = new Members();

afterAll(() => members.close());

interface KnownNames {
  readonly dnsNames?: readonly string[];
  readonly insecureSkipVerify?: boolean;
}

/** Returns etcd-0's answer at this address, and the server name that it was sent. */
async function askMember(
  address: string,
  serverName: string | null,
  { dnsNames = [], insecureSkipVerify = false }: KnownNames = {},
) {
  const before = members.serverNames.length;
  const ca = insecureSkipVerify ? null : Buffer.from(authority.cert);
  const tls = { ca, cert: null, key: null, serverName, insecureSkipVerify };
  const etcd = connectEtcd({ tls, auth: null }, new Observations());
  try {
    const answers = await etcd.ask([{ pod: 'etcd-0', address, dnsNames }], 60_000);
    return { heard: listKinds(answers)['etcd-0'], sent: members.serverNames[before] };
  } finally {
    etcd.close();
  }
}

describe('a member that is asked by its IP', () => {
  test('is accepted when its certificate has that IP', async () => {
    const port = await members.start(['127.0.0.1']);
    const { heard, sent } = await askMember(`127.0.0.1:${port}`, null);
    expect(heard).toBe(HEARD);
    // An IP is not allowed there, and Node 26 refuses it.
    expect(sent).toBe('etcd-guard.invalid');
  });

  test.each([
    ['another IP', ['127.0.0.2'], undefined],
    ['the name that is sent in its place', ['etcd-guard.invalid', '*.invalid'], undefined],
    ['the IP as a common name only', [], '127.0.0.1'],
    ['a name alone', ['localhost'], undefined],
  ])('is rejected when its certificate has %s', async (_what, names, commonName) => {
    const port = await members.start(names, commonName);
    const { heard } = await askMember(`127.0.0.1:${port}`, null);
    expect(heard).toMatch(MISMATCH);
  });
});

describe('a member whose certificate is checked by serverName', () => {
  test.each([
    ['a name', 'etcd-0.etcd.default.svc', '{pod}.etcd.default.svc'],
    ['a wildcard', '*.etcd.default.svc', '{pod}.etcd.default.svc'],
    ['an IP', '10.0.0.7', '10.0.0.7'],
    ['an IPv6 address', 'fd00::7', 'fd00:0:0:0:0:0:0:7'],
  ])('is accepted only when its certificate matches: %s', async (_what, inCertificate, serverName) => {
    const [right, wrong] = await Promise.all([
      members.start([inCertificate]),
      members.start(['127.0.0.1', 'localhost']),
    ]);
    expect((await askMember(`127.0.0.1:${right}`, serverName)).heard).toBe(HEARD);
    expect((await askMember(`127.0.0.1:${wrong}`, serverName)).heard).toMatch(MISMATCH);
  });

  test('is sent that name as SNI', async () => {
    const port = await members.start(['etcd-0.etcd']);
    expect(await askMember(`127.0.0.1:${port}`, 'etcd-0.etcd')).toEqual({
      heard: HEARD,
      sent: 'etcd-0.etcd',
    });
  });
});

test('a member that is asked by its name is accepted only when its certificate has that name', async () => {
  const [right, wrong] = await Promise.all([members.start(['localhost']), members.start(['127.0.0.1'])]);
  expect(await askMember(`localhost:${right}`, null)).toEqual({ heard: HEARD, sent: 'localhost' });
  expect((await askMember(`localhost:${wrong}`, null)).heard).toMatch(MISMATCH);
});

describe('a member whose pod has names in DNS', () => {
  const dnsNames = ['etcd-0.etcd.default.svc', 'etcd-0.etcd'];

  test.each([
    ['the first name', 'etcd-0.etcd.default.svc'],
    ['a matching wildcard', '*.etcd.default.svc'],
    ['a shorter name', 'etcd-0.etcd'],
    ['its address', '127.0.0.1'],
  ])('is accepted with %s in its certificate', async (_what, inCertificate) => {
    const port = await members.start([inCertificate]);
    expect(await askMember(`127.0.0.1:${port}`, null, { dnsNames })).toEqual({
      heard: HEARD,
      sent: 'etcd-0.etcd.default.svc',
    });
  });

  test('is rejected with the name of another pod, or when serverName asks for another name', async () => {
    const [other, right] = await Promise.all([
      members.start(['etcd-1.etcd.default.svc']),
      members.start(['etcd-0.etcd']),
    ]);
    expect((await askMember(`127.0.0.1:${other}`, null, { dnsNames })).heard).toMatch(MISMATCH);
    expect((await askMember(`127.0.0.1:${right}`, 'etcd', { dnsNames })).heard).toMatch(MISMATCH);
  });
});

test('accepts a certificate from an unknown CA only with insecureSkipVerify', async () => {
  const port = await members.start(['elsewhere']);
  expect((await askMember(`127.0.0.1:${port}`, null, { insecureSkipVerify: true })).heard).toBe(HEARD);
  authority = await CertificateAuthority.create('another');
  expect((await askMember(`127.0.0.1:${port}`, 'elsewhere')).heard).toMatch(/^error: TLS: /);
});
