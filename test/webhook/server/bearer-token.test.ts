import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import type { Server } from 'node:http';
import { Server as TlsServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { loadBearerToken, type TokenCheck } from '../../../src/webhook/server/bearer-token.ts';
import { buildSecureContextOptions } from '../../../src/webhook/server/certificate.ts';
import { createObservabilityServer } from '../../../src/webhook/server/observability-server.ts';
import { createSelfSignedCertificate } from '../../../src/serve/certificates/issue.ts';
import { listen, send, type Answer } from './client.ts';

const TOKEN = 'correct-horse-battery';
let directory: string;
let file: string;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'etcd-guard-'));
  file = join(directory, 'token');
});
afterAll(() => rm(directory, { recursive: true }));

describe('the token of the metrics port', () => {
  test.each([
    [`Bearer ${TOKEN}`, true],
    [`bearer  ${TOKEN} `, true],
    [`Bearer ${TOKEN}x`, false],
    [`Bearer ${TOKEN.slice(1)}`, false],
    [`Basic ${TOKEN}`, false],
    [TOKEN, false],
    ['Bearer ', false],
    ['', false],
    [undefined, false],
  ])('given the header %j, authorizes: %j', async (header, admitted) => {
    await writeFile(file, `${TOKEN}\n`);
    const { value: isAuthorized } = await loadBearerToken(file);
    expect(isAuthorized(header)).toBe(admitted);
  });

  test.each(['', '\n', 'short', 'with blank inside', 'line\nline-two', 'x'.repeat(5_000)])(
    'is rejected if the file holds %j, and the error does not repeat the content',
    async (content) => {
      await writeFile(file, content);
      const error: unknown = await loadBearerToken(file).catch((caught: unknown) => caught);
      expect(String(error)).toBe(
        `ServerError: ${file} holds no bearer token: expected one line of at least 8 letters, digits and -._~+/`,
      );
    },
  );

  test('is reloaded, and the old one is kept if the new one is invalid', async () => {
    await writeFile(file, TOKEN);
    const token = await loadBearerToken(file);
    const failed: string[] = [];
    const reloaded: TokenCheck[] = [];
    const watch = token.watch(
      {
        onReloaded: (admits) => reloaded.push(admits),
        onReloadFailed: ({ code }) => failed.push(code),
      },
      20,
    );
    await writeFile(file, '');
    await expect.poll(() => failed).toEqual(['token-invalid']);
    expect(reloaded).toEqual([]);
    await writeFile(file, 'another-token');
    await expect.poll(() => reloaded).toHaveLength(1);
    const headers = [`Bearer ${TOKEN}`, 'Bearer another-token'];
    expect(headers.map((header) => reloaded[0]?.(header))).toEqual([false, true]);
    watch.stop();
  });
});

describe.each(['http', 'https'] as const)('the metrics port over %s with a token', (protocol) => {
  let server: Server | TlsServer;
  let port: number;

  beforeAll(async () => {
    await writeFile(file, TOKEN);
    const { value: isAuthorized } = await loadBearerToken(file);
    server = createObservabilityServer({
      metrics: { renderExposition: async () => ({ contentType: 'text/plain', body: 'up 1\n' }) },
      getUnreadyReason: () => null,
      version: '1',
      isAuthorized,
      ...(protocol === 'https' && { certificate: await createSelfSignedCertificate(new Date()) }),
    });
    port = await listen(server);
  });
  afterAll(() => {
    server.close();
  });

  function get(path: string, authorization?: string): Promise<Answer> {
    const headers = { ...(authorization && { authorization }) };
    return send({ port, path, method: 'GET', headers }, protocol);
  }

  test.each(['/healthz', '/readyz'])('answers probes at %s without the token', async (path) => {
    expect(await get(path)).toMatchObject({ status: 200, body: 'ok\n' });
  });

  test.each(['/metrics', '/', '/metrics/', '/Metrics', '/anything', '/healthz/../metrics', '//metrics'])(
    'answers 401 at %s without the right token',
    async (path) => {
      const refused = {
        status: 401,
        headers: { 'www-authenticate': 'Bearer realm="etcd-guard"' },
        body: { error: 'a bearer token is needed here (--metrics-token-file)' },
      };
      expect(await get(path)).toMatchObject(refused);
      expect(await get(path, 'Bearer wrong-token')).toMatchObject(refused);
    },
  );

  test('answers requests that have the token', async () => {
    expect(await get('/metrics', `Bearer ${TOKEN}`)).toMatchObject({ status: 200, body: 'up 1\n' });
    expect((await get('/', `Bearer ${TOKEN}`)).status).toBe(200);
  });

  test('accepts a new certificate while it runs', async () => {
    if (!(server instanceof TlsServer)) return;
    server.setSecureContext(buildSecureContextOptions(await createSelfSignedCertificate(new Date())));
    expect((await get('/healthz')).status).toBe(200);
  });
});
