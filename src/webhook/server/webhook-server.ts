import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { Duplex } from 'node:stream';
import { TLSSocket, type SecureContextOptions } from 'node:tls';
import type { ErrorRequestHandler, Handler } from 'express';
import type { ReviewHandler } from '../admission/review-handler.ts';
import type { Reply } from '../admission/response.ts';
import type { ReviewTiming } from '../admission/request.ts';
import { parseJson } from '../../text/json.ts';
import { ByteBudget, MAX_JSON_VALUES, hasTooManyValues, readBody, type Body } from './body.ts';
import { buildSecureContextOptions, type ServingCertificate } from './certificate.ts';
import { ClientAuthenticator } from './client-authority.ts';
import { isUnused, trackConnections, type ClientSockets } from './connections.ts';
import { createExpressApp } from './express-app.ts';
import {
  toParserRejection,
  sendRejection,
  sendRawRejection,
  sendJson,
  type RejectionKind,
  type HttpRejection,
} from './rejection.ts';
import { RequestTimeouts } from './request-timeout.ts';

export interface WebhookOptions {
  /** Review handlers by path. Other paths get HTTP 404; an exception in a handler becomes HTTP 500. */
  readonly handlers: ReadonlyMap<string, ReviewHandler>;
  /**
   * Requires a client certificate issued by `ca` (PEM) and, unless `names` is empty, for one of those names.
   * If null or absent, all clients are accepted.
   */
  readonly clients?: { readonly ca: string; readonly names: readonly string[] } | null;
  /** Callbacks for rejected requests and for exceptions in handlers. */
  readonly events?: {
    readonly onBadRequest?: (kind: RejectionKind) => void;
    readonly onHandlerFailed?: (error: unknown) => void;
  };
  readonly limits?: Partial<typeof LIMITS>;
}

const MIB = 1024 * 1024;

// The API server accepts bodies of up to 3 MiB (twice etcd's 1.5 MiB per object, since JSON is longer than
// protobuf). A review can hold two, object and oldObject: 6 MiB. The rest is for options, user groups and the
// escaping of data that arrived as protobuf.
const MAX_BODY_BYTES = 8 * MIB;
// The budget for all bodies that are being received at one time. It fits four bodies of the maximum size; normal
// reviews are a few KiB. Under a flood of requests the process grows by about 80 MiB, not 32: Node allocates a Buffer
// for every chunk that it reads, even a discarded chunk, and V8 lets tens of MiB of dead Buffers pile up before it
// collects them. readBody explicitly frees a large Buffer when it replaces the Buffer with a bigger one or rejects the
// body. Otherwise the process would grow by another 40 MiB.
const BODY_BUDGET_BYTES = 32 * MIB;

const LIMITS = {
  // An API server holds one connection per review in flight, at most 600 with its default limits. An idle
  // connection takes about 50 KB.
  connections: 1_500,
  /** The time allowed from a request's first byte to its last. */
  requestTimeoutMs: 10_000,
  /**
   * How long a connection may stay idle, even before its first request. The API server keeps idle connections for
   * 90 s and must be the side that closes them.
   */
  idleTimeoutMs: 120_000,
};

/** Twice what an API server's request headers need, even with long bearer tokens or proxies in between. */
const MAX_HEADER_BYTES = 32 * 1024;
const HANDSHAKE_TIMEOUT_MS = 10_000;

const JSON_TYPE = /^application\/json\s*(?:;|$)/i;
const NOT_FOUND: HttpRejection = { kind: 'NotFound', error: 'not found' };
const METHOD_NOT_ALLOWED: HttpRejection = {
  kind: 'MethodNotAllowed',
  error: 'only POST is allowed here',
};
const WRONG_CONTENT_TYPE: HttpRejection = {
  kind: 'UnsupportedMediaType',
  error: 'the content type has to be application/json',
};
const COMPRESSED: HttpRejection = {
  kind: 'UnsupportedMediaType',
  error: 'a compressed body is not accepted',
};
const TOO_MANY_VALUES: HttpRejection = {
  kind: 'TooLarge',
  error: `the body holds more than ${MAX_JSON_VALUES} values`,
};
const NOT_JSON: HttpRejection = { kind: 'NotJson', error: 'the body is not valid JSON' };

