import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { createServer, connect, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { QUIET, run } from '../driver/programs.ts';
import { defer } from '../driver/scope.ts';

/** The user's connection to the API server: a proxy on loopback that counts the bytes, and limits their rate. */
export class Link {
  readonly #bytesPerMs: number;
  readonly #chunks: { readonly atMs: number; readonly bytes: number }[] = [];
  /** When each direction has sent all that it was given so far. All connections share it. */
  readonly #freeAtMs = { up: 0, down: 0 };
  #server: Server | undefined;

  constructor(megabitsPerSecond: number) {
    this.#bytesPerMs = megabitsPerSecond * 125;
  }

  /** Writes a kubeconfig into the folder, and returns the variables that lead the command through this link. */
  async open(folder: string): Promise<Record<string, string>> {
    const view = await run('kubectl', ['config', 'view', '--flatten', '-o', 'json'], QUIET);
    const config = JSON.parse(view);
    const [{ cluster }] = config.clusters;
    const url = new URL(cluster.server);
    const { hostname, port } = url;
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
      const upstream = connect({ host: hostname, port: Number(port || 443), allowHalfOpen: true, noDelay: true });
      this.#forward(client, upstream, 'up');
      this.#forward(upstream, client, 'down');
    });
    this.#server = server;
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const address = server.address();
    url.host = `127.0.0.1:${typeof address === 'object' ? address?.port : ''}`;
    Object.assign(cluster, { server: url.origin, 'tls-server-name': cluster['tls-server-name'] ?? hostname });
    const path = join(folder, 'kubeconfig');
    // It has credentials, and the directory is kept after a failure.
    defer(() => rmSync(path, { force: true }));
    writeFileSync(path, JSON.stringify(config), { mode: 0o600 });
    return { KUBECONFIG: path };
  }

  close(): void {
    this.#server?.close();
  }

  /** Counts both directions, with all overhead of TLS and of the API requests. */
  countBytes(fromMs: number, toMs: number): number {
    return this.#chunks.reduce((sum, { atMs, bytes }) => sum + (atMs >= fromMs && atMs <= toMs ? bytes : 0), 0);
  }

  #forward(from: Socket, to: Socket, direction: 'up' | 'down'): void {
    // A reset is passed on by closing both sockets, and is the command's business.
    pipeline(from, (chunks: AsyncIterable<Buffer>) => this.#throttle(chunks, direction), to).catch(() => undefined);
  }

  async *#throttle(chunks: AsyncIterable<Buffer>, direction: 'up' | 'down'): AsyncIterable<Buffer> {
    for await (const chunk of chunks) {
      const nowMs = performance.now();
      // Timers are late, so a little of the unused time is kept.
      const doneMs = Math.max(this.#freeAtMs[direction], nowMs - 20) + chunk.length / this.#bytesPerMs;
      this.#freeAtMs[direction] = doneMs;
      if (doneMs > nowMs) await delay(doneMs - nowMs);
      this.#chunks.push({ atMs: performance.now(), bytes: chunk.length });
      yield chunk;
    }
  }
}
