import { STATUS_CODES, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { finished } from 'node:stream';

/** Why a request may be turned away before its review is looked at, with the HTTP status. */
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

export type BadRequestKind = keyof typeof STATUSES;

export interface HttpRefusal {
  readonly kind: BadRequestKind;
  /** The sentence that goes with it. */
  readonly error: string;
}

/** How long a connection that is to be closed may go on sending, so that it can read our answer. */
const LINGER_MS = 1_000;

/** Sends a body as JSON; `close` asks the caller not to use the connection again. */
export function sendJson(
  response: ServerResponse,
  status: number,
  body: unknown,
  close: boolean,
): void {
  // A string goes out with the headers in one write, a Buffer in a second one: a tenth of our rate.
  const text = JSON.stringify(body);
  response.writeHead(status, headersFor(text, close));
  response.end(text);
}

/**
 * Answers without having read the body. Closing at once would reset a connection that still
 * sends, and the caller might lose the answer: the rest is discarded, but not for ever.
 */
export function refuse(
  request: IncomingMessage,
  response: ServerResponse,
  { kind, error }: HttpRefusal,
  close: boolean,
): void {
  if (kind === 'MethodNotAllowed') response.setHeader('Allow', 'POST');
  if (request.complete || !announcesBody(request)) {
    sendJson(response, STATUSES[kind], { error }, close);
    return;
  }
  const text = JSON.stringify({ error });
  response.writeHead(STATUSES[kind], headersFor(text, true));
  response.write(text);
  const timer = setTimeout(() => response.end(), LINGER_MS);
  finished(request.resume(), () => {
    clearTimeout(timer);
    response.end();
  });
}

/** What a connection gets on which HTTP itself went wrong, by the code of the parser's error. */
export function refusalOf(code: string): HttpRefusal {
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') {
    return { kind: 'TooSlow', error: 'the request took too long to arrive' };
  }
  if (code === 'HPE_HEADER_OVERFLOW') {
    return { kind: 'HeadersTooLarge', error: 'the request headers are too large' };
  }
  return { kind: 'BadHttp', error: 'the request is not valid HTTP' };
}

/** Answers on a connection that has no response object (any more), and closes it. */
export function refuseRaw(socket: Socket, { kind, error }: HttpRefusal): void {
  const body = JSON.stringify({ error });
  const status = STATUSES[kind];
  const headers = Object.entries(headersFor(body, true)).map((header) => header.join(': '));
  const head = [`HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}`, ...headers];
  // A sender who was too slow must not complete its request after all and have it judged.
  const lingerMs = kind === 'TooSlow' ? 0 : LINGER_MS;
  socket.end(`${head.join('\r\n')}\r\n\r\n${body}`, () => {
    setTimeout(() => socket.destroy(), lingerMs).unref();
  });
  // One that reads nothing would never let the answer out.
  setTimeout(() => socket.destroy(), 2 * LINGER_MS).unref();
}

function headersFor(text: string, close: boolean): Record<string, string | number> {
  const headers = {
    'Content-Type': 'application/json',
    'Content-Length': Buffer.byteLength(text),
  };
  return close ? { ...headers, Connection: 'close' } : headers;
}

function announcesBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || (headers['content-length'] ?? '0') !== '0';
}
