import { X509Certificate } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { Agent } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { ClientAuthenticator, loadClientAuthority } from '../../../src/webhook/server/client-authority.ts';
import type { ServerError } from '../../../src/webhook/server/error.ts';
import type { RejectionKind } from '../../../src/webhook/server/rejection.ts';
import { createSelfSignedCertificate } from '../../../src/serve/certificates/issue.ts';
import { CertificateAuthority, type Certificate } from '../../harness/network/certificates.ts';
import { ALLOWED, listen, REVIEW, send, startWebhook, type Answer } from './client.ts';
import { certificateWithoutSubject } from './without-subject.ts';

const NO_CERTIFICATE = 'no client certificate was presented, and this server requires one (--client-ca)';
const EXPIRED = 'the client certificate is not accepted (CERT_HAS_EXPIRED); --client-ca names the trusted CA';
const WRONG_NAME = 'the client certificate has none of the allowed names (--client-name)';

let authority: CertificateAuthority;
let other: CertificateAuthority;
let apiserver: Certificate;
let started: Awaited<ReturnType<typeof startWebhook>> | undefined;

beforeAll(async () => {
  [authority, other] = await Promise.all([
    CertificateAuthority.create('callers'),
    CertificateAuthority.create('callers'),
  ]);
  apiserver = await authority.issue({
    commonName: 'system:kube-apiserver',
    names: ['api.example'],
  });
});
afterEach(async () => {
  vi.useRealTimers();
  await started?.close();
  started = undefined;
});

async function webhook(names: readonly string[] = [], bad: RejectionKind[] = []) {
  started = await startWebhook({
    clients: { ca: authority.cert, names },
    events: { onBadRequest: (kind) => bad.push(kind) },
  });
  return started;
}

function review(port: number, certificate?: Certificate, path = '/validate'): Promise<Answer> {
  const agent = new Agent({ ...certificate, rejectUnauthorized: false, maxCachedSessions: 0 });
  return send({ port, body: REVIEW, agent, path });
}

