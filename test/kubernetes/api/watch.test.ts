import type { ServerResponse } from 'node:http';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { Resource, WatchEvents } from '../../../src/kubernetes/api/api.ts';
import { connectKubernetes, type KubernetesConnection } from '../../../src/kubernetes/api/client.ts';
import { WATCH_TIMING, type WatchTiming } from '../../../src/kubernetes/api/watch.ts';
import { useFakeTimersInTest } from '../../concurrency/fake-timers.ts';
import { until } from '../../harness/processes/until.ts';
import {
  answer,
  answerWith,
  FakeApiServer,
  buildList,
  object,
  staySilent,
  status,
  type Handler,
  type Received,
} from './fake-api-server.ts';
import { untypedResource } from '../../../src/kubernetes/api/resources.ts';

const MAPS: Resource = untypedResource('/api/v1', 'configmaps', null);
const QUICK: WatchTiming = { ...WATCH_TIMING, backoffMs: [1, 20] };

let directory: string;
let server: FakeApiServer;
let api: KubernetesConnection;
/** The events received, in order: `listed a@5`, `changed a@6`, `gone a@7`, `failed CODE`. */
let delivered: string[];
/** The watch that the server has open. */
let stream: ServerResponse | null;
/** What a list gives. */
let listed: unknown;
let stopWatch: () => void;

const events: WatchEvents = {
  onListed: (objects) => delivered.push(['listed', ...objects.map(formatObject)].join(' ')),
  onChanged: (changed) => delivered.push(`changed ${formatObject(changed)}`),
  onDeleted: (gone) => delivered.push(`gone ${formatObject(gone)}`),
  onFailed: ({ code, message }) => delivered.push(`failed ${code}: ${message}`),
};

function formatObject({ metadata }: { metadata: { name: string; resourceVersion: string } }): string {
  return `${metadata.name}@${metadata.resourceVersion}`;
}

const openStream: Handler = (_request, response) => {
  response.writeHead(200, { 'content-type': 'application/json' }).flushHeaders();
  stream = response;
};

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'etcd-guard-'));
  server = await FakeApiServer.start();
  delivered = [];
  stream = null;
  listed = buildList(10, object('a', 5));
  server.handle = (request, response) => {
    if (request.query['watch'] === undefined) answer(response, 200, listed);
    else openStream(request, response);
  };
});
afterEach(async () => {
  api.close();
  await server.stop();
  await rm(directory, { recursive: true });
});

async function start(timing: WatchTiming = QUICK, own: Partial<WatchEvents> = {}): Promise<void> {
  api = await connectKubernetes(await server.access(directory), timing);
  const watch = api.watch(MAPS, { labelSelector: 'app=x' }, { ...events, ...own });
  stopWatch = () => watch.stop();
}

function listWatches(): readonly Received[] {
  return server.requests.filter(({ query }) => query['watch'] !== undefined);
}

function countLists(): number {
  return server.requests.length - listWatches().length;
}

async function waitUntilOpened(count: number): Promise<ServerResponse> {
  return until(`${count} watches`, () => (listWatches().length === count && stream !== null ? stream : undefined));
}

function line(type: string, content: unknown): string {
  return `${JSON.stringify({ type, object: content })}\n`;
}

/** Waits until this many events were received, and returns them. */
async function waitForEvents(count: number): Promise<readonly string[]> {
  await until('it is told', () => delivered.length >= count).catch(() => undefined);
  return delivered;
}

const fail = (): never => {
  throw new Error('listener');
};

