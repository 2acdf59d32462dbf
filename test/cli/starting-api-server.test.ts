import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { status } from '../../src/cli/status/status.ts';
import { wait } from '../../src/cli/wait/wait.ts';
import { until } from '../harness/processes/until.ts';
import {
  answer,
  answerWith,
  FakeApiServer,
  buildList,
  object,
  status as refusal,
} from '../kubernetes/api/fake-api-server.ts';
import { captureOutput } from './capture-output.ts';

const GUARD = { ...object('etcd', 1), spec: { selector: { matchLabels: { app: 'etcd' } } } };
/** As a real one answers while it starts. */
const STARTING = answerWith(503, refusal(503, 'ServiceUnavailable', { message: 'starting' }), {
  'retry-after': '1',
});
const RETRIED = answerWith(403, refusal(403, 'Forbidden', { message: 'this was a retry' }));

/** Answers every other request for a path with STARTING. A client that retries never reports that answer. */
function createStartingHandler(): FakeApiServer['handle'] {
  const toldToRetry = new Set<string>();
  return (request, response) => {
    if (toldToRetry.delete(request.path)) return RETRIED(request, response);
    toldToRetry.add(request.path);
    return STARTING(request, response);
  };
}

let directory: string;
let server: FakeApiServer;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'etcd-guard-'));
  server = await FakeApiServer.start();
  await server.access(directory);
});
afterEach(async () => {
  await server.stop();
  await rm(directory, { recursive: true });
});

function runAgainstServer() {
  const kubeconfig = join(directory, 'kubeconfig');
  const guards = { kind: 'cluster', kubeconfig, context: null } as const;
  return { guards, name: null, namespace: 'here', via: 'direct' } as const;
}

describe('an API server that is starting and sends Retry-After', () => {
  test.each(['table', 'json'] as const)('is reported at once by status --watch (%s)', async (output) => {
    server.handle = ({ path }, response) => {
      const items = path.endsWith('/etcdguards') ? [GUARD] : [];
      answer(response, 200, buildList(1, ...items));
    };
    const { streams, stop, out, err } = captureOutput();
    const watching = status(
      { command: 'status', ...runAgainstServer(), allNamespaces: false, output, watch: true },
      { streams, environment: {}, addOns: [] },
    );
    await until('the first look', () => out() !== '');
    server.handle = createStartingHandler();
    await until('it is told', () => err().includes('with HTTP 503: starting'), { timeoutMs: 60_000 });
    stop.abort();
    expect(await watching).toBe(0);
  });

  test.each(['deletable', 'healthy'] as const)('is reported at once by wait --for=%s', async (condition) => {
    server.handle = createStartingHandler();
    const streams = { ...captureOutput().streams, err: endWithMessage };
    const waiting = wait(
      { command: 'wait', ...runAgainstServer(), pod: 'etcd-0', condition, timeoutMs: 60_000 },
      { streams, environment: {}, addOns: [] },
    );
    await expect(waiting).rejects.toThrow(/^etcd-guard: waiting: .* with HTTP 503: starting/);
  });
});

/** Ends `wait` at its first message. Otherwise only its timeout, or the end of the process, would end it. */
function endWithMessage(message: string): never {
  throw new Error(message);
}
