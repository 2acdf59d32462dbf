import { get as httpGet, type IncomingMessage, type Server } from 'node:http';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { z } from 'zod';
import { toObjectKey, type NamespacedName } from '../../../src/kubernetes/guards/names.ts';
import type { Observation, ListedGuard } from '../../../src/status/observation.ts';
import { getOverallHealth } from '../../../src/status/weaknesses.ts';
import { servePage } from '../../../src/addons/page/status-page.ts';
import { createObservabilityServer } from '../../../src/webhook/server/observability-server.ts';
import { until } from '../../harness/processes/until.ts';
import { listen, send, type Answer } from '../../webhook/server/client.ts';
import { buildObservation, decisionRecord } from './observations.ts';
import type { RunningPage } from '../../../src/serve/add-on.ts';
import { createLogger } from '../../../src/telemetry/logger.ts';
import type { Mode } from '../../../src/webhook/admission/mode.ts';

let guards: Map<string, Observation>;
let looked: string[];
let page: RunningPage;
let server: Server;
let port: number;

function put(look: Observation): void {
  guards.set(toObjectKey(look.guard), look);
}

beforeEach(() => start('enforce'));
afterEach(stop);

async function start(mode: Mode): Promise<void> {
  guards = new Map();
  looked = [];
  page = servePage({
    log: createLogger('error', { write: () => undefined }),
    source: {
      observationsPerSecond: 20,
      listGuards: (): readonly ListedGuard[] =>
        [...guards.values()].map(({ guard, view }) => ({
          namespace: guard.namespace,
          name: guard.name,
          overallHealth: getOverallHealth(view),
        })),
      async observe(guard: NamespacedName) {
        looked.push(toObjectKey(guard));
        return guards.get(toObjectKey(guard)) ?? null;
      },
    },
    version: '1.2.3',
    replica: 'etcd-guard-x',
    mode,
    getUnreadyReason: () => null,
  });
  server = createObservabilityServer({
    metrics: { renderExposition: async () => ({ contentType: 'text/plain', body: '' }) },
    getUnreadyReason: () => null,
    version: '1.2.3',
    page: page.routes,
  });
  port = await listen(server);
}

function stop(): void {
  page.stop();
  server.close();
  server.closeAllConnections();
}

function ask(path: string, method = 'GET'): Promise<Answer> {
  return send({ port, path, method, headers: {} }, 'http');
}

