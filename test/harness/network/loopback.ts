import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import getPort from 'get-port';

/**
 * These ports are below the kernel's ephemeral range. A client that keeps dialing a stopped server's port in that range
 * would eventually connect to itself, and block the port.
 */
const FIRST_PORT = 15_000;
const LAST_PORT = 32_000;

/** Each of vitest's workers has its own ports, so that none takes the port of another's server before it starts. */
const SHARES = 8;
const share = Number(process.env['VITEST_POOL_ID'] ?? 0) % SHARES;
const unused: number[] = [];

/** In random order, since another test run may have the same share. */
function* drawPorts(): Generator<number> {
  for (let attempt = 0; attempt < 50; attempt++) {
    if (unused.length === 0) for (let port = FIRST_PORT + share; port < LAST_PORT; port += SHARES) unused.push(port);
    yield* unused.splice(randomInt(unused.length), 1);
  }
}

/** A port that nothing listens on. It is not handed out again before all others were. */
export function findFreePort(host = '127.0.0.1'): Promise<number> {
  return getPort({ port: drawPorts(), host });
}

export interface Listener {
  /** host:port */
  readonly address: string;
  readonly host: string;
  readonly port: number;
  /** How many connections were accepted so far. */
  connections(): number;
  close(): Promise<void>;
}

/** Accepts connections, reads what is sent, and never answers. */
export async function startSilentListener(host = '127.0.0.1', port?: number): Promise<Listener> {
  return listen(host, (socket) => socket.resume(), port);
}

/** Accepts connections and resets them at once. */
export async function startResettingListener(host = '127.0.0.1'): Promise<Listener> {
  return listen(host, (socket) => socket.resetAndDestroy());
}

/** Forwards each connection to the next of these addresses (host:port). */
export async function startRoundRobin(targets: readonly string[]): Promise<Listener> {
  let turn = 0;
  return listen('127.0.0.1', (socket) => {
    const [host, port] = (targets[turn % targets.length] ?? '').split(':');
    turn += 1;
    forward(socket, connect(Number(port), host));
  });
}

/** Makes the server at this address (host:port) reachable on another host, at the same port. */
export function startAlias(host: string, target: string): Promise<Listener> {
  const [targetHost, port] = target.split(':');
  return listen(host, (socket) => forward(socket, connect(Number(port), targetHost)), Number(port));
}

/** A proxy that can be shut to new connections. */
export interface Gate extends Listener {
  shut(): void;
}

/** Passes connections on until it is shut; those that are open then stay open. */
export async function startGate(target: string): Promise<Gate> {
  let open = true;
  const [host, port] = target.split(':');
  const listener = await listen('127.0.0.1', (socket) => {
    if (open) forward(socket, connect(Number(port), host));
    else socket.resetAndDestroy();
  });
  return {
    ...listener,
    shut() {
      open = false;
    },
  };
}

function forward(socket: Socket, onward: Socket): void {
  socket.pipe(onward).pipe(socket);
  socket.on('close', () => onward.destroy());
  onward.on('close', () => socket.destroy());
  onward.on('error', () => {});
}

async function listen(host: string, serve: (socket: Socket) => void, wantedPort?: number): Promise<Listener> {
  const open = new Set<Socket>();
  let connections = 0;
  const server: Server = createServer((socket) => {
    connections += 1;
    open.add(socket);
    socket.on('close', () => open.delete(socket));
    socket.on('error', () => {});
    serve(socket);
  });
  const port = wantedPort ?? (await findFreePort(host));
  server.listen(port, host);
  await once(server, 'listening');
  return {
    address: `${host}:${port}`,
    host,
    port,
    connections: () => connections,
    close: async () => {
      const closed = once(server, 'close');
      server.close();
      for (const socket of open) socket.destroy();
      await closed;
    },
  };
}
