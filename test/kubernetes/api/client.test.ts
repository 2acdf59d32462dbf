import { chmod, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { ApiError, isTransient, nullIfUnreadable, type Resource } from '../../../src/kubernetes/api/api.ts';
import { connectKubernetes, type KubernetesConnection } from '../../../src/kubernetes/api/client.ts';
import type { ClusterAccess } from '../../../src/kubernetes/api/kube-config.ts';
import { useFakeTimersInTest } from '../../concurrency/fake-timers.ts';
import { CertificateAuthority, writeCertificate } from '../../harness/network/certificates.ts';
import { startSilentListener } from '../../harness/network/loopback.ts';
import { connectProxy } from '../../harness/network/proxies.ts';
import { until } from '../../harness/processes/until.ts';
import {
  answer,
  answerWith,
  breakOff,
  FakeApiServer,
  buildList,
  object,
  staySilent,
  status,
} from './fake-api-server.ts';
import { untypedResource } from '../../../src/kubernetes/api/resources.ts';

const MAPS: Resource = untypedResource('/api/v1', 'configmaps', 'default');
const GUARDS: Resource = untypedResource('/apis/etcd-guard.io/v1alpha1', 'etcdguards', 'default');
/** A timeout that only a request that hangs can reach. */
const MS = 60_000;

let directory: string;
let server: FakeApiServer;
const opened: KubernetesConnection[] = [];

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'etcd-guard-'));
  server = await FakeApiServer.start();
});
afterEach(async () => {
  for (const api of opened.splice(0)) api.close();
  await server.stop();
  await rm(directory, { recursive: true });
});

async function open(access?: ClusterAccess): Promise<KubernetesConnection> {
  const api = await connectKubernetes(access ?? (await server.access(directory)));
  opened.push(api);
  return api;
}

async function catchFailure(promise: Promise<unknown>): Promise<ApiError> {
  const failure: unknown = await promise.then(
    () => undefined,
    (error: unknown) => error,
  );
  if (failure instanceof ApiError) return failure;
  throw new Error('no ApiError', { cause: failure });
}

function listRequests(): readonly string[] {
  return server.requests.map(({ method, path }) => `${method} ${path}`);
}

const big = (name: string) => ({ ...object(name, 5), data: 'x'.repeat(400_000) });
const page = (items: readonly unknown[], metadata: object = { continue: 'more' }) =>
  answerWith(200, { metadata, items });

