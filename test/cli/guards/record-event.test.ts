import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { NewEvent } from '../../../src/webhook/admission/events.ts';
import { openGuards } from '../../../src/cli/guards/open-guards.ts';
import type { GuardAccess } from '../../../src/cli/guards/access.ts';
import { answerWith, FakeApiServer, object, status } from '../../kubernetes/api/fake-api-server.ts';
import { captureOutput } from '../capture-output.ts';

const MOVED: NewEvent = {
  involvedObjects: [
    { kind: 'Pod', namespace: 'here', name: 'etcd-0', uid: 'u1' },
    { kind: 'EtcdGuard', namespace: 'here', name: 'etcd', uid: null },
  ],
  type: 'Normal',
  reason: 'LeadershipMoved',
  action: 'MovedLeadership',
  message: 'moved',
};

let directory: string;
let server: FakeApiServer;
let guards: GuardAccess;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'etcd-guard-'));
  server = await FakeApiServer.start();
  await server.access(directory);
  const cluster = {
    kind: 'cluster',
    kubeconfig: join(directory, 'kubeconfig'),
    context: null,
  } as const;
  guards = await openGuards(
    { guards: cluster, namespace: null },
    { environment: {}, addOns: [], streams: captureOutput().streams },
  );
});
afterEach(async () => {
  guards.close();
  await server.stop();
  await rm(directory, { recursive: true });
});

test('writes an Event on each object', async () => {
  const written: string[] = [];
  server.handle = (request, response) => {
    written.push(`${request.method} ${request.path}`);
    answerWith(201, object('event', 1))(request, response);
  };
  expect(await guards.recordEvent(MOVED)).toBeNull();
  expect(written).toEqual(Array(2).fill('POST /api/v1/namespaces/here/events'));
});

test('returns the cause when the Event can’t be written', async () => {
  server.handle = answerWith(403, status(403, 'Forbidden', { message: 'may not' }));
  expect(await guards.recordEvent(MOVED)).toContain('docs/reference/command-line.md lists the permissions');
});

test('advises to log in again after a 401, and not to check permissions', async () => {
  server.handle = answerWith(401, status(401, 'Unauthorized'));
  const message = await guards.recordEvent(MOVED);
  expect(message).toMatch(/log in .*again/i);
  expect(message).not.toContain('permissions');
});