/** The response to send, or 'disconnected' if the client has aborted the request. */
type RequestResult = Reply | HttpRejection | 'disconnected';

/** The webhook's HTTPS server. It accepts only reviews by POST. Handshakes fail until it has a certificate. */
export class WebhookServer {
  readonly server: Server;
  readonly connections: ClientSockets;
  readonly #events: NonNullable<WebhookOptions['events']>;
  readonly #limits: typeof LIMITS;
  readonly #budget = new ByteBudget(BODY_BUDGET_BYTES);
  /** Checks client certificates. Null if all clients are accepted. */
  readonly #authenticator: ClientAuthenticator | null;
  #clientCa: string | null;
  #certificate: ServingCertificate | null = null;
  #draining = false;

  constructor(options: WebhookOptions) {
    this.#events = options.events ?? {};
    this.#limits = { ...LIMITS, ...options.limits };
    this.#authenticator = options.clients ? new ClientAuthenticator(options.clients.names) : null;
    this.#clientCa = options.clients?.ca ?? null;
    this.server = this.#createServer(this.#createApp(options.handlers));
    this.connections = trackConnections(this.server, this.#limits.connections);
  }

  /** Why the server is not ready, for /readyz, or null if it is. */
  get unreadyReason(): string | null {
    if (this.#draining) return 'shutting down';
    if (!this.server.listening) return 'not listening yet';
    return this.#certificate === null ? 'no certificate to serve yet; the log says why' : null;
  }

  /** Serves this certificate on new connections. Open connections are not affected. */
  useCertificate(certificate: ServingCertificate): void {
    this.#certificate = certificate;
    this.server.setSecureContext(this.#buildSecureContextOptions());
  }

  /**
   * Replaces the client CA. Open connections are closed, at once or after their response, and their TLS
   * sessions can't be resumed.
   */
  useClientAuthority(ca: string): void {
    this.#clientCa = ca;
    this.server.setSecureContext(this.#buildSecureContextOptions());
    this.connections.retire();
  }

  /** From now on every response closes its connection; requests are still served. */
  drain(): void {
    this.#draining = true;
  }

  #createServer(app: RequestListener): Server {
    const { requestTimeoutMs, idleTimeoutMs } = this.#limits;
    // Node checks request timeouts periodically. Subtract one interval so that no request exceeds the limit.
    const checkIntervalMs = Math.max(10, Math.floor(requestTimeoutMs / 40));
    const server = createServer(
      {
        ...this.#buildSecureContextOptions(),
        // ClientAuthenticator reports a bad certificate in an HTTP response instead of failing the handshake.
        requestCert: this.#authenticator !== null,
        rejectUnauthorized: false,
        handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
        maxHeaderSize: MAX_HEADER_BYTES,
        requestTimeout: requestTimeoutMs - checkIntervalMs,
        headersTimeout: requestTimeoutMs - checkIntervalMs,
        connectionsCheckingInterval: checkIntervalMs,
        keepAliveTimeout: idleTimeoutMs,
      },
      app,
    );
    server.on('clientError', (error: NodeJS.ErrnoException, socket) => {
      this.#onClientError(error, socket);
    });
    return server;
  }

  #buildSecureContextOptions(): SecureContextOptions {
    const ca = this.#clientCa;
    return { ...buildSecureContextOptions(this.#certificate), ...(ca && { ca }) };
  }

  #createApp(handlers: WebhookOptions['handlers']): RequestListener {
    const app = createExpressApp();
    app.use((request, response, next) => this.#authenticate(request, response, next));
    for (const [path, handle] of handlers) {
      app
        .route(path)
        .post(this.#createReviewRoute(handle))
        .all((request, response) => this.#reject(request, response, METHOD_NOT_ALLOWED));
    }
    app.use((request, response) => this.#reject(request, response, NOT_FOUND));
    const onError: ErrorRequestHandler = (error, _request, response, _next) => {
      this.#events.onHandlerFailed?.(error);
      if (response.headersSent) response.destroy();
      else sendJson(response, 500, { error: 'internal error' }, this.#draining);
    };
    app.use(onError);
    // For a URL that it can't parse, express skips all middleware and calls `done`. The default `done` sends an HTML
    // page, so pass one that sends the usual rejection.
    const route: (request: IncomingMessage, response: ServerResponse, done: () => void) => void = app;
    return (request, response) =>
      route(request, response, () => {
        this.#authenticate(request, response, () => this.#reject(request, response, NOT_FOUND));
      });
  }

  /** Calls `next` if the client may send reviews. Otherwise rejects the request and closes the connection. */
  #authenticate(request: IncomingMessage, response: ServerResponse, next: () => void): void {
    const rejection = this.#authenticator?.checkClient(request.socket) ?? null;
    if (rejection === null) next();
    else this.#reject(request, response, rejection, true);
  }

  #createReviewRoute(handle: ReviewHandler): Handler {
    const timeouts = new RequestTimeouts();
    return async (request, response) => {
      const arrivedAtMs = performance.now();
      const rejection = checkContentHeaders(request);
      if (rejection !== null) return this.#reject(request, response, rejection);
      // Only the callback sees the body. A variable here would keep the body alive while the handler waits, and the
      // garbage collector would then promote about 60 KB per review to the old generation.
      const result = await new Promise<RequestResult>((resolve) => {
        readBody(request, MAX_BODY_BYTES, this.#budget, (body) => {
          resolve(handleBody(body, { timeoutMs: timeouts.estimateMs(request.url), arrivedAtMs }, handle));
        });
      });
      if (result === 'disconnected') return;
      if ('error' in result) this.#reject(request, response, result);
      else sendJson(response, result.status, result.body, this.#shouldClose(request));
    };
  }

  #reject(
    request: IncomingMessage,
    response: ServerResponse,
    rejection: HttpRejection,
    close = this.#shouldClose(request),
  ): void {
    this.#events.onBadRequest?.(rejection.kind);
    sendRejection(request, response, rejection, close);
  }

  #shouldClose({ socket }: IncomingMessage): boolean {
    return this.#draining || this.connections.isRetired(socket);
  }

  #onClientError(error: NodeJS.ErrnoException, socket: Duplex): void {
    const code = error.code ?? '';
    // No response is possible: the handshake failed, the client disconnected, or a response was already sent.
    if (!shouldRespondToError(code) || !(socket instanceof TLSSocket) || !socket.writable) {
      socket.destroy();
      return;
    }
    if (code === 'ERR_HTTP_REQUEST_TIMEOUT' && isUnused(socket)) {
      // Go's client may open a connection for later use, and would read a 408 as the response to its next
      // request.
      socket.setTimeout(this.#limits.idleTimeoutMs);
      return;
    }
    const rejection = toParserRejection(code);
    this.#events.onBadRequest?.(rejection.kind);
    sendRawRejection(socket, rejection);
  }
}

async function handleBody(body: Body, timing: ReviewTiming, handle: ReviewHandler): Promise<RequestResult> {
  if (!Buffer.isBuffer(body)) return body;
  if (hasTooManyValues(body)) return TOO_MANY_VALUES;
  const review = parseJson(body.toString());
  return review === undefined ? NOT_JSON : handle(review, timing);
}

/** True if the error gets an HTTP response. EOF in the middle of a request means that the client gave up. */
function shouldRespondToError(code: string): boolean {
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') return true;
  return code.startsWith('HPE_') && code !== 'HPE_INVALID_EOF_STATE';
}

/** Returns the rejection for a body that is not uncompressed JSON according to its headers, or null. */
function checkContentHeaders({ headers }: IncomingMessage): HttpRejection | null {
  if (!JSON_TYPE.test(headers['content-type'] ?? '')) return WRONG_CONTENT_TYPE;
  const encoding = headers['content-encoding'] ?? 'identity';
  return encoding.toLowerCase() === 'identity' ? null : COMPRESSED;
}