describe('requests', () => {
  test('gets an object live and unchanged', async () => {
    const sent = { ...object('a', 5), data: { at: '2024-01-01T00:00:00Z' }, unheardOf: [1] };
    server.enqueue(answerWith(200, sent));
    const api = await open();
    expect(await api.get(MAPS, 'a', MS)).toEqual(sent);
    expect(server.requests).toMatchObject([
      { method: 'GET', path: '/api/v1/namespaces/default/configmaps/a', query: {} },
    ]);
    expect(api.namespace).toBe('here');
  });

  test('distinguishes a missing object from a missing kind', async () => {
    server.enqueue(answerWith(404, status(404, 'NotFound', { name: 'a' })), answerWith(404, '404 page not found'));
    const api = await open();
    expect(await api.get(GUARDS, 'a', MS)).toBe(null);
    expect(await catchFailure(api.get(GUARDS, 'a', MS))).toMatchObject({
      code: 'not-found',
      message:
        "can't get etcdguards.etcd-guard.io a in namespace default: the API server does not serve etcdguards at /apis/etcd-guard.io/v1alpha1; is their CustomResourceDefinition installed? (404 page not found)",
    });
  });

  test('lists in pages, and adds apiVersion and kind to the items', async () => {
    const first = { ...Object(buildList(9, object('a', 5))) };
    server.enqueue(
      answerWith(200, { ...first, metadata: { resourceVersion: '9', continue: 'more' } }),
      answerWith(200, buildList(9, object('b', 6))),
    );
    const api = await open();
    const everywhere = { ...MAPS, namespace: null };
    expect(await api.list(everywhere, { labelSelector: 'app in (x, y)' }, MS)).toEqual([
      { apiVersion: 'v1', kind: 'ConfigMap', ...object('a', 5) },
      { apiVersion: 'v1', kind: 'ConfigMap', ...object('b', 6) },
    ]);
    const selected = { labelSelector: 'app in (x, y)', limit: '500' };
    expect(server.requests).toMatchObject([
      { path: '/api/v1/configmaps', query: selected },
      { path: '/api/v1/configmaps', query: { ...selected, continue: 'more' } },
    ]);
    expect(server.requests[0]?.query).toEqual(selected);
  });

  test('reads only the first page of a list with a limit', async () => {
    const first = { ...Object(buildList(9, object('a', 5))) };
    server.enqueue(answerWith(200, { ...first, metadata: { resourceVersion: '9', continue: 'more' } }));
    expect(await (await open()).list(MAPS, { limit: 1 }, MS)).toHaveLength(1);
    expect(server.requests).toMatchObject([{ query: { limit: '1' } }]);
  });

  test('restarts a list without paging when its snapshot has expired', async () => {
    server.enqueue(
      answerWith(200, {
        metadata: { resourceVersion: '9', continue: 'more' },
        items: [object('a', 5)],
      }),
      answerWith(410, status(410, 'Expired')),
      answerWith(200, buildList(12, object('b', 10))),
    );
    const api = await open();
    const found = await api.list(MAPS, {}, MS);
    expect(found.map(({ metadata }) => metadata.name)).toEqual(['b']);
    expect(server.requests.map(({ query }) => query)).toEqual([
      { limit: '500' },
      { limit: '500', continue: 'more' },
      {},
    ]);
  });

  test('keeps only what passes the filter', async () => {
    server.enqueue(answerWith(200, buildList(9, object('a', 5), object('b', 6))));
    const api = await open();
    const found = await api.list(MAPS, { filter: ({ metadata }) => metadata.name === 'b' }, MS);
    expect(found).toMatchObject([object('b', 6)]);
  });

  describe('a list with a size limit', () => {
    const sizeLimit = { maxObjects: 4, maxBytes: 2 ** 20 };
    const pair = [object('a', 5), object('b', 6)];

    test.each([
      ['too many objects', page(pair), 3, 'there are more than 4'],
      [
        'too many announced objects',
        page(pair, { continue: 'more', remainingItemCount: 3 }),
        1,
        'there are more than 4',
      ],
      ['too many bytes', page([big('a')]), 3, 'they take more than 1 MiB'],
    ])('fails at %s', async (_, handler, requests, why) => {
      server.handle = handler;
      expect(await catchFailure((await open()).list(MAPS, { sizeLimit }, MS))).toMatchObject({
        code: 'too-large',
        message: `can't list configmaps in namespace default: ${why}`,
      });
      expect(server.requests).toHaveLength(requests);
    });

    test('does not wait for the end of a page that is too long', async () => {
      server.handle = (_request, response) => void response.write(' '.repeat(2 ** 20 + 1));
      expect((await catchFailure((await open()).list(MAPS, { sizeLimit }, MS))).code).toBe('too-large');
    });

    test('counts only the bytes that are kept, and may reach the limit exactly', async () => {
      server.enqueue(page([big('a'), big('b')]), page([big('c'), big('d')], {}));
      const api = await open();
      const found = await api.list(MAPS, { sizeLimit, transform: ({ metadata }) => ({ metadata }) }, MS);
      expect(found).toHaveLength(4);
    });
  });

  test('treats a list without items as empty', async () => {
    server.enqueue(answerWith(200, { metadata: { resourceVersion: '9' }, items: null }));
    expect(await (await open()).list(MAPS, {}, MS)).toEqual([]);
  });

  test('sends create, replace and patch with the right method, path and content type', async () => {
    server.handle = (request, response) => {
      answer(response, request.method === 'POST' ? 201 : 200, object('a', 8));
    };
    const api = await open();
    const wanted = { ...object('a', 7), data: {} };
    await api.create(MAPS, wanted, MS);
    await api.replace(MAPS, wanted, { timeoutMs: MS });
    const everywhere = { ...GUARDS, namespace: null };
    await api.replace(everywhere, wanted, { subresource: 'status', timeoutMs: MS });
    expect(await api.patch(MAPS, 'a', { data: null }, { timeoutMs: MS })).toEqual(object('a', 8));
    expect(await api.patch(MAPS, 'a', { status: {} }, { subresource: 'status', timeoutMs: MS })).toEqual(
      object('a', 8),
    );
    const type = 'application/json';
    const namespaced = '/api/v1/namespaces/default/configmaps';
    const guards = '/apis/etcd-guard.io/v1alpha1/namespaces/default/etcdguards';
    expect(
      server.requests.map(({ method, path, body, headers }) => ({
        method,
        path,
        body,
        type: headers['content-type'],
      })),
    ).toEqual([
      { method: 'POST', path: namespaced, body: wanted, type },
      { method: 'PUT', path: `${namespaced}/a`, body: wanted, type },
      { method: 'PUT', path: `${guards}/a/status`, body: wanted, type },
      {
        method: 'PATCH',
        path: `${namespaced}/a`,
        body: { data: null },
        type: 'application/merge-patch+json',
      },
      {
        method: 'PATCH',
        path: `${namespaced}/a/status`,
        body: { status: {} },
        type: 'application/strategic-merge-patch+json',
      },
    ]);
  });

  test('passes dryRun and fieldManager with a write', async () => {
    server.handle = answerWith(200, object('a', 1));
    const api = await open();
    server.enqueue(answerWith(201, { metadata: { name: 'a', uid: 'uid-a' } }));
    await api.create(MAPS, {}, MS, { dryRun: true, fieldManager: 'me' });
    await api.patch(MAPS, 'a', {}, { timeoutMs: MS, fieldManager: 'me' });
    await api.replace(MAPS, object('a', 1), { timeoutMs: MS, dryRun: true, fieldManager: 'me' });
    expect(server.requests.map(({ query }) => query)).toEqual([
      { dryRun: 'All', fieldManager: 'me' },
      { fieldManager: 'me' },
      { dryRun: 'All', fieldManager: 'me' },
    ]);
  });

  test('deletes with preconditions, and ignores an object that is already gone', async () => {
    const api = await open();
    server.enqueue(answerWith(200, { kind: 'Status', status: 'Success' }));
    await api.delete(MAPS, object('a', 7), MS);
    const preconditions = { uid: 'uid-a', resourceVersion: '7' };
    expect(server.requests).toMatchObject([{ method: 'DELETE', body: { preconditions } }]);
    server.enqueue(answerWith(404, status(404, 'NotFound', { name: 'a' })));
    await api.delete(MAPS, object('a', 7), MS);
    server.enqueue(answerWith(409, status(409, 'Conflict')));
    expect(await catchFailure(api.delete(MAPS, object('a', 7), MS))).toMatchObject({
      code: 'conflict',
    });
  });

  test("keeps the path prefix of the server's URL", async () => {
    server.handle = answerWith(200, object('a', 1));
    const at = { server: `${server.url}/k8s/clusters/c-1/` };
    const api = await open(await server.access(directory, {}, at));
    await api.get(MAPS, 'a', MS);
    expect(listRequests()).toEqual(['GET /k8s/clusters/c-1/api/v1/namespaces/default/configmaps/a']);
  });
});

