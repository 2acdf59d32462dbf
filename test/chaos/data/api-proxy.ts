import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { Agent, createServer, request as httpsRequest, type Server } from 'node:https';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { KubeConfig } from '@kubernetes/client-node';
import { CertificateAuthority } from '../../harness/network/certificates.ts';
import { GUARD_USER } from '../../harness/installations/guarded-cluster.ts';
import type { KubeApiserver } from '../../harness/kubernetes/kube-apiserver.ts';
import { KEEP_ALIVE } from '../../harness/network/keep-alive.ts';
import { findFreePort } from '../../harness/network/loopback.ts';

/** Returns the HTTP code to answer a request with, or null to pass it on. */
export type FailureRule = (url: string) => number | null;

/** Stands between the guard and the API server, and answers requests late or with errors when told to. */
export class ApiProxy {
  /** A kubeconfig that points etcd-guard at this proxy. */
  readonly kubeconfig: string;
  /** How many requests it has answered with an error. */
  failures = 0;
  readonly #server: Server;
  readonly #upstream: { readonly url: string; readonly agent: Agent };
  readonly #watches = new Set<ServerResponse>();
  #rule: FailureRule | null = null;
  #delayMs = 0;

  private constructor(kubeconfig: string, server: Server, upstream: { url: string; agent: Agent }) {
    this.kubeconfig = kubeconfig;
    this.#server = server;
    this.#upstream = upstream;
    server.on('request', (request, response) => {
      if (this.#delayMs === 0) this.#serve(request, response);
      else setTimeout(() => response.destroyed || this.#serve(request, response), this.#delayMs);
    });
  }

  static async start(api: KubeApiserver, directory: string): Promise<ApiProxy> {
    const direct = new KubeConfig();
    direct.loadFromString(await readFile(await api.writeKubeconfig({ user: GUARD_USER }), 'utf8'));
    const { certData = '', keyData = '' } = direct.getCurrentUser() ?? {};
    const agent = new Agent({
      ca: api.ca,
      cert: atob(certData),
      key: atob(keyData),
      ...KEEP_ALIVE,
    });
    const authority = await CertificateAuthority.create('proxy authority');
    const certificate = await authority.issue({ commonName: 'proxy', names: ['127.0.0.1'] });
    const port = await findFreePort();
    const server = createServer({ ...certificate, keepAliveTimeout: 120_000 }).listen(port, '127.0.0.1');
    await once(server, 'listening');
    const proxied = new KubeConfig();
    proxied.loadFromClusterAndUser(
      {
        name: 'proxy',
        server: `https://127.0.0.1:${port}`,
        caData: btoa(authority.cert),
        skipTLSVerify: false,
      },
      { name: 'guard', certData, keyData },
    );
    const kubeconfig = join(directory, 'guard.kubeconfig');
    await writeFile(kubeconfig, proxied.exportConfig(), { mode: 0o600 });
    return new ApiProxy(kubeconfig, server, { url: api.server, agent });
  }

  /** Applies the rule from now on. Closes open watches, so that the rule applies when they reconnect. */
  fail(rule: FailureRule): void {
    this.#rule = rule;
    for (const watch of this.#watches) watch.destroy();
  }

  /** Holds each request for this long from now on. */
  slowDown(delayMs: number): void {
    this.#delayMs = delayMs;
  }

  heal(): void {
    this.#delayMs = 0;
    this.#rule = null;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
    this.#upstream.agent.destroy();
  }

  #serve(request: IncomingMessage, response: ServerResponse): void {
    const { url = '', method, headers } = request;
    const code = this.#rule?.(url) ?? null;
    if (code !== null) {
      this.failures += 1;
      request.resume();
      const status = {
        kind: 'Status',
        apiVersion: 'v1',
        status: 'Failure',
        message: 'chaos',
        code,
      };
      response.writeHead(code, {
        'content-type': 'application/json',
        ...(code === 429 && { 'retry-after': '1' }),
      });
      response.end(JSON.stringify(status));
      return;
    }
    const { agent } = this.#upstream;
    const outgoing = httpsRequest(`${this.#upstream.url}${url}`, { method, headers, agent }, (answer) => {
      response.writeHead(answer.statusCode ?? 502, answer.headers).flushHeaders();
      pipeline(answer, response, () => undefined);
    });
    outgoing.on('error', () => response.destroy());
    request.pipe(outgoing);
    if (/[?&]watch=/.test(url)) this.#watches.add(response);
    response.on('close', () => {
      this.#watches.delete(response);
      if (!response.writableFinished) outgoing.destroy();
    });
  }
}
