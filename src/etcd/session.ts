import { AsyncLocalStorage } from 'node:async_hooks';
import { subscribe } from 'node:diagnostics_channel';
import { isIP, Socket } from 'node:net';
import { Duplex } from 'node:stream';
import {
  credentials,
  Channel,
  connectivityState,
  type ChannelCredentials,
  type ChannelOptions,
} from '@grpc/grpc-js';
import { noop } from 'cockatiel';
import { Etcd3, type IOptions } from 'etcd3';
import { checkIdentities } from '../sharing/server-identity.ts';
import type { Clock } from '../sharing/clock.ts';
import type { TlsSettings } from './port.ts';

/*
 * Takes the listeners off HTTP/2 requests that have ended, of all clients in this process; after
 * 'close' a stream emits nothing more. Else all that grpc-js hangs on a request, some 18 KB, stays until
 * the old generation is collected: V8 allocates a function there at once that is written where it is
 * assigned to a property (CheckAssigningFunctionLiteralToProperty of its parser), and each writable
 * stream of Node has such a one, `onwrite`, which holds the stream.
 */
subscribe('http2.client.stream.created', (message) => {
  if (typeof message !== 'object' || message === null || !('stream' in message)) return;
  const { stream } = message;
  if (stream instanceof Duplex) stream.on('close', release);
});

interface Sockets {
  readonly open: Set<Socket>;
  /** Nothing is to stay open any more. */
  over: boolean;
}

/** The sockets of the session on whose behalf the current code runs. */
const socketsOfCurrent = new AsyncLocalStorage<Sockets>();

subscribe('net.client.socket', (message) => {
  const sockets = socketsOfCurrent.getStore();
  if (sockets === undefined) return;
  if (typeof message !== 'object' || message === null || !('socket' in message)) return;
  const { socket } = message;
  if (!(socket instanceof Socket)) return;
  sockets.open.add(socket);
  socket.once('close', () => sockets.open.delete(socket));
  // A client that is slow to connect may do so after it was closed. Not at once: the socket is told
  // to connect only after this, and that would bring it back to life.
  if (sockets.over) process.nextTick(() => socket.destroy());
});

// Long enough to say goodbye to a member that listens.
const GRACE_MS = 1000;

/**
 * A client of one member with the sockets it opened. grpc-js forgets a socket whose peer has
 * accepted the connection but is frozen: nothing but the peer would ever close it.
 */
export class Session {
  readonly openedAtMs: number;
  readonly #client: Etcd3;
  readonly #clock: Clock;
  readonly #sockets: Sockets = { open: new Set(), over: false };
  #requests = 0;
  #retired = false;

  /** Throws on TLS settings that cannot be used. */
  constructor(options: IOptions, clock: Clock) {
    this.#client = new Etcd3(options);
    this.#clock = clock;
    this.openedAtMs = clock.now();
  }