describe('a dry run', () => {
  test('sends its options in the body, and leaves the connection reusable', async () => {
    const api = await open();
    server.handle = answerWith(404, status(404, 'NotFound', { name: 'etcd-0' }));
    const pod = { namespace: 'default', name: 'etcd-0', uid: 'u-1', operation: 'delete' } as const;
    expect(await api.dryRun(pod, MS)).toEqual({ kind: 'gone' });
    expect(await api.dryRun(pod, MS)).toEqual({ kind: 'gone' });
    const body = { dryRun: ['All'], preconditions: { uid: 'u-1' } };
    expect(server.requests).toMatchObject([
      { method: 'DELETE', query: { dryRun: 'All' }, body },
      { method: 'DELETE', query: { dryRun: 'All' }, body },
    ]);
    expect(server.connections).toBe(1);
  });
});

describe('refusals', () => {
  const cases: readonly {
    readonly says: readonly [number, unknown];
    readonly code: ApiError['code'];
    readonly message: string;
  }[] = [
    {
      says: [409, status(409, 'Conflict', { message: 'the object has been modified' })],
      code: 'conflict',
      message: "can't update etcdguards.etcd-guard.io a (status) in namespace default: the object has been modified",
    },
    {
      says: [409, status(409, 'AlreadyExists', { message: 'configmaps "a" already exists' })],
      code: 'exists',
      message: 'can\'t update etcdguards.etcd-guard.io a (status) in namespace default: configmaps "a" already exists',
    },
    {
      says: [404, status(404, 'NotFound', { name: 'a', message: 'etcdguards "a" not found' })],
      code: 'not-found',
      message: 'can\'t update etcdguards.etcd-guard.io a (status) in namespace default: etcdguards "a" not found',
    },
    {
      says: [401, status(401, 'Unauthorized')],
      code: 'unauthorized',
      message:
        'the API server does not accept our credentials (update etcdguards.etcd-guard.io a (status) in namespace default: Unauthorized)',
    },
    {
      says: [
        403,
        status(403, 'Forbidden', {
          message: 'User "x" cannot update resource "etcdguards/status"',
        }),
      ],
      code: 'forbidden',
      message:
        'missing permission "update" on "etcdguards/status" of API group etcd-guard.io in namespace default: User "x" cannot update resource "etcdguards/status"',
    },
    {
      says: [403, status(403, 'Forbidden', { message: 'exceeded quota: small' })],
      code: 'forbidden',
      message: 'may not update etcdguards.etcd-guard.io a (status) in namespace default: exceeded quota: small',
    },
    {
      says: [429, status(429, 'TooManyRequests', { message: 'too many\n  requests' })],
      code: 'refused',
      message:
        'the API server refused to update etcdguards.etcd-guard.io a (status) in namespace default with HTTP 429: too many requests',
    },
    {
      says: [500, 'etcdserver: no leader, bearer s3cret-token, eyJhbGciOi.J9.x'],
      code: 'refused',
      message:
        'the API server refused to update etcdguards.etcd-guard.io a (status) in namespace default with HTTP 500: etcdserver: no leader, bearer …, …',
    },
    {
      says: [302, ''],
      code: 'refused',
      message:
        'the API server refused to update etcdguards.etcd-guard.io a (status) in namespace default with HTTP 302: HTTP 302',
    },
    {
      says: [200, '<html>'],
      code: 'refused',
      message: "the API server's answer to update etcdguards.etcd-guard.io a (status) in namespace default is not JSON",
    },
    {
      says: [200, { kind: 'Status' }],
      code: 'refused',
      message:
        "the API server's answer to update etcdguards.etcd-guard.io a (status) in namespace default is no object with name, uid and resourceVersion",
    },
  ];
  test.each(cases)('$says.0 $message', async ({ says: [code, body], ...expected }) => {
    server.handle = answerWith(code, body);
    const api = await open();
    const wanted = object('a', 7);
    const options = { subresource: 'status', timeoutMs: MS } as const;
    const failure = await catchFailure(api.replace(GUARDS, wanted, options));
    expect({ code: failure.code, message: failure.message }).toEqual(expected);
  });

  test.each([
    ...[302, 401, 408, 418, 429, 500, 502, 503, 504].map((code) => [code, true] as const),
    ...[400, 403, 404, 409, 413, 422].map((code) => [code, false] as const),
  ])('%i is transient: %s', async (code, expected) => {
    server.handle = answerWith(code, status(code, 'Other'));
    const failure = await catchFailure((await open()).list(MAPS, {}, MS));
    expect(isTransient(failure)).toBe(expected);
  });

  test('does not mistake a 401 for a missing permission or object', async () => {
    server.handle = answerWith(401, status(401, 'Unauthorized'));
    await expect(nullIfUnreadable((await open()).get(MAPS, 'a', MS))).rejects.toThrow('credentials');
  });

  test('say "in all namespaces" for a cluster-wide request', async () => {
    server.handle = answerWith(403, status(403, 'Forbidden', { message: 'x cannot list resource' }));
    const api = await open();
    expect(await catchFailure(api.list({ ...MAPS, namespace: null }, {}, MS))).toMatchObject({
      code: 'forbidden',
      message: 'missing permission "list" on "configmaps" in all namespaces: x cannot list resource',
    });
  });
});

