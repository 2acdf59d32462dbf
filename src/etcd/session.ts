/* Creates and closes the gRPC connection to one etcd member, and works around leaks in grpc-js and Node. */

import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe } from 'node:diagnostics_channel';
import { isIP, Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { credentials, Channel, connectivityState, type ChannelCredentials, type ChannelOptions } from '@grpc/grpc-js';
import { noop } from 'cockatiel';
import { Etcd3, type IOptions } from 'etcd3';
import { checkIdentities } from '../tls/certificate-checks.ts';
import { createClientContext } from '../tls/trust.ts';
import type { Clock } from '../concurrency/clock.ts';
import type { TlsSettings } from './types.ts';

/*
 * Removes the listeners from closed HTTP/2 streams, for all clients in this process. That is safe, because a stream
 * emits nothing after 'close'.
 *
 * The listeners hold about 18 KB that grpc-js attaches to each request, and a closed stream stays in memory until the
 * next major GC. The cause is `onwrite`, a function of each writable stream in Node that references the stream. V8
 * allocates `onwrite` directly in the old generation, because it is a function literal assigned to a property (see
 * CheckAssigningFunctionLiteralToProperty in V8's parser).
 */
subscribe('http2.client.stream.created', (message) => {
  if (typeof message !== 'object' || message === null || !('stream' in message)) return;
  const { stream } = message;
  if (stream instanceof Duplex) stream.on('close', removeStreamListeners);
});

interface SessionSockets {
  readonly open: Set<Socket>;
  /** True once the session is closed. Sockets that open later are destroyed. */
  closed: boolean;
}

/** The sockets of the session that the current async context belongs to. */
const currentSockets = new AsyncLocalStorage<SessionSockets>();

// Records each new client socket in the session whose request opened it.
subscribe('net.client.socket', (message) => {
  const sockets = currentSockets.getStore();
  if (sockets === undefined) return;
  if (typeof message !== 'object' || message === null || !('socket' in message)) return;
  const { socket } = message;
  if (!(socket instanceof Socket)) return;
  sockets.open.add(socket);
  socket.once('close', () => sockets.open.delete(socket));
  // A slow client may open a socket after its session was closed. Destroy the socket in the next tick, because
  // connect() is called right after this event and would revive a destroyed socket.
  if (sockets.closed) process.nextTick(() => socket.destroy());
});

// Enough time for a graceful HTTP/2 shutdown with a responsive member.
const SHUTDOWN_GRACE_MS = 1000;

/**
 * An etcd3 client for one member, and the sockets that it has opened. They are tracked because grpc-js never closes a
 * socket whose peer accepted the connection and then froze.
 */
export class Session {
  readonly openedAtMs: number;
  readonly #client: Etcd3;
  readonly #clock: Clock;
  readonly #sockets: SessionSockets = { open: new Set(), closed: false };
  #requestsInFlight = 0;
  #retired = false;

  /** Throws if the TLS settings are invalid. */
  constructor(options: IOptions, clock: Clock) {
    this.#client = new Etcd3(options);
    this.#clock = clock;
    this.openedAtMs = clock.now();
  }

  async run<T>(send: (client: Etcd3) => Promise<T>): Promise<T> {
    this.#requestsInFlight += 1;
    try {
      return await currentSockets.run(this.#sockets, send, this.#client);
    } finally {
      this.#requestsInFlight -= 1;
      if (this.#retired && this.#requestsInFlight === 0) this.#close();
    }
  }

  /**
   * Closes the session once its requests have ended. If it is retired because a request failed, other requests
   * in flight may have a later deadline and can still succeed.
   */
  retire(): void {
    if (this.#retired) return;
    this.#retired = true;
    if (this.#requestsInFlight === 0) this.#close();
  }

  #close(): void {
    const sockets = this.#sockets;
    this.#client.close();
    // The callback must not capture `this`, which would keep a client of about 20 KB alive.
    this.#clock.afterUnref(SHUTDOWN_GRACE_MS, () => {
      sockets.closed = true;
      for (const socket of sockets.open) socket.destroy();
    });
  }
}

/** Handles a stream's 'close' event. The other listeners of this event are still called. */
function removeStreamListeners(this: Duplex): void {
  this.removeAllListeners();
  // Without a listener, a late error would crash the process.
  this.on('error', () => undefined);
}

/** The address of one member, and the names that its certificate is checked against. */
export interface MemberTarget {
  /** host:port */
  readonly address: string;
  /** The name that the certificate must have. If null, any of `dnsNames` or the host of the address will do. */
  readonly serverName: string | null;
  readonly dnsNames?: readonly string[];
}

/** The TLS server name (SNI) for members that are addressed by IP. RFC 6066 allows only host names there. */
const FALLBACK_SERVER_NAME = 'etcd-guard.invalid';

/** Builds the options for a client of one member. All its gRPC services share one TCP connection. */
export function buildClientOptions(target: MemberTarget, tls: TlsSettings | null): IOptions {
  const names = getCertificateNames(target);
  const tlsCredentials = tls === null ? null : createTlsCredentials(names, tls);
  return {
    hosts: toGrpcTarget(target.address),
    // By default etcd3 retries three times and then sends nothing for 5 s, but every round must reach the member.
    faultHandling: { host: () => noop, global: noop },
    grpcOptions: {
      // Connections to etcd never go through the proxy that the environment names.
      'grpc.enable_http_proxy': 0,
      // Avoids a DNS TXT look-up of the member's name.
      'grpc.service_config_disable_resolution': 1,
      'grpc.enable_channelz': 0,
      'grpc.initial_reconnect_backoff_ms': 100,
      'grpc.max_reconnect_backoff_ms': 500,
      'grpc.dns_min_time_between_resolutions_ms': 100,
      ...(target.serverName !== null && { 'grpc.default_authority': target.serverName }),
      ...(tlsCredentials !== null && {
        'grpc.ssl_target_name_override': names.find((name) => isIP(name) === 0) ?? FALLBACK_SERVER_NAME,
      }),
      // The channel gets our TLS credentials, which accept a certificate for any of `names`. The credentials that etcd3
      // builds accept only a certificate for the server name that is sent (SNI).
      channelFactoryOverride: createSharedChannelFactory(tlsCredentials),
    },
  };
}

/** Returns the names that are accepted in the member's certificate. A mismatch error mentions the last one. */
function getCertificateNames({ address, serverName, dnsNames = [] }: MemberTarget): readonly string[] {
  return serverName === null ? [...dnsNames, parseHost(address) ?? address] : [serverName];
}

/** Returns the host of `host:port`, without the brackets of an IPv6 address, or null if the address is malformed. */
export function parseHost(address: string): string | null {
  const groups = /^(?:\[(?<v6>[^\]]+)\]|(?<host>[^:[\]]+)):\d{1,5}$/.exec(address)?.groups;
  return groups?.['v6'] ?? groups?.['host'] ?? null;
}

/**
 * Adds the `ipv4:` or `ipv6:` scheme to an IP address. Without it grpc-js creates a DNS resolver for each client,
 * which is a fifth of the cost of connecting.
 */
function toGrpcTarget(address: string): string {
  const version = isIP(parseHost(address) ?? '');
  return version === 0 ? address : `ipv${version}:${address}`;
}

/** Creates TLS credentials. Throws if the settings are invalid. */
function createTlsCredentials(names: readonly string[], tls: TlsSettings): ChannelCredentials {
  const { ca, key, cert, insecureSkipVerify = false } = tls;
  // Without a CA, the member's certificate is checked against Node's default trust store.
  const context = createClientContext({ ca: ca ?? undefined, cert: cert ?? undefined, key: key ?? undefined });
  return credentials.createFromSecureContext(context, {
    ...(insecureSkipVerify && { rejectUnauthorized: false }),
    // By default grpc-js checks only the server name that is sent.
    checkServerIdentity: (_sent, certificate) => checkIdentities(names, certificate),
  });
}

type ChannelFactory = (target: string, credentials: ChannelCredentials, options: ChannelOptions) => Channel;

/**
 * Returns a factory that gives all services of an etcd3 client the same channel, and thus one TCP connection. grpc-js
 * would share connections through a global pool, which it scans on every connect and close. With a thousand clusters
 * that costs more than connecting.
 */
export function createSharedChannelFactory(tlsCredentials: ChannelCredentials | null): ChannelFactory {
  let channel: SessionChannel | null = null;
  return (target, defaultCredentials, options) => {
    if (channel === null || channel.closed) {
      channel = new SessionChannel(target, tlsCredentials ?? defaultCredentials, {
        ...options,
        'grpc.use_local_subchannel_pool': 1,
      });
    }
    return channel;
  };
}

/**
 * A channel that can be closed more than once. All services of a client share it, and etcd3 reads the channel's state
 * and closes it once for each service.
 */
class SessionChannel extends Channel {
  #closed = false;

  get closed(): boolean {
    return this.#closed;
  }

  override getConnectivityState(tryToConnect: boolean): connectivityState {
    return this.#closed ? connectivityState.SHUTDOWN : super.getConnectivityState(tryToConnect);
  }

  override close(): void {
    if (this.#closed) return;
    this.#closed = true;
    super.close();
  }
}
