import { expect, onTestFinished, test, vi } from 'vitest';
import { CredentialSource } from '../../../src/kubernetes/api/credentials.ts';
import { Transport } from '../../../src/kubernetes/api/transport.ts';
import { podsIn } from '../../../src/kubernetes/api/resources.ts';
import { createTemporaryDirectory } from '../../harness/processes/reaper.ts';
import { FakeApiServer } from './fake-api-server.ts';

test.each([
  ['get', 1_000, 1_000],
  ['get', 300_000, 300_000],
  ['update', 1_000, 1_000],
  ['update', 300_000, 3_000],
] as const)('%s with a limit of 3 s and a request timeout of %i ms has %i ms', async (verb, requestTimeoutMs, ms) => {
  const directory = await createTemporaryDirectory('request-timeout');
  onTestFinished(() => directory.remove());
  const server = await FakeApiServer.start();
  onTestFinished(() => server.stop());
  const transport = new Transport(await CredentialSource.open(await server.access(directory.path)), {
    requestTimeoutMs,
  });
  onTestFinished(() => transport.close());
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  const deadline = transport.withDeadline({ verb, resource: podsIn('shop') }, 3_000, async ({ atMs }) => atMs);
  now.mockRestore();
  expect(await deadline).toBe(ms);
});
