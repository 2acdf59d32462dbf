import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer, get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { CredentialSource } from '../../src/kubernetes/api/credentials.ts';
import { loadBearerToken } from '../../src/webhook/server/bearer-token.ts';
import { loadCertificate } from '../../src/webhook/server/certificate.ts';
import { loadClientAuthority } from '../../src/webhook/server/client-authority.ts';
import { readText, toUtf8 } from '../../src/text/decode.ts';
import { CertificateAuthority, type Certificate } from '../harness/network/certificates.ts';
import { findFreePort } from '../harness/network/loopback.ts';
import { SAVED } from './saved.ts';

const KUBECONFIG = `
clusters: [{name: c, cluster: {server: 'https://one', certificate-authority: ca.crt}}]
users: [{name: u, user: {tokenFile: token, client-certificate: tls.crt, client-key: tls.key}}]
contexts: [{name: x, context: {cluster: c, user: u, namespace: zürich}}]
current-context: x
`;

let directory: string;
let authority: CertificateAuthority;
let pair: Certificate;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'etcd-guard-'));
  authority = await CertificateAuthority.create();
  pair = await authority.issue({ commonName: 'client', names: ['127.0.0.1'] });
});
afterAll(() => rm(directory, { recursive: true }));

function getPath(name: string): string {
  return join(directory, name);
}

function splitLines(pem: unknown): readonly string[] {
  return String(pem).trim().split(/\r?\n/);
}

test('a lone carriage return ends a line, and so ends a comment', async () => {
  await writeFile(getPath('old.yaml'), '# ours\rkind: EtcdGuard\r\nspec: {}\r');
  expect(await readText(getPath('old.yaml'))).toBe('# ours\nkind: EtcdGuard\r\nspec: {}\n');
});

describe.each(Object.entries(SAVED))('files saved as %s', (_, save) => {
  beforeAll(async () => {
    const files = {
      'ca.crt': authority.cert,
      'tls.crt': pair.cert,
      'tls.key': pair.key,
      token: 'a.token-of-some-length\n',
      config: KUBECONFIG,
    };
    for (const [name, text] of Object.entries(files)) await writeFile(getPath(name), save(text));
  });

  test('can be read as a serving certificate, a client CA and a token', async () => {
    const files = { certFile: getPath('tls.crt'), keyFile: getPath('tls.key') };
    expect(splitLines((await loadCertificate(files)).value.cert)).toEqual(splitLines(pair.cert));
    expect(splitLines((await loadClientAuthority(getPath('ca.crt'))).value)).toEqual(splitLines(authority.cert));
    const { value: admits } = await loadBearerToken(getPath('token'));
    expect(admits('Bearer a.token-of-some-length')).toBe(true);
  });

  test('can be read as a kubeconfig and the files that it names', async () => {
    const source = await CredentialSource.open({ kind: 'kubeconfig', files: [getPath('config')] });
    expect(source.config).toMatchObject({ server: 'https://one', namespace: 'zürich' });
    const { agent, headers } = await source.getCredentials();
    onTestFinished(() => source.close());
    expect(headers).toEqual({ Authorization: 'Bearer a.token-of-some-length' });

    // The handshake needs all three PEM files.
    const server = createServer({ ...pair, ca: authority.cert, requestCert: true }, (_request, reply) => reply.end());
    onTestFinished(() => server.close().closeAllConnections());
    const port = await findFreePort();
    await once(server.listen(port, '127.0.0.1'), 'listening');
    const responses = await once(get({ host: '127.0.0.1', port, agent }), 'response');
    expect(responses).toMatchObject([{ statusCode: 200 }]);
  });
});

test('content without a byte-order mark keeps its bytes', () => {
  const { raw } = new X509Certificate(pair.cert);
  expect(toUtf8(raw)).toEqual(raw);
});

test('a kubeconfig in UTF-16 without a byte-order mark is rejected with the cause', async () => {
  await writeFile(getPath('unmarked'), Buffer.from(KUBECONFIG, 'utf16le'));
  await expect(CredentialSource.open({ kind: 'kubeconfig', files: [getPath('unmarked')] })).rejects.toThrow(
    /save the file as UTF-8/,
  );
});