describe('a watch', () => {
  test('lists, and then watches from that resourceVersion', async () => {
    await start();
    const first = await waitUntilOpened(1);
    first.write(line('ADDED', object('b', 11)) + line('MODIFIED', object('a', 12)));
    first.write(line('UNHEARD_OF', {}) + line('DELETED', object('a', 13)));
    expect(await waitForEvents(4)).toEqual(['listed a@5', 'changed b@11', 'changed a@12', 'gone a@13']);
    expect(countLists()).toBe(1);
    const [request] = listWatches();
    const { timeoutSeconds, ...query } = request?.query ?? {};
    expect(query).toEqual({
      watch: 'true',
      allowWatchBookmarks: 'true',
      labelSelector: 'app=x',
      resourceVersion: '10',
    });
    expect(Number(timeoutSeconds)).toBeGreaterThanOrEqual(240);
    expect(Number(timeoutSeconds)).toBeLessThanOrEqual(300);
    expect(server.requests[0]?.query).toEqual({ labelSelector: 'app=x', limit: '500' });
  });

  test('resumes after the last event or bookmark when the server ends it', async () => {
    await start();
    (await waitUntilOpened(1)).end(line('MODIFIED', object('a', 12)));
    (await waitUntilOpened(2)).end(line('BOOKMARK', { metadata: { resourceVersion: '20' } }));
    // From a cache that lags.
    (await waitUntilOpened(3)).end(line('BOOKMARK', { metadata: { resourceVersion: '15' } }));
    await waitUntilOpened(4);
    expect(listWatches().map(({ query }) => query['resourceVersion'])).toEqual(['10', '12', '20', '20']);
    expect(countLists()).toBe(1);
    expect(await waitForEvents(2)).toEqual(['listed a@5', 'changed a@12']);
  });

  test('resumes when the connection breaks in the middle of an event', async () => {
    await start();
    const first = await waitUntilOpened(1);
    const event = line('MODIFIED', { ...object('a', 12), data: 'é' });
    const bytes = Buffer.from(event + event.slice(0, 30));
    // Also in the middle of a character.
    const cut = bytes.indexOf('é') + 1;
    first.write(bytes.subarray(0, cut));
    await new Promise((resolve) => first.write(bytes.subarray(cut), resolve));
    expect(await waitForEvents(2)).toEqual(['listed a@5', 'changed a@12']);
    first.socket?.resetAndDestroy();
    (await waitUntilOpened(2)).write(line('MODIFIED', object('a', 13)));
    expect(await waitForEvents(4)).toEqual([
      'listed a@5',
      'changed a@12',
      `failed unreachable: can't reach the API server at ${server.url} (watch configmaps): aborted (ECONNRESET)`,
      'changed a@13',
    ]);
    expect(listWatches()[1]?.query['resourceVersion']).toBe('12');
  });

  test.each<[string, (response: ServerResponse) => void]>([
    ['an Expired event', (response) => response.end(line('ERROR', status(410, 'Expired')))],
    ['a Gone event', (response) => response.end(line('ERROR', { kind: 'Status', reason: 'Gone' }))],
    ['HTTP 410', (response) => answer(response, 410, status(410, 'Expired'))],
  ])('lists again when %s says that its version is too old', async (_how, end) => {
    let first = true;
    server.handle = (request, response) => {
      if (request.query['watch'] === undefined) return answer(response, 200, listed);
      if (!first) return openStream(request, response);
      first = false;
      listed = buildList(30, object('b', 25));
      end(response);
    };
    await start();
    await waitUntilOpened(2);
    expect(await waitForEvents(2)).toEqual(['listed a@5', 'listed b@25']);
    expect(listWatches()[1]?.query['resourceVersion']).toBe('30');
  });

  test.each<[string, string, string]>([
    [
      'another error',
      line('ERROR', status(500, 'InternalError')),
      'the API server ended a watch (watch configmaps): InternalError',
    ],
    ['a malformed event', '{"type":\n', "the API server's answer to watch configmaps is no event"],
    [
      'an event without an object',
      line('ADDED', { metadata: {} }),
      "the API server's answer to watch configmaps is ADDED with no object",
    ],
  ])('lists again after %s, and reports it', async (_what, sent, message) => {
    await start();
    (await waitUntilOpened(1)).write(sent);
    await waitUntilOpened(2);
    expect(await waitForEvents(3)).toEqual(['listed a@5', `failed refused: ${message}`, 'listed a@5']);
  });

  test('reports an object that leaves the selector and matches it again', async () => {
    await start();
    const first = await waitUntilOpened(1);
    first.write(line('DELETED', object('a', 13)) + line('ADDED', object('a', 14)));
    expect(await waitForEvents(3)).toEqual(['listed a@5', 'gone a@13', 'changed a@14']);
  });

  test('notices when it has stalled', async () => {
    await start({ ...QUICK, watchSeconds: [1, 1], overdueMs: 50 });
    // Each further watch stalls, too.
    await until('it watches again', () => listWatches().length >= 2);
    expect(delivered.slice(0, 2)).toEqual([
      'listed a@5',
      'failed timeout: the API server did not end a watch within 2 s',
    ]);
    expect(listWatches()[0]?.query['timeoutSeconds']).toBe('1');
    await until('the dead one is closed', () => server.openConnections === 1);
  });

  test('lists again from time to time', async () => {
    server.handle = (request, response) => {
      if (request.query['watch'] === undefined) return answer(response, 200, listed);
      openStream(request, response);
      listed = buildList(30);
      setTimeout(() => response.end(), Number(request.query['timeoutSeconds']) * 1_000);
    };
    await start({ ...QUICK, relistMs: [100, 200] });
    expect((await waitForEvents(2)).slice(0, 2)).toEqual(['listed a@5', 'listed']);
  });

  test('keeps watching while a list fails', async () => {
    server.handle = (request, response) => {
      if (request.query['watch'] !== undefined) return openStream(request, response);
      if (countLists() > 1) return answer(response, 429, status(429, 'TooManyRequests'));
      answer(response, 200, listed);
    };
    await start({ ...QUICK, relistMs: [0, 0], backoffMs: [1, 1_000] });
    (await waitUntilOpened(1)).end();
    (await waitUntilOpened(2)).write(line('MODIFIED', object('a', 12)));
    expect(await waitForEvents(3)).toEqual([
      'listed a@5',
      'failed refused: the API server refused to list configmaps with HTTP 429: TooManyRequests',
      'changed a@12',
    ]);
  });

  test('waits longer each time while it fails', async () => {
    const clock = useFakeTimersInTest();
    server.handle = (_request, response) => {
      answer(response, 403, status(403, 'Forbidden', { message: 'x cannot list resource' }));
    };
    await start({ ...QUICK, backoffMs: [20, 160] });
    for (const [attempt, mostMs] of [20, 40, 80, 160, 160, 160].entries()) {
      while (delivered.length <= attempt) await nextTurn();
      const failedAtMs = clock.now();
      vi.advanceTimersToNextTimer();
      expect(clock.now() - failedAtMs).toBeGreaterThanOrEqual(mostMs / 2);
      expect(clock.now() - failedAtMs).toBeLessThanOrEqual(mostMs);
    }
    stopWatch();
    expect(new Set(delivered)).toEqual(
      new Set([
        'failed forbidden: missing permission "list" on "configmaps" in all namespaces: x cannot list resource',
      ]),
    );
  });

  test('resumes after the API server was down', async () => {
    await start();
    await waitUntilOpened(1);
    await server.stop();
    await until('it fails', () => delivered.length > 3);
    stream = null;
    await server.listen();
    await until('it follows again', () => stream !== null);
    delivered = [];
    (await until('a watch', () => stream ?? undefined)).write(line('MODIFIED', object('a', 12)));
    expect(await waitForEvents(1)).toEqual(['changed a@12']);
    expect(countLists()).toBe(1);
  });

  test('continues when a listener throws', async () => {
    await start(QUICK, { onChanged: fail });
    const first = await waitUntilOpened(1);
    first.write(line('MODIFIED', object('a', 12)) + line('DELETED', object('a', 13)));
    expect(await waitForEvents(3)).toEqual([
      'listed a@5',
      'failed refused: an event of a watch could not be used',
      'gone a@13',
    ]);
    expect(listWatches()).toHaveLength(1);
  });
});

