import { once } from 'node:events';
import { connect, type TLSSocket } from 'node:tls';

/** Where a webhook listens, and the CA (PEM) of its certificate. */
export interface Target {
  readonly host: string;
  readonly port: number;
  readonly ca: string;
}

/** A request with its headers, ready to be sent. */
export function buildPost(body: Buffer, timeoutSeconds = 10): Buffer {
  const head = [
    `POST /validate?timeout=${timeoutSeconds}s HTTP/1.1`,
    'Host: etcd-guard.default.svc',
    'User-Agent: kube-apiserver-admission',
    'Accept: application/json, */*',
    'Content-Type: application/json',
    `Content-Length: ${body.length}`,
    'Accept-Encoding: gzip',
  ];
  return Buffer.concat([Buffer.from(`${head.join('\r\n')}\r\n\r\n`), body]);
}

const HEAD_END = '\r\n\r\n';

/**
 * One kept-alive connection that does as little as it can: whatever the client spends at each
 * request would make two servers look more alike than they are.
 */
export class Connection {
  readonly #socket: TLSSocket;
  #received = '';
  #settle: { resolve: (answer: string) => void; reject: (error: Error) => void } | null = null;

  private constructor(socket: TLSSocket) {
    this.#socket = socket;
    socket.setNoDelay(true).setEncoding('latin1');
    socket.on('data', (text: string) => this.#onData(text));
    socket.on('error', (error) => this.#settle?.reject(error));
    socket.on('close', () => this.#settle?.reject(new Error('the connection was closed')));
  }

  static async open({ host, port, ca }: Target): Promise<Connection> {
    const socket = connect({ host, port, ca });
    await once(socket, 'secureConnect');
    return new Connection(socket);
  }

  get open(): boolean {
    return !this.#socket.destroyed && this.#socket.writable;
  }

  /** Resolves with the whole answer, head and body. */
  post(request: Buffer): Promise<string> {
    return new Promise((resolve, reject) => {
      if (this.#socket.destroyed) throw new Error('the connection was closed');
      this.#settle = { resolve, reject };
      this.#socket.write(request);
    });
  }

  #onData(text: string): void {
    this.#received += text;
    const headEnd = this.#received.indexOf(HEAD_END);
    if (headEnd < 0) return;
    const length = /content-length: (\d+)/i.exec(this.#received)?.[1] ?? 'none';
    if (this.#received.length < headEnd + HEAD_END.length + Number(length)) return;
    const answer = this.#received;
    this.#received = '';
    this.#settle?.resolve(answer);
  }
}
