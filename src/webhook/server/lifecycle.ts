import type { Server } from 'node:http';
import type { Server as TlsServer } from 'node:https';
import type { Server as Listener } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { trackConnections } from './connections.ts';
import { type ListenAddress, formatAddress, listenOn } from './listen.ts';
import type { WebhookServer } from './webhook-server.ts';

export interface ServerSetup {
  readonly webhook: WebhookServer;
  readonly listen: ListenAddress;
  /** The server for metrics and probes. */
  readonly metricsServer: Server | TlsServer;
  readonly metricsListen: ListenAddress;
}

/** The running webhook and metrics servers. */
export type RunningServers = Awaited<ReturnType<typeof startServers>>;

/**
 * How long shutdown waits for open requests. Together with the default `--shutdown-delay` of 5 s, this stays below a
 * pod's default grace period of 30 s.
 */
const DRAIN_TIMEOUT_MS = 20_000;
/** How often idle connections are closed during shutdown. */
const SWEEP_INTERVAL_MS = 50;
/** An unused connection is left open until it is this old, because it may be about to send its first request. */
const UNUSED_GRACE_MS = 1_000;

/** Binds both ports or neither. Throws a ServerError that names the address that failed. */
export async function startServers(setup: ServerSetup) {
  const { webhook, metricsServer } = setup;
  const metricsConnections = trackConnections(metricsServer);
  const https = await listenOn(webhook.server, setup.listen);
  const http = await listenOn(metricsServer, setup.metricsListen).catch((error: unknown) => {
    webhook.server.close();
    throw error;
  });
  return {
    /** The bound addresses of the webhook (`https`) and of the metrics server (`http`), as HOST:PORT. */
    https: formatAddress(https),
    http: formatAddress(http),
    /**
     * Reports not ready at once, keeps serving for `delayMs`, then waits for requests in flight. Connections
     * still open `timeoutMs` after the delay are closed.
     */
    async shutdown(delayMs: number, timeoutMs = DRAIN_TIMEOUT_MS): Promise<void> {
      webhook.drain();
      if (delayMs > 0) await sleep(delayMs);
      await closeWebhook(webhook, timeoutMs);
      // The metrics server closes last, so that probes and Prometheus get answers while reviews finish.
      const closed = close(metricsServer);
      // Unlike Node's `closeAllConnections()`, this also closes connections that are still in the TLS handshake.
      metricsConnections.closeAll();
      await closed;
    },
  };
}

async function closeWebhook({ server, connections }: WebhookServer, timeoutMs: number): Promise<void> {
  const forceCloseTimer = setTimeout(() => connections.closeAll(), timeoutMs);
  // Repeated, because a busy connection becomes idle only after its last response is sent.
  const sweep = setInterval(() => {
    server.closeIdleConnections();
    connections.closeUnused(UNUSED_GRACE_MS);
  }, SWEEP_INTERVAL_MS);
  // The server finishes closing once all connections that it accepted have ended.
  await close(server);
  clearTimeout(forceCloseTimer);
  clearInterval(sweep);
}

function close(listener: Listener): Promise<void> {
  return new Promise((resolve) => {
    listener.close(() => resolve());
  });
}