  async run<T>(send: (client: Etcd3) => Promise<T>): Promise<T> {
    this.#requests += 1;
    try {
      return await socketsOfCurrent.run(this.#sockets, send, this.#client);
    } finally {
      this.#requests -= 1;
      if (this.#retired && this.#requests === 0) this.#close();
    }
  }

  /** Closes it once its requests have ended: some may be allowed longer than the one that failed. */
  retire(): void {
    if (this.#retired) return;
    this.#retired = true;
    if (this.#requests === 0) this.#close();
  }

  #close(): void {
    const sockets = this.#sockets;
    this.#client.close();
    // Holds nothing else until then: a client takes some 20 KB.
    this.#clock.afterIdle(GRACE_MS, () => {
      sockets.over = true;
      for (const socket of sockets.open) socket.destroy();
    });
  }
}

/** The last event of a stream; who listens to it as well is still told. */
function release(this: Duplex): void {
  this.removeAllListeners();
  // There is no other listener left.
  this.on('error', () => undefined);
}

/** The address of one member, and the names that its certificate is checked against. */
export interface MemberTarget {
  /** host:port */
  readonly address: string;
  /** null: one of its names in DNS, or the host of the address. */
  readonly serverName: string | null;
  readonly dnsNames?: readonly string[];
}

/** Sent as the TLS server name where a member goes by its IP: RFC 6066 allows only names there. */
const NO_NAME = 'etcd-guard.invalid';

/** Options for a client of one member, whose services share one TCP connection of its own. */
export function clientOptions(target: MemberTarget, tls: TlsSettings | null): IOptions {
  const names = namesOf(target);
  const secure = tls === null ? null : secureChannel(names, tls);
  return {
    hosts: grpcTarget(target.address),
    // By default it retries three times and then sends nothing for 5 s; every round must really ask.
    faultHandling: { host: () => noop, global: noop },
    grpcOptions: {
      // Connections to etcd never go through the proxy that the environment names.
      'grpc.enable_http_proxy': 0,
      // Spares a TXT look-up of the member's name.
      'grpc.service_config_disable_resolution': 1,
      'grpc.enable_channelz': 0,
      'grpc.initial_reconnect_backoff_ms': 100,
      'grpc.max_reconnect_backoff_ms': 500,
      'grpc.dns_min_time_between_resolutions_ms': 100,
      ...(target.serverName !== null && { 'grpc.default_authority': target.serverName }),
      ...(secure !== null && {
        'grpc.ssl_target_name_override': names.find((name) => isIP(name) === 0) ?? NO_NAME,
      }),
      // etcd3's own credentials have no way to check anything but the name that is sent.
      channelFactoryOverride: oneChannel(secure),
    },
  };
}

/** Gives the names that a certificate may have; an error tells of the last. */
function namesOf({ address, serverName, dnsNames = [] }: MemberTarget): readonly string[] {
  return serverName === null ? [...dnsNames, hostOf(address) ?? address] : [serverName];
}

/** The host of host:port, an IPv6 literal without its brackets. */
export function hostOf(address: string): string | null {
  const groups = /^(?:\[(?<v6>[^\]]+)\]|(?<host>[^:[\]]+)):\d{1,5}$/.exec(address)?.groups;
  return groups?.['v6'] ?? groups?.['host'] ?? null;
}

/**
 * Says that an IP is one. Otherwise grpc-js makes a resolver of names for each client, which costs a fifth
 * of connecting.
 */
function grpcTarget(address: string): string {
  const version = isIP(hostOf(address) ?? '');
  return version === 0 ? address : `ipv${version}:${address}`;
}

/** Throws on settings that can't be used. */
function secureChannel(names: readonly string[], tls: TlsSettings): ChannelCredentials {
  const { ca, key, cert, insecureSkipVerify = false } = tls;
  // Without a CA the member's certificate is checked as Node checks others.
  return credentials.createSsl(ca, key, cert, {
    ...(insecureSkipVerify && { rejectUnauthorized: false }),
    // grpc-js would check the server name that is sent.
    checkServerIdentity: (_sent, certificate) => checkIdentities(names, certificate),
  });
}

type ChannelFactory = (
  target: string,
  credentials: ChannelCredentials,
  options: ChannelOptions,
) => Channel;

/**
 * Gives all services of one etcd3 client the same channel, and so one TCP connection. grpc-js shares
 * connections by a pool of the whole process, which it searches for each new one and goes through at
 * each end: with a thousand clusters that costs more than connecting.
 */
export function oneChannel(secure: ChannelCredentials | null): ChannelFactory {
  let channel: SessionChannel | null = null;
  return (target, given, options) => {
    if (channel === null || channel.closed) {
      channel = new SessionChannel(target, secure ?? given, {
        ...options,
        'grpc.use_local_subchannel_pool': 1,
      });
    }
    return channel;
  };
}

/** A channel that each service may close: etcd3 asks for its state before, and closes all of them. */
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
