import { X509Certificate } from 'node:crypto';
import { Agent, type OutgoingHttpHeaders } from 'node:http';
import { Agent as TlsAgent, type AgentOptions, type RequestOptions } from 'node:https';
import { isIP } from 'node:net';
import { KubeConfig } from '@kubernetes/client-node';
import { checkIdentity } from '../../tls/certificate-checks.ts';
import { describeCertificateProblem, findOwnCertificateProblem } from '../../text/certificate-problem.ts';
import { createClientContext } from '../../tls/trust.ts';
import { readText, toUtf8 } from '../../text/decode.ts';
import { redactSecrets } from '../../text/secrets.ts';
import { ApiError } from './api.ts';
import { PluginRunner } from './credential-plugin.ts';
import { readClusterAccess, type ClusterAccess, type ResolvedConfig } from './kube-config.ts';

/** The credentials for a request. The same object is reused until the credentials change. */
export interface ApiCredentials {
  /** Holds the open connections. */
  readonly agent: Agent;
  readonly headers: OutgoingHttpHeaders;
  /** Basic authentication. */
  readonly auth: RequestOptions['auth'];
}

interface LoadedConfig {
  readonly resolved: ResolvedConfig;
  /** Caches the result of a credential plugin until it expires. */
  readonly config: KubeConfig;
}

interface CachedCredentials extends ApiCredentials {
  /** Changes whenever the TLS options, the proxy, the headers or `auth` change. */
  readonly fingerprint: string;
  /** Changes only with the TLS options or the proxy, in which case a new agent is needed. */
  readonly agentFingerprint: string;
}

/** How long certificate and token files are cached. */
const FILE_CACHE_MS = 1_000;
/** The minimum interval between reloads after a 401. A reload runs the credential plugin again. */
const RELOAD_INTERVAL_MS = 10_000;

/**
 * Provides credentials through client-node: certificates, tokens and credential plugins. The agent, and so its open
 * connections, are reused until the TLS options or the proxy change.
 */
export class CredentialSource {
  readonly #access: ClusterAccess;
  readonly #plugins: PluginRunner;
  #loaded: LoadedConfig;
  #cached: CachedCredentials | null = null;
  #cachedAt = -Infinity;
  #pendingUpdate: Promise<CachedCredentials> | null = null;
  #needsReload = false;
  #reloadedAt = -Infinity;

  private constructor(access: ClusterAccess, plugins: PluginRunner, loaded: LoadedConfig) {
    this.#access = access;
    this.#plugins = plugins;
    this.#loaded = loaded;
  }

  /** Reads the configuration. Does not connect or run a plugin yet. */
  static async open(access: ClusterAccess): Promise<CredentialSource> {
    const plugins = new PluginRunner(access);
    return new CredentialSource(access, plugins, await loadConfig(access, plugins));
  }

  get config(): ResolvedConfig {
    return this.#loaded.resolved;
  }

  get isLoggingIn(): boolean {
    return this.#plugins.isRunning;
  }

  /** The total time for which a command has waited for logins. Always 0 in `serve`, which must answer in time. */
  get userLoginMs(): number {
    return this.#access.loginStreams === undefined ? 0 : this.#plugins.elapsedMs;
  }

