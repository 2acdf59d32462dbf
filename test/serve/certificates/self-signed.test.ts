import { connect } from 'node:tls';
import { describe, expect, test } from 'vitest';
import { createSelfSignedCertificate } from '../../../src/serve/certificates/issue.ts';
import { startWebhook } from '../../webhook/server/client.ts';

describe('selfSignedCertificate', () => {
  test('is valid for a year, for the local names and the host', async () => {
    const now = new Date('2026-03-01T00:00:00Z');
    const { leaf } = await createSelfSignedCertificate(now, 'box');
    expect(leaf.validToDate).toEqual(new Date('2027-03-01T00:00:00Z'));
    expect(leaf.subjectAltName).toBe(
      'DNS:localhost, DNS:etcd-guard, DNS:box, IP Address:127.0.0.1, IP Address:0:0:0:0:0:0:0:1',
    );
    expect(leaf.publicKey.asymmetricKeyDetails?.namedCurve).toBe('prime256v1');
    expect(leaf.verify(leaf.publicKey)).toBe(true);
  });

  test('is trusted by a client that is given its PEM', async () => {
    const certificate = await createSelfSignedCertificate(new Date());
    const { port, close } = await startWebhook({ certificate });
    const authorized = await new Promise((resolve, reject) => {
      const socket = connect({
        host: '127.0.0.1',
        port,
        servername: 'localhost',
        ca: certificate.cert,
      });
      socket.once('error', reject);
      socket.once('secureConnect', () => {
        resolve([socket.authorized, socket.getProtocol()]);
        socket.end();
      });
    });
    expect(authorized).toEqual([true, 'TLSv1.3']);
    await close();
  });
});
