import { createHash } from 'node:crypto';
import { createServer, type Server } from 'node:http';
import { createServer as createTlsServer, type Server as TlsServer } from 'node:https';
import type { Socket } from 'node:net';
import type express from 'express';
import { escapeHtml } from '../../text/sanitize.ts';
import { buildSecureContextOptions, type ServingCertificate } from './certificate.ts';
import { createExpressApp } from './express-app.ts';

interface ObservabilityOptions {
  /** Renders the metrics in the format that the Accept header asks for. */
  readonly metrics: {
    renderExposition(accept: string): Promise<{ readonly contentType: string; readonly body: string }>;
  };
  /** Returns why the webhook is not ready, or null if it is. */
  readonly getUnreadyReason: () => string | null;
  readonly version: string;
  /** The routes of the status page. Without them, `/` only lists the other endpoints. */
  readonly page?: express.Handler | undefined;
  /** Authorizes requests other than health probes. If absent, all requests are allowed. */
  readonly isAuthorized?: (authorization: string | undefined) => boolean;
  /** The serving certificate. If absent, the server uses plain HTTP. */
  readonly certificate?: ServingCertificate;
  /** Called with the error behind each HTTP 500. Must not throw. */
  readonly onFailed?: (error: unknown) => void;
}

const REQUEST_TIMEOUT_MS = 10_000;
/**
 * The limit on the total size of responses that clients have not read yet. It leaves room for hundreds of `/metrics`
 * responses, each covering a thousand etcd clusters.
 */
const MAX_UNREAD_BYTES = 32 * 1024 * 1024;

const STYLE =
  'body{font:16px/1.5 system-ui,sans-serif;max-width:40rem;margin:3rem auto;padding:0 1rem;color:#1f2328;background:#fff}' +
  'h1{font-size:1.4rem}dt{font-family:ui-monospace,monospace}dd{margin:0 0 .6rem}' +
  '@media(prefers-color-scheme:dark){body{color:#e6edf3;background:#0d1117}a{color:#6cb6ff}}';

const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  `style-src 'sha256-${createHash('sha256').update(STYLE).digest('base64')}'`,
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ');

/** Creates the server for `/metrics`, `/healthz`, `/readyz` and the status page. It accepts only GET and HEAD. */
export function createObservabilityServer(options: ObservabilityOptions): Server | TlsServer {
  const app = createExpressApp();
  const limitUnreadResponses = createUnreadLimiter();
  app.use((request, response, next) => {
    limitUnreadResponses(request.socket);
    response.setHeader('X-Content-Type-Options', 'nosniff');
    response.setHeader('Cache-Control', 'no-store');
    if (request.method === 'GET' || request.method === 'HEAD') next();
    else response.status(405).setHeader('Allow', 'GET, HEAD').json({ error: 'only GET is allowed' });
  });
  app.get('/healthz', (_request, response) => {
    response.type('text').send('ok\n');
  });
  app.get('/readyz', (_request, response) => {
    const reason = options.getUnreadyReason();
    if (reason === null) response.type('text').send('ok\n');
    else response.status(503).type('text').send(`not ready: ${reason}\n`);
  });
  // Authorization starts here: the probes above carry no token, and the routes below expose information about clusters.
  app.use((request, response, next) => {
    if (options.isAuthorized?.(request.headers.authorization) ?? true) next();
    else
      response
        .status(401)
        .setHeader('WWW-Authenticate', 'Bearer realm="etcd-guard"')
        .json({ error: 'a bearer token is needed here (--metrics-token-file)' });
  });
  app.get('/metrics', async (request, response) => {
    const { contentType, body } = await options.metrics.renderExposition(request.get('accept') ?? '');
    response.setHeader('Content-Type', contentType);
    response.end(body);
  });
  if (options.page) app.use(options.page);
  app.get('/', (_request, response) => {
    response.setHeader('Content-Security-Policy', CONTENT_SECURITY_POLICY);
    response.type('html').send(renderIndexPage(options.version, options.getUnreadyReason()));
  });
  app.use((_request, response) => {
    response.status(404).json({ error: 'not found' });
  });
  const onError: express.ErrorRequestHandler = (error, _request, response, _next) => {
    options.onFailed?.(error);
    response.status(500).json({ error: 'internal error' });
  };
  app.use(onError);
  const limits = {
    requestTimeout: REQUEST_TIMEOUT_MS,
    headersTimeout: REQUEST_TIMEOUT_MS,
    keepAliveTimeout: 65_000,
  };
  const { certificate } = options;
  if (certificate === undefined) return createServer(limits, app);
  const handshake = { handshakeTimeout: REQUEST_TIMEOUT_MS };
  return createTlsServer({ ...limits, ...handshake, ...buildSecureContextOptions(certificate) }, app);
}

function renderIndexPage(version: string, unreadyReason: string | null): string {
  const state = unreadyReason === null ? 'ready' : `not ready: ${unreadyReason}`;
  return `<!doctype html>
<html lang="en">
<head><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>etcd-guard</title><style>${STYLE}</style></head>
<body>
<h1>etcd-guard ${escapeHtml(version)}</h1>
<p>Keeps etcd pods from being deleted while they lead or are needed for the quorum. Now: ${escapeHtml(state)}.</p>
<dl>
<dt><a href="metrics">/metrics</a></dt><dd>for Prometheus</dd>
<dt><a href="readyz">/readyz</a></dt><dd>whether the webhook accepts reviews</dd>
<dt><a href="healthz">/healthz</a></dt><dd>whether this process is alive</dd>
</dl>
</body>
</html>
`;
}

/**
 * Returns a function to call with the socket of each request. Unread responses stay in memory while their connection is
 * open. When their total exceeds MAX_UNREAD_BYTES, the function closes the connections with the most unread data.
 */
function createUnreadLimiter(): (socket: Socket) => void {
  const sockets = new Set<Socket>();
  return (socket) => {
    if (!sockets.has(socket)) socket.once('close', () => sockets.delete(socket));
    sockets.add(socket);
    const largestFirst = [...sockets].toSorted((a, b) => b.writableLength - a.writableLength);
    let bytes = largestFirst.reduce((sum, { writableLength }) => sum + writableLength, 0);
    for (const slowSocket of largestFirst) {
      if (bytes <= MAX_UNREAD_BYTES) return;
      bytes -= slowSocket.writableLength;
      slowSocket.destroy();
    }
  };
}