describe('a webhook with a client CA', () => {
  test('answers a client whose certificate is from that CA', async () => {
    const { port } = await webhook();
    expect(await review(port, apiserver)).toMatchObject({ status: 200, body: ALLOWED });
  });

  test.each(['/validate', '/nothing', '/%'])(
    'answers 401 at %s without a certificate, and closes the connection',
    async (path) => {
      const bad: RejectionKind[] = [];
      const { port } = await webhook([], bad);
      const headers = { connection: 'close', 'content-type': 'application/json' };
      expect(await review(port, undefined, path)).toEqual({
        status: 401,
        headers,
        body: { error: NO_CERTIFICATE },
      });
      expect(bad).toEqual(['Unauthenticated']);
    },
  );

  test('rejects expired certificates, and those from another CA even with the same name', async () => {
    const { port } = await webhook();
    const foreign = await review(port, await other.issue({ commonName: 'system:kube-apiserver' }));
    expect(foreign).toMatchObject({
      status: 401,
      body: { error: expect.stringContaining('the client certificate is not accepted (') },
    });
    const expired = await authority.issue({
      commonName: 'system:kube-apiserver',
      notBefore: new Date('2020-01-01'),
      notAfter: new Date('2021-01-01'),
    });
    expect((await review(port, expired)).body).toEqual({ error: EXPIRED });
  });

  test('accepts a client of an intermediate CA only with the root in the file, and says so', async () => {
    const intermediate = await authority.createIntermediate('intermediate');
    const client = await intermediate.issue({ commonName: 'system:kube-apiserver' });
    started = await startWebhook({ clients: { ca: intermediate.cert, names: [] } });
    expect(await review(started.port, client)).toMatchObject({
      status: 401,
      body: { error: expect.stringContaining('the file of --client-ca must include the root CA') },
    });
    started.webhook.useClientAuthority(`${intermediate.cert}\n${authority.cert}`);
    expect((await review(started.port, client)).status).toBe(200);
  });

  test.each([
    ['its common name', ['system:kube-apiserver']],
    ['a DNS name', ['nobody', 'api.example']],
  ])('accepts a client by %s', async (_what, names) => {
    const { port } = await webhook(names);
    expect((await review(port, apiserver)).status).toBe(200);
  });

  test.each([
    ['api.example', 200],
    ['another.example', 403],
  ])('uses the DNS name of a certificate without a subject: %s', async (name, status) => {
    const certificate = await certificateWithoutSubject(name);
    started = await startWebhook({ clients: { ca: certificate.cert, names: ['api.example'] } });
    expect((await review(started.port, certificate)).status).toBe(status);
  });

  test.each([
    ['a partial name', { commonName: 'xsystem:kube-apiserver' }],
    ['its organization', { commonName: 'x', organizations: ['system:kube-apiserver'] }],
    ['a name that contains a line break', { commonName: 'x\nCN=system:kube-apiserver' }],
    ['a name that looks like two names', { commonName: 'x', names: ['a, DNS:system:kube-apiserver, b'] }],
    ['a name in a different case', { commonName: 'System:kube-apiserver' }],
  ])('does not accept a client by %s', async (_what, request) => {
    const { port } = await webhook(['system:kube-apiserver']);
    const answer = await review(port, await authority.issue(request));
    expect(answer).toMatchObject({ status: 403, body: { error: WRONG_NAME } });
  });

  test('rejects a client whose certificate expires during the connection, or before it resumes a session', async () => {
    const { port } = await webhook();
    const agent = new Agent({
      ...apiserver,
      keepAlive: true,
      maxSockets: 1,
      rejectUnauthorized: false,
    });
    const sockets = new Set<unknown>();
    agent.on('free', (socket) => sockets.add(socket));
    expect((await send({ port, body: REVIEW, agent })).status).toBe(200);
    await expect.poll(() => agent.freeSockets).not.toEqual({});
    const [kept] = Object.values(agent.freeSockets).flat();
    const session = await openSession(port);
    const { validToDate } = new X509Certificate(apiserver.cert);
    vi.useFakeTimers({ toFake: ['Date'], now: validToDate.getTime() - 1 });
    expect((await send({ port, body: REVIEW, agent })).status).toBe(200);
    vi.setSystemTime(validToDate);
    expect(await send({ port, body: REVIEW, agent })).toMatchObject({
      status: 401,
      headers: { connection: 'close' },
      body: { error: EXPIRED },
    });
    expect([...sockets]).toEqual([kept]);
    expect(await resumeSession(port, session)).toEqual({ reused: true, status: 401 });
    agent.destroy();
  });

  test('rejects resumed sessions and open connections after the CA changes', async () => {
    const { webhook: server, port } = await webhook();
    const kept = new Agent({
      ...apiserver,
      keepAlive: true,
      maxSockets: 1,
      rejectUnauthorized: false,
    });
    expect((await send({ port, body: REVIEW, agent: kept })).status).toBe(200);
    const session = await openSession(port);
    expect(await resumeSession(port, session)).toEqual({ reused: true, status: 200 });
    server.useClientAuthority(other.cert);
    expect(await resumeSession(port, session)).toEqual({ reused: false, status: 401 });
    expect((await send({ port, body: REVIEW, agent: kept })).status).toBe(401);
    kept.destroy();
    const next = await other.issue({ commonName: 'system:kube-apiserver' });
    expect((await review(port, next)).status).toBe(200);
  });

  test('closes a connection after its current response when the CA changes', async () => {
    const { promise: busy, resolve: answer } = Promise.withResolvers<void>();
    let asked = 0;
    started = await startWebhook({
      clients: { ca: authority.cert, names: [] },
      handle: async () => {
        asked += 1;
        await busy;
        return { status: 200, body: {} };
      },
    });
    const agent = new Agent({ ...apiserver, keepAlive: true, rejectUnauthorized: false });
    const answered = send({ port: started.port, body: REVIEW, agent });
    await expect.poll(() => asked).toBe(1);
    started.webhook.useClientAuthority(other.cert);
    answer();
    expect(await answered).toMatchObject({ status: 200, headers: { connection: 'close' } });
    agent.destroy();
  });
});

function open(port: number, session?: Buffer): TLSSocket {
  const options = { host: '127.0.0.1', port, rejectUnauthorized: false, ...apiserver };
  return connect({ ...options, ...(session && { session }) });
}

const REQUEST = `POST /validate HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: ${REVIEW.length}\r\n\r\n${REVIEW}`;

/** A session as TLS 1.3 gives it: once something has been read. */
function openSession(port: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const socket = open(port).on('error', reject);
    socket.once('session', (session) => {
      resolve(session);
      socket.destroy();
    });
    socket.write(REQUEST);
    socket.resume();
  });
}