describe('a watch that is stopped', () => {
  test('reports nothing more and closes its connection', async () => {
    await start();
    const first = await waitUntilOpened(1);
    stopWatch();
    stopWatch();
    first.write(line('MODIFIED', object('a', 12)));
    await until('the connection is closed', () => server.openConnections === 0);
    expect(delivered).toEqual(['listed a@5']);
  });

  test('by a listener ends at once', async () => {
    await start(QUICK, {
      onChanged: (changed) => {
        events.onChanged(changed);
        stopWatch();
      },
    });
    const first = await waitUntilOpened(1);
    first.write(line('MODIFIED', object('a', 12)) + line('MODIFIED', object('a', 13)));
    await until('the connection is closed', () => server.openConnections === 0);
    expect(delivered).toEqual(['listed a@5', 'changed a@12']);
  });

  test('during its list aborts the list', async () => {
    server.handle = staySilent;
    await start();
    await until('it lists', () => server.requests.length === 1);
    stopWatch();
    await until('the connection is closed', () => server.openConnections === 0);
    expect(delivered).toEqual([]);
  });

  test('by closing the client can’t be started again', async () => {
    server.handle = answerWith(500, 'no');
    await start({ ...QUICK, backoffMs: [10_000, 10_000] });
    await until('it waits', () => delivered.length === 1);
    api.close();
    stopWatch();
    const { length } = server.requests;
    api.watch(MAPS, {}, events).stop();
    await until('the connections are closed', () => server.openConnections === 0);
    expect(server.requests).toHaveLength(length);
    expect(delivered).toHaveLength(1);
  });
});
