import express from 'express';
import { createServer } from 'node:http';
import { expect, test } from 'vitest';
import { EventStreams } from '../../../src/addons/page/event-streams.ts';
import { parseQuery } from '../../../src/addons/page/query.ts';
import { listen, send } from '../../webhook/server/client.ts';

test('closes a stream whose rendering throws, without crashing', async () => {
  let shown = 0;
  const streams = new EventStreams(() => {
    shown += 1;
    if (shown > 1) throw new Error('it can not be shown');
    return {};
  });
  const app = express().get('/events', (request, response) => {
    streams.open(request, response, parseQuery(new URLSearchParams()));
  });
  const server = createServer(app);
  const port = await listen(server);
  // What is thrown by a timer would fail this run, as it would end the program.
  await expect(send({ port, path: '/events', method: 'GET', headers: {} }, 'http')).rejects.toMatchObject({
    code: 'ECONNRESET',
  });
  expect(shown).toBe(2);
  server.close();
});