describe('the page', () => {
  test('is served with restrictive security headers', async () => {
    const { status, headers } = await ask('/');
    expect(status).toBe(200);
    expect(headers).toMatchObject({
      'content-type': 'text/html; charset=utf-8',
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
      'x-frame-options': 'DENY',
      'referrer-policy': 'no-referrer',
      'cross-origin-opener-policy': 'same-origin',
      'cross-origin-resource-policy': 'same-origin',
    });
    expect(headers['content-security-policy']).toMatch(
      /^default-src 'none'; style-src 'sha256-[^']+'; script-src 'sha256-[^']+'; connect-src 'self'; img-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'$/,
    );
  });

  test('loads nothing from other origins', async () => {
    const { body } = await ask('/');
    const references = String(body).match(/(?:src|href|action)="[^"]*"/g) ?? [];
    expect(references.filter((one) => /="(?:[a-z]+:|\/)/.test(one))).toEqual([]);
  });

  test('says when there are no EtcdGuards, or none matches the search', async () => {
    expect((await ask('/')).body).toContain('There are no EtcdGuards yet');
    put(buildObservation());
    await until('the order is a second old', async () =>
      String((await ask('/?q=nothing')).body).includes('No EtcdGuard is called “nothing”.'),
    );
  });

  test('observes only the EtcdGuards that it shows, once for all viewers', async ({ onTestFinished }) => {
    // No observation grows old between the requests.
    vi.useFakeTimers({ toFake: ['performance'] });
    onTestFinished(() => void vi.useRealTimers());
    for (let n = 0; n < 60; n += 1) put(buildObservation({ name: `etcd-${n}` }));
    await Promise.all([ask('/'), ask('/'), ask('/')]);
    expect(looked).toHaveLength(20);
    expect(new Set(looked).size).toBe(20);
  });

  test('accepts only GET and HEAD', async () => {
    expect(await ask('/', 'HEAD')).toMatchObject({ status: 200, body: '' });
    expect(await ask('/icon.svg', 'HEAD')).toMatchObject({ status: 200, body: '' });
    expect(await ask('/events', 'HEAD')).toMatchObject({ status: 200, body: '' });
    for (const method of ['POST', 'PUT', 'DELETE', 'OPTIONS']) {
      expect((await ask('/', method)).status).toBe(405);
    }
    expect((await ask('//elsewhere/')).status).toBe(404);
  });

  test('escapes names and messages that others control', async () => {
    page.onDecided({
      operation: 'delete',
      namespace: 'default',
      pod: '<img src=x onerror=alert(1)>',
      guard: { namespace: 'default', name: '"><script>alert(2)</script>' },
      decision: 'deny',
      reason: 'LeaderProtected',
      message: '</td><script>alert(3)</script>',
      dryRun: true,
    });
    const body = String((await ask('/?q=%22%3E%3Cscript%3E')).body);
    expect(body.match(/<script/g)).toHaveLength(1);
    expect(body).not.toContain('<img');
    expect(body).toContain('value="&#34;&#62;&#60;script&#62;"');
    expect(body).toContain('&#60;/td&#62;&#60;script&#62;alert(3)');
  });

  test('keeps the values of one form when the other is submitted', async () => {
    const body = String((await ask('/?q=etcd&decision=deny&reason=Spared')).body);
    expect(body).toContain('<input type="hidden" name="q" value="etcd"');
    expect(body).toContain('<input type="hidden" name="decision" value="deny"');
    expect(body).toContain('<option selected>Spared</option>');
    expect(body).toContain('href="api/status?q=etcd&#38;decision=deny&#38;reason=Spared"');
  });
});

describe('/api/status', () => {
  test.each([
    ['decision=foo', 400, 'decision must be one of allow, deny, error'],
    ['reason=foo', 400, 'reason must be one of NotGuarded, '],
    ['dryRun=1', 400, 'dryRun must be one of yes, no'],
    ['page=abc', 400, 'page must be a number from 1'],
    ['page=0', 400, 'page must be a number from 1'],
    ['guard=nope', 400, 'guard must be NAMESPACE/NAME'],
    ['guard=default/nope', 404, 'no EtcdGuard default/nope'],
  ])('refuses %s', async (query, status, error) => {
    put(buildObservation());
    const answer = await ask(`/api/status?${query}`);
    expect(answer.status).toBe(status);
    expect(answer.body).toEqual({ error: expect.stringContaining(error) });
    expect(answer.headers['content-type']).toBe('application/json; charset=utf-8');
    expect((await ask(`/?${query}`)).status).toBe(200);
  });

  test('escapes characters that a terminal would act on', async () => {
    const answer = await fetch(`http://127.0.0.1:${port}/api/status?guard=a/%E2%80%AEb`);
    expect(await answer.text()).toBe(String.raw`{"error":"no EtcdGuard a/\u202eb"}` + '\n');
  });

  test('returns the same data as the page', async () => {
    put(buildObservation());
    page.onDecided({ ...decisionRecord('etcd-0'), operation: 'eviction' });
    const { headers, body } = await ask('/api/status?guard=default%2Fetcd');
    expect(headers).toMatchObject({
      'content-type': 'application/json; charset=utf-8',
      'cache-control': 'no-store',
    });
    expect(body).toEqual({
      version: '1.2.3',
      nodes: [],
      replica: 'etcd-guard-x',
      mode: 'Enforce',
      time: expect.any(String),
      counts: { trouble: 0, unknown: 0, fine: 1 },
      matching: 1,
      page: 1,
      pages: 1,
      perPage: 20,
      items: [
        {
          apiVersion: 'etcd-guard.io/v1alpha1',
          kind: 'EtcdGuard',
          metadata: { namespace: 'default', name: 'etcd' },
          // Nothing that tells where credentials are.
          spec: { selector: { matchLabels: { app: 'etcd' } }, members: { port: 2379 } },
          status: expect.objectContaining({
            leader: 'etcd-0',
            voters: 3,
            healthyVoters: 3,
            quorum: 2,
            disruptionsAllowed: 1,
          }),
          pods: [
            {
              pod: 'etcd-0',
              decision: 'deny',
              reason: 'LeaderProtected',
              message: 'etcd-0: LeaderProtected.',
            },
            { pod: 'etcd-1', decision: 'allow', reason: 'Spared', message: 'etcd-1: Spared.' },
            { pod: 'etcd-2', decision: 'allow', reason: 'Spared', message: 'etcd-2: Spared.' },
          ],
          seen: expect.any(String),
          failure: null,
        },
      ],
      decisions: [
        {
          time: expect.stringMatching(/^\d{4}-\d\d-\d\dT[\d:.]+Z$/),
          guard: 'default/etcd',
          operation: 'eviction',
          namespace: 'default',
          pod: 'etcd-0',
          decision: 'deny',
          reason: 'LeaderProtected',
          message: 'no',
          dryRun: false,
        },
      ],
    });
  });
});

/** Markup of the parts that have changed, by the id of their element. */
const updateSchema = z.record(z.string(), z.string());
type Update = z.infer<typeof updateSchema>;

/** A browser that receives the page's updates. */
class Subscriber {
  readonly updates: Update[] = [];
  readonly #response: IncomingMessage;

  private constructor(response: IncomingMessage) {
    this.#response = response;
    let text = '';
    response.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
      const messages = text.split('\n\n');
      text = messages.pop() ?? '';
      for (const message of messages) {
        if (message.startsWith('data: ')) {
          this.updates.push(updateSchema.parse(JSON.parse(message.slice(6))));
        }
      }
    });
    response.on('error', () => undefined);
  }

  static async open(path = '/events'): Promise<Subscriber> {
    const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
    httpGet({ host: '127.0.0.1', port, path, agent: false }, resolve).once('error', reject);
    const response = await promise;
    if (response.headers['content-type'] !== 'text/event-stream; charset=utf-8') {
      throw new Error(`${path} is no event stream`);
    }
    return new Subscriber(response);
  }

  async waitForUpdate(what: (update: Update) => boolean): Promise<Update> {
    return until('an update', () => this.updates.find(what));
  }

  close(): void {
    this.#response.destroy();
  }
}

