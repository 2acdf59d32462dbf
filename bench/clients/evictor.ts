import { readFile } from 'node:fs/promises';
import { connect, type ClientHttp2Session } from 'node:http2';
import { parse } from 'yaml';
import { z } from 'zod';
import type { KubeApiserver } from '../../test/harness/kubernetes/kube-apiserver.ts';

const EVICTED = 201;
/** Of a budget or the guard, of a webhook that fails closed and has not answered, and of the API server's timeout. */
const REFUSALS = new Set([429, 500, 504]);

const pem = z.string().transform(atob);
const userSchema = z.object({ 'client-certificate-data': pem, 'client-key-data': pem });
const kubeconfigSchema = z.object({ users: z.tuple([z.object({ user: userSchema })]) });

/**
 * Evicts pods over one HTTP/2 connection, as kubectl does. With a connection for each, a drain's TLS handshakes would
 * delay the writes that this process sends.
 */
export class Evictor {
  readonly #session: ClientHttp2Session;

  private constructor(session: ClientHttp2Session) {
    // Each request that is under way gets the error, too.
    this.#session = session.on('error', () => undefined);
  }

  static async connect({ server, ca, kubeconfig }: KubeApiserver): Promise<Evictor> {
    const { users } = kubeconfigSchema.parse(parse(await readFile(kubeconfig, 'utf8')));
    const { 'client-certificate-data': cert, 'client-key-data': key } = users[0].user;
    return new Evictor(connect(server, { ca, cert, key }));
  }

  /** Returns false if the eviction is refused. */
  async evict(namespace: string, pod: string): Promise<boolean> {
    const stream = this.#session.request({
      ':method': 'POST',
      ':path': `/api/v1/namespaces/${namespace}/pods/${pod}/eviction`,
      'content-type': 'application/json',
    });
    const code = await new Promise<number>((resolve, reject) => {
      stream.on('response', (headers) => resolve(headers[':status'] ?? 0));
      stream.on('error', reject).on('close', () => resolve(0));
      stream.resume().end(JSON.stringify({ metadata: { name: pod } }));
    });
    if (code !== EVICTED && !REFUSALS.has(code)) throw new Error(`evicting ${pod}: code ${code}`);
    return code === EVICTED;
  }

  close(): void {
    this.#session.destroy();
  }
}
