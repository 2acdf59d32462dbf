import { STATUS_CODES, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { finished } from 'node:stream';

/** The reasons for rejecting a request before it reaches a review handler, with their HTTP status codes. */
const STATUSES = {
  BadHttp: 400,
  Forbidden: 403,
  HeadersTooLarge: 431,
  MethodNotAllowed: 405,
  NotFound: 404,
  NotJson: 400,
  TooBusy: 503,
  TooLarge: 413,
  TooSlow: 408,
  Unauthenticated: 401,
  UnsupportedMediaType: 415,
} as const;

export type RejectionKind = keyof typeof STATUSES;

export interface HttpRejection {
  readonly kind: RejectionKind;
  /** The message in the response body. */
  readonly error: string;
}

/**
 * How long a rejected client may keep sending before its connection is closed, so that it can read the
 * response.
 */
const LINGER_MS = 1_000;

/** Sends a JSON response. `close` adds `Connection: close`. */
export function sendJson(response: ServerResponse, status: number, body: unknown, close: boolean): void {
  // A string is sent in one write with the headers. A Buffer needs a second write, which costs 10 % of
  // throughput.
  const text = JSON.stringify(body);
  response.writeHead(status, buildHeaders(text, close));
  response.end(text);
}

/**
 * Sends an error response, even if the request body is unread. Closing at once would reset a connection that is still
 * sending, and the client could lose the response, so the rest of the body is read and discarded for up to LINGER_MS.
 */
export function sendRejection(
  request: IncomingMessage,
  response: ServerResponse,
  { kind, error }: HttpRejection,
  close: boolean,
): void {
  if (kind === 'MethodNotAllowed') response.setHeader('Allow', 'POST');
  if (request.complete || !announcesBody(request)) {
    sendJson(response, STATUSES[kind], { error }, close);
    return;
  }
  const text = JSON.stringify({ error });
  response.writeHead(STATUSES[kind], buildHeaders(text, true));
  response.write(text);
  const timer = setTimeout(() => response.end(), LINGER_MS);
  finished(request.resume(), () => {
    clearTimeout(timer);
    response.end();
  });
}

/** Maps an error code of Node's HTTP parser to a rejection. */
export function toParserRejection(code: string): HttpRejection {
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') {
    return { kind: 'TooSlow', error: 'the request took too long to arrive' };
  }
  if (code === 'HPE_HEADER_OVERFLOW') {
    return { kind: 'HeadersTooLarge', error: 'the request headers are too large' };
  }
  return { kind: 'BadHttp', error: 'the request is not valid HTTP' };
}

/** Writes an error response directly to a socket that has no response object, and closes it. */
export function sendRawRejection(socket: Socket, { kind, error }: HttpRejection): void {
  const body = JSON.stringify({ error });
  const status = STATUSES[kind];
  const headers = Object.entries(buildHeaders(body, true)).map((header) => header.join(': '));
  const head = [`HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}`, ...headers];
  // A client that timed out must not be able to finish its request and have it reviewed.
  const lingerMs = kind === 'TooSlow' ? 0 : LINGER_MS;
  socket.end(`${head.join('\r\n')}\r\n\r\n${body}`, () => {
    setTimeout(() => socket.destroy(), lingerMs).unref();
  });
  // If the client reads nothing, the callback of end() never runs.
  setTimeout(() => socket.destroy(), 2 * LINGER_MS).unref();
}

function buildHeaders(text: string, close: boolean): Record<string, string | number> {
  const headers = {
    'Content-Type': 'application/json',
    'Content-Length': Buffer.byteLength(text),
  };
  return close ? { ...headers, Connection: 'close' } : headers;
}

function announcesBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || (headers['content-length'] ?? '0') !== '0';
}
