import { mkdtemp, rm } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openGuards } from '../../../src/cli/guards/open-guards.ts';
import type { GuardAccess } from '../../../src/cli/guards/access.ts';
import { readStatusReport } from '../../../src/cli/status/read-report.ts';
import type { GuardReport } from '../../../src/cli/status/report.ts';
import type { Via } from '../../../src/cli/options.ts';
import { guardObject, podObject } from '../../fakes/kubernetes-objects.ts';
import { until } from '../../harness/processes/until.ts';
import { answer, FakeApiServer, buildList, status, type Received } from '../../kubernetes/api/fake-api-server.ts';
import { captureOutput } from '../capture-output.ts';

let directory: string;
let server: FakeApiServer;
let opened: GuardAccess;
/** The requests under test that are waiting for their answer. */
let held: (() => void)[];

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'etcd-guard-'));
  server = await FakeApiServer.start();
  await server.access(directory);
  held = [];
  const guards = {
    kind: 'cluster',
    kubeconfig: join(directory, 'kubeconfig'),
    context: null,
  } as const;
  opened = await openGuards(
    { guards, namespace: null },
    { environment: {}, addOns: [], streams: captureOutput().streams },
  );
});
afterEach(async () => {
  opened.close();
  await server.stop();
  await rm(directory, { recursive: true });
});

async function readReports(via: Via): Promise<readonly GuardReport[]> {
  return (await readStatusReport(opened, { name: 'etcd', namespace: null, via })).guards;
}

function toStored(object: object): object {
  const { metadata = {} } = Object(object);
  return {
    ...object,
    metadata: { uid: `uid-of-${metadata.name}`, ...metadata, resourceVersion: '1' },
  };
}

function serve(lists: Readonly<Record<string, readonly object[]>>, holds: (request: Received) => boolean): void {
  server.handle = (request, response: ServerResponse) => {
    const { path } = request;
    const found = lists[path];
    const send = (): void =>
      answer(
        response,
        found === undefined ? 404 : 200,
        found === undefined
          ? status(404, 'NotFound', { name: path.split('/').at(-1) ?? '' })
          : buildList(1, ...found.map(toStored)),
      );
    if (holds(request)) held.push(send);
    else send();
  };
}

/** Answers the waiting requests in batches until this many are answered. Returns the size of each batch. */
async function countAnswered(count: number): Promise<readonly number[]> {
  const rounds: number[] = [];
  for (let left = count; left > 0;) {
    await until('some wait', () => held.length === Math.min(8, left));
    // Whatever else would come is there by the time that another request has come and gone.
    await fetch(`${server.url}/another`);
    await fetch(`${server.url}/another`);
    const now = held.splice(0);
    rounds.push(now.length);
    for (const send of now) send();
    left -= now.length;
  }
  return rounds;
}

describe('the status of many EtcdGuards', () => {
  test('reads eight EtcdGuards at a time', async () => {
    const names = Array.from({ length: 20 }, (_, at) => `team-${at}`);
    const guards = names.map((namespace) => {
      const guard = guardObject();
      return { ...guard, metadata: { ...guard.metadata, namespace } };
    });
    const pods = names.map((namespace) => [`/api/v1/namespaces/${namespace}/pods`, []]);
    const lists = {
      '/apis/etcd-guard.io/v1alpha1/etcdguards': guards,
      ...Object.fromEntries(pods),
    };
    serve(lists, ({ path }) => path.endsWith('/pods'));
    const looking = readReports('direct');
    expect(await countAnswered(20)).toEqual([8, 8, 4]);
    expect(await looking).toHaveLength(20);
  });

  test('asks the API server about eight pods at a time', async () => {
    const pods = Array.from({ length: 20 }, (_, at) => podObject(`etcd-${at}`));
    const lists = {
      '/apis/etcd-guard.io/v1alpha1/etcdguards': [guardObject()],
      '/api/v1/namespaces/default/pods': pods,
    };
    serve(lists, ({ method }) => method === 'DELETE');
    const looking = readReports('webhook');
    expect(await countAnswered(20)).toEqual([8, 8, 4]);
    const [shown] = await looking;
    const gone = { decision: null, message: expect.stringContaining('was just deleted') };
    expect(shown?.item.pods).toEqual(pods.map(() => expect.objectContaining(gone)));
  });
});