  /**
   * Returns the current credentials. May be slow, because it may run a credential plugin. Rejects with an
   * ApiError.
   */
  async getCredentials(): Promise<ApiCredentials> {
    const now = performance.now();
    if (this.#cached !== null && now - this.#cachedAt < FILE_CACHE_MS) return this.#cached;
    this.#pendingUpdate ??= this.#updateCache().finally(() => (this.#pendingUpdate = null));
    return this.#pendingUpdate;
  }

  /** Refreshes the credentials after a 401. Returns null if they have not changed. */
  async refresh(rejected: ApiCredentials): Promise<ApiCredentials | null> {
    if (this.#cached === rejected) {
      const now = performance.now();
      this.#cachedAt = -Infinity;
      if (now - this.#reloadedAt >= RELOAD_INTERVAL_MS) {
        this.#reloadedAt = now;
        this.#needsReload = true;
      }
    }
    const next = await this.getCredentials();
    return next === rejected ? null : next;
  }

  /** Closes the idle connections. If one connection was dead, the others may be too. */
  closeIdleConnections(): void {
    if (this.#cached !== null) closeIdle(this.#cached.agent);
  }

  close(): void {
    this.#plugins.close();
    this.#cached?.agent.destroy();
  }

  async #reload(): Promise<void> {
    const loaded = await loadConfig(this.#access, this.#plugins);
    // After `kubectl config use-context`, the credentials are for another server than the one that gets the requests.
    if (loaded.resolved.server === this.config.server) this.#loaded = loaded;
  }

  async #updateCache(): Promise<CachedCredentials> {
    const needsReload = this.#needsReload;
    this.#needsReload = false;
    try {
      if (needsReload) await this.#reload();
      const next = await buildCredentials(this.#loaded, this.#cached);
      if (this.#cached !== null && this.#cached.agent !== next.agent) closeWhenIdle(this.#cached.agent);
      this.#cached = next;
      this.#cachedAt = performance.now();
      return next;
    } catch (error) {
      const failure = asApiError(error);
      if (failure.code === 'login' && this.#access.loginStreams !== undefined) {
        // The user may now log in with another program, which rewrites the kubeconfig.
        this.#needsReload = true;
        throw failure;
      }
      // A file may be missing while it is being replaced, so keep the previous credentials.
      if (this.#cached !== null && !needsReload) return this.#cached;
      throw failure;
    }
  }
}

async function loadConfig(access: ClusterAccess, plugins: PluginRunner): Promise<LoadedConfig> {
  const resolved = await readClusterAccess(access);
  const config = new KubeConfig();
  if (resolved.plugin !== undefined) config.addAuthenticator(plugins.createAuthenticator(resolved.plugin));
  try {
    config.loadFromString(JSON.stringify(resolved.kubeconfig));
  } catch (error) {
    throw asApiError(error);
  }
  return { resolved, config };
}

/** True if the user has the legacy `auth-provider: oidc`. */
function usesOidc(config: KubeConfig): boolean {
  return config.getCurrentUser()?.authProvider?.name === 'oidc';
}

async function buildCredentials(
  { resolved, config }: LoadedConfig,
  previous: CachedCredentials | null,
): Promise<CachedCredentials> {
  const options: RequestOptions & { headers: OutgoingHttpHeaders } = { headers: {} };
  await config.applyToHTTPSOptions(options);
  const { headers, auth } = options;
  if (resolved.tokenFile !== null) {
    // client-node ignores a kubeconfig's tokenFile, does not trim tokens, and caches them for 60 s.
    const token = await readText(resolved.tokenFile);
    headers['Authorization'] = `Bearer ${token.trim()}`;
  }
  if (usesOidc(config) && !headers['Authorization'] && !options.cert) {
    const advice = 'Run kubectl once to renew it, for example kubectl version, and try again';
    throw new ApiError('login', `can't log in to the cluster: the OIDC token in the kubeconfig has expired. ${advice}`);
  }
  Object.assign(headers, buildImpersonationHeaders(resolved));
  const tls = pickTlsOptions(options);
  const agentFingerprint = JSON.stringify([tls, resolved.proxy]);
  const fingerprint = JSON.stringify([agentFingerprint, headers, auth]);
  if (previous?.fingerprint === fingerprint) return previous;
  const agent = previous?.agentFingerprint === agentFingerprint ? previous.agent : await createAgent(resolved, tls);
  return { agent, headers, auth, fingerprint, agentFingerprint };
}

/** client-node sends only the user. */
function buildImpersonationHeaders({ impersonation }: ResolvedConfig): OutgoingHttpHeaders {
  if (impersonation === undefined) return {};
  const { user, groups, uid, extra } = impersonation;
  const headers: OutgoingHttpHeaders = {
    'Impersonate-User': toHeaderValue(user),
    'Impersonate-Group': groups.map(toHeaderValue),
  };
  if (uid) headers['Impersonate-Uid'] = toHeaderValue(uid);
  for (const [key, values] of Object.entries(extra ?? {})) {
    headers[`Impersonate-Extra-${encodeURIComponent(key)}`] = values.map(toHeaderValue);
  }
  return headers;
}

/** The API server reads a header as UTF-8, and Node writes one byte for each character. */
function toHeaderValue(text: string): string {
  return Buffer.from(text).toString('latin1');
}

/** Picks the TLS options, and decodes the PEM files, which may be in any encoding. */
function pickTlsOptions({ ca, cert, key, rejectUnauthorized, servername }: RequestOptions) {
  return {
    ca: decodePem(ca),
    cert: decodePem(cert),
    key: decodePem(key),
    // An explicit undefined would override Node's default.
    ...(rejectUnauthorized !== undefined && { rejectUnauthorized }),
    servername,
  };
}

function decodePem(pem: unknown): string | undefined {
  if (Buffer.isBuffer(pem)) return toUtf8(pem).toString();
  return typeof pem === 'string' ? pem : undefined;
}

function closeIdle(agent: Agent): void {
  for (const sockets of Object.values(agent.freeSockets)) {
    for (const socket of sockets ?? []) socket.destroy();
  }
}

/** Closes an agent's connections as soon as their requests and watches have finished. */
function closeWhenIdle(agent: Agent): void {
  Object.assign(agent, { keepAlive: false });
  closeIdle(agent);
}

function asApiError(error: unknown): ApiError {
  if (error instanceof ApiError) return error;
  const problem = findOwnCertificateProblem(error);
  if (problem !== null) {
    return new ApiError('certificate', `the client certificate ${describeCertificateProblem(problem)}`);
  }
  const why = error instanceof Error ? redactSecrets(error.message) : 'unknown error';
  // Without its cause: what client-node throws for malformed credentials is not a bug of ours.
  return new ApiError('unreachable', `no credentials for the API server: ${why}`);
}

/** OpenSSL stops reading a bundle at the first broken certificate, and would then report only an unknown CA. */
function checkCaBundle({ ca, rejectUnauthorized = true }: AgentOptions): void {
  if (typeof ca !== 'string' || ca === '' || !rejectUnauthorized) return;
  try {
    void new X509Certificate(ca);
  } catch {
    const why = 'it does not begin with a valid PEM certificate (-----BEGIN CERTIFICATE-----)';
    throw new ApiError('certificate', `can't use the CA bundle for the API server: ${why}`);
  }
}

/** How long an idle connection is kept. The API server would close it after 90 s, and load balancers after 60 s. */
const IDLE_TIMEOUT_MS = 50_000;

/** Creates the agent, which pools the connections that use these TLS options. */
async function createAgent(
  { server, proxy }: Pick<ResolvedConfig, 'server' | 'proxy'>,
  { servername, ca, cert, key, ...tls }: AgentOptions,
): Promise<Agent> {
  checkCaBundle({ ...tls, ca });
  const options: AgentOptions = {
    ...tls,
    // As options, the PEM texts would be parsed for each connection, and copied into the pool's key for each request.
    secureContext: createClientContext({ ca, cert, key }),
    // kubectl accepts an IP as tls-server-name, but SNI can't carry an IP. The certificate is still checked for the IP.
    ...(servername !== undefined && { servername: isIP(servername) === 0 ? servername : '' }),
    checkServerIdentity: (host, certificate) => checkIdentity(servername ?? host, certificate),
    keepAlive: true,
    // This timeout only closes idle connections.
    timeout: IDLE_TIMEOUT_MS,
  };
  if (proxy?.toLowerCase().startsWith('socks')) {
    const { SocksAgent } = await import('./socks-agent.ts');
    // As in Go, the proxy resolves the server's name.
    return new SocksAgent(proxy.replace(/^socks5:/i, 'socks5h:'), options);
  }
  if (proxy !== null && !process.allowedNodeEnvironmentFlags.has('--use-env-proxy')) {
    throw new Error(`Node ${process.version} can't go through a proxy, 22.21 and newer can`);
  }
  // NO_PROXY has already been applied.
  const proxyEnv = proxy === null ? {} : { HTTP_PROXY: proxy, HTTPS_PROXY: proxy };
  const agentOptions = { ...options, proxyEnv };
  return new URL(server).protocol === 'http:' ? new Agent(agentOptions) : new TlsAgent(agentOptions);
}