describe('/events', () => {
  test('sends everything at first, then only changes, and a heartbeat every second', async () => {
    put(buildObservation());
    const follower = await Subscriber.open();
    const first = await follower.waitForUpdate(() => true);
    expect(Object.keys(first)).toEqual(['summary', 'guards', 'nodes', 'decisions']);
    await follower.waitForUpdate(({ guards: list }) => /etcd-0 leads/.test(list ?? ''));
    put(buildObservation({ silent: [2] }));
    const news = await follower.waitForUpdate(({ guards: list }) => /2 of 3 voters/.test(list ?? ''));
    expect(Object.keys(news)).not.toContain('decisions');
    expect(news['guards']).toMatch(/\sdata-announcement="default\/etcd: etcd-0 leads\. 2 of 3 voters/);
    guards.clear();
    await follower.waitForUpdate(({ guards: list }) => /There are no EtcdGuards yet/.test(list ?? ''));
    const count = follower.updates.length;
    const quiet = await until('two more', () => {
      const more = follower.updates.slice(count);
      return more.length >= 2 && more;
    });
    expect(quiet).toEqual([{}, {}]);
    follower.close();
  });

  test('sends a new decision at once', async () => {
    const follower = await Subscriber.open('/events?decision=deny');
    await follower.waitForUpdate(() => true);
    page.onDecided({ ...decisionRecord('etcd-8'), decision: 'allow' });
    page.onDecided(decisionRecord('etcd-9'));
    const { decisions: table } = await follower.waitForUpdate(({ decisions: one }) => /etcd-9/.test(one ?? ''));
    expect(table).not.toContain('etcd-8');
    expect(table).toContain('data-announcement="Delete of etcd-9: deny, LeaderProtected."');
    follower.close();
  });

  test('sends a change within two seconds, even right after an observation', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] });
    try {
      put(buildObservation());
      const follower = await Subscriber.open();
      await until('a look', () => looked.length === 1);
      put(buildObservation({ silent: [2] }));
      await vi.advanceTimersByTimeAsync(1_999);
      const news = await follower.waitForUpdate(({ guards: list }) => /2 of 3 voters/.test(list ?? ''));
      expect(Object.keys(news)).toContain('guards');
      follower.close();
      await until('no clock', () => vi.getTimerCount() === 0);
    } finally {
      vi.useRealTimers();
    }
  });

  test('stops observing and clears its timer once nobody watches', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    try {
      put(buildObservation());
      const follower = await Subscriber.open();
      await until('a look', () => looked.length === 1);
      expect(vi.getTimerCount()).toBe(1);
      follower.close();
      await until('no clock', () => vi.getTimerCount() === 0);
    } finally {
      vi.useRealTimers();
    }
    expect(looked).toHaveLength(1);
  });

  test('answers 503 beyond 50 clients', async () => {
    const followers = await Promise.all(Array.from({ length: 50 }, () => Subscriber.open()));
    expect(await ask('/events')).toMatchObject({
      status: 503,
      body: { error: 'too many clients are receiving live updates; the page can still be loaded' },
    });
    followers[0]?.close();
    await until('there is room', async () => (await ask('/events', 'HEAD')).status === 200);
    for (const follower of followers) follower.close();
  });
});

describe('in audit mode', () => {
  beforeEach(async () => {
    stop();
    await start('audit');
    put(buildObservation({ nodes: true, drain: { decision: 'deny', reason: 'QuorumAtRisk' } }));
    page.onDecided(decisionRecord('etcd-0'));
    page.onDecided({ ...decisionRecord('etcd-1'), decision: 'error' });
  });

  test('the page says that nothing is protected, and shows no verdict as a denial', async () => {
    const { body } = await ask('/');
    expect(body).toContain('Audit mode: nothing is protected.');
    // The leader, three nodes and two decisions.
    expect(String(body).match(/>Would deny </g)).toHaveLength(6);
    expect(body).not.toMatch(/>No <code>|>Failed <code>|Keeps etcd pods|moves leadership|must stay|>Why</);
  });

  test('the JSON has the mode, and the verdicts of enforcing', async () => {
    expect((await ask('/api/status')).body).toMatchObject({
      mode: 'Audit',
      items: [{ status: { mode: 'Audit' }, pods: [{ decision: 'deny' }, {}, {}] }],
      decisions: [{ decision: 'error' }, { decision: 'deny' }],
    });
  });
});