describe('a retry', () => {
  test('follows a 429 with Retry-After, for writes too', async () => {
    server.enqueue(
      answerWith(429, status(429, 'TooManyRequests'), { 'retry-after': '0' }),
      answerWith(201, object('a', 1)),
    );
    expect(await (await open()).create(MAPS, {}, MS)).toEqual(object('a', 1));
  });

  test('is skipped when Retry-After exceeds the timeout', async () => {
    server.handle = answerWith(429, status(429, 'TooManyRequests'), { 'retry-after': String(MS / 1_000 + 1) });
    expect(await catchFailure((await open()).get(MAPS, 'a', MS))).toMatchObject({ code: 'refused' });
    expect(listRequests()).toHaveLength(1);
  });

  test('is skipped for callers that want to fail fast, unless Retry-After is 0', async () => {
    const starting = status(503, 'ServiceUnavailable');
    server.enqueue(
      answerWith(503, starting, { 'retry-after': '0' }),
      answerWith(200, object('a', 1)),
      answerWith(503, starting, { 'retry-after': '1' }),
    );
    const api = await open();
    api.failFast();
    expect(await api.get(MAPS, 'a', MS)).toEqual(object('a', 1));
    expect(await catchFailure(api.get(MAPS, 'a', MS))).toMatchObject({ code: 'refused' });
    expect(listRequests()).toHaveLength(3);
  });

  test('happens once after a server error, for reads only', async () => {
    server.handle = answerWith(503, status(503, 'ServiceUnavailable'));
    const api = await open();
    expect(await catchFailure(api.get(MAPS, 'a', MS))).toMatchObject({ code: 'refused' });
    expect(await catchFailure(api.create(MAPS, {}, MS))).toMatchObject({ code: 'refused' });
    expect(listRequests().map((line) => line.split(' ')[0])).toEqual(['GET', 'GET', 'POST']);
  });

  test('happens when a connection breaks in the middle of an answer, for reads only', async () => {
    server.enqueue(breakOff, answerWith(200, object('a', 1)));
    const api = await open();
    expect(await api.get(MAPS, 'a', MS)).toEqual(object('a', 1));
    server.handle = breakOff;
    expect((await catchFailure(api.get(MAPS, 'a', MS))).code).toBe('unreachable');
    expect((await catchFailure(api.patch(MAPS, 'a', {}, { timeoutMs: MS }))).code).toBe('unreachable');
    expect(listRequests().filter((line) => line.startsWith('PATCH'))).toHaveLength(1);
  });
});

