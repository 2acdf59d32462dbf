import { once } from 'node:events';
import { createServer } from 'node:https';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { CertificateAuthority } from '../network/certificates.ts';
import { findFreePort } from '../network/loopback.ts';
import { KubeClient } from './kube-client.ts';

test('closes an idle connection before the server does', async () => {
  const authority = await CertificateAuthority.create('kubernetes');
  const identity = await authority.issue({ commonName: 'both', names: ['127.0.0.1'] });
  // This server never closes a connection. Its header only shortens a timeout that the client already has.
  const server = createServer({ ...identity, keepAliveTimeout: 0 }, (_request, response) => {
    response.setHeader('keep-alive', 'timeout=2').end('ok');
  });
  const port = await findFreePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const client = new KubeClient({ server: `https://127.0.0.1:${port}`, ca: authority.cert, identity });
  onTestFinished(() => {
    client.close();
    server.close();
  });

  expect(await client.requestText('GET', '/')).toBe('ok');
  const countConnections = promisify(server.getConnections.bind(server));
  await expect.poll(() => countConnections(), { timeout: 10_000 }).toBe(0);
});
