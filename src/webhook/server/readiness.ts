import { once } from 'node:events';
import { connect } from 'node:tls';
import { messageOf } from '../../text/error.ts';
import { boundAddress } from './listen.ts';
import type { WebhookServer } from './webhook-server.ts';

const CACHE_MS = 1_000;
const HANDSHAKE_MS = 2_000;

/**
 * Makes the check behind /readyz, which gives the reason why reviews can't be taken, or null: a TLS handshake with our
 * own port that must present the current certificate. An answer is reused for a second, so that probes can't be used
 * to keep us busy.
 */
export function readinessCheck(
  webhook: WebhookServer,
  cacheMs: number = CACHE_MS,
): () => Promise<string | null> {
  let checkedAtMs = Number.NEGATIVE_INFINITY;
  let last = Promise.resolve<string | null>(null);
  return async () => {
    if (webhook.draining) return 'shutting down';
    if (!webhook.server.listening) return 'not listening yet';
    if (webhook.certificate === null) return 'no certificate to serve yet; the log says why';
    const nowMs = performance.now();
    if (nowMs - checkedAtMs > cacheMs) {
      checkedAtMs = nowMs;
      last = wrongWithHandshake(webhook);
    }
    return last;
  };
}

async function wrongWithHandshake(webhook: WebhookServer): Promise<string | null> {
  try {
    const before = webhook.certificate;
    const served = await servedFingerprint(webhook);
    // It may have been replaced while we looked: then either is right.
    const current = [before, webhook.certificate].map((one) => one?.leaf.fingerprint256);
    const isCurrent = current.includes(served);
    return isCurrent ? null : 'the HTTPS port serves another certificate than the current one';
  } catch (error) {
    return `no TLS handshake with the HTTPS port: ${messageOf(error)}`;
  }
}

async function servedFingerprint(webhook: WebhookServer): Promise<string | undefined> {
  const { host, port } = boundAddress(webhook.server);
  // Compared by fingerprint: the name and the authority are the API server's concern.
  const socket = connect({ host: loopbackFor(host), port, rejectUnauthorized: false });
  socket.setTimeout(HANDSHAKE_MS, () => {
    socket.destroy(new Error(`not within ${HANDSHAKE_MS} ms`));
  });
  // What goes wrong after the handshake says nothing of it.
  socket.on('error', () => undefined);
  await once(socket, 'secureConnect');
  const served = socket.getPeerX509Certificate();
  // Not destroyed: in TLS 1.3 our side ends first, and the server's would look like a failure.
  socket.end();
  return served?.fingerprint256;
}

function loopbackFor(host: string): string {
  return host === '0.0.0.0' || host === '::' ? '127.0.0.1' : host;
}