describe('the timeout of a request', () => {
  const HALF_OPEN_MS = 150;

  const TIMED_OUT = {
    code: 'timeout',
    message: 'no answer from the API server within 150 ms (get configmaps a in namespace default)',
  };

  async function getOutcome(access: ClusterAccess): Promise<unknown> {
    const api = await open(access);
    const { code, message } = await catchFailure(api.get(MAPS, 'a', HALF_OPEN_MS));
    return { code, message };
  }

  test('expires when the server never answers', async () => {
    server.handle = staySilent;
    expect(await getOutcome(await server.access(directory))).toEqual(TIMED_OUT);
    await until('the request is given up', () => server.openConnections === 0);
  });

  test('expires when the body never ends', async () => {
    server.handle = (_request, response) => {
      response.writeHead(200).write('{');
    };
    expect(await getOutcome(await server.access(directory))).toEqual(TIMED_OUT);
  });

  test('expires when the TLS handshake hangs', async () => {
    const listener = await startSilentListener();
    expect(await getOutcome(await server.access(directory, {}, { server: `https://${listener.address}` }))).toEqual(
      TIMED_OUT,
    );
    await listener.close();
  });

  test('expires when a proxy hangs', async () => {
    const listener = await startSilentListener();
    const proxied = { server: 'https://192.0.2.1', 'proxy-url': `http://${listener.address}` };
    expect(await getOutcome(await server.access(directory, {}, proxied))).toEqual(TIMED_OUT);
    await listener.close();
  });

  test('expires when a credential plugin hangs, and names the login', async () => {
    const plugin = { apiVersion: 'client.authentication.k8s.io/v1', command: 'sleep', args: ['2'] };
    // Plugins run only for a server with TLS.
    const cluster = { server: server.url.replace('http', 'https') };
    expect(await getOutcome(await server.access(directory, { exec: plugin }, cluster))).toMatchObject({
      code: 'login',
    });
  });

  test('is not extended by pages', async () => {
    server.handle = answerWith(200, {
      metadata: { resourceVersion: '1', continue: 'more' },
      items: [],
    });
    const api = await open();
    expect(await catchFailure(api.list(MAPS, {}, HALF_OPEN_MS))).toMatchObject({ code: 'timeout' });
  });

  test('fails a request at once when it has already expired', async () => {
    const api = await open();
    expect(await catchFailure(api.get(MAPS, 'a', -1))).toMatchObject({ code: 'timeout' });
  });
});

