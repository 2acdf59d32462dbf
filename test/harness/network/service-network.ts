import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { stringify } from 'yaml';
import { createTemporaryDirectory } from '../processes/reaper.ts';

/**
 * Routes the API server's calls to a webhook Service to local processes, in place of kube-proxy. It acts as the API
 * server's egress proxy, because Service addresses are not reachable here.
 */
export interface ServiceNetwork {
  /** Flags for the API server. */
  readonly args: readonly string[];
  /** The ready endpoints (host:port). They get connections in turn. */
  readonly endpoints: Set<string>;
  /** Closes all connections. The API server opens new ones as needed. */
  disconnect(): void;
  close(): Promise<void>;
}

export async function startServiceNetwork(): Promise<ServiceNetwork> {
  const directory = await createTemporaryDirectory('egress');
  const udsName = join(directory.path, 'proxy');
  const config = join(directory.path, 'egress.yaml');
  const transport = { uds: { udsName } };
  const connection = { proxyProtocol: 'HTTPConnect', transport };
  await writeFile(
    config,
    stringify({
      apiVersion: 'apiserver.k8s.io/v1beta1',
      kind: 'EgressSelectorConfiguration',
      egressSelections: [{ name: 'cluster', connection }],
    }),
  );
  const endpoints = new Set<string>();
  const open = new Set<Duplex>();
  let turn = 0;
  const server = createServer().on('connect', (_request, socket) => {
    open.add(socket);
    socket.on('close', () => open.delete(socket));
    socket.on('error', () => undefined);
    const [host, port] = ([...endpoints][turn % endpoints.size] ?? '').split(':');
    turn += 1;
    if (port === undefined) {
      socket.end('HTTP/1.1 503 Service Unavailable\r\n\r\n');
      return;
    }
    const onward = connect(Number(port), host);
    onward.on('error', () => socket.destroy());
    onward.on('close', () => socket.destroy());
    socket.on('close', () => onward.destroy());
    onward.once('connect', () => {
      socket.write('HTTP/1.1 200 Connection established\r\n\r\n');
      socket.pipe(onward).pipe(socket);
    });
  });
  server.listen(udsName);
  await once(server, 'listening');
  const disconnect = (): void => {
    for (const socket of open) socket.destroy();
  };
  return {
    args: [`--egress-selector-config-file=${config}`],
    endpoints,
    disconnect,
    close: async () => {
      server.close();
      disconnect();
      await directory.remove();
    },
  };
}
