import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import type { KubernetesObject } from '../../../src/kubernetes/api/api.ts';
import { connectKubernetes } from '../../../src/kubernetes/api/client.ts';
import { configMapsIn } from '../../../src/kubernetes/api/resources.ts';
import { createTemporaryDirectory, type TemporaryDirectory } from '../../harness/processes/reaper.ts';
import { answerWith, buildList, FakeApiServer, object, type Handler } from './fake-api-server.ts';

const MAPS = configMapsIn('default');
const MS = 60_000;
/** 2 MB. */
const ITEMS = Array.from({ length: 200 }, (_, index) => ({
  ...object(`map-${index}`, 1),
  data: { text: 'grüß dich'.repeat(1_000) },
}));
const PAGE = JSON.stringify(buildList(9, ...ITEMS));
const LISTED = ITEMS.map((item) => ({ apiVersion: 'v1', kind: 'ConfigMap', ...item }));

let directory: TemporaryDirectory;
let server: FakeApiServer;

beforeEach(async () => {
  [directory, server] = await Promise.all([createTemporaryDirectory('lists'), FakeApiServer.start()]);
});
afterEach(() => Promise.all([server.stop(), directory.remove()]));

async function connect(compressesLists = false, cluster = {}) {
  const api = await connectKubernetes({ ...(await server.access(directory.path, {}, cluster)), compressesLists });
  onTestFinished(() => api.close());
  return api;
}

function answerInGzip(body: Buffer): Handler {
  return (_request, response) => void response.writeHead(200, { 'content-encoding': 'gzip' }).end(body);
}

test('other work runs while one long page is parsed', async () => {
  server.handle = answerWith(200, PAGE);
  const countsByTurn: number[] = [];
  let count = 0;
  const transform = (item: KubernetesObject): KubernetesObject => {
    if (count++ === 0) {
      setImmediate(() => {
        countsByTurn.push(count);
        count = 0;
      });
    }
    return item;
  };
  expect(await (await connect()).list(MAPS, { transform }, MS)).toEqual(LISTED);
  expect(Math.max(...countsByTurn, count)).toBeLessThan(ITEMS.length / 3);
  expect(server.requests).toHaveLength(1);
});

test('a page that breaks off after its first items is read again, and nothing counts twice', async () => {
  const parsed = Promise.withResolvers<void>();
  server.enqueue(
    (_request, response) => {
      response.write(PAGE.slice(0, PAGE.length / 2));
      void parsed.promise.then(() => response.destroy());
    },
    answerWith(200, PAGE),
  );
  const filter = (): boolean => {
    parsed.resolve();
    return true;
  };
  const sizeLimit = { maxObjects: ITEMS.length, maxBytes: Buffer.byteLength(JSON.stringify(LISTED)) };
  expect(await (await connect()).list(MAPS, { filter, sizeLimit }, MS)).toEqual(LISTED);
});

test('the metadata of a long page may follow its items, as for custom resources', async () => {
  const page = { apiVersion: 'v1', items: LISTED, kind: 'ConfigMapList', metadata: { continue: 'more' } };
  server.enqueue(answerWith(200, page), answerWith(200, PAGE));
  expect(await (await connect()).list(MAPS, {}, MS)).toEqual([...LISTED, ...LISTED]);
});

test.each([
  ['ends early', answerWith(200, PAGE.slice(0, -2)), 'refused'],
  ['has a malformed item', answerWith(200, PAGE.replace('"map-3"', 'map-3')), 'refused'],
  ['is truncated gzip', answerInGzip(gzipSync(PAGE).subarray(0, -100)), 'unreachable'],
])('a list fails if a long page %s', async (_, handler, code) => {
  server.handle = handler;
  await expect((await connect(true)).list(MAPS, {}, MS)).rejects.toMatchObject({ code });
});

test('a list times out if its gzip stalls', async () => {
  server.handle = (_request, response) =>
    void response.writeHead(200, { 'content-encoding': 'gzip' }).write(gzipSync(PAGE).subarray(0, 1_000));
  await expect((await connect(true)).list(MAPS, {}, 300)).rejects.toMatchObject({ code: 'timeout' });
});

test.each([
  ['a command', 'gzip', true, {}],
  ['a command with disable-compression', undefined, true, { 'disable-compression': true }],
  ['serve', undefined, false, {}],
])('%s asks for the encoding %s', async (_, encoding, compressesLists, cluster) => {
  server.handle = encoding === undefined ? answerWith(200, PAGE) : answerInGzip(gzipSync(PAGE));
  expect(await (await connect(compressesLists, cluster)).list(MAPS, {}, MS)).toEqual(LISTED);
  expect(server.requests[0]?.headers['accept-encoding']).toBe(encoding);
});

test('a size limit counts unpacked bytes', async () => {
  server.handle = answerInGzip(gzipSync(PAGE));
  const options = { filter: () => false, sizeLimit: { maxObjects: 1_000, maxBytes: 2 ** 20 } };
  await expect((await connect(true)).list(MAPS, options, MS)).rejects.toMatchObject({ code: 'too-large' });
});