describe('connections', () => {
  test('are reused', async () => {
    server.handle = answerWith(200, object('a', 1));
    const api = await open();
    for (let turn = 0; turn < 100; turn += 1) await api.get(MAPS, 'a', MS);
    expect(server.connections).toBe(1);
  });

  test('are limited to 32 during a burst of requests', async () => {
    server.handle = answerWith(200, object('a', 1));
    const api = await open();
    await Promise.all(Array.from({ length: 500 }, () => api.get(MAPS, 'a', MS)));
    expect(server.connections).toBeLessThanOrEqual(32);
  });

  test('that hang neither delay the timeouts of queued requests nor block later ones', async () => {
    server.handle = staySilent;
    const api = await open();
    const clock = useFakeTimersInTest();
    const hanging = Array.from({ length: 32 }, () => catchFailure(api.get(MAPS, 'a', 600)));
    const waiting = Array.from({ length: 8 }, () => catchFailure(api.get(MAPS, 'a', 150)));
    while (server.requests.length < 32) await nextTurn();
    await clock.advance(150);
    expect((await Promise.all(waiting)).map(({ code }) => code)).toEqual(Array(8).fill('timeout'));
    expect(server.requests).toHaveLength(32);
    await clock.advance(450);
    expect((await Promise.all(hanging)).map(({ code }) => code)).toEqual(Array(32).fill('timeout'));
    server.handle = answerWith(200, object('a', 1));
    await Promise.all(Array.from({ length: 64 }, () => api.get(MAPS, 'a', MS)));
  });

  test('are reopened after the server has closed them', async () => {
    server.handle = answerWith(200, object('a', 1));
    const api = await open();
    await api.get(MAPS, 'a', MS);
    await server.stop();
    expect(await catchFailure(api.get(MAPS, 'a', MS))).toMatchObject({
      code: 'unreachable',
      message: `can't reach the API server at ${server.url} (get configmaps a in namespace default): connect ECONNREFUSED ${server.url.slice('http://'.length)}`,
    });
    await server.listen();
    expect(await api.get(MAPS, 'a', MS)).toEqual(object('a', 1));
  });

  test('are closed with the client, which fails pending requests', async () => {
    server.handle = staySilent;
    const api = await open();
    const pending = catchFailure(api.get(MAPS, 'a', MS));
    await until('it is asked', () => server.requests.length === 1);
    api.close();
    api.close();
    expect(await pending).toMatchObject({
      code: 'unreachable',
      message: 'the connection to the API server was closed',
    });
    await until('the connection is closed', () => server.openConnections === 0);
    expect(await catchFailure(api.get(MAPS, 'a', MS))).toMatchObject({ code: 'unreachable' });
    expect(server.connections).toBe(1);
  });
});

/** In one step, so that nobody reads half a file. */
async function replaceFile(file: string, text: string): Promise<void> {
  await writeFile(`${file}.new`, text);
  await rename(`${file}.new`, file);
}

function accept(...tokens: readonly string[]): void {
  const accepted = new Set<string | undefined>(tokens.map((token) => `Bearer ${token}`));
  server.handle = ({ headers }, response) => {
    if (accepted.has(headers.authorization)) answer(response, 200, object('a', 1));
    else answer(response, 401, status(401, 'Unauthorized'));
  };
}

describe('a server without TLS', () => {
  const exec = { apiVersion: 'client.authentication.k8s.io/v1', command: 'false' };

  beforeEach(() => {
    server.handle = answerWith(200, object('a', 1));
  });

  test.each([
    ['a token', { token: 'secret' }],
    ['a token file', { tokenFile: 'token' }],
    ['a password', { username: 'me', password: 'secret' }],
    ['a credential plugin', { exec }],
    ['an auth provider', { 'auth-provider': { name: 'gcp', config: { 'access-token': 'secret' } } }],
  ])('gets no credentials from a kubeconfig with %s', async (_, user) => {
    await writeFile(join(directory, 'token'), 'secret');
    await (await open(await server.access(directory, user))).get(MAPS, 'a', MS);
    expect(server.requests[0]?.headers).not.toHaveProperty('authorization');
  });

  test.each([
    ['the context', 'http', () => ({})],
    ['the context, in upper case', 'HTTP', () => ({})],
    ['--cluster', 'http', () => ({ cluster: 'fake' })],
    ['--server', 'https', () => ({ server: server.url })],
  ])('chosen by %s gets no --token, but whom to impersonate', async (_, scheme, getOverrides) => {
    const access = await server.access(directory, { as: 'ann' }, { server: server.url.replace('http', scheme) });
    await (await open({ ...access, overrides: { ...getOverrides(), token: 'secret' } })).get(MAPS, 'a', MS);
    expect(server.requests[0]?.headers).not.toHaveProperty('authorization');
    expect(server.requests[0]?.headers).toHaveProperty('impersonate-user', 'ann');
  });
});

