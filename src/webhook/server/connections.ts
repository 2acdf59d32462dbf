import type { EventEmitter } from 'node:events';
import type { Server as PlainServer } from 'node:http';
import type { Server } from 'node:https';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';

export type ClientSockets = ReturnType<typeof trackConnections>;

interface ClientSocket {
  readonly socket: Socket;
  readonly openedAtMs: number;
}

/**
 * Tracks connections from TCP accept through the TLS handshake to their first request. Node treats a connection that
 * never sent anything as busy, so closeIdleConnections() misses it. Above `maxConnections`, the oldest unused
 * connection is closed, or the new one if all others have been used.
 */
export function trackConnections(server: Server | PlainServer, maxConnections = Infinity) {
  const connections = new Map<string, ClientSocket>();
  /** The connections that must be closed after their current response. */
  const retired = new WeakSet<Socket>();
  function track(socket: Socket): void {
    // This runs for the TCP socket and again for its TLS socket. Node has no public link between the two, so the peer's
    // address is the key, and the TLS socket replaces the TCP socket in the map.
    const peer = `${socket.remoteAddress}|${socket.remotePort}`;
    const connection = { socket, openedAtMs: performance.now() };
    // Delete first, or the entry would keep the TCP socket's position in the map.
    connections.delete(peer);
    connections.set(peer, connection);
    socket.once('close', () => {
      if (connections.get(peer) === connection) connections.delete(peer);
    });
    if (connections.size > maxConnections) evictConnection(socket);
  }
  function evictConnection(newest: Socket): void {
    // The map is ordered oldest first. A connection's age starts at the TCP accept, and restarts after the handshake.
    for (const [peer, { socket }] of connections) {
      if (socket !== newest && !isUnused(socket)) continue;
      connections.delete(peer);
      socket.destroy();
      return;
    }
  }
  /** Closes connections that have been open for `ageMs` and never sent application data. */
  function closeUnused(ageMs: number): void {
    const cutoffMs = performance.now() - ageMs;
    for (const { socket, openedAtMs } of connections.values()) {
      if (openedAtMs <= cutoffMs && isUnused(socket)) socket.destroy();
    }
  }
  const emitter: EventEmitter = server;
  emitter.on('connection', track);
  emitter.on('secureConnection', track);
  return {
    closeUnused,
    /** Closes idle connections now, and marks busy ones to be closed after their response. */
    retire(): void {
      for (const { socket } of connections.values()) retired.add(socket);
      server.closeIdleConnections();
      closeUnused(0);
    },
    /** True if the connection must be closed after its current response. */
    isRetired: (socket: Socket): boolean => retired.has(socket),
    closeAll(): void {
      server.closeAllConnections();
      for (const { socket } of connections.values()) socket.destroy();
    },
  };
}

/** True if the handshake has not finished, or no application data has arrived since it finished. */
export function isUnused(socket: Socket): boolean {
  return !(socket instanceof TLSSocket) || socket.bytesRead === 0;
}