function resumeSession(port: number, session: Buffer): Promise<{ reused: boolean; status: number }> {
  return new Promise((resolve, reject) => {
    const socket = open(port, session).on('error', reject);
    socket.write(REQUEST);
    socket.once('data', (chunk: Buffer) => {
      const status = Number(chunk.toString().slice('HTTP/1.1 '.length, 12));
      resolve({ reused: socket.isSessionReused(), status });
      socket.destroy();
    });
  });
}

/** The server's side of a connection that presents this certificate. */
async function connectWith(presented?: Certificate): Promise<readonly [TLSSocket, () => void]> {
  const { cert, key } = await createSelfSignedCertificate(new Date());
  const server = createServer({
    cert,
    key,
    ca: authority.cert,
    requestCert: true,
    rejectUnauthorized: false,
  });
  const port = await listen(server);
  const { promise, resolve } = Promise.withResolvers<TLSSocket>();
  server.once('secureConnection', resolve);
  const client = connect({ host: '127.0.0.1', port, rejectUnauthorized: false, ...presented });
  client.on('error', () => undefined);
  const socket = await promise;
  return [
    socket,
    () => {
      client.destroy();
      socket.destroy();
      server.close();
    },
  ];
}

describe('ClientAuthenticator', () => {
  test.each([
    ['accepts', ['api.example'], null],
    ['rejects', ['nobody'], 'Forbidden'],
  ])('%s every request of a connection after reading its certificate once', async (_what, names, kind) => {
    const [socket, close] = await connectWith(apiserver);
    const certificateReads = vi.spyOn(socket, 'getPeerX509Certificate');
    const gate = new ClientAuthenticator(names);
    const found = [1, 2, 3].map(() => gate.checkClient(socket)?.kind ?? null);
    expect(found).toEqual([kind, kind, kind]);
    expect(certificateReads).toHaveBeenCalledTimes(1);
    close();
  });

  test('keeps connections apart, and rejects anything that is not a TLS socket', async () => {
    const [good, closeGood] = await connectWith(apiserver);
    const [bare, closeBare] = await connectWith();
    const gate = new ClientAuthenticator([]);
    const kinds = [good, bare, good, {}, null].map((one) => gate.checkClient(one)?.kind ?? null);
    expect(kinds).toEqual([null, 'Unauthenticated', null, 'Unauthenticated', 'Unauthenticated']);
    closeGood();
    closeBare();
  });

  test('keeps reporting the original reason for a rejection after the certificate expires', async () => {
    const [socket, close] = await connectWith(await other.issue({ commonName: 'system:kube-apiserver' }));
    let nowMs = Date.now();
    const gate = new ClientAuthenticator([], () => nowMs);
    const before = gate.checkClient(socket);
    nowMs = Number.MAX_SAFE_INTEGER;
    expect(gate.checkClient(socket)).toEqual(before);
    expect(before?.error).not.toContain('EXPIRED');
    close();
  });
});

describe('the client CA file', () => {
  let directory: string;
  let file: string;

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'etcd-guard-'));
    file = join(directory, 'ca.crt');
  });
  afterAll(() => rm(directory, { recursive: true }));

  test.each([
    ['nothing', '', /it holds no certificate/],
    ['a key', apiserverKey, /it holds no certificate/],
    [
      'an invalid certificate next to a valid one',
      () => `${authority.cert}\n-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n`,
      /can't be used as a CA for clients/,
    ],
  ])('is rejected if it holds %s', async (_what, content, message) => {
    await writeFile(file, typeof content === 'string' ? content : content());
    const error: unknown = await loadClientAuthority(file).catch((caught: unknown) => caught);
    expect(String(error)).toMatch(message);
    expect(String(error)).not.toContain('PRIVATE KEY');
  });

  test('is reloaded, and an invalid new version is ignored and reported once', async () => {
    await writeFile(file, authority.cert);
    const reloaded: string[] = [];
    const failed: ServerError[] = [];
    const opened = await loadClientAuthority(file);
    const watch = opened.watch(
      { onReloaded: (next) => reloaded.push(next), onReloadFailed: (error) => failed.push(error) },
      20,
    );
    await writeFile(file, 'broken');
    await expect.poll(() => failed.length).toBe(1);
    const both = `${authority.cert}\n${other.cert}\n`;
    await writeFile(file, both);
    await expect.poll(() => reloaded.at(-1)).toBe(both);
    watch.stop();
    expect(failed.map(({ code }) => code)).toEqual(['certificate-invalid']);
  });
});

function apiserverKey(): string {
  return apiserver.key;
}