describe('impersonation', () => {
  const others = { 'as-groups': ['sre'], 'as-uid': '7', 'as-user-extra': { 'example.com/why': ['incident'] } };

  test.each([
    [{ as: 'ann', ...others }, undefined, ['ann', 'sre', '7']],
    [{ as: 'ann', ...others }, { user: 'bob', groups: [] }, ['bob', 'sre', '7']],
    [others, { user: 'bob', groups: [] }, ['bob', 'sre', '7']],
    [others, { user: 'bob', groups: ['dev'], uid: '8' }, ['bob', 'dev', '8']],
  ])('by the kubeconfig %j and the options %j is merged as in kubectl', async (user, impersonation, expected) => {
    server.handle = answerWith(200, object('a', 1));
    await (await open({ ...(await server.access(directory, user)), impersonation })).get(MAPS, 'a', MS);
    const sent = ['user', 'group', 'uid', 'extra-example.com%2fwhy'].map(
      (name) => server.requests[0]?.headers[`impersonate-${name}`],
    );
    expect(sent).toEqual([...expected, 'incident']);
  });
});

describe('credentials', () => {
  let authority: CertificateAuthority;

  beforeAll(async () => {
    authority = await CertificateAuthority.create();
  });

  beforeEach(async () => {
    await server.stop();
    server = await FakeApiServer.start(authority);
  });

  test('of another cluster are not sent when the kubeconfig has switched to it', async () => {
    accept();
    const api = await open(await server.access(directory, { token: 'own' }));
    await server.access(directory, { token: 'other' }, { server: 'https://127.0.0.1:1' });
    expect((await catchFailure(api.get(MAPS, 'a', MS))).code).toBe('unauthorized');
    expect(server.requests.map(({ headers }) => headers.authorization)).toEqual(['Bearer own']);
  });

  test('follow the rotated token of a service account', async () => {
    const token = join(directory, 'token');
    await writeFile(token, 'first\n');
    await writeFile(join(directory, 'namespace'), 'etcd-guard');
    await authority.writeTo(directory);
    const api = await open({ kind: 'service-account', server: server.url, directory });
    expect(api.namespace).toBe('etcd-guard');
    accept('first');
    expect(await api.get(MAPS, 'a', MS)).toEqual(object('a', 1));
    // Both are good for a while: the new one is taken up without a refusal.
    accept('first', 'second');
    await replaceFile(token, 'second');
    await until('the new token is used', async () => {
      await api.get(MAPS, 'a', MS);
      return server.requests.at(-1)?.headers.authorization === 'Bearer second';
    });
    // And at once when the old one is refused, each time.
    for (const next of ['third', 'fourth']) {
      accept(next);
      await replaceFile(token, next);
      expect(await api.get(MAPS, 'a', MS)).toEqual(object('a', 1));
    }
  });

  test('are kept while the token file is briefly missing', async () => {
    const tokenFile = join(directory, 'token');
    await writeFile(tokenFile, 'first');
    accept('first');
    const api = await open(await server.access(directory, { tokenFile: 'token' }));
    await api.get(MAPS, 'a', MS);
    await rm(tokenFile);
    const end = performance.now() + 1_200;
    await until('the file was looked for', async () => {
      expect(await api.get(MAPS, 'a', MS)).toEqual(object('a', 1));
      return performance.now() > end;
    });
  });

  test('are reported as missing when the token file does not exist', async () => {
    const api = await open(await server.access(directory, { tokenFile: 'token' }));
    expect(await catchFailure(api.get(MAPS, 'a', MS))).toMatchObject({
      code: 'unreachable',
      message: `no credentials for the API server: ENOENT: no such file or directory, open '${directory}/token'`,
    });
  });

  test('come from a plugin, which is asked again when they are refused', async () => {
    const plugin = join(directory, 'plugin');
    const text = `#!/bin/sh
echo run >> ${directory}/runs
token=$(cat ${directory}/token)
test -n "$KUBERNETES_EXEC_INFO" || exit 1
echo '{"kind":"ExecCredential","status":{"token":"'$token'"}}'
`;
    await writeFile(plugin, text);
    await chmod(plugin, 0o700);
    await writeFile(join(directory, 'token'), 'first');
    accept('first');
    const exec = { apiVersion: 'client.authentication.k8s.io/v1', command: './plugin' };
    const api = await open(await server.access(directory, { exec }));
    await Promise.all([api.get(MAPS, 'a', MS), api.get(MAPS, 'a', MS)]);
    const readRuns = async (): Promise<string> => readFile(join(directory, 'runs'), 'utf8');
    expect(await readRuns()).toBe('run\n');
    await writeFile(join(directory, 'token'), 'second');
    accept('second');
    expect(await api.get(MAPS, 'a', MS)).toEqual(object('a', 1));
    expect(await readRuns()).toBe('run\nrun\n');
    // Refused for good, it is not asked again and again.
    accept('third');
    for (let turn = 0; turn < 3; turn += 1) {
      expect((await catchFailure(api.get(MAPS, 'a', MS))).code).toBe('unauthorized');
    }
    expect(await readRuns()).toBe('run\nrun\n');
  });

  test('are reported as missing, with the plugin’s redacted output, when a plugin fails', async () => {
    const script = 'echo "log in first (bearer s3cret-s3cret)" >&2; exit 1';
    const plugin = { apiVersion: 'v1', command: 'sh', args: ['-c', script] };
    const api = await open(await server.access(directory, { exec: plugin }));
    expect(await catchFailure(api.get(MAPS, 'a', MS))).toMatchObject({
      code: 'login',
      message: expect.stringContaining('sh exited with code 1: log in first (bearer …)'),
    });
    expect(server.connections).toBe(0);
  });

  test('may be a user name and password, or absent', async () => {
    server.handle = answerWith(200, object('a', 1));
    const user = { username: 'me', password: 'pass' };
    await (await open(await server.access(directory, user))).get(MAPS, 'a', MS);
    await (await open(await server.access(directory))).get(MAPS, 'a', MS);
    expect(server.requests.map(({ headers }) => headers.authorization)).toEqual([
      `Basic ${btoa('me:pass')}`,
      undefined,
    ]);
  });
});

describe('TLS', () => {
  let authority: CertificateAuthority;
  let secure: FakeApiServer;
  beforeAll(async () => {
    authority = await CertificateAuthority.create();
    secure = await FakeApiServer.start(authority);
    secure.handle = answerWith(200, object('a', 1));
  });
  afterAll(() => secure.stop());

  test('presents a client certificate, and the new one once the file has changed', async () => {
    const write = async (commonName: string): Promise<void> => {
      await writeCertificate(directory, 'client', await authority.issue({ commonName }));
    };
    await write('first');
    const user = { 'client-certificate': 'client.crt', 'client-key': 'client.key' };
    const api = await open(await secure.access(directory, user));
    const before = secure.connections;
    for (let turn = 0; turn < 20; turn += 1) await api.get(MAPS, 'a', MS);
    expect(secure.connections).toBe(before + 1);
    expect(secure.requests.at(-1)?.user).toBe('first');
    await write('second');
    await until('the new certificate is used', async () => {
      await api.get(MAPS, 'a', MS);
      return secure.requests.at(-1)?.user === 'second';
    });
    await until('the old connection is closed', () => secure.openConnections === 1);
  });

  test('rejects a server certificate from another CA', async () => {
    const other = await CertificateAuthority.create('other');
    const cluster = { 'certificate-authority-data': btoa(other.cert) };
    const api = await open(await secure.access(directory, {}, cluster));
    const failure = await catchFailure(api.get(MAPS, 'a', MS));
    expect(failure.code).toBe('certificate');
    expect(failure.message).toContain('its certificate is not signed by a trusted CA');
  });

  test.each([
    ['a name', 'kubernetes.default.svc'],
    ['an IP', '10.96.0.1'],
    ['an IPv6 address', 'fd00::1'],
  ])('checks the certificate against tls-server-name: %s', async (_what, name) => {
    const right = await FakeApiServer.start(authority, [name]);
    right.handle = answerWith(200, object('a', 1));
    const cluster = { 'tls-server-name': name };
    const api = await open(await right.access(directory, {}, cluster));
    await expect(api.get(MAPS, 'a', MS)).resolves.toMatchObject({ metadata: { name: 'a' } });
    const wrong = await open(await secure.access(directory, {}, cluster));
    const failure = await catchFailure(wrong.get(MAPS, 'a', MS));
    expect(failure.message).toContain('its certificate is for another name');
    await right.stop();
  });

  test('goes through a proxy, and reuses the connection', async () => {
    const proxy = await connectProxy({ '127.0.0.1': new URL(secure.url).host });
    const cluster = { 'proxy-url': `http://${proxy.address}` };
    const api = await open(await secure.access(directory, {}, cluster));
    for (let turn = 0; turn < 10; turn += 1) await api.get(MAPS, 'a', MS);
    expect(proxy.asked).toHaveLength(1);
    api.close();
    proxy.close();
  });
});
